/**
 * Internal sizes that the simulator shrinks: windows, pages, caches, batches and frames. Bugs gather at their edges, and a
 * short simulated run never reaches an edge of production size.
 *
 * A constant joins the list by being declared with `size`. Any value from `tiny` to `normal` must be correct, so limits that
 * users can observe are not sizes. Read `value` at each use, since it changes between simulated runs.
 */
import { assert } from './assert.ts';

export interface Size {
  readonly value: number;
}

const SIZES = new Map<string, { value: number; readonly normal: number; readonly tiny: number }>();

/** Declares a size that the simulator may shrink to `tiny`. Saved scenarios refer to it by `name`. */
export function size(name: string, normal: number, tiny: number): Size {
  assert(!SIZES.has(name), 'each size has its own name', { name });
  const declared = { value: normal, normal, tiny };
  SIZES.set(name, declared);
  return declared;
}

export function sizeNames(): string[] {
  return [...SIZES.keys()].sort();
}

/** For the simulator: makes the named sizes tiny and all others normal. */
export function setTinySizes(names: readonly string[]): void {
  for (const [name, declared] of SIZES)
    declared.value = names.includes(name) ? declared.tiny : declared.normal;
}
