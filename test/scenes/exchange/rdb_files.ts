/**
 * RDB files and payloads with what the model's keys lack: modules' values, parts that cannot be carried over, and damage. An import
 * names each loss and keeps the rest (`docs/move_from_redis.md`). RESTORE refuses the whole value (`docs/types/dump.md`).
 */

import { partsOfFile, textsOf } from '../../../sim/database/explore/talks/helpers/exchange.ts';
import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import { between, type Talk, withFields } from '../../../sim/database/explore/talks/talk.ts';
import { lengthOf, sealed, stringOf } from '../../../sim/database/model/commands/payloads.ts';
import { ANY_ERROR } from '../../../sim/database/model/execute.ts';
import {
  bigEndian,
  compactString,
  floatsOf,
  intset,
  listpack,
  littleEndian,
  longLengthOf,
  ziplist,
  zipmap,
} from '../../../sim/database/model/rdb/packing.ts';
import { counted, moduleIdOf } from '../../../sim/database/model/rdb/values.ts';
import {
  bytesOf,
  ErrorReply,
  type Expected,
  groupsOf,
  Refusal,
  textOf,
} from '../../../sim/database/model/reply.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { librariesOfPayload, payloadOfLibraries } from '../../../src/kinds/rdb/payload.ts';
import { RdbError } from '../../../src/kinds/rdb/rdb_input.ts';
import { isRdb } from '../../../src/kinds/rdb/read_rdb.ts';
import { type Case, expectAll } from '../rigs/cases.ts';
import { scene } from '../rigs/scene.ts';
import { inScratchDatabase } from '../rigs/scratch.ts';
import { cellsOf } from '../rigs/tables.ts';

/** A type with its body, the number of losses, and reads of what remains, where `k` is the key. */
type Sample = readonly [value: string, losses: number, reads: Readonly<Record<string, Expected>>];

const KEY = 'from rdb';
/** The latest expiry of a field. A key's may be later. */
const LATEST_MS = 2.6e14;
const NO_CHECKSUM = '\0'.repeat(8);
const MODULE_ITEMS = `\x01${longLengthOf(-1)}\x02\0\x03\0\0\0\0\x04${NO_CHECKSUM}\x05\xc1\0\x01\0`;
/** A compressed string of 18 MB. */
const HUGE = `\xc3${lengthOf(2 + 3 * 68_000)}${lengthOf(1 + 264 * 68_000)}\0_${'\xe0\xff\0'.repeat(68_000)}`;
const RAW_ID = bigEndian(5n << 64n, 16);
/** The entry 5-0, as a node and in the counters. */
const NODE = ['1', '0', '1', 'f', '0', '2', '0', '0', 'v', '4'];
const COUNTERS = '\x01\x05\0\x05\0\0\0\x01';
const STREAM = `\x01\x10${RAW_ID}${stringOf(listpack(NODE))}${COUNTERS}`;
const DEFAULT_SETTINGS = lengthOf(100).repeat(2);

/** CBOR in hex, and its text unless it is damaged. */
const DOCUMENTS = cellsOf(String.raw`
  86d84041ffd84542ffffd84644ffffffffd8484180d84d420080d84e4400000080  [[255],[65535],[4294967295],[-128],[-32768],[-2147483648]]
  83d8544a662e0100ff7b0080007cda0001000044cd3d20c0d85544cdcccc3d  [[0.1,6e-8,65504.0,-0.0,null],[0.1,-2.5],[0.1]]
  85fa3dcccccdfb3fb999999999999af90200f97e00d856489a9999999999b93f  [0.10000000149011612,0.1,0.000030517578125,null,[0.1]]
  a360a062225c8063c3a90a84d840401737f4  {"":{},"\"\\":[],"é\n":[[],23,-24,false]}
  ${'81'.repeat(511)}80  ${'['.repeat(512)}${']'.repeat(512)}
  0101
  8201
  6261
  a10101
  61ff
  d8454101
  d8406101
  d8414101
  9fff`);

