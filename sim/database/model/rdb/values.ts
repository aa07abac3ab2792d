/** Writes a record of the model in each encoding that some release of Redis or Valkey has for its type. */

import { parseJson } from '../commands/json_values.ts';
import { isInteger } from '../commands/members.ts';
import { lengthOf, sealed, stringOf } from '../commands/payloads.ts';
import { formatScore } from '../commands/scores.ts';
import { firstIdOf, type Group, type Id, SEQUENCES, type Stream } from '../commands/stream_content.ts';
import type { VectorSet } from '../commands/vector_search.ts';
import { type Stored, TimedFields, type Value } from '../database.ts';
import { groupsOf } from '../reply.ts';
import type { Words } from '../syntax.ts';
import {
  bigEndian,
  cbor,
  compactString,
  floatsOf,
  intset,
  listpack,
  littleEndian,
  longLengthOf,
  ziplist,
  zipmap,
} from './packing.ts';

export interface RdbValue {
  readonly type: number;
  readonly body: string;
  /** That of the format. */
  readonly version: number;
}

type Encoding = readonly [type: number, body: string];
type Stringer = (text: string) => string;

const [REDIS_VERSION, VALKEY_VERSION] = [12, 80];
const VALKEY_HASH = 22;
const STREAM_TYPES = [15, 19, 21, 26, 27];
const NODE_ITEMS = 3;

/** Null if the model does not know the record's bytes. @param form Chooses among the encodings. */
export function rdbValueOf(stored: Stored, form: number, string: Stringer): RdbValue | null {
  return (
    rdbValuesOf(stored, string)
      .slice(0, form + 1)
      .at(-1) ?? null
  );
}

export function rdbValuesOf(value: Value, string: Stringer): RdbValue[] {
  return encodingsOf(value, string).map(([type, body]) => ({
    type,
    body,
    version: type === VALKEY_HASH ? VALKEY_VERSION : REDIS_VERSION,
  }));
}

export function payloadOf({ type, body, version }: RdbValue): string {
  return sealed(`${String.fromCharCode(type)}${body}${String.fromCharCode(version)}\0`);
}

/** Besides the key it has every record that a reader must skip. */
export function rdbFileOf(
  { database, key, expiresAtMs }: Pick<Stored, 'database' | 'key' | 'expiresAtMs'>,
  { type, body, version }: RdbValue,
): string {
  const header = version === VALKEY_VERSION ? `VALKEY0${version}` : `REDIS00${version}`;
  const moduleData = `\xf7${moduleIdOf('something', 1)}\x02\x02\x01${longLengthOf(-5)}\x03abcd\x04abcdefgh\x05\x01s\0`;
  const skipped = `\xfa${stringOf('redis-ver')}${compactString('800')}${moduleData}\xf5${stringOf('code')}\xfe${lengthOf(database)}\xfb${lengthOf(70_000)}${lengthOf(300)}\xf4${lengthOf(16_383).repeat(3)}`;
  const expiry =
    expiresAtMs === null
      ? ''
      : expiresAtMs % 1000 === 0
        ? `\xfd${littleEndian(expiresAtMs / 1000, 4)}`
        : `\xfc${littleEndian(expiresAtMs, 8)}`;
  return sealed(
    `${header}${skipped}${expiry}\xf8${lengthOf(86_400)}\xf9\xc8${littleEndian(type, 1)}${stringOf(key)}${body}\xff`,
  );
}

export function counted<T>(items: Iterable<T>, write: (item: T) => string): string {
  const written = Array.from(items, (item) => write(item));
  return lengthOf(written.length) + written.join('');
}

export function moduleIdOf(name: string, version: number): string {
  return longLengthOf(Buffer.from(`${name}AA`, 'base64url').readBigUInt64BE() + BigInt(version));
}

function encodingsOf(stored: Value, string: Stringer): Encoding[] {
  switch (stored.type) {
    case 'string': {
      const document = (version: number, text: string): Encoding => [
        7,
        `${moduleIdOf('ReJSON-RL', version)}\x05${string(text)}\0`,
      ];
      if (!stored.isDocument) return [[0, string(stored.content)]];
      return [
        document(3, stored.content),
        ...[0, 1, 2, 3].map((order) => document(4, cbor(parseJson(stored.content), order))),
      ];
    }
    case 'list': {
      const nodes = groupsOf(stored.content, NODE_ITEMS);
      return [
        [1, counted(stored.content, string)],
        [10, string(ziplist(stored.content))],
        [14, counted(nodes, (node) => string(ziplist(node)))],
        [
          18,
          counted(nodes, (node) =>
            node.length === 1 ? `\x01${string(node[0])}` : `\x02${string(listpack(node))}`,
          ),
        ],
      ];
    }
    case 'set': {
      const members = [...stored.content];
      const all: Encoding[] = [
        [2, counted(members, string)],
        [20, string(listpack(members))],
      ];
      return members.every(isInteger) ? [...all, [11, string(intset(members))]] : all;
    }
    case 'zset': {
      const items = [...stored.content].flatMap(([member, score]) => [member, formatScore(score)]);
      const asText = (score: number): string =>
        Number.isFinite(score) ? stringOf(formatScore(score)) : score > 0 ? '\xfe' : '\xff';
      return [
        [3, counted(stored.content, ([member, score]) => string(member) + asText(score))],
        [5, counted(stored.content, ([member, score]) => string(member) + floatsOf([score], 8))],
        [12, string(ziplist(items))],
        [17, string(listpack(items))],
      ];
    }
    case 'hash':
      return hashEncodings(stored.content, string);
    case 'stream':
      return STREAM_TYPES.map((type, at) => [type, streamBody(stored.content, at + 1, string)]);
    case 'vectorset':
      return stored.content.inputDimensions > 0
        ? []
        : [0, 1, 2].map((quantization) => [7, vectorSetBody(stored.content, quantization, string)]);
    default:
      return [];
  }
}

