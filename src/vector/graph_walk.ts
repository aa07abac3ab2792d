/** Searches a graph: algorithms 2 and 5 of Malkov and Yashunin, "Hierarchical Navigable Small World graphs" (2018). */
import { size } from '../base/sizes.ts';
import { type Arena, LIST_WORDS } from './arena.ts';
import {
  distanceWork,
  encode,
  Flag,
  has,
  levelOf,
  linksAt,
  linksMax,
  nextRecord,
  OTHER,
  State,
  sequenceOf,
} from './graph_layout.ts';
import { distanceOf } from './kernel.ts';
import { type Lane, STEP_WORK } from './lane.ts';
import type { Steps } from './structure.ts';

export interface GraphSearch {
  readonly type: 'graph-search';
  readonly query: Float32Array;
  readonly effort: number;
  readonly count: number;
  readonly answer: 'sequences' | 'places';
  /** The records from here to `end` are not linked yet, and are compared one by one. */
  readonly from: number;
  readonly end: number;
}

const SCANNED_AT_ONCE = size('graph-scan-records', 32, 2);

/** One graph search: collects the nodes nearest to a vector in the candidate list (the beam) of its task. */
export class Walk {
  /** Nodes whose removal records `scan` has seen. */
  readonly removed = new Set<number>();
  readonly #arena: Arena;
  readonly #lane: Lane;
  readonly #point: number;
  /** Links to this address and above are not followed. */
  readonly #end: number;
  readonly #list: number;
  /** Shifting a node's address by this gives a unique index into `visited`. */
  readonly #shift: number;
  readonly #distanceWork: number;
  #level = 0;

  constructor(arena: Arena, lane: Lane, point: number, end: number) {
    this.#arena = arena;
    this.#lane = lane;
    this.#point = point;
    this.#end = end;
    this.#list = arena.listOf(lane.number);
    this.#shift = 31 - Math.clz32(linksAt(arena, 0, 1));
    this.#distanceWork = distanceWork(arena);
  }

  /**
   * Clears the beam and searches one level from `entry`, if that node is on the level. Returns the entry for the level
   * below.
   */
  *search(entry: number, level: number, effort: number): Steps<number> {
    const lane = this.#lane;
    lane.beam.reset(effort);
    if (entry === 0 || levelOf(this.#arena, entry) < level) return entry;
    lane.forgetVisits((this.#end >> this.#shift) + 1);
    lane.visited[entry >> this.#shift] = lane.mark;
    lane.beam.add(this.#arena.kernel.rank(this.#point, entry), entry);
    this.#level = level;
    while (this.#advance()) if (lane.mustPause()) yield;
    return lane.beam.pointAt(0);
  }

  /** Compares every node on `level` between the addresses `from` and `to`, and keeps the nearest as candidates. */
  *scan(from: number, to: number, level: number): Steps<void> {
    const arena = this.#arena;
    for (let record = from; record < to; ) {
      let count = 0;
      for (; record < to && count < SCANNED_AT_ONCE.value; record = nextRecord(arena, record)) {
        if (has(arena, record, Flag.Removal)) this.removed.add(arena.words[record + OTHER]);
        else if (levelOf(arena, record) >= level) arena.words[this.#list + count++] = record;
      }
      this.#offer(count);
      if (this.#lane.mustPause()) yield;
    }
  }

  /** The hot loop. Returns false when the level is exhausted. */
  #advance(): boolean {
    const lane = this.#lane;
    const { beam, visited, mark } = lane;
    const { words } = this.#arena;
    const offset = linksAt(this.#arena, 0, this.#level);
    const length = linksMax(this.#arena, this.#level);
    const list = this.#list;
    const shift = this.#shift;
    const end = this.#end;
    while (lane.work < STEP_WORK) {
      const node = beam.expand();
      if (node === 0) return false;
      let count = 0;
      for (let at = node + offset, stop = at + length; at < stop; at++) {
        const next = words[at];
        if (next === 0) break;
        if (next >= end) continue;
        // Always write the node, but count it only if unvisited. A branch here would be unpredictable.
        words[list + count] = next;
        count += Number(visited[next >> shift] !== mark);
        visited[next >> shift] = mark;
      }
      if (count > 0) this.#offer(count);
    }
    return true;
  }

  #offer(count: number): void {
    const { words, kernel } = this.#arena;
    const { beam } = this.#lane;
    const list = this.#list;
    kernel.measure(this.#point, list, count, list + LIST_WORDS);
    for (let at = list; at < list + count; at++) {
      const rank = words[at + LIST_WORDS];
      if (rank < beam.limit) beam.add(rank, words[at]);
    }
    this.#lane.work += count * this.#distanceWork;
  }
}

export function* searchGraph(
  arena: Arena,
  lane: Lane,
  { query, effort, count, answer, from, end }: GraphSearch,
): Steps {
  const point = arena.pointOf(lane.number);
  encode(arena, point, query);
  const walk = new Walk(arena, lane, point, end);
  let entry = arena.words[arena.start + State.Entry];
  if (entry >= end) entry = 0;
  for (let level = entry === 0 ? 0 : levelOf(arena, entry); level >= 0; level--)
    entry = yield* walk.search(entry, level, level === 0 ? effort : 1);
  yield* walk.scan(from, end, 0);
  const { beam } = lane;
  const found: number[] = [];
  // A node may be found twice: through a twin chain, or while its batch is being built.
  const skipped = walk.removed;
  for (let place = 0; place < beam.size && found.length < 2 * count; place++) {
    // A Hamming distance is too rough to rule out a candidate.
    const estimate = arena.shape.kind === 'bits' ? Number.NaN : distanceOf(beam.rankAt(place));
    for (
      let node = beam.pointAt(place);
      node !== 0 && node < end && found.length < 2 * count;
      node = arena.words[node + OTHER]
    ) {
      if (!has(arena, node, Flag.Removed) && !skipped.has(node))
        found.push(answer === 'places' ? node : sequenceOf(arena, node), estimate);
      skipped.add(node);
      lane.work += 16;
      if (lane.mustPause()) yield;
    }
  }
  return found;
}
