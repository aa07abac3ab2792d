/**
 * The natural logarithm of a finite number from 1, by the series of artanh. The last bit of `Math.log` may differ between machines, and
 * a series in big integers would cost more than the compression of a digest that needs it.
 */

export function logarithm(number: number): number {
  let [rest, halvings] = [number, 0];
  for (; rest > Math.SQRT2; halvings++) rest /= 2;
  const ratio = (rest - 1) / (rest + 1);
  let sum = 0;
  for (let odd = 23; odd > 0; odd -= 2) sum = sum * ratio * ratio + 1 / odd;
  return halvings * Math.LN2 + 2 * ratio * sum;
}
