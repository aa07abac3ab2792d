/**
 * Numbers from 0 and below 1 that follow from a seed alone, by a linear congruential generator. For draws whose seed comes with a
 * request or from a script, where the `Random` seam would not do; never for secrets.
 */
export function fractions(seed: number): () => number {
  let state = seed;
  return () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 2 ** 32;
  };
}
