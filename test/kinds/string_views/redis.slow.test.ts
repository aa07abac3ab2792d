/** Values are binary here, so they are compared through BITFIELD, BITCOUNT and STRLEN. */
import type { SimRandom } from '../../../sim/env/random.ts';
import { compareWithRedis } from '../beside_redis.ts';

type Draw = (random: SimRandom) => string[];

const NOT_INTEGERS = ['', 'x', '1.5', '+1', '01', '9223372036854775808'];
const EXTREMES = ['9223372036854775807', '-9223372036854775807', '4294967296', '-4294967296'];

const times = <T>(count: number, make: () => T): T[] => Array.from({ length: count }, make);
const oneOf =
  (...draws: Draw[]): Draw =>
  (random) =>
    random.pick(draws)(random);
const text = (random: SimRandom, letters: string, lengthMax: number): string =>
  times(random.between(0, lengthMax), () => random.pick([...letters])).join('');
const rarely = (random: SimRandom, odd: readonly string[], usual: string | number): string =>
  random.chance(25) ? random.pick(odd) : String(usual);

const bitKey = (random: SimRandom): string => rarely(random, ['list'], random.pick(['a', 'b', 'c', 'd']));
const bit = (random: SimRandom): string => rarely(random, ['2', '-1', 'x'], random.below(2));
const offset = (random: SimRandom): string =>
  rarely(random, [...NOT_INTEGERS, '-1', '#', '#-1', '4294967296', '600000'], random.below(200));
const index = (random: SimRandom): string => rarely(random, EXTREMES, random.between(-40, 40));
const range = (random: SimRandom): string[] => [index(random), index(random), random.pick(['BIT', 'byte'])];

function access(random: SimRandom, verbs: readonly string[]): string[] {
  const verb = rarely(random, ['SET', 'PUT'], random.pick(verbs));
  if (verb === 'OVERFLOW') return [verb, rarely(random, ['x'], random.pick(['WRAP', 'sat', 'FAIL']))];
  const bits = random.pick([1, 8, 63, 64, random.between(1, 64)]);
  const type = rarely(random, ['', 'i', 'u0', 'i65', 'x8', 'I8', 'u08'], random.pick(['i', 'u']) + bits);
  const place = [verb, type, random.chance(200) ? `#${random.below(5)}` : offset(random)];
  if (verb === 'GET') return place;
  const power = 1n << BigInt(Math.min(62, random.pick([0, bits - 1, bits, 62])));
  const operand = BigInt(random.between(-1, 1)) * power + BigInt(random.between(-2, 2));
  // Redis' own arithmetic overflows for a signed SET below -2^62, and saturates it to the maximum.
  const least = verb === 'SET' && type === 'i63' ? -(1n << 62n) : operand;
  return [
    ...place,
    rarely(random, [...NOT_INTEGERS, EXTREMES[0]], String(operand < least ? least : operand)),
  ];
}

compareWithRedis('bit commands', {
  commands: 2000,
  draw: oneOf(
    (random) => ['SETBIT', bitKey(random), offset(random), bit(random)],
    (random) => ['GETBIT', bitKey(random), rarely(random, ['4294967295'], offset(random))],
    (random) => ['BITCOUNT', bitKey(random), ...range(random).slice(0, random.pick([0, 2, 3]))],
    (random) => ['BITPOS', bitKey(random), bit(random), ...range(random).slice(0, random.below(4))],
    (random) => [
      'BITOP',
      rarely(random, ['NAND'], random.pick(['AND', 'or', 'XOR', 'NOT', 'DIFF', 'diff1', 'ANDOR', 'ONE'])),
      ...times(random.between(2, 4), () => bitKey(random)),
    ],
    (random) => [
      'BITFIELD',
      bitKey(random),
      ...times(random.below(5), () => access(random, ['GET', 'SET', 'incrby', 'OVERFLOW'])).flat(),
      ...(random.chance(20) ? ['GET', 'u8'] : []),
    ],
    (random) => [
      'BITFIELD_RO',
      bitKey(random),
      ...times(random.below(4), () => access(random, ['GET', 'GET', 'OVERFLOW'])).flat(),
    ],
    oneOf(
      (random) => [random.pick(['DEL', 'STRLEN', 'EXISTS', 'PERSIST']), bitKey(random)],
      (random) => ['SET', bitKey(random), text(random, 'az\0', 6), 'EX', '100000'],
      (random) => ['BITFIELD', bitKey(random), 'SET', 'i64', '0', '-1', 'SET', 'i64', '64', '-1'],
      () => ['RPUSH', 'list', 'x'],
    ),
  ),
});

