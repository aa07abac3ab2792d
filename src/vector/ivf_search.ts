/**
 * Searches the lists whose centroids are nearest to the query. A table of 7-bit entries rules most vectors out, 16 at a time. The
 * others get their estimate (see `ivf_encode.ts`) from the same table in floats.
 */
import type { Arena } from './arena.ts';
import { distanceWork } from './graph_layout.ts';
import { writePoint } from './ivf_encode.ts';
import { ENTRY_MAX, ivfKernel, type SumTiles } from './ivf_kernel.ts';
import {
  CODEWORDS,
  IvfLayout,
  type IvfTaskBase,
  List,
  SLOT_WORDS,
  Slot,
  sequenceIn,
  TILE_SLOTS,
} from './ivf_layout.ts';
import { CODE, distanceOf, rankOf } from './kernel.ts';
import type { Steps } from './structure.ts';
import type { Workspace } from './workspace.ts';

export interface IvfSearch extends IvfTaskBase {
  readonly type: 'ivf-search';
  readonly query: Float32Array;
  readonly effort: number;
  /** The search ignores additions after this sequence number. */
  readonly loaded: number;
  readonly additions: number;
}

/**
 * A search scans a limited number of vectors. One inverted list is charged at most this many times the average list length,
 * or a list full of duplicates or removed vectors could use up the limit.
 */
const CHARGED_LISTS_MAX = 3;
/** Greater than any list number, so that a distance and a list number can be packed into one sortable number. */
const LIST_SPAN = 65_536;

/**
 * How many vectors to scan. At effort 100 that is a third of 100,000 vectors, a fifth of a million, or a ninth of 10
 * million.
 */
function vectorsToScan(additions: number, effort: number): number {
  return (effort * Math.sqrt(additions * Math.sqrt(additions))) / 16;
}

function nanosPerScannedVector({ arena, codeBytes }: IvfLayout): number {
  return 6 + (arena.memory === null ? 3 * codeBytes : codeBytes >> 2);
}

function estimateWork({ codeBytes }: IvfLayout): number {
  return 50 + 3 * codeBytes;
}

export function ivfSearchWork(layout: IvfLayout, additions: number, effort: number): number {
  return (
    100 * layout.arena.spec.dimensions +
    layout.listCount * (100 + distanceWork(layout.arena)) +
    Math.min(additions, vectorsToScan(additions, effort)) * nanosPerScannedVector(layout) +
    Math.min(additions, 8 * effort) * estimateWork(layout)
  );
}

export function* searchIvf(arena: Arena, workspace: Workspace, task: IvfSearch): Steps {
  const { effort, additions, end } = task;
  if (additions === 0) return [];
  const layout = new IvfLayout(arena, task.baseSize);
  const { beam } = workspace;
  const point = arena.pointOf(workspace.number);
  const zeroTerm = writePoint(arena, point, task.query);
  const lists = yield* rankLists(layout, workspace, point);
  const scan = new Scan(layout, workspace, point, task.loaded);
  beam.reset(effort);
  let budget = vectorsToScan(additions, effort);
  for (let at = 0; at < lists.length && (budget > 0 || beam.size < effort); at++) {
    const rank = Math.floor(lists[at] / LIST_SPAN);
    const centroid = layout.centroidAt(lists[at] - rank * LIST_SPAN);
    const listTerm = distanceOf(rank) + zeroTerm;
    let left = arena.words[centroid + List.Size];
    let block = arena.words[centroid + List.Head];
    budget -= Math.min(left, (CHARGED_LISTS_MAX * additions) / lists.length);
    for (; left > 0 && block !== 0 && block < end; block = arena.words[block], left -= layout.blockSlots) {
      scan.offer(block, Math.min(left, layout.blockSlots), listTerm);
      if (workspace.mustPause()) yield;
    }
  }
  const found: number[] = [];
  for (let place = 0; place < beam.size; place++)
    found.push(sequenceIn(arena, beam.pointAt(place)), distanceOf(beam.rankAt(place)));
  return found;
}

/** Returns `rank * LIST_SPAN + list` for each list, sorted by the distance of its centroid. */
function* rankLists(layout: IvfLayout, workspace: Workspace, point: number): Steps<Float64Array> {
  const { arena } = layout;
  const isProduct = arena.spec.metric === 'ip';
  const lists = new Float64Array(layout.listCount);
  for (let list = 0; list < lists.length; list++) {
    const centroid = layout.centroidAt(list);
    const rank = isProduct ? rankOf(-productOf(arena, point, centroid)) : arena.kernel.rank(point, centroid);
    lists[list] = rank * LIST_SPAN + list;
    workspace.work += isProduct ? 2 * arena.pointWords : distanceWork(arena);
    if (workspace.mustPause()) yield;
  }
  workspace.work += 100 * lists.length;
  return lists.sort();
}

