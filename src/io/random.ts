/**
 * The randomness seam, for timers and choices but never for secrets. Draws are uniform, and a seed gives the same draws on
 * every platform.
 */
export interface Random {
  /** An integer, 0 <= n < bound; 1 <= bound <= 2^32. */
  below(bound: number): number;
}