const longKey = (random: SimRandom): string => random.pick(['a', 'b', 'c']);
/** A bit near the length at which a string is cut into chunks, or near the end of a chunk, at tiny or normal sizes. */
const nearBorder = (random: SimRandom): number =>
  8 * random.pick([9, 21, 48, 48, 70, 2048, 16_384, 16_384, 18_432, 40_960]) + random.between(-70, 70);
const byteNearBorder = (random: SimRandom): string => String(nearBorder(random) >> 3);
const longRange = (random: SimRandom): string[] => {
  const unit = random.pick(['BIT', 'BYTE']);
  const end = (): number =>
    random.chance(250) ? -random.below(200) : nearBorder(random) >> (unit === 'BIT' ? 0 : 3);
  const start = end();
  return [String(start), String(random.chance(400) ? start + random.below(90) : end()), unit];
};
const longAccess = (random: SimRandom, verb: string): string[] => [
  verb,
  random.pick(['u1', 'i5', 'u8', 'i32', 'u63', 'i64']),
  String(nearBorder(random)),
  ...(verb === 'GET' ? [] : [random.pick(['0', '0', '1', '-1', '-1', '1234567890123'])]),
];
/** Compares a binary reply through its hash. */
const hashed = (verb: string, key: string, ...args: string[]): string[] => [
  'EVAL',
  `local r = redis.call('${verb}', KEYS[1], unpack(ARGV)) r = type(r) == 'table' and r[1] or r return type(r) == 'string' and redis.sha1hex(r)`,
  '1',
  key,
  ...args,
];

compareWithRedis('bitmaps in chunks', {
  commands: 700,
  tinySizes: ['plain-bitmap-bytes', 'bitmap-chunk-bytes'],
  draw: oneOf(
    (random) => ['SETBIT', longKey(random), String(nearBorder(random)), bit(random)],
    (random) => [
      'BITFIELD',
      longKey(random),
      ...random.pick([[], ['OVERFLOW', 'FAIL']]),
      ...times(random.between(1, 4), () => longAccess(random, random.pick(['GET', 'SET', 'INCRBY']))).flat(),
    ],
    (random) => ['BITCOUNT', longKey(random), ...longRange(random).slice(0, random.pick([0, 3, 3]))],
    (random) => [
      'BITPOS',
      longKey(random),
      bit(random),
      ...longRange(random).slice(0, random.pick([0, 1, 3, 3])),
    ],
    oneOf(
      (random) => ['GETBIT', longKey(random), String(nearBorder(random))],
      (random) => ['BITFIELD_RO', longKey(random), ...longAccess(random, 'GET')],
      (random) => [random.pick(['STRLEN', 'TYPE', 'PEXPIRETIME']), longKey(random)],
      (random) => hashed('GETRANGE', longKey(random), ...longRange(random).slice(0, 2)),
      (random) => hashed(random.pick(['GET', 'MGET']), longKey(random)),
    ),
    oneOf(
      (random) => [
        'BITOP',
        random.pick(['AND', 'OR', 'XOR', 'DIFF', 'DIFF1', 'ANDOR', 'ONE']),
        ...times(random.between(2, 4), () => longKey(random)),
      ],
      (random) => ['BITOP', 'NOT', longKey(random), longKey(random)],
      (random) => ['SETRANGE', longKey(random), byteNearBorder(random), text(random, 'az\0', 20)],
      (random) => ['APPEND', longKey(random), text(random, 'az\0', 20)],
      (random) => ['DEL', longKey(random)],
      oneOf(
        (random) => ['SET', longKey(random), text(random, 'az\0', 100), 'PXAT', '9000000000000'],
        (random) => ['COPY', longKey(random), 'd', 'REPLACE'],
        (random) => ['RENAME', 'd', longKey(random)],
        (random) => hashed('GETEX', longKey(random), 'PXAT', '9000000000001'),
        (random) => hashed('GETDEL', longKey(random)),
        (random) => hashed('GETSET', longKey(random), 'short'),
        (random) => [random.pick(['INCR', 'PFCOUNT', 'LLEN']), longKey(random)],
      ),
    ),
  ),
});

