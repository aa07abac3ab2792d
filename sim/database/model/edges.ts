/** Words at the edges of what encodings and comparisons treat alike. A run may put them where its families draw usual ones. */
import type { SimRandom } from '../../env/random.ts';
import type { Words } from './syntax.ts';

/** Around each width of a signed integer, and of a double. */
export const EDGE_INTEGERS = [7n, 8n, 12n, 15n, 16n, 23n, 31n, 32n, 53n, 63n]
  .flatMap((bits) => [2n ** bits - 1n, 2n ** bits, -(2n ** bits), -(2n ** bits) - 1n])
  .filter((value) => value === BigInt.asIntN(64, value))
  .map(String);

/** Lengths at which a length needs another byte, or a value is stored in another way. */
const EDGE_LENGTHS = [31, 63, 127, 253, 255, 512, 1024, 4095, 8192, 16_383];
const ODD_TEXTS = ['', '\0', '\xff', '\xff\xff', 'a b', '\r\n', '\xc3\xa9', '\xef\xbb\xbfa', '__proto__'];
const NEAR_INTEGERS = ['-0', '+1', '01', '1.0', ' 1', '9223372036854775808', '-9223372036854775809'];
const ODD_SCORES = ['0', '-1', '4096', '0.1', '1e17', '-1e308', '5e-324', '9007199254740993', 'inf', '-inf'];
const ODD_READINGS = ['0', 'nan', '0.1', '-1e300', '5e-324', '9007199254740992', '2147483648'];
/** Ascending. */
const ODD_IDS = [1n, 4096n, 2n ** 32n, 2n ** 53n + 1n, 2n ** 63n, 2n ** 64n - 1n];

export function drawEdgeWord(random: SimRandom): string {
  return random.pick([
    random.pick(ODD_TEXTS),
    random.pick(EDGE_INTEGERS),
    'e'.padEnd(random.pick(EDGE_LENGTHS) + random.below(2), '_'),
  ]);
}

/** Names that begin with each other, end a range of bytes, or only seem to have a tag. They still tell the family. */
export function oddKeysOf(family: string): string[] {
  return [
    family,
    `${family}1\0`,
    `${family}\xff`,
    `\xff${family}`,
    `{}${family}`,
    `${family} {t}`,
    `${family}${'_'.repeat(300)}`,
  ];
}

/** Commands that make one value, all of whose words are odd. */
export function drawOddWrites(key: string, random: SimRandom): Words[] {
  const isNumeric = random.chance(300);
  const word = (): string =>
    isNumeric || random.chance(500)
      ? random.pick([random.pick(EDGE_INTEGERS), `${random.between(-2, 14)}`])
      : random.pick([drawEdgeWord(random), random.pick(NEAR_INTEGERS)]);
  const some = (draw: (at: number) => Words): Words[] =>
    Array.from({ length: random.between(1, 12) }, (_none, at) => draw(at));
  const pairs = (first = word): string[] => some(() => [first(), word()]).flat();
  const expiry = (): string => `${random.pick([2 ** 42, 2 ** 42 + 1, 2 ** 45])}`;
  return random.pick([
    () => drawSeries(key, random),
    () => drawSeries(key, random),
    () => [['SET', key, word()]],
    () => [['RPUSH', key, ...pairs()]],
    () => [['SADD', key, ...pairs()]],
    () => [['HSET', key, ...pairs()]],
    () =>
      some(() => ['HSETEX', key, ...random.pick([[], ['PXAT', expiry()]]), 'FIELDS', '1', word(), word()]),
    () => [['ZADD', key, ...pairs(() => random.pick(ODD_SCORES))]],
    () =>
      some((at) => [
        'XADD',
        key,
        `${ODD_IDS[at >> 1]}-${ODD_IDS[3 * (at & 1) + random.below(3)]}`,
        random.pick(['f', word()]),
        word(),
      ]),
  ])();
}

/** Compression goes by the differences of times and by the digits of values, so these come near its widths. */
function drawSeries(key: string, random: SimRandom): Words[] {
  const [usualMs, scale] = [random.pick([1, 1000, 5000]), random.pick([1, 100, 2 ** 20, 3, 1e-9])];
  const oddPermille = random.pick([0, 50, 500]);
  let ms = random.pick([0, 2 ** 32 - 9]);
  const samples = Array.from({ length: random.pick([3, 40, 40, 550]) }, () => {
    ms +=
      usualMs + (random.chance(oddPermille) ? 2 ** random.below(random.pick([16, 31])) - random.below(2) : 0);
    const value = random.chance(oddPermille) ? random.pick(ODD_READINGS) : random.between(-999, 999) / scale;
    return [key, `${ms}`, `${value}`];
  });
  return [
    ['TS.CREATE', key, 'ENCODING', random.pick(['compressed', 'compressed', 'uncompressed'])],
    ['TS.MADD', ...samples.flat()],
  ];
}
