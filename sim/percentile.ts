/** Percentiles for the benchmarks and the simulator's summaries. Each is one of the values, never an interpolation. */

/** NaN if there are no values. @param values In any order. @param share 0 gives the minimum, and 1 the maximum. */
export function percentile(values: readonly number[], share: number): number {
  const sorted = Float64Array.from(values).sort();
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? Number.NaN;
}

/** The upper of the two middle values if their number is even, and NaN if there are none. */
export function median(values: readonly number[]): number {
  return percentile(values, 0.5);
}
