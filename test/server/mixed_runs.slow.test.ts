/** Pipelines that mix reads, writes, transactions and scripts, on simulated nodes. `test/scenes/replication/pipelines.ts` adds faults. */
import { describe, expect, it } from 'vitest';
import { format } from '../../sim/database/world/clients/dialect.ts';
import { ServerRig, type TestClient } from './rig.ts';

const MIB = 1024 * 1024;
const READ_SCRIPT = "return redis.call('GET', KEYS[1])";

function pipeline(...commands: readonly (string | readonly string[])[]): string {
  return commands
    .map((words) => format(typeof words === 'string' ? words.split(' ') : words, 'resp'))
    .join('');
}

function lines(answers: string): string {
  return answers
    .trim()
    .replaceAll(/\$\d+\r\n/g, '')
    .replaceAll('\r\n', ' ');
}

describe.each(['leader', 'follower'])('a mixed pipeline at the %s', (role) => {
  function start(): { rig: ServerRig; client: TestClient; entries: () => number } {
    const rig = new ServerRig(3);
    const leader = rig.leader();
    const client = rig.connect(role === 'leader' ? leader : (leader % 3) + 1);
    return { rig, client, entries: () => rig.machine(leader).node?.groupLog.lastIndex ?? 0 };
  }

  it('reads each key at its place, and logs only the writes', () => {
    const { client, entries } = start();
    const before = entries();
    const read = ['EVAL', READ_SCRIPT, '1', 'k'];
    const sent = pipeline('GET k', 'SET k 1', 'GET k', 'MULTI', 'INCR k', 'EXEC', read, 'DEL k', 'EXISTS k');
    expect(lines(client.ask(sent))).toBe('$-1 +OK 1 +OK +QUEUED *1 :2 2 :1 :0');
    expect(entries() - before).toBe(3);
  });

  it('keeps the replies of several transactions apart, also when one fails', () => {
    const { client } = start();
    const sent = pipeline(
      ...['MULTI', 'SET k a', 'PING', 'EXEC'],
      ...['MULTI', 'NONSENSE', 'EXEC'],
      ...['MULTI', 'GET k', 'APPEND k b', 'EXEC', 'GET k'],
    );
    expect(lines(client.ask(sent))).toMatch(/ \*2 \+OK \+PONG \+OK -ERR .* -EXECABORT .* \*2 a :2 ab$/);
  });

  it('applies a SELECT inside MULTI before the commands after EXEC', () => {
    const { client } = start();
    const sent = pipeline(
      'SET k zero',
      'MULTI',
      'SELECT 1',
      'SET k one',
      'EXEC',
      'GET k',
      'SELECT 0',
      'GET k',
    );
    expect(lines(client.ask(sent))).toMatch(/ one \+OK zero$/);
  });

  it('answers large reads with the values from before the later writes', () => {
    const { client } = start();
    const values = ['a', 'b', 'c', 'd'].map((letter) => letter.repeat(0.6 * MIB));
    for (const [at, value] of values.entries()) client.ask(pipeline(['SET', `k${at}`, value]));
    const sent = pipeline(...values.flatMap((_value, at) => [`GET k${at}`, `SET k${at} gone`]));
    const answers = lines(client.ask(sent, 2000)).split(' ');
    expect(answers.map((answer) => `${answer[0]}${answer.length}`)).toEqual(
      values.flatMap((value) => [`${value[0]}${value.length}`, '+3']),
    );
  });

  it('reads a value that is too large to predict, right after writing it', () => {
    const { client } = start();
    const sent = pipeline(['SET', 'k', 'v'.repeat(0.5 * MIB)], 'STRLEN k', 'SET k v', 'STRLEN k');
    expect(lines(client.ask(sent, 2000))).toBe(`+OK :${0.5 * MIB} +OK :1`);
  });

  it('logs nothing for a script that fails or only reads', () => {
    const { client, entries } = start();
    client.ask(pipeline('SET k v'));
    const before = entries();
    const failing = "redis.call('SET', 'k', 'lost') error('stop')";
    const answers = client.ask(pipeline(['EVAL', failing, '0'], ['EVAL', READ_SCRIPT, '1', 'k']));
    expect(lines(answers)).toMatch(/^-ERR .*stop v$/);
    expect(entries()).toBe(before);
  });

  it('never shows a key again that a script of the same pipeline saw as expired', () => {
    const { client } = start();
    const slow = ['EVAL', 'for i = 1, 2e6 do end return 0', '0'];
    client.ask(pipeline(slow));
    client.ask(pipeline('SET k v PX 30'), 10);
    const answers = client.ask(pipeline('GET k', slow, ['EVAL', READ_SCRIPT, '1', 'k'], 'GET k'));
    expect(lines(answers)).toBe('v :0 $-1 $-1');
  });

  it('is not held up by the queued scripts of other clients', () => {
    const { rig, client } = start();
    const slow = ['EVAL', 'for i = 1, 3.2e6 do end return 0', '0'];
    const others = Array.from({ length: 8 }, () => rig.connect(rig.leader()));
    for (const other of others) other.send(pipeline(slow));
    rig.run(20);
    expect(lines(client.ask(pipeline('GET k', 'SET k v', 'GET k'), 250))).toBe('$-1 +OK v');
    expect(others.filter((other) => other.take() === '').length).toBeGreaterThan(0);
  });

  it('reports unknown outcomes for its writes and no leader for its reads, when the majority is gone', () => {
    const { rig, client } = start();
    const leader = rig.leader();
    client.ask(pipeline('PING'));
    for (const id of [1, 2, 3])
      if (id !== leader) rig.machine(id).disk.setSickness({ of: 'any', delayUs: Number.POSITIVE_INFINITY });
    const answers = client
      .ask(pipeline('SET a 1', 'GET a', 'SET b 1'), 15_000)
      .trim()
      .split('\r\n');
    expect(answers.map((answer) => answer.split(':')[0])).toEqual([
      '-ERR unknown outcome',
      '-ERR no leader',
      '-ERR unknown outcome',
    ]);
  });
});
