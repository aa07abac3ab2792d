/**
 * Estimates a sketch's cardinality with the improved raw estimator of Otmar Ertl, "New cardinality estimation algorithms for
 * HyperLogLog sketches" (2017), as Redis does. It uses only operations that IEEE 754 defines exactly, so all nodes count alike.
 */

import { INTEGER_MAX } from '../../kv/integer.ts';
import { INDEX_BITS, REGISTERS } from './sketch_format.ts';

/** The bits of a hash that do not choose the register. A register's value is at most one more. */
export const RANK_BITS = 64 - INDEX_BITS;
const ALPHA = 0.5 / Math.LN2;

/** @param histogram How many registers have each value. */
export function estimateOfHistogram(histogram: Uint32Array): bigint {
  let sum = REGISTERS * tau(1 - histogram[RANK_BITS + 1] / REGISTERS);
  for (let value = RANK_BITS; value >= 1; value--) sum = (sum + histogram[value]) / 2;
  sum += REGISTERS * sigma(histogram[0] / REGISTERS);
  const count = Math.round((ALPHA * REGISTERS * REGISTERS) / sum);
  return count < 2 ** 63 ? BigInt(count) : INTEGER_MAX;
}

/** Corrects for the share `x` of registers that are 0: x + the sum of x^(2^k) * 2^(k-1) for k >= 1. */
function sigma(x: number): number {
  if (x === 1) return Number.POSITIVE_INFINITY;
  let sum = x;
  for (let power = x * x, weight = 1; sum + power * weight !== sum; power *= power, weight *= 2)
    sum += power * weight;
  return sum;
}

/** Corrects for the share `1 - x` of registers that are full: (1 - x - the sum of (1 - x^(2^-k))^2 * 2^-k for k >= 1) / 3. */
function tau(x: number): number {
  if (x === 0 || x === 1) return 0;
  let sum = 1 - x;
  for (let root = Math.sqrt(x), weight = 0.5; ; root = Math.sqrt(root), weight /= 2) {
    const next = sum - (1 - root) * (1 - root) * weight;
    if (next === sum) return sum / 3;
    sum = next;
  }
}
