/** Maps any finite doubles to numbers that the chart library can draw. It fails near the limits of their size and precision. */

const PLAIN_EXPONENTS = { min: -4, max: 8 };
/** Values that differ by a smaller share of their size are drawn as distances from the least. */
const SPREAD_MIN = 1e-7;

export interface ValueScale {
  /** The value that is drawn at 0. */
  readonly base: number;
  place(value: number): number;
  /** The label of a place on the axis. */
  label(place: number): string;
}

export function scaleOf(values: readonly number[]): ValueScale {
  const [least, most] = values.length === 0 ? [0, 0] : [Math.min(...values), Math.max(...values)];
  const base = most > least && most - least < SPREAD_MIN * Math.abs(most) ? least : 0;
  const [, largest] = partsOf(Math.max(Math.abs(least - base), Math.abs(most - base)));
  const exponent = largest >= PLAIN_EXPONENTS.min && largest <= PLAIN_EXPONENTS.max ? 0 : largest;
  return {
    base,
    place(value) {
      // The power of ten itself may be too small for a double.
      const [digits, own] = partsOf(value - base);
      return Number(`${digits}e${own - exponent}`);
    },
    label(place) {
      const digits = place.toLocaleString('en', { maximumSignificantDigits: 12 });
      return (
        (base !== 0 && place > 0 ? '+' : '') +
        (exponent === 0 || place === 0 ? digits : `${digits}e${exponent}`)
      );
    },
  };
}

function partsOf(value: number): number[] {
  return value.toExponential().split('e').map(Number);
}
