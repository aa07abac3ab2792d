/**
 * `scripts.txt`: sections of scripts, one a line. Below each stands Redis' reply in RESP2, and in RESP3 if that differs.
 * Errors are compared by their code. `HEX(s)` is defined for the scripts that use it.
 */
import { readFileSync } from 'node:fs';
import { oneLine } from './transcript.ts';

const HEX =
  "local function HEX(s) return (s:gsub('.', function(c) return ('%02x'):format(c:byte()) end)) end ";

export function scriptSections(): [name: string, lines: string[]][] {
  const text = readFileSync(new URL('scripts.txt', import.meta.url), 'utf8');
  const sections = text.split(/^## /m).slice(1);
  return sections.map((section) => section.trim().split('\n')).map(([name, ...lines]) => [name, lines]);
}

/** Runs the scripts among `lines`, and returns the lines that the replies make. `ask` starts from an empty store. */
export async function replay(
  lines: readonly string[],
  ask: (protocol: 2 | 3, sources: readonly string[]) => Promise<string[]>,
): Promise<string[]> {
  const scripts = lines.filter((line) => !line.startsWith(' '));
  const sources = scripts.map((script) => (script.includes('HEX(') ? HEX + script : script));
  const [resp2, resp3] = [(await ask(2, sources)).map(shown), (await ask(3, sources)).map(shown)];
  return scripts.flatMap((script, at) =>
    resp2[at] === resp3[at]
      ? [script, `  => ${resp2[at]}`]
      : [script, `  2> ${resp2[at]}`, `  3> ${resp3[at]}`],
  );
}

function shown(reply: string): string {
  return (reply[0] === '-' ? reply.split(/\s/)[0] : oneLine(reply)).replaceAll('\n', '\\n');
}
