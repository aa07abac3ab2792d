/** What Redis 8.12 and its modules have added to files, payloads and the stream of writes. The bytes are built from the formats. */
import { describe, expect, it } from 'vitest';
import { OLDEST_PEER_REVISION } from '../../src/base/peer_revision.ts';
import { encodeHead } from '../../src/kinds/count_min/sketch.ts';
import * as encode from '../../src/kinds/rdb/encode.ts';
import { Opcode, ValueType } from '../../src/kinds/rdb/layout.ts';
import { item } from '../../src/kinds/rdb/module_items.ts';
import { LASTING_MEMBERS } from '../../src/kinds/rdb/read_value.ts';
import { translate, upper } from '../../src/tools/exchange/follow/translate.ts';
import { resolveMove } from '../../src/tools/exchange/moves.ts';
import { rdbPages } from '../../src/tools/exchange/rdb/import_rdb.ts';
import { outcomeOf } from '../../src/tools/exchange/read_kinds.ts';
import { toBuffer } from '../../src/tools/exchange/record.ts';
import { type ShardClient, ShardRig } from '../shards/rig.ts';
import { bytesOf, moduleId, payloadOf, string } from './payloads.ts';
import { linkThrough } from './simulated_link.ts';

type Pieces = Parameters<typeof bytesOf>;

const words16 = (...numbers: number[]): Buffer => Buffer.from(Uint16Array.from(numbers).buffer);
const start = (): ShardClient => new ShardRig(1).client();

/** Executes the commands of the file, which arrives in small chunks. Returns what is left out. */
async function load(client: ShardClient, header: string, ...entries: Pieces): Promise<string[]> {
  const file = bytesOf(header, ...entries, Opcode.end, Buffer.alloc(8));
  async function* chunks(): AsyncGenerator<Buffer> {
    for (let at = 0; at < file.length; at += 7) yield file.subarray(at, at + 7);
  }
  const parts = (await Array.fromAsync(rdbPages(chunks()))).flat();
  for (const part of parts)
    if (part.type === 'command') expect(`${client.ask(part.words)}`).not.toMatch(/^-/);
  return parts.flatMap((part) => (part.type === 'omission' ? `${part.key}: ${part.why}` : []));
}

/** Executes Redis' writes. Returns what is left out. */
function replay(client: ShardClient, text: string): string[] {
  const omissions: string[] = [];
  for (const line of text.split(/;\s*/)) {
    const words = line.split(' ').map(toBuffer);
    for (const command of translate(upper(words[0]), words, 0, (why) => omissions.push(why)))
      expect(`${client.ask(command)}`, line).not.toMatch(/^-/);
  }
  return omissions;
}

/** Its containers are a sorted array, runs, and plain bits. */
const BITMAP = [
  encode.length(40_000),
  string(
    bytesOf(
      ...[words16(1, 0, 0, 0, 0, 0), words16(12_347, 2), 0b010, words16(0, 1, 1, 20, 3, 8191)],
      ...[words16(1, 9), words16(2, 2, 1, 6, 18), Buffer.alloc(8192, 0x01)],
    ),
  ),
];

function sketchOf(cellBytes: number, counts: readonly number[]): Pieces {
  const cells = counts.map((count) => encode.time(count).subarray(0, cellBytes));
  const numbers = [counts.length, 1, 9, cellBytes].map(item.integer);
  return [moduleId('CMSk-TYPE', 1), ...numbers, item.string(Buffer.concat(cells)), 0];
}

function expectBitmap(client: ShardClient): void {
  const bits = 'BITFIELD_RO b GET u16 0 GET u32 65536 GET u16 196608';
  expect(client.pipeline('STRLEN b', 'BITCOUNT b', bits)).toEqual([
    40_000,
    2 + 21 + 8192,
    [0x4040, 0x33ff_ff80, 0x8080],
  ]);
}