export const SCENES = [
  scene(
    'an import names each part of a value that it loses, and keeps the rest',
    inScratchDatabase(importValues),
  ),
  scene("a file's header, records and checksum are read, or refused", inScratchDatabase(readFrame)),
  scene('each field of a wide hash is imported once, and before its expiry', inScratchDatabase(readWideHash)),
  scene('RESTORE takes a payload whole or not at all', inScratchDatabase(restoreValues)),
  scene('RESTORE takes a payload that stays packed whole or not at all', inScratchDatabase(restoreValues), {
    tiny: ['parsed-payload', 'payload-'],
  }),
  scene('RESTORE through the proxy takes a payload whole or not at all', inScratchDatabase(restoreValues), {
    client: 'a@proxy',
  }),
];

function documentOf(hex: string): string {
  return `\x07${moduleIdOf('ReJSON-RL', 4)}\x05${stringOf(textOf(Buffer.from(hex, 'hex')))}\0`;
}

/** One element `e` of length 10, whose largest component is a half of that. @param head The dimensions, settings and flags. */
function vectorSetOf(
  [dimensions, ...head]: readonly number[],
  vector: string,
  projection = '',
  attributes = '',
): string {
  const numbers = (...all: (number | bigint)[]): string =>
    all.map((one) => `\x02${longLengthOf(one)}`).join('');
  const scale = Buffer.from(floatsOf([10, 0.5], 4), 'latin1').readBigUInt64LE();
  return `\x07${moduleIdOf('vectorset', 0)}${numbers(dimensions, 1, ...head)}${projection}\x05\x01e${attributes}\x05${stringOf(vector)}${numbers(4, 2n ** 63n, 300, 0, scale)}\0`;
}

