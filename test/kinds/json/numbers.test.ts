/** Seeded properties of the numbers that `JSON.*` commands compute and print. */
import { expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { decodeHalf, printFloat, roundTo } from '../../../src/kinds/json/floats.ts';
import { power } from '../../../src/kinds/json/power.ts';
import { respell } from '../../../src/kinds/json/spelling.ts';
import { finish } from '../../../src/kv/work.ts';

const random = new SimRandom('numbers');
const draw = (exponents: number): number =>
  Number(`${random.between(1, 1e9)}e${random.between(-exponents, exponents) - 9}`);

it('a power is what the exactly rounded operations give', () => {
  for (let round = 0; round < 100; round++) {
    const base = draw(140);
    expect([power(-base, 2), power(-base, -1), power(base, 0.5)]).toEqual([
      base * base,
      -1 / base,
      Math.sqrt(base),
    ]);
  }
  expect([power(5e-324, 1), power(2, -1e300), power(2, 1024), power(-1, 0.5)]).toEqual([
    5e-324,
    0,
    Infinity,
    NaN,
  ]);
});

it.each(['FP16', 'BF16'] as const)(
  '%s rounds to the nearest value, ties to even, and prints it so that it comes back',
  (type) => {
    for (let round = 0; round < 300; round++) {
      const word = random.below(0x7bff);
      const [low, high] = [decodeHalf(type, word), decodeHalf(type, word + 1)];
      const near = [0.4, 0.5, 0.6].map((share) => low + share * (high - low));
      expect([...near, Number(printFloat(low, type))].map((one) => roundTo(type, one))).toEqual([
        low,
        word % 2 ? high : low,
        high,
        low,
      ]);
    }
  },
);

it('another spelling has the same value', () => {
  const items = Array.from(
    { length: 500 },
    () => `{"\\u00${random.between(10, 99)}\\\\u1e5":[true,${draw(300).toExponential(12)}]}`,
  );
  const text = `[${items.join()}]`;
  expect(JSON.parse(finish(respell(text)))).toEqual(JSON.parse(text));
});
