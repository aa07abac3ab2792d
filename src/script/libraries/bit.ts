/** The `bit` library of Lua BitOp: operations on signed 32-bit integers. */
import type { Library, Native } from '../running_script.ts';
import { numberIn, type Value } from '../values.ts';

/** Adding this rounds a fraction to the nearest even integer, as BitOp does. */
const ROUNDER = 2 ** 52 + 2 ** 51;

function bitsIn(value: Value | undefined): number {
  const number = numberIn(value);
  return (Number.isInteger(number) ? number : number + ROUNDER) | 0;
}

function variadic(combine: (a: number, b: number) => number): Native {
  return (_script, args) => {
    let bits = bitsIn(args[0]);
    for (let at = 1; at < args.length; at++) bits = combine(bits, bitsIn(args[at]));
    return bits;
  };
}

function shift(move: (bits: number, by: number) => number): Native {
  return (_script, [bits, by = 0]) => move(bitsIn(bits), bitsIn(by)) | 0;
}

export const BIT: Library = {
  tobit: (_script, [value]) => bitsIn(value),
  bnot: (_script, [value]) => ~bitsIn(value),
  band: variadic((a, b) => a & b),
  bor: variadic((a, b) => a | b),
  bxor: variadic((a, b) => a ^ b),
  lshift: shift((a, b) => a << b),
  rshift: shift((a, b) => a >>> b),
  arshift: shift((a, b) => a >> b),
  rol: shift((a, b) => (a << b) | (a >>> -b)),
  ror: shift((a, b) => (a >>> b) | (a << -b)),
  bswap: (_script, [value]) => {
    const bits = bitsIn(value);
    return (bits >>> 24) | ((bits >>> 8) & 0xff00) | ((bits & 0xff00) << 8) | (bits << 24);
  },
  tohex: (_script, [value, digits = 8]) => {
    const count = Math.min(8, Math.abs(bitsIn(digits)));
    const hex = (bitsIn(value) >>> 0)
      .toString(16)
      .padStart(8, '0')
      .slice(8 - count);
    return bitsIn(digits) < 0 ? hex.toUpperCase() : hex;
  },
};