function samples(): Sample[] {
  const uncounted = (packed: string, at: number): string =>
    stringOf(`${packed.slice(0, at)}\xff\xff${packed.slice(at + 2)}`);
  const disputed = '_'.repeat(16_378);
  return [
    // Unknown modules and versions, and arrays, are skipped.
    [`\x07${moduleIdOf('graphdata', 4)}${MODULE_ITEMS}`, 1, { 'EXISTS k': 0 }],
    [`\x07${moduleIdOf('ReJSON-RL', 515)}\x05\x011${MODULE_ITEMS}`, 1, { 'EXISTS k': 0 }],
    [`\x07${moduleIdOf('ReJSON-RL', 2)}\x05\x02[]${MODULE_ITEMS}`, 0, { 'JSON.DEBUG TYPE k': 'ReJSON-RL' }],
    [
      `\x1c\x04\x01\x41\0\0\0\x01a\x01\x01${NO_CHECKSUM}\x41\0\x02${NO_CHECKSUM}\x41\x01\x03\x01b`,
      1,
      { 'EXISTS k': 0 },
    ],
    ['\x1c\x01\0\x07\0\x01a', 1, { 'EXISTS k': 0 }],
    // Packed values without a count, narrow intsets, and both forms of a disputed length.
    [`\x14${uncounted(listpack(['a']), 4)}`, 0, { 'SMEMBERS k': ['a'] }],
    [`\x0a${uncounted(ziplist(['a']), 8)}`, 0, { 'LPOP k 9': ['a'] }],
    [`\x09${stringOf(`\xfe${zipmap([['a', 'b']]).slice(1)}`)}`, 0, { 'HGETALL k': ['a', 'b'] }],
    ...['-32768', '-32769'].map(
      (one): Sample => [`\x0b${stringOf(intset([one]))}`, 0, { 'SMEMBERS k': [one] }],
    ),
    ...['', '\0'].map(
      (zero): Sample => [
        `\x12\x01\x02${compactString(`${littleEndian(16_394 + zero.length, 4)}\x02\0\xf0${littleEndian(16_378, 4)}${disputed}${zero ? '\0\xff' : '\x7f'}\xff\x07\x01\xff`)}`,
        0,
        { 'LPOP k 9': [disputed, '7'] },
      ],
    ),
    [
      `\x19${NO_CHECKSUM}${stringOf(listpack([LATEST_MS, LATEST_MS + 1, 0, 5, LATEST_MS + 2].flatMap((ms, at) => [`${at}`, 'v', `${ms}`])))}`,
      0,
      { 'HPEXPIRETIME k FIELDS 5 0 1 2 3 4': [LATEST_MS, LATEST_MS, -1, -2, LATEST_MS] },
    ],
    // Streams: an empty one, idempotency settings and ids, and released entries.
    [
      `\x13${'\0'.repeat(10)}`,
      0,
      { 'XINFO STREAM k': withFields({ length: 0, 'last-generated-id': '0-0', 'entries-added': 0 }) },
    ],
    [`\x1a${STREAM}\0${DEFAULT_SETTINGS}\0\x41\0\x41\0`, 0, { 'XLEN k': 1 }],
    [
      `\x1a${STREAM}\0${lengthOf(100)}\x05\0\0\0`,
      0,
      { 'XINFO STREAM k': withFields({ length: 1, 'idmp-maxsize': 5 }) },
    ],
    [
      `\x1a${STREAM}\0${DEFAULT_SETTINGS}\x02\x01p\x02\x01a\x05\0\x01b\x41\0\0\x01q\0\x02\0`,
      0,
      { 'XLEN k': 1 },
    ],
    [
      `\x1b${STREAM}${counted('gh', (group) => `\x01${group}\x05\0\x01\x01${RAW_ID}${NO_CHECKSUM}\x03\0\x01${RAW_ID}`)}${DEFAULT_SETTINGS}\0\0\0`,
      0,
      { 'XPENDING k h - + 9': [['5-0', '', -1, 3]] },
    ],
    // Hashes that hold their template.
    [
      `\x1d\0${stringOf(listpack(['a', 'b']))}${stringOf(listpack(['7', 'x', 'y']))}`,
      0,
      { 'HMGET k a b': ['x', 'y'] },
    ],
    ['\x1f\x01\x02\x01a\x01b\x01x\x01y', 0, { 'HMGET k a b': ['x', 'y'] }],
    ...vectorSamples(),
    ...DOCUMENTS.filter(({ length }) => length > 1).map(
      ([hex, text]): Sample => [documentOf(hex), 0, { 'GET k': text }],
    ),
  ];
}

function vectorSamples(): Sample[] {
  const near = (...vector: number[]): Expected => vector.map((x) => between(x - 0.1, x + 0.1));
  const floats = floatsOf([0.6, -0.8], 4);
  const signs = times(66, (at) => ([0, 15, 65].includes(at) ? between(0.01, 1) : between(-1, -0.01)));
  return [
    [
      vectorSetOf([2, 0, 0], floats),
      0,
      { 'VEMB k e': near(6, -8), 'VINFO k': withFields({ 'hnsw-m': 16, 'quant-type': 'f32' }) },
    ],
    [
      vectorSetOf([2, 300 * 256 + 1, 2], '\x81\x33', '', '\x05\x02{}'),
      1,
      {
        'VEMB k e': near(-5, 2),
        'VGETATTR k e': '{}',
        'VINFO k': withFields({ 'hnsw-m': 256, 'quant-type': 'int8' }),
      },
    ],
    [
      vectorSetOf([2, 256 * 256 + 1, 2], '\x81\x33', '', '\x05\x02{}'),
      0,
      { 'VEMB k e': near(-5, 2), 'VGETATTR k e': '{}' },
    ],
    [vectorSetOf([66, 8 * 256 + 2, 0], littleEndian(2n ** 65n + 0x8001n, 16)), 0, { 'VEMB k e': signs }],
    [
      vectorSetOf([2, 0, 1], floats, `\x02\x03\x05${stringOf(floats.repeat(3))}`),
      1,
      { 'VEMB k e': near(6, -8), 'VINFO k': withFields({ 'projection-input-dim': 3 }) },
    ],
    [vectorSetOf([2, 3, 0], floats), 1, { 'EXISTS k': 0 }],
  ];
}

