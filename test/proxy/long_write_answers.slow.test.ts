/** Writes that answer an old value which is longer than a value may be, at a node and through the proxy. */
import { afterEach, expect, it } from 'vitest';
import { setRareProbe } from '../../src/base/rare.ts';
import { setTinySizes } from '../../src/base/sizes.ts';
import { leaderOf } from '../server/failover_cases.ts';
import { keyIn, type ShardClient } from '../shards/rig.ts';
import { ProxyRig } from './rig.ts';

const MIB = 1024 * 1024;
const LONG = `\x01${'\0'.repeat(16 * MIB)}\x01`;
/** With the tiny sizes this one goes in pieces too. */
const SHORT = `\x01${'\0'.repeat(5000)}\x01`;
const TINY = ['plain-bitmap-bytes', 'whole-old-bitmap-bytes', 'answer-piece-bytes'];
const TOO_LONG = expect.stringContaining('read it in parts');

const fill = (key: string, { length }: string) => [`SETBIT ${key} 7 1`, `SETBIT ${key} ${8 * length - 1} 1`];
/** Keeps a failure's message short. */
const named = (reply: unknown) =>
  typeof reply === 'string' && reply.length > 1000 ? ['long', 'short'][[LONG, SHORT].indexOf(reply)] : reply;
const openAnswers = (rig: ProxyRig) =>
  rig.machines.reduce((sum, { node }) => sum + (node?.internals.pieces.answers.size ?? 0), 0);

function expectNothingHeld(rig: ProxyRig): void {
  rig.run(1000);
  const groups = rig.machines.flatMap(({ node }) => [...(node?.groups.values() ?? [])]);
  expect([openAnswers(rig), ...groups.map(({ store }) => store.statistics().snapshots)]).not.toContain(1);
  rig.expectNoFailure();
}

function runUntil(rig: ProxyRig, isDone: () => boolean): void {
  for (let ms = 0; !isDone(); ms++) {
    expect(ms).toBeLessThan(5000);
    rig.run(1);
  }
}

function clientAt(rig: ProxyRig, entrance: string, key: string): ShardClient {
  const leader = rig.shardsOf(1).map.ofKey(Buffer.from(key)).leader ?? 0;
  if (entrance === 'the proxy') return rig.application();
  return rig.client(entrance === 'the leader' ? leader : (leader % 3) + 1);
}

afterEach(() => {
  setTinySizes([]);
  setRareProbe(null);
});

it.each(['the leader', 'a follower', 'the proxy'])(
  '%s answers the value from right before the write',
  (entrance) => {
    setTinySizes(TINY);
    const rig = new ProxyRig(2);
    const client = clientAt(rig, entrance, 'k');
    const cases = [
      ['GETDEL k', 'EXISTS k', 0],
      ['GETEX k PXAT 9000000000000', 'PEXPIRETIME k', 9_000_000_000_000],
      ['GETEX k PXAT 1', 'EXISTS k', 0],
      ['GETSET k new', 'GET k', 'new'],
      ['SET k new XX GET', 'GET k', 'new'],
      ['SET k new NX GET', 'BITCOUNT k', 2],
    ] as const;
    const marks: string[] = [];
    setRareProbe({ sometimes: (name) => marks.push(name), maybe: () => false });
    for (const [write, read, after] of cases) {
      client.pipeline('DEL k', ...fill('k', SHORT));
      expect([named(client.ask(write)), client.ask(read)], write).toEqual(['short', after]);
    }
    expect(marks.filter((name) => name === 'a write is answered in pieces')).toHaveLength(cases.length);
    expect(client.pipeline('GETEX k', 'SETBIT k 30000 1', 'GET none').map(named)).toEqual(['short', 0, null]);
    expectNothingHeld(rig);
  },
);

it.each(['a follower', 'the proxy'])('%s keeps the order of a pipeline over shards', (entrance) => {
  const rig = new ProxyRig(2);
  const [a, b] = [keyIn(0, 2), keyIn(1, 2)];
  const client = clientAt(rig, entrance, a);
  const around = [`INCR ${b}`, `SETBIT ${a} 7 1`, `INCR ${b}`, `SETBIT ${a} 7 1`];
  const replies = client.pipeline(...fill(a, LONG), ...around, `GETDEL ${a}`, ...around, `STRLEN ${a}`);
  expect(replies.map(named)).toEqual([0, 0, 1, 1, 2, 1, 'long', 3, 0, 4, 1, 1]);
  expectNothingHeld(rig);
});

it('a repeat through the proxy neither writes again nor answers a later value', () => {
  const rig = new ProxyRig();
  const [client, other] = [rig.application(), rig.client(leaderOf(rig))];
  client.pipeline(...fill('k', LONG));
  client.send('GETDEL k');
  runUntil(rig, () => rig.proxy.memory.bytes > MIB);
  other.send(...fill('k', LONG));
  for (const { id } of rig.machines) rig.network.resetConnections('proxy', `node${id}`);
  expect(client.next()).toContain('took effect, but its long answer was lost');
  expect(client.ask('BITCOUNT k')).toBe(2);
  expectNothingHeld(rig);
});

it('a value stays where its answer cannot be sent', () => {
  const rig = new ProxyRig();
  const client = rig.application();
  client.pipeline(`SETBIT huge ${8 * 64 * MIB} 1`, ...fill('k', LONG));
  expect(client.ask('GETDEL huge')).toEqual(TOO_LONG);
  expect(rig.client().pipeline('MULTI', 'GETDEL k', 'EXEC')[2]).toEqual(TOO_LONG);
  expect(client.ask('EXISTS huge k')).toBe(2);
  expectNothingHeld(rig);
});
