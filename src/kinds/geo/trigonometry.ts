/**
 * Sine, cosine and arc sine from the operations that IEEE 754 defines exactly. Those of `Math` may differ in the last bit between
 * versions of Node, and replicas must store the same distances.
 */

const HALF_PI = Math.PI / 2;
/** What `Math.PI / 2` lacks of the true value. */
const HALF_PI_REST = 6.123233995736766e-17;
const SINE_TERMS = 10;
const ARC_SINE_TERMS = 26;

/** For angles of at most a few turns. */
export function sine(angle: number): number {
  return inQuadrant(angle, 0);
}

export function cosine(angle: number): number {
  return inQuadrant(angle, 1);
}

/** For values from 0 to 1. */
export function arcSine(value: number): number {
  if (value > 0.5) return HALF_PI - (2 * arcSine(Math.sqrt((1 - value) / 2)) - HALF_PI_REST);
  let sum = 0;
  for (let n = 2 * ARC_SINE_TERMS - 1; n > 0; n -= 2)
    sum = ((1 + sum) * value * value * n * n) / ((n + 1) * (n + 2));
  return value + value * sum;
}

/** The sine of the angle plus so many quarter turns. Taylor's series converges quickly within an eighth of a turn. */
function inQuadrant(angle: number, added: number): number {
  const quarters = Math.round(angle / HALF_PI);
  const rest = angle - quarters * HALF_PI - quarters * HALF_PI_REST;
  const quadrant = (quarters + added) & 3;
  const isSine = quadrant % 2 === 0;
  let sum = 0;
  for (let n = 2 * SINE_TERMS + Number(isSine); n > 1; n -= 2)
    sum = (-(1 + sum) * rest * rest) / (n * (n - 1));
  const value = isSine ? rest + rest * sum : 1 + sum;
  return quadrant < 2 ? value : -value;
}
