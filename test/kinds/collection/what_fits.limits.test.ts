/** A command that may return fewer items returns what fits into an answer, and the next one continues there. */
import { beforeAll, describe, expect, it } from 'vitest';
import { IS_LONG } from '../../long.ts';
import { keyIn, type ShardClient, ShardRig } from '../../shards/rig.ts';

const MIB = 1024 * 1024;
const [a, b] = [keyIn(0, 2, 'a'), keyIn(1, 2, 'b')];
/** 26 of these are too long for an answer. */
const NUMBERS = Array.from({ length: 26 }, (_none, at) => at + 1);
const long = (number: number) => `${number}-0 `.padEnd(MIB - 64, '.');
let client: ShardClient;

/** The numbers of a reply's entries or members. */
function numbersIn(reply: unknown): number[] {
  if (Array.isArray(reply)) return reply.flatMap(numbersIn);
  expect(String(reply).slice(0, 200)).not.toMatch(/^-/);
  return typeof reply === 'string' && reply.length > 1000 ? [Number.parseInt(reply, 10)] : [];
}
const read = (command: string) => numbersIn(client.ask(command));
const inTwoParts = [NUMBERS.slice(0, 23), NUMBERS.slice(23)];

beforeAll(() => {
  const rig = new ShardRig(1, { store: {}, log: {} });
  rig.operate('SHARD SPLIT INTO 2');
  client = rig.client();
});

describe('a backlog', () => {
  beforeAll(() => {
    for (const number of NUMBERS) client.ask(['XADD', a, `${number}`, 'f', long(number)]);
    client.ask(['XADD', b, '1', 'f', '99'.padEnd(15 * MIB, '.')]);
  });

  it('is read in parts', () => {
    expect([read(`XREAD STREAMS ${a} 0`), read(`XREAD STREAMS ${a} 23`)]).toEqual(inTwoParts);
  });

  it('is delivered, delivered again and claimed in parts', () => {
    client.ask(`XGROUP CREATE ${a} g 0`);
    const deliver = (id: string) => read(`XREADGROUP GROUP g ann BLOCK 5 STREAMS ${a} ${id}`);
    expect([deliver('>'), client.ask(`XPENDING ${a} g`)[0], deliver('>')]).toEqual([
      inTwoParts[0],
      23,
      inTwoParts[1],
    ]);
    expect([deliver('0'), deliver('23')]).toEqual(inTwoParts);
    const [cursor, ...claimed] = client.ask(`XAUTOCLAIM ${a} g bob 0 0`);
    expect([numbersIn(claimed), read(`XAUTOCLAIM ${a} g bob 0 ${cursor}`)]).toEqual(inTwoParts);
    expect(read(`XCLAIM ${a} g cy 0 ${NUMBERS.join(' ')}`)).toEqual(inTwoParts[0]);
    expect(client.ask(`XPENDING ${a} g`)[3]).toEqual([
      ['bob', '3'],
      ['cy', '23'],
    ]);
  });

  it('shares the answer with a stream in another shard, whose entry is longer than its share', () => {
    client.pipeline(`XGROUP CREATE ${a} h 8`, `XGROUP CREATE ${b} h 0`);
    const deliver = () => read(`XREADGROUP GROUP h ann STREAMS ${a} ${b} > >`);
    expect([deliver(), deliver(), deliver()]).toEqual([NUMBERS.slice(8, 19), [...NUMBERS.slice(19), 99], []]);
    expect(read(`XREAD STREAMS ${a} ${b} $ 0`)).toEqual([99]);
  });
});

it.each([
  ['RPUSH c', 'LPOP c 30'],
  ['ZADD c #', 'ZPOPMIN c 30'],
  ['SADD c', 'SPOP c 30'],
  ...(IS_LONG
    ? [
        ['RPUSH c', 'BLMPOP 1 1 c LEFT COUNT 30'],
        ['ZADD c #', 'ZMPOP 1 c MIN COUNT 30'],
      ]
    : []),
])('after %s, %s takes what fits and leaves the rest', (add, pop) => {
  for (const number of NUMBERS) client.ask([...add.replace('#', `${number}`).split(' '), long(number)]);
  const [first, second] = [read(pop), read(pop)];
  const all = [...first, ...second];
  expect([first.length, client.ask('EXISTS c')]).toEqual([23, 0]);
  expect(pop.startsWith('SPOP') ? all.sort((one, other) => one - other) : all).toEqual(NUMBERS);
});