function oversizedSamples(): Sample[] {
  return [
    [`\0${HUGE}`, 1, { 'EXISTS k': 0 }],
    [`\x12\x04\x01\x01a\x01${HUGE}\x02${HUGE}\x01\0`, 1, { 'LPOP k 9': ['a', ''] }],
    [
      `\x18${littleEndian(LATEST_MS, 8)}\x03\0\0\x01v\x01${HUGE}\x01v\x01\x01b${HUGE}`,
      1,
      { 'HGETALL k': ['', 'v'], 'HTTL k FIELDS 1 ': [-1] },
    ],
    [`\x07${moduleIdOf('ReJSON-RL', 4)}\x05${HUGE}\0`, 1, { 'EXISTS k': 0 }],
    [`\x13\x01\x10${RAW_ID}${HUGE}${COUNTERS}\0`, 1, { 'TYPE k': 'stream' }],
    [vectorSetOf([1, 1, 2], '\x7f', '', `\x05${HUGE}`), 1, {}],
  ];
}

function damagedValues(): string[] {
  const packed = [
    ['\x14', listpack(['a', 'b']), 4],
    ['\x0a', ziplist(['a', 'b']), 8],
    ['\x0b', intset(['1', '2']), 4],
    ['\x09', zipmap([['a', 'b']]), 0],
  ] as const;
  const lowered = (bytes: string, at: number): string =>
    textOf(bytesOf(bytes).with(at, bytes.charCodeAt(at) - 1));
  return [
    ...packed.flatMap(([type, bytes, countAt]) =>
      [lowered(bytes, 0), lowered(bytes, countAt), `${bytes}\xff`, bytes.slice(0, -1)].map(
        (one) => type + stringOf(one),
      ),
    ),
    ...['\x02\x02\0a', '\x02\x02\x01a', '\x04\x04\0a\x20\x01', '\x04\x03\0a\x20\0', '\x03\x04\0a\x20'].map(
      (lzf) => `\0\xc3${lzf}`,
    ),
    ...[
      '',
      '\x01\0',
      '\x08\x01a',
      '\0\xc4\x02\x01\0a',
      '\0\x82',
      '\x12\x01\x03\x01a',
      '\x03\x01\x01a\xfd',
      `\x16\x01\x01a\x01b${littleEndian(-1, 8)}`,
    ],
    `\x12\x04${`\x02${stringOf(listpack([]))}`.repeat(4)}`,
    `\x10${stringOf(listpack(['a', 'b', 'c']))}`,
    `\x13\x01\x10${RAW_ID}${stringOf(listpack([...NODE, '0']))}${COUNTERS}\0`,
    `\x13\x02${`\x10${RAW_ID}${stringOf(listpack(NODE))}`.repeat(2)}${COUNTERS}\0`,
    `\x13${STREAM}\x01\x01g\x05\0\x01\0\x01\x01c${NO_CHECKSUM}\x01${RAW_ID}`,
    vectorSetOf([1, 1, 0], 'ab'),
    ...DOCUMENTS.filter(({ length }) => length === 1).map(([hex]) => documentOf(hex)),
  ];
}

function answersOf(reads: Sample[2]): Case[] {
  return Object.entries(reads).map(([read, expected]) => [
    read.split(' ').map((word) => (word === 'k' ? KEY : word)),
    expected,
  ]);
}

