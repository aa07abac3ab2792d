/** `npm run sim -- play LINK`: replays a link of the playground, and prints the hash and verdict that the page shows. */
import { writeFileSync } from 'node:fs';
import { expectWritable } from '../cli/arguments.ts';
import { commandLine } from '../cli/command_line.ts';
import { readCommit } from '../report/commit.ts';
import { renderReport } from '../report/render.ts';
import { seconds } from '../report/seconds.ts';
import { SIM } from '../root.ts';
import { parseLink, playCommandLine } from './link.ts';
import { Session } from './session.ts';

export function playCommand(args: readonly string[]): number {
  const line = commandLine('play', 'Replays a link of the playground.')
    .argument('<link>', "the whole address, or the part after '#'")
    .option('--report <file>', 'draw the run, as one HTML page')
    .parse(args, { from: 'user' });
  const values = line.opts<{ report?: string }>();
  const link = parseLink(line.args[0]);
  expectWritable(values.report);
  const session = new Session(link);
  session.advanceTo(link.atUs);
  process.stdout.write(describeSession(session));
  if (values.report !== undefined)
    writeFileSync(values.report, renderReport(session.finish(readCommit(), playCommandLine(SIM, link))));
  return session.verdict().failure === null ? 0 : 1;
}

function describeSession(session: Session): string {
  const { journal, prompt } = session.cluster;
  const typed = prompt.exchanges.map(({ atUs, node, command, reply }) => ({
    atUs,
    text: `node ${node}> ${command ?? ''} -> ${reply ?? '(no reply yet)'}`,
  }));
  const lines = [...journal.notes, ...typed]
    .sort((a, b) => a.atUs - b.atUs)
    .map(({ atUs, text }) => `${seconds(atUs).padStart(9)}  ${text}`);
  const { failure, operations, uncheckedKeys } = session.verdict();
  if (session.teller.remark !== null) lines.push(session.teller.remark);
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
