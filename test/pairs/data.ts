/** The keys that the commands meet: those of the cost benchmark, made large and awkward in the ways that it leaves out. */
import { dataOf } from '../../bench/costs/data.ts';
import { sketchesOf } from '../../bench/costs/sketch_shapes.ts';
import { memberOf } from '../../bench/types/commands.ts';
import { SimRandom } from '../../sim/env/random.ts';
import type { Words } from './lines.ts';

/** The benchmark's data have this many members. Some take a command each, such as documents and vectors. */
export const BASE_MEMBERS = 100;
export const BINARY = '\0\xff\r\n{\x80 *"';
export const ODD_NAMES = ['', BINARY, '__proto__'];

export function times<T>(length: number, make: (at: number) => T | readonly T[]): T[] {
  return Array.from({ length }, (_none, at) => make(at)).flat() as T[];
}

/** The benchmark draws from `Math.random`. */
export function repeatably<T>(make: () => T): T {
  const [random, original] = [new SimRandom('pairs'), Math.random];
  Math.random = () => random.below(2 ** 30) / 2 ** 30;
  try {
    return make();
  } finally {
    Math.random = original;
  }
}

/** @param size How many members, labels or elements a key has. */
export function largeData(size: number): Words[] {
  const names = [...times(size, memberOf), ...ODD_NAMES];
  const each = (start: string, wordsOf: (name: string, at: number) => Words | string): Words => [
    ...start.split(' '),
    ...names.flatMap(wordsOf),
  ];
  const long = 'v'.repeat(300 * size);
  const labels = (first: Words): Words => [
    'LABELS',
    ...times(4 * size, (at) => [memberOf(at), 'v']),
    ...first,
  ];
  return [
    ...repeatably(() => [...dataOf(BASE_MEMBERS), ...sketchesOf(BASE_MEMBERS)]),
    ['MSET', ...ODD_NAMES.flatMap((name) => [name, name]), 'long', long],
    ['PEXPIREAT', 'timed', '2000000000000'],
    ['SETBIT', 'bitmap', `${4000 * size}`, '1'],
    ...['hash', 'hash:timed'].map((key) => each(`HSET ${key}`, (name) => [name, name])),
    ['HSET', 'hash', 'long', long],
    ...['RPUSH list', 'RPUSH queue', 'SADD set', 'SADD set:2', 'SADD pool', 'PFADD visitors'].map((start) =>
      each(start, (name) => name),
    ),
    ...['zset', 'scores'].map((key) => each(`ZADD ${key}`, (name, at) => [`${at}`, name])),
    ['ZADD', 'zset', 'inf', 'last', '-inf', 'first'],
    each('ZADD words', (name) => ['0', name]),
    each('GEOADD places', (name, at) => [`${13.5 + at / size / 100}`, '52.5', name]),
    ...times(size - BASE_MEMBERS, (at) => [
      ['XADD', 'stream', `1-${BASE_MEMBERS + 1 + at}`, 'field', BINARY],
    ]),
    each(`XADD stream 1-${size + 1}`, (name) => [name, name]),
    'XREADGROUP GROUP group claimer STREAMS stream >'.split(' '),
    ...times(BASE_MEMBERS, (at) => [['XADD', 'work', `1-${at + 1}`, 'field', BINARY]]),
    ['JSON.SET', 'document', '$.tags', JSON.stringify(['a', 'b', ...times(size / 4, (at) => at)])],
    [
      'JSON.SET',
      'document',
      '$.wide',
      JSON.stringify(Object.fromEntries(times(size / 4, (at) => [[`n${at}`, at]]))),
    ],
    each('TOPK.ADD top', (name) => name),
    each('TDIGEST.ADD digest', (_name, at) => `${at}`),
    // A query by `room=7` meets a series with many samples, one with a long gap, and some with many labels.
    ['TS.ALTER', 'series', 'LABELS', 'room', '7'],
    ['TS.MADD', ...times(9 * size, (at) => ['series', `${BASE_MEMBERS + at}`, `${at / 7}`])],
    ['TS.ADD', 'series', `${24 * size}`, '1e308'],
    ['TS.ALTER', 'sensor:7', ...labels(['room', '7'])],
  ];
}

/** Enough for the commands that name no key: the benchmark's indexes, scripts and users, and a few documents. */
export function smallData(): Words[] {
  return repeatably(() => [...dataOf(3)]).filter(
    (words) =>
      /^(FT.CREATE|VINDEX|SCRIPT|FUNCTION|ACL|MSET|HSET,product)/.test(`${words}`) &&
      `${words}`.length < 3000,
  );
}