describe('an RDB file', () => {
  it('may have keys that are never evicted, and sets whose members expire', async () => {
    const client = start();
    const listpack = string(encode.listpack([Buffer.from('a'), 5000, Buffer.from('b'), 0]));
    const omissions = await load(
      client,
      'REDIS0017',
      ...[Opcode.expiryMs, encode.time(4_102_444_800_123), Opcode.noEviction, 0, string('k'), string('v')],
      ...[ValueType.expiringSetListpack, string('small'), encode.time(5000), listpack],
      ...[ValueType.expiringSet, string('large'), encode.time(5000), 2, 1, string('a'), 0, string('b')],
    );
    expect(omissions).toEqual([`small: ${LASTING_MEMBERS}`, `large: ${LASTING_MEMBERS}`]);
    expect(client.pipeline('PEXPIRETIME k', 'SCARD small', 'SCARD large')).toEqual([4_102_444_800_123, 2, 2]);
  });

  it('gives a native bitmap as the string with its bits', async () => {
    const client = start();
    const empty = [0, string(Buffer.alloc(8))];
    await load(
      client,
      'REDIS0017',
      ValueType.bitmap,
      string('b'),
      ...BITMAP,
      ValueType.bitmap,
      string('e'),
      ...empty,
    );
    expectBitmap(client);
    expect(client.ask('GET e')).toBe('');
    const short = [ValueType.bitmap, string('b'), encode.length(30_000), BITMAP[1]];
    await expect(load(client, 'REDIS0017', ...short)).rejects.toThrow('a bitmap is damaged');
  });

  it.each([1, 2, 4, 8])('gives a count-min sketch whose counters have %i bytes', async (cellBytes) => {
    const client = start();
    const counts = [0, 200, 7];
    expect(
      await load(client, 'REDIS0017', ValueType.module, string('c'), ...sketchOf(cellBytes, counts)),
    ).toEqual([]);
    client.ask(['CMS.SETHEAD', 'same', encodeHead({ width: 3, depth: 1, count: 9n })]);
    client.ask(['CMS.SETBYTES', 'same', '0', Buffer.from(Uint32Array.from(counts).buffer)]);
    expect(client.ask(['EVAL', "return redis.call('DUMP', 'c') == redis.call('DUMP', 'same')", '0'])).toBe(1);
  });

  it("names a counter that is too high, and Valkey's path hash, and goes on", async () => {
    const client = start();
    const high = [ValueType.module, string('c'), ...sketchOf(8, [2 ** 32])];
    const paths = [ValueType.valkeyPathHash, string('p'), 1, string('/a'), 1, string('f'), string('v')];
    expect(await load(client, 'VALKEY081', ...high, ...paths, 0, string('k'), string('v'))).toEqual([
      expect.stringMatching(/^c: a counter is above/),
      'p: its type pathhash is not supported',
    ]);
    expect(client.pipeline('CMS.QUERY c x', 'GET k')).toEqual([[2 ** 32 - 1], 'v']);
  });
});

describe('RESTORE', () => {
  const restores = [
    ['RESTORE', 'b', '0', payloadOf(ValueType.bitmap, ...BITMAP)],
    ['RESTORE', 'small', '0', payloadOf(ValueType.module, ...sketchOf(1, [5]))],
    // The log holds so large a payload itself.
    ['RESTORE', 'large', '0', payloadOf(ValueType.module, ...sketchOf(8, Array(20_000).fill(5)))],
  ];

  it('takes the new forms, and refuses a set that would lose its expiries', () => {
    const client = start();
    expect(client.pipeline(...restores)).toEqual(['OK', 'OK', 'OK']);
    expectBitmap(client);
    expect(client.pipeline('CMS.QUERY small x', 'CMS.QUERY large x')).toEqual([[5], [5]]);
    const set = payloadOf(ValueType.expiringSet, encode.time(5000), 1, 1, string('a'));
    expect(client.ask(['RESTORE', 's', '0', set])).toContain(LASTING_MEMBERS);
  });

  it('takes a bitmap whose payload goes into the log', () => {
    const client = start();
    const heads = Array.from({ length: 20 }, (_none, at) => words16(at, 8191));
    const portable = [words16(1, 0, 0, 0, 0, 0, 12_346, 0, 20, 0), ...heads, Buffer.alloc(80)];
    const value = [encode.length(20 * 8192), string(bytesOf(...portable, Buffer.alloc(20 * 8192, 1)))];
    const restore = ['RESTORE', 'b', '0', payloadOf(ValueType.bitmap, ...value)];
    expect(client.pipeline(restore, 'BITCOUNT b')).toEqual(['OK', 20 * 8192]);
  });

  it('refuses them until all nodes are upgraded, as CMS.INCRBY does a negative increment', () => {
    const client = new ShardRig(3, { peerRevision: OLDEST_PEER_REVISION }).client();
    expect(client.pipeline('CMS.INITBYDIM c 5 2', 'CMS.INCRBY c a 2')).toEqual(['OK', [2]]);
    for (const reply of client.pipeline(...restores, 'CMS.INCRBY c a -1')) expect(reply).toMatch(/^-ERR/);
  });
});