const textKey = (random: SimRandom): string => rarely(random, ['list', 'none'], random.pick(['a', 'b', 'c']));

compareWithRedis('LCS, SUBSTR and MOVE', {
  commands: 1000,
  draw: oneOf(
    (random) => ['SET', textKey(random), text(random, random.pick(['ab', 'abcdef']), random.pick([9, 90]))],
    (random) => ['LCS', textKey(random), textKey(random)],
    (random) => [
      'LCS',
      textKey(random),
      textKey(random),
      ...random.pick([['LEN'], ['idx'], ['IDX', 'WITHMATCHLEN'], ['WITHMATCHLEN']]),
      ...(random.chance(400) ? ['MINMATCHLEN', String(random.between(-1, 4))] : []),
    ],
    (random) => ['LCS', 'x', 'y', ...times(2, () => random.pick(['LEN', 'IDX', 'MINMATCHLEN', '1']))],
    (random) => ['SUBSTR', textKey(random), index(random), index(random)],
    oneOf(
      (random) => [
        'MOVE',
        textKey(random),
        rarely(random, ['x', '-1', '16', '01', '4294967296'], random.below(2)),
      ],
      (random) => ['MOVE', 'list', String(random.below(2))],
      (random) => ['SELECT', String(random.below(2))],
      (random) => ['PEXPIREAT', textKey(random), '9000000000000'],
      (random) => ['PEXPIRETIME', textKey(random)],
      (random) => ['RPUSH', 'list', ...times(20, () => text(random, 'ab', 30))],
      (random) =>
        random.pick([
          ['LRANGE', 'list', '0', '-1'],
          ['DEL', 'list'],
        ]),
    ),
  ),
});

const sketchKey = (random: SimRandom): string =>
  rarely(random, ['text', 'list'], random.pick(['a', 'b', 'c', 'd']));

compareWithRedis('HyperLogLog commands', {
  commands: 600,
  draw: oneOf(
    (random) => [
      'PFADD',
      sketchKey(random),
      ...times(random.pick([0, 1, 1, 5, 40, 900]), () => random.below(1e9).toString(36)),
    ],
    (random) => ['PFADD', sketchKey(random), text(random, 'ab', random.pick([2, 40]))],
    (random) => ['PFCOUNT', ...times(random.between(1, 3), () => sketchKey(random))],
    (random) => ['PFMERGE', ...times(random.between(1, 3), () => sketchKey(random))],
    oneOf(
      (random) => ['DEL', sketchKey(random)],
      (random) => ['DEL', sketchKey(random), sketchKey(random)],
      (random) => ['STRLEN', sketchKey(random)],
      (random) => ['BITCOUNT', random.pick(['a', 'b', 'c', 'd']), '16', '-1'],
      (random) =>
        random.pick([
          ['RPUSH', 'list', 'x'],
          ['SET', 'text', 'HYLL and some more bytes'],
        ]),
    ),
  ),
});