/** Another key follows each value, to show that the reader has kept its place and forgotten the expiry. */
function importValues(t: Talk): void {
  const entryOf = (value: string): string => value[0] + stringOf(KEY) + value.slice(1);
  const expiries = [
    [LATEST_MS, 0, LATEST_MS],
    [2 ** 62, 0, Number.MAX_SAFE_INTEGER],
    [0, 0, -2],
    [-5, 0, -2],
  ];
  const entries: Sample[] = [
    ...[...samples(), ...oversizedSamples()].map(([value, ...rest]): Sample => [entryOf(value), ...rest]),
    ...['\0\x01v', '\x02\x01\x01v'].flatMap((value) =>
      expiries.map(
        ([ms, losses, read]): Sample => [
          `\xfc${littleEndian(ms, 8)}${entryOf(value)}`,
          losses,
          { 'PEXPIRETIME k': read },
        ],
      ),
    ),
    [
      `\xfc${littleEndian(LATEST_MS, 8)}\xf3\x02${`name${MODULE_ITEMS}`.repeat(2)}${entryOf('\0\0')}`,
      1,
      { 'PEXPIRETIME k': LATEST_MS },
    ],
    ...[HUGE, stringOf('_'.repeat(65_537))].map(
      (key): Sample => [`\xfc${NO_CHECKSUM}\x01${key}\x01${stringOf('_'.repeat(9000))}`, 1, {}],
    ),
  ];
  for (const [entry, losses, reads] of entries) {
    const parts = partsOfFile(
      t,
      `REDIS0013${entry}\0\x01n\x01v\xff${NO_CHECKSUM}`,
      entry.length > 999 ? 4096 : 3,
    );
    const commands = parts.flatMap((part) => ('words' in part ? [textsOf(part.words)] : []));
    t.compare(
      [parts.filter(({ type }) => type === 'omission').length, commands.pop() ?? null],
      [losses, ['SET', 'n', 'v']],
      [entry.slice(0, 60)],
    );
    t.compare(
      t.askAll([['DEL', KEY], ...commands]).filter((reply) => reply instanceof ErrorReply),
      [],
    );
    expectAll(t, answersOf(reads));
  }
}

function restoreValues(t: Talk): void {
  const restore = (value: string, ms = 0, options = 'REPLACE'): Words => [
    'RESTORE',
    KEY,
    `${ms}`,
    sealed(`${value}\x0d\0`),
    ...options.split(' '),
  ];
  const [all, good] = [samples(), `\x01\x01${stringOf('_'.repeat(40))}`];
  const refused = [
    ...[...damagedValues(), ...all.flatMap(([value, losses]) => (losses > 0 ? value : []))].map((value) =>
      restore(value),
    ),
    ...['FREQ 256', 'FREQ -1', 'FREQ x', 'FREQ', 'IDLETIME -1', 'FREQ 1 IDLETIME 1', 'NX'].map((options) =>
      restore(good, 0, `REPLACE ${options}`),
    ),
    ...['', NO_CHECKSUM, `${restore(good)[3].slice(0, -1)}?`, restore(good)[3].replace('_', '-')].map(
      (payload) => restore(good).with(3, payload),
    ),
    restore(good, -1),
  ];
  expectAll(t, [
    ...all.flatMap(([value, losses, reads]): Case[] =>
      losses > 0 ? [] : [[restore(value), 'OK'], ...answersOf(reads)],
    ),
    [restore(good, 1, 'IDLETIME 0 ABSTTL REPLACE'), 'OK'],
    [restore(good, 0, 'FREQ 0 ABSTTL'), 'OK'],
    [restore(good, 0, 'IDLETIME 999'), new Refusal('BUSYKEY')],
    [restore(good, LATEST_MS, 'replace freq 255 absttl'), 'OK'],
    ...refused.map((words): Case => [words, ANY_ERROR]),
    ...answersOf({ 'LLEN k': 1, 'PEXPIRETIME k': LATEST_MS }),
  ]);
}

