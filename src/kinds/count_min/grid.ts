/** Count-min sketches and top-k lists both have `depth` rows of `width` cells, and give an item one cell in each row. */

import { murmur32 } from './murmur32.ts';

export interface Grid {
  readonly width: number;
  readonly depth: number;
}

/** An item costs a cell in each row. The smallest probability of CMS.INITBYPROB needs 149. */
export const DEPTH_MAX = 1024;
export const CELLS_MAX = 2 ** 31;
export const COUNT_MAX = 2 ** 32 - 1;
const HASHED_BYTES_PER_COST = 512;

/** Why a grid of positive whole numbers cannot be served. Null if it can. */
export function gridRefusal({ width, depth }: Grid): string | null {
  if (depth > DEPTH_MAX) return `depth is ${depth}, the limit is ${DEPTH_MAX} (max sketch depth)`;
  if (width * depth <= CELLS_MAX) return null;
  return `width times depth is ${width * depth}, the limit is ${CELLS_MAX} (max sketch counters)`;
}

export function isServed(grid: Grid): boolean {
  return grid.width >= 1 && grid.depth >= 1 && gridRefusal(grid) === null;
}

/** The number of the item's cell in that row. */
export function cellOf(item: Uint8Array, row: number, width: number): number {
  return row * width + (murmur32(item, row) % width);
}

/** The cost of `cellOf`, as `Work` yields it. */
export function hashCost(item: Uint8Array): number {
  return 0.1 + item.length / HASHED_BYTES_PER_COST;
}
