import { checkWith } from '../../../sim/check/command.ts';

/** Runs `sim check` on a file named `f`. The output is that of both streams. */
export async function runCheck(
  source: string | Uint8Array,
  ...options: string[]
): Promise<{ code: number; output: string }> {
  let output = '';
  const write = (text: string): void => {
    output += text;
  };
  const code = await checkWith(['f', ...options], {
    read: () => source,
    write,
    writeError: write,
    nowMs: () => 0,
  });
  return { code, output };
}