function readFrame(t: Talk): void {
  const read = (file: string): string[] | null => {
    try {
      return partsOfFile(t, file, 5 + (file.length >> 4)).map((part) =>
        ('words' in part ? part.words : Object.values(part)).join(' '),
      );
    } catch (error) {
      if (error instanceof RdbError) return null;
      throw error;
    }
  };
  const [entry, longest] = ['\0\x01k\x01v', '_'.repeat(65_536)];
  const modules = `\xf7${moduleIdOf('ft_-x_-y0', 9)}\x02\x02\x02\x01\x05\x01i\0\xf7${moduleIdOf('unusedone', 1)}\x02\x02\x02\0\0`;
  const files: [string, Expected][] = [
    [
      sealed(`REDIS0099\xfa\x01n\xc0\xff\xf5${compactString('aaaaaa')}${modules}\xff`),
      ['auxiliary n -1', 'library aaaaaa', 'module-data ft_-x_-y0'],
    ],
    [
      `REDIS0004\xfe\x41\0\xfd${littleEndian(2e9, 4)}${entry}\0\0\0\xfe\0\0\xc0\x07\0\xff`,
      ['key 256', 'SET k v PXAT 2000000000000', 'key 256', 'SET  ', 'key 0', 'SET 7 '],
    ],
    [`VALKEY080\0${stringOf(longest)}\0\xff${NO_CHECKSUM}`, ['key 0', `SET ${longest} `]],
    ...['REDIS0005', 'VALKEY080'].map((head): [string, null] => [
      sealed(`${head}${entry}\xff`).replace('v', 'w'),
      null,
    ]),
    [`REDIS0012\xff${littleEndian(2n ** 63n, 8)}`, null],
    [sealed('REDIS0012\xf6\xff'), null],
    [sealed(`VALKEY080\xf3\0${entry}\xff`), null],
    [sealed(`VALKEY080\x18\x01k${NO_CHECKSUM}\0\xff`), null],
  ];
  for (const [file, parts] of files)
    t.compare([read(file), Number(isRdb(Buffer.from(file, 'latin1')))], [parts, 1], [file]);
  t.compare(
    ['REDIS', 'REDIS key', 'SET REDIS0012'].filter((text) => isRdb(Buffer.from(text))),
    [],
  );
  for (const codes of [[], ['a', '_'.repeat(64), '\xc3\xa9']]) {
    const payload = (string: typeof stringOf): string =>
      sealed(`${codes.map((code) => `\xf5${string(code)}`).join('')}\x0a\0`);
    t.compare(textOf(payloadOfLibraries(codes.map(bytesOf))), payload(stringOf));
    t.compare(librariesOfPayload(Buffer.from(payload(compactString), 'latin1')).map(textOf), codes);
  }
}

/** The fields fill several commands. Each comes once, and before its expiry. One that expires too late ends at the limit. */
function readWideHash(t: Talk): void {
  const fields = times(1100, (at) => ({
    name: `${at}`,
    value: at === 1050 || at === 1060 ? '_'.repeat(270_000) : 'v',
    atMs: at === 1060 ? LATEST_MS + 1 : at % 3 === 0 ? 1 + at : 0,
  }));
  const body = counted(
    fields,
    ({ name, value, atMs }) => longLengthOf(atMs) + stringOf(name) + stringOf(value),
  );
  const found = new Map<string, number[]>();
  for (const part of partsOfFile(
    t,
    `REDIS0012\x18\x01k${littleEndian(1, 8)}${body}\xff${NO_CHECKSUM}`,
    65_536,
  )) {
    const [verb, , ...words] = 'words' in part ? part.words.map(textOf) : [];
    if (verb === 'HSET')
      for (const [name, { length }] of groupsOf(words, 2))
        found.set(name, [...(found.get(name) ?? []), length]);
    else for (const name of words.slice(3)) found.get(name)?.push(Number(words[0]));
  }
  for (const { name, value, atMs } of fields)
    t.compare(
      found.get(name) ?? null,
      atMs > 0 ? [value.length, Math.min(atMs, LATEST_MS)] : [value.length],
      [name],
    );
}
