/** The `bit` library of Lua BitOp: operations on signed 32-bit integers. */
import { type Library, numberIn, type Value } from './values.ts';

function variadicBitOperation(combine: (a: number, b: number) => number): (...args: Value[]) => number {
  return (first, ...others) => others.map(numberIn).reduce(combine, numberIn(first)) | 0;
}

export const BIT: Library = {
  tobit: (value) => numberIn(value) | 0,
  bnot: (value) => ~numberIn(value),
  band: variadicBitOperation((a, b) => a & b),
  bor: variadicBitOperation((a, b) => a | b),
  bxor: variadicBitOperation((a, b) => a ^ b),
  lshift: variadicBitOperation((a, b) => a << b),
  rshift: variadicBitOperation((a, b) => a >>> b),
  arshift: variadicBitOperation((a, b) => a >> b),
  rol: variadicBitOperation((a, b) => (a << b) | (a >>> -b)),
  ror: variadicBitOperation((a, b) => (a >>> b) | (a << -b)),
  tohex: (value, digits = 8) => {
    const hex = (numberIn(value) >>> 0)
      .toString(16)
      .padStart(8, '0')
      .slice(-Math.abs(numberIn(digits)));
    return numberIn(digits) < 0 ? hex.toUpperCase() : hex;
  },
};
