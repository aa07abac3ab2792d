/** A double as text, for replies and scripts. */

/** Redis 7.2 and later write a whole number up to this size with all its digits. */
const EXACT_MAX = 2 ** 62;
/** They write a larger one with an exponent if it ends in more zeros than this. */
const ZEROS_MAX = 7;

/** The text parses back to the same number. A fraction has the fewest digits that do so. */
export function formatDouble(value: number): string {
  if (Math.abs(value) <= Number.MAX_SAFE_INTEGER) return String(value);
  if (!Number.isFinite(value)) return Number.isNaN(value) ? 'nan' : value > 0 ? 'inf' : '-inf';
  if (Math.abs(value) <= EXACT_MAX) return BigInt(value).toString();
  const text = value.toExponential();
  const [mantissa, exponent] = text.split('e');
  const [whole, fraction = ''] = mantissa.split('.');
  const zeros = Number(exponent) - fraction.length;
  return zeros > ZEROS_MAX ? text : whole + fraction + '0'.repeat(zeros);
}

/** As Redis' time series write a value in RESP2: `21.5`, but `5E-1` and `1E16`. */
export function formatSampleValue(value: number): string {
  const size = Math.abs(value);
  if (size === 0 || (size >= 1 && size < 1e16)) return String(value);
  const isPlain = !Number.isFinite(value) || (size > 1 && size < 1e17 && !String(value).endsWith('0'));
  return isPlain ? String(value) : value.toExponential().replace(/e\+?/, 'E');
}
