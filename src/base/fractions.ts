/**
 * A seeded generator of numbers in [0, 1), by linear congruence. Use it instead of the `Random` seam when the seed comes
 * from a request or a script. Never use it for secrets.
 */
export function fractions(seed: number): () => number {
  let state = seed;
  return () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 2 ** 32;
  };
}