function hashEncodings(hash: ReadonlyMap<string, string>, string: Stringer): Encoding[] {
  const pairs = [...hash];
  const pairOf = (pair: readonly string[]): string => pair.map(string).join('');
  if (!(hash instanceof TimedFields) || hash.expiries.size === 0)
    return [
      [4, counted(pairs, pairOf)],
      [9, string(zipmap(pairs))],
      [13, string(ziplist(pairs.flat()))],
      [16, string(listpack(pairs.flat()))],
    ];
  const earliest = Math.min(...hash.expiries.values());
  const expiryOf = ([name]: readonly string[], never: number): number => hash.expiries.get(name) ?? never;
  return [
    [
      24,
      littleEndian(earliest, 8) +
        counted(pairs, (pair) => longLengthOf(expiryOf(pair, earliest - 1) - earliest + 1) + pairOf(pair)),
    ],
    [
      25,
      littleEndian(earliest, 8) +
        string(listpack(pairs.flatMap((pair) => [...pair, `${expiryOf(pair, 0)}`]))),
    ],
    [VALKEY_HASH, counted(pairs, (pair) => pairOf(pair) + littleEndian(expiryOf(pair, -1), 8))],
  ];
}

function streamBody(stream: Stream, version: number, string: Stringer): string {
  const since = (first: number, bytes: string): string => (version >= first ? bytes : '');
  const id = (value: Id): string => longLengthOf(value / SEQUENCES) + longLengthOf(value % SEQUENCES);
  const groupOf = ([name, { lastId, entriesRead, pending, consumers }]: readonly [string, Group]): string =>
    [
      string(name) + id(lastId) + since(2, longLengthOf(entriesRead ?? -1)),
      // Only the last format could name the entries that XNACK has released, and these payloads leave that list empty.
      counted(
        [...pending].filter(([, { consumer }]) => consumer !== null),
        ([own, { deliveredAtMs, deliveries }]) =>
          bigEndian(own, 16) + littleEndian(deliveredAtMs, 8) + longLengthOf(deliveries),
      ),
      counted(consumers, ([consumer, { seenAtMs, activeAtMs }]) => {
        const held = [...pending].filter(([, delivery]) => delivery.consumer === consumer);
        return (
          string(consumer) +
          littleEndian(seenAtMs, 8) +
          since(3, littleEndian(activeAtMs, 8)) +
          counted(held, ([own]) => bigEndian(own, 16))
        );
      }),
      since(5, '\0'),
    ].join('');
  return [
    counted(
      groupsOf([...stream.entries], NODE_ITEMS),
      (node) => stringOf(bigEndian(node[0][0], 16)) + string(listpack(streamNode(node))),
    ),
    lengthOf(stream.entries.size) + id(stream.lastId),
    since(2, id(firstIdOf(stream)) + id(stream.maxDeletedId) + longLengthOf(stream.entriesAdded)),
    counted(stream.groups, groupOf),
    // The default settings of idempotent adding, and no producer.
    since(4, `${lengthOf(100).repeat(2)}\0\0\0`),
  ].join('');
}

/** The node begins with an entry that is marked as deleted. */
function streamNode(entries: readonly (readonly [Id, Words])[]): string[] {
  const column = (words: Words, parity: number): Words => words.filter((_word, at) => at % 2 === parity);
  const [base, names] = [entries[0][0], column(entries[0][1], 0)];
  const items = [entries[0], ...entries].flatMap(([id, words], at) => {
    const isCommon = JSON.stringify(column(words, 0)) === JSON.stringify(names);
    const own = isCommon ? column(words, 1) : [words.length / 2, ...words];
    return [
      2 * Number(isCommon) + Number(at === 0),
      BigInt.asIntN(64, id / SEQUENCES - base / SEQUENCES),
      BigInt.asIntN(64, id - base),
      ...own,
      own.length + 3,
    ];
  });
  return [entries.length, 1, names.length, ...names, 0, ...items].map(String);
}

/** @param quantization 0 for floats, 1 for bytes, 2 for bits. */
function vectorSetBody({ elements, dimensions }: VectorSet, quantization: number, string: Stringer): string {
  const numbers = (...all: (number | bigint)[]): string =>
    all.map((one) => `\x02${longLengthOf(one)}`).join('');
  const written = Array.from(elements, ([name, { vector, attributes }]) => {
    const range = Math.max(...vector.map(Math.abs)) || 1;
    const stored = [
      floatsOf(vector, 4),
      vector.map((x) => littleEndian(Math.round((127 * x) / range), 1)).join(''),
      littleEndian(
        vector.reduce((bits, x, at) => bits | (BigInt(x > 0) << BigInt(at)), 0n),
        8 * Math.ceil(dimensions / 64),
      ),
    ][quantization];
    const scale = Buffer.from(floatsOf([1, range], 4), 'latin1').readBigUInt64LE();
    return [name, attributes, stored].map((text) => `\x05${string(text)}`).join('') + numbers(2, 0, scale);
  });
  return `${moduleIdOf('vectorset', 0)}${numbers(dimensions, elements.size, 16 * 256 + quantization, 2)}${written.join('')}\0`;
}
