/** Words at the edges of what encodings and comparisons treat alike. A run may put them where its families draw usual ones. */
import type { SimRandom } from '../../env/random.ts';

/** Around each width of a signed integer, and of a double. */
export const EDGE_INTEGERS = [7n, 8n, 12n, 15n, 16n, 23n, 31n, 32n, 53n, 63n]
  .flatMap((bits) => [2n ** bits - 1n, 2n ** bits, -(2n ** bits), -(2n ** bits) - 1n])
  .filter((value) => value === BigInt.asIntN(64, value))
  .map(String);

/** Lengths at which a length needs another byte, or a value is stored in another way. */
const EDGE_LENGTHS = [31, 63, 127, 253, 255, 512, 1024, 4095, 8192, 16_383];
const ODD_TEXTS = ['', '\0', '\xff', '\xff\xff', 'a b', '\r\n', '\xc3\xa9', '\xef\xbb\xbfa', '__proto__'];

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
