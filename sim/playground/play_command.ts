/** `npm run sim -- play LINK`: replays a link of the playground, and prints the hash and verdict that the page shows. */
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { expectWritable, UsageError } from '../cli/arguments.ts';
import { readCommit } from '../report/commit.ts';
import { renderReport } from '../report/render.ts';
import { SIM } from '../root.ts';
import { parseLink } from './link.ts';
import { seconds } from './seconds.ts';
import { Session } from './session.ts';

const HELP = `Usage: ${SIM} play LINK [options]

Replays a link of the playground: the whole address, or the part after '#'.

  --report FILE    draw the run, as one HTML page

Exit code: 0 when every check held, 1 when one did not, 2 for wrong usage.
`;

export function playCommand(args: readonly string[]): number {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: { report: { type: 'string' }, help: { type: 'boolean' } },
  });
  if (values.help === true) {
    process.stdout.write(HELP);
    return 0;
  }
  if (positionals.length !== 1) throw new UsageError('play takes one link');
  const link = parseLink(positionals[0]);
  expectWritable(values.report);
  const session = new Session(link);
  session.advanceTo(link.atUs);
  process.stdout.write(describeSession(session));
  if (values.report !== undefined) writeFileSync(values.report, renderReport(session.finish(readCommit())));
  return session.verdict().failure === null ? 0 : 1;
}

export function describeSession(session: Session): string {
  const { journal, prompt } = session.cluster;
  const typed = prompt.exchanges.map(({ atUs, node, command, reply }) => ({
    atUs,
    text: `node ${node}> ${command ?? ''} -> ${reply ?? '(no reply yet)'}`,
  }));
  const lines = [...journal.notes, ...typed]
    .sort((a, b) => a.atUs - b.atUs)
    .map(({ atUs, text }) => `${seconds(atUs).padStart(9)}  ${text}`);
  const { failure, operations, uncheckedKeys } = session.verdict();
  if (session.ending !== null) lines.push(`stopped: ${session.ending}`);
  if (uncheckedKeys.length > 0) lines.push(`keys that are no longer checked: ${uncheckedKeys.join(' ')}`);
  lines.push(`${session.nowUs / 1e6} s simulated, ${operations} operations, hash ${session.hash}`);
  lines.push(failure === null ? 'every check held' : `failed: ${failure.check}: ${failure.message}`);
  return lines.map((line) => `${printable(line)}\n`).join('');
}

/** A link comes from somebody else, so its text must not control the terminal or pass for a line of ours. */
function printable(text: string): string {
  return text.replaceAll(/[^\P{Cc}\n]/gu, '·').replaceAll('\n', `\n${' '.repeat(13)}`);
}