function productOf({ floats, pointWords }: Arena, a: number, b: number): number {
  let sum = 0;
  for (let at = CODE; at < pointWords; at++) sum += floats[a + at] * floats[b + at];
  return sum;
}

class Scan {
  readonly #layout: IvfLayout;
  readonly #workspace: Workspace;
  readonly #loaded: number;
  readonly #sumTiles: SumTiles;
  /** The query's lookup table: for each codeword u of each subspace, the dot product -(query - origin)·u. */
  readonly #table: Float64Array;
  /**
   * The address of the rounded table. `#floor + #step * (sum of rounded entries)` is almost always a lower bound of the true
   * sum.
   */
  readonly #rounded: number;
  readonly #step: number;
  readonly #floor: number;

  constructor(layout: IvfLayout, workspace: Workspace, point: number, loaded: number) {
    const { arena, subspaces } = layout;
    const table = tableOf(layout, point);
    const rounded = arena.listOf(workspace.number);
    const lowest = new Float64Array(subspaces).fill(Number.POSITIVE_INFINITY);
    for (let at = 0; at < table.length; at++) lowest[at >> 4] = Math.min(lowest[at >> 4], table[at]);
    let span = 0;
    for (let at = 0; at < table.length; at++) span = Math.max(span, table[at] - lowest[at >> 4]);
    const stretch = span === 0 ? 0 : ENTRY_MAX / span;
    for (let at = 0; at < table.length; at++)
      arena.int8[4 * rounded + at] = (table[at] - lowest[at >> 4]) * stretch + 0.5;
    this.#layout = layout;
    this.#workspace = workspace;
    this.#loaded = loaded;
    this.#sumTiles = ivfKernel(layout);
    this.#table = table;
    this.#rounded = rounded;
    this.#step = span / ENTRY_MAX;
    // The margin is 3.5 standard deviations of the rounding error.
    this.#floor = lowest.reduce((sum, entry) => sum + entry) - this.#step * Math.sqrt(subspaces);
    workspace.work += 100 * arena.spec.dimensions;
  }

  /** The hot loop: estimates the distance of a block's first `count` vectors, and keeps the nearest as candidates. */
  offer(block: number, count: number, listTerm: number): void {
    const layout = this.#layout;
    const { words, floats } = layout.arena;
    const step = this.#step;
    const floor = this.#floor;
    const sums = this.#rounded + (this.#table.length >> 2);
    this.#sumTiles(
      this.#rounded,
      layout.slotAt(block, layout.blockSlots),
      Math.ceil(count / TILE_SLOTS),
      sums,
    );
    let limit = this.#limit() - listTerm;
    for (let place = 0, slot = layout.slotAt(block, 0); place < count; place++, slot += SLOT_WORDS) {
      if (
        floats[slot + Slot.Bias] + floats[slot + Slot.Scale] * (floor + step * words[sums + place]) >=
        limit
      )
        continue;
      this.#estimate(slot, layout.codeAt(block, place), listTerm);
      limit = this.#limit() - listTerm;
    }
    this.#workspace.work += count * nanosPerScannedVector(layout);
  }

  /** The distance that a new candidate must beat. Infinite while the candidate list has room (its limit reads as NaN). */
  #limit(): number {
    const limit = distanceOf(this.#workspace.beam.limit);
    return Number.isNaN(limit) ? Number.POSITIVE_INFINITY : limit;
  }

  #estimate(slot: number, code: number, listTerm: number): void {
    const { arena } = this.#layout;
    const { floats, int8 } = arena;
    const { beam } = this.#workspace;
    const table = this.#table;
    const sequence = sequenceIn(arena, slot);
    if (sequence === 0 || sequence > this.#loaded) return;
    let sum = 0;
    for (let row = 0, at = code; row < table.length; row += 2 * CODEWORDS, at += TILE_SLOTS)
      sum += table[row + (int8[at] & 15)] + table[row + CODEWORDS + ((int8[at] >> 4) & 15)];
    const rank = rankOf(listTerm + floats[slot + Slot.Bias] + floats[slot + Slot.Scale] * sum);
    if (rank < beam.limit) beam.add(rank, slot);
    this.#workspace.work += estimateWork(this.#layout) + (beam.size >> 3);
  }
}

function tableOf(layout: IvfLayout, point: number): Float64Array {
  const { origin, codebook, subspaces } = layout;
  const { floats } = layout.arena;
  const table = new Float64Array(CODEWORDS * subspaces);
  for (let subspace = 0, at = 0; subspace < subspaces; subspace++) {
    for (const to = layout.borderOf(subspace + 1); at < to; at++) {
      const part = floats[point + CODE + at] - floats[origin + at];
      for (let word = 0; word < CODEWORDS; word++)
        table[CODEWORDS * subspace + word] -= part * floats[codebook + CODEWORDS * at + word];
    }
  }
  return table;
}