describe('the writes of Redis', () => {
  it('count in sketches, also downwards', () => {
    const client = start();
    const omissions = replay(
      client,
      `TOPK.RESERVE t 2; TOPK._ADD_SEEDED t 77 a b a; TOPK._INCRBY_SEEDED t 78 b 5;
      CMS.INITBYDIM c 50 2 CELL_SIZE 4; CMS.INITBYPROB d 0.1 0.1 CELL_SIZE 1; CMS.INCRBY c a 5 b 4 a -2`,
    );
    expect(omissions).toEqual([expect.stringContaining('overflow at another count')]);
    expect(client.pipeline('TOPK.LIST t WITHCOUNT', 'CMS.INCRBY c a -4 a -3', 'CMS.INFO c')).toEqual([
      ['b', 6, 'a', 2],
      ['-CMS: INCRBY underflow', 0],
      ['width', 50, 'depth', 2, 'count', 4],
    ]);
  });

  it('build bitmaps and sets', () => {
    const client = start();
    const omissions = replay(
      client,
      `BITCONVERT a; SETBIT a 1 1; BITCONVERT a; BITCONVERT empty; BITROAROP OR b a empty; BLESS SET b NO-EVICT;
      SADDEX s MNX MEMBERS 2 PXAT x; SPERSIST s MEMBERS 1 x; SADDEX s MEMBERS 1 y PXAT 5; SPEXPIREAT s 5 MEMBERS 1 x`,
    );
    expect(omissions).toEqual([LASTING_MEMBERS, LASTING_MEMBERS]);
    expect(client.pipeline('MGET b empty', 'SMISMEMBER s PXAT x y 2')).toEqual([
      ['@', ''],
      [1, 1, 1, 0],
    ]);
  });

  it.each([
    ['LMOVEM l m LEFT RIGHT', 'bcd xa'],
    ['LMOVEM l m left left COUNT 2 OBO', 'cd bax'],
    ['LMOVEM l m LEFT LEFT COUNT 2 BULK', 'cd abx'],
    ['LMOVEM l m RIGHT RIGHT EXACTLY 2 BULK', 'ab xcd'],
    ['LMOVEM l m RIGHT LEFT COUNT 9223372036854775807 BULK', ' abcdx'],
    ['LMOVEM l l LEFT LEFT COUNT 3 OBO', 'cbad x'],
    ['LMOVEM l l RIGHT RIGHT EXACTLY 4 OBO', 'dcba x'],
    ['ZMOVE z y MAX', 'a1b2 b9c3'],
    ['ZMOVE z y min COUNT 2', 'c3 a1b2'],
    ['ZMOVE z y BYSCORE (1 +inf', 'a1 b2c3'],
    ['ZMOVE z y BYSCORE 1 3 COUNT 1', 'b2c3 a1b9'],
    ['ZMOVEMEMBER z y MEMBERS 3 a b none', 'c3 a1b2'],
    ['ZMOVEMEMBER z y NX MEMBERS 2 a b', 'b2c3 a1b9'],
    ['ZMOVEMEMBER z y MEMBERS 2 a b XX', 'a1c3 b2'],
  ])('move what %s has moved', async (command, expected) => {
    const rig = new ShardRig(1);
    const client = rig.client();
    replay(client, `RPUSH l a b c d; RPUSH m x; ZADD z 1 a 2 b 3 c; ZADD y 9 b`);
    const link = linkThrough(rig.connect(1));
    await link.ask(await outcomeOf(resolveMove(command.split(' ').map(toBuffer)), link, expect.fail));
    const lists = (): string[] => ['l', 'm'].map((key) => client.ask(`LRANGE ${key} 0 -1`).join(''));
    const sets = (): string[] =>
      ['z', 'y'].map(
        (key) =>
          `${client.ask(`ZRANGE ${key} 0 -1 WITHSCORES`).join('')}`.match(/../g)?.sort().join('') ?? '',
      );
    expect((command.startsWith('L') ? lists() : sets()).join(' ')).toBe(expected);
  });
});

it("a transaction's DUMP keeps its short back lengths until all nodes are upgraded", () => {
  const lengths = [{}, { peerRevision: OLDEST_PEER_REVISION }].map((options) => {
    const rig = new ShardRig(3, options);
    const client = rig.client();
    client.ask(['XADD', 's', '1-1', 'f', 'v'.repeat(16_378)]);
    const raw = rig.connect(1);
    raw.ask('MULTI\r\nSET k v\r\nDUMP s\r\n');
    return raw.askForBytes('EXEC\r\n').length;
  });
  expect(lengths[0] - lengths[1]).toBe(1);
});

it('a node reports a version from which libraries use its newest commands, and none with arrays', () => {
  const client = start();
  const versions = [
    /redis_version:(\S+)/.exec(client.ask('INFO server'))?.[1],
    client.ask('HELLO 2')[3],
    client.ask(['EVAL', 'return redis.REDIS_VERSION', '0']),
  ];
  expect(versions).toEqual(['8.6.2', '8.6.2', '8.6.2']);
});
