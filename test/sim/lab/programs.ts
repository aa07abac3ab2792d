/** Runs programs as simulated processes, and in real Node. */
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Lab } from '../../../sim/lab/lab.ts';
import { play } from '../../../sim/lab/play.ts';
import { scratchFolder } from '../../scratch_folder.ts';

/** Writes the files into a new folder, and returns the path of the first. */
export function written(files: Record<string, string | Buffer>): string {
  const folder = scratchFolder();
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return join(folder, Object.keys(files)[0]);
}

export const program = (text: string): string => written({ 'main.mjs': text });

/** Without random faults, unless the lab names some. */
export async function played(lab: Lab, seed = '1') {
  const { result, world } = await play({ faults: {}, check() {}, ...lab }, seed);
  const { lines } = world.processes.output;
  const stdout = lines.flatMap(({ stream, text }) => (stream === 'stdout' ? [text] : []));
  return { ...result, lines, stdout, events: world.injector.struck.map(({ text }) => text) };
}

export async function simulated(file: string, ...args: string[]) {
  const { stdout, events, failure } = await played({ processes: { app: { file, args } } });
  const code = /exits with code (\d+)/.exec(events.join())?.[1];
  return {
    stdout,
    code: code === undefined || (failure && failure.check !== 'exception') ? failure : Number(code),
  };
}

export function real(file: string, ...args: string[]): Promise<{ stdout: string[]; code: unknown }> {
  return new Promise((resolve) =>
    execFile(process.execPath, [file, ...args], { env: {} }, (error, stdout) =>
      resolve({ stdout: stdout.split('\n').slice(0, -1), code: error?.code ?? 0 }),
    ),
  );
}
