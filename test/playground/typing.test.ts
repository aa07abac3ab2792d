/** Whatever the visitor types, the checker must not accuse the correct database. */
import { describe, expect, it } from 'vitest';
import { openingOf, parseLink } from '../../sim/playground/link.ts';
import { Session } from '../../sim/playground/session.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';
import { IS_LONG } from '../long.ts';

const LEADER = 3;

function started(): Session {
  const session = new Session(openingOf('free'));
  session.advanceTo(1_000_000);
  return session;
}

/** Types the lines at once, past the limit of a link's actions. Returns their replies. */
function type(session: Session, ...lines: string[]): (string | null)[] {
  const { prompt } = session.cluster;
  const from = prompt.exchanges.length;
  for (const line of lines) prompt.type(LEADER, line);
  while (!prompt.isIdle && session.ending === null) session.advanceTo(session.nowUs + 10_000);
  return prompt.exchanges.slice(from).flatMap(({ command, reply }) => (command === null ? [] : [reply]));
}

it.each(['MONITOR', 'SUBSCRIBE a b c', 'PSUBSCRIBE *'])(
  'pairs each command with its own reply after %s',
  (line) => {
    const session = started();
    type(session, 'SET a 1');
    type(session, line);
    session.cluster.prompt.type(1, 'PUBLISH a m');
    session.advanceTo(session.nowUs + 300_000);
    const wanted = line === 'MONITOR' ? '"1"' : expect.stringContaining('(error)');
    expect(type(session, 'GET a', 'GET a', 'RESET', 'GET a')).toEqual([wanted, wanted, 'RESET', '"1"']);
    expect(session.cluster.prompt.exchanges.some(({ command }) => command === null)).toBe(true);
    expect(session.verdict().failure).toBeNull();
  },
);

describe('each command of the table', () => {
  const rows = COMMAND_TABLE.all.flatMap((one) => one.subcommands?.all ?? [one]);
  // The rows that name keys are told apart by the server's own parser, so some of them stand for all.
  const tried = rows.filter(
    ({ keys }, at) => IS_LONG || keys === 'none' || keys === 'carried' || at % 10 === 0,
  );

  it('leaves the checker content with the reads and writes around it', () => {
    let session = started();
    for (const [at, { name, args }] of tried.entries()) {
      const key = `k${at}`;
      const words = name.split('|');
      const count = Math.max(0, args[0] - words.length + 1);
      const line = [
        ...words,
        ...Array.from({ length: count }, (_none, place) => (place === 0 ? key : '1')),
      ].join(' ');
      type(session, `SET ${key} 1`, line, `GET ${key}`, `SET ${key} 2`, `GET ${key}`, 'QUIT');
      session.advanceTo(session.nowUs + 30_000);
      const { failure, uncheckedKeys } = session.verdict();
      expect(failure, line).toBeNull();
      if (uncheckedKeys.includes('x') || session.nowUs > 10_000_000) session = started();
    }
  });
});

it('gets an answer from a node that was restarted, also while it starts', () => {
  for (let seed = 1; seed <= 8; seed++) {
    const actions =
      '1,type,1,PING/1.2,kill,1/1.3,start,1/1.5,type,1,PING/1.6,kill,1/1.6,start,1/1.6,type,1,PING';
    const link = parseLink(`v1/free/seed=${seed}/t=1.9/${actions}`);
    const session = new Session(link);
    session.advanceTo(link.atUs);
    expect(
      session.cluster.prompt.exchanges.map(({ reply }) => reply),
      `seed ${seed}`,
    ).toEqual(['PONG', 'PONG', 'PONG']);
  }
});
