/** Searches a graph: algorithms 2 and 5 of Malkov and Yashunin, "Hierarchical Navigable Small World graphs" (2018). */

import { size } from '../base/sizes.ts';
import { type Arena, LIST_WORDS } from './arena.ts';
import {
  distanceWork,
  Flag,
  firstRecord,
  has,
  levelOf,
  linksAt,
  linksMax,
  nextRecord,
  OTHER,
} from './graph_layout.ts';
import type { Kernel } from './kernel.ts';
import { DEFAULT_EFFORT } from './spec.ts';
import type { Steps } from './structure.ts';
import { STEP_WORK, type Workspace } from './workspace.ts';

const SCANNED_AT_ONCE = size('graph-scan-records', 32, 2);

/** The size of the beam on the upper levels, for a search with this effort. Below the default, the caller wants speed. */
export function upperEffort(effort: number): number {
  return Math.ceil(effort / (effort < DEFAULT_EFFORT ? 32 : 4));
}

/** One graph search: collects the nodes nearest to a vector in the candidate list (the beam) of its task. */
export class Walk {
  /** Nodes whose removal `scan` has seen, and that are not marked as removed yet. */
  readonly removed = new Set<number>();
  readonly #arena: Arena;
  readonly #kernel: Kernel;
  readonly #workspace: Workspace;
  readonly #point: number;
  /** Links to this address and above are not followed. */
  readonly #end: number;
  readonly #list: number;
  /** Shifting a node's address by this gives a unique index into `visited`. */
  readonly #shift: number;
  readonly #distanceWork: number;
  #level = 0;

  constructor(arena: Arena, kernel: Kernel, workspace: Workspace, point: number, end: number) {
    this.#arena = arena;
    this.#kernel = kernel;
    this.#workspace = workspace;
    this.#point = point;
    this.#end = end;
    this.#list = arena.listOf(workspace.number);
    this.#shift = 31 - Math.clz32(linksAt(arena, 0, 1));
    this.#distanceWork = distanceWork(arena);
  }

  /** Starts at `entry`, or with an empty beam if that is 0. */
  begin(entry: number): void {
    const { beam } = this.#workspace;
    beam.reset(1);
    if (entry !== 0) beam.add(this.#kernel.rank(this.#point, entry), entry);
  }

  /** Searches one level, starting from all nodes of the beam. They must be on that level. */
  *search(level: number, effort: number): Steps<void> {
    const workspace = this.#workspace;
    const { beam } = workspace;
    beam.restart(effort);
    workspace.forgetVisits((this.#end >> this.#shift) + 1);
    for (let place = 0; place < beam.size; place++)
      workspace.visited[beam.pointAt(place) >> this.#shift] = workspace.mark;
    this.#level = level;
    while (this.#advance()) if (workspace.mustPause()) yield;
  }

  /** Measures the nodes of the beam again, after the query has changed. */
  remeasure(): void {
    const { beam } = this.#workspace;
    const nodes = Array.from({ length: beam.size }, (_none, place) => beam.pointAt(place));
    beam.reset(nodes.length);
    for (const node of nodes) beam.add(this.#kernel.rank(this.#point, node), node);
    this.#workspace.work += nodes.length * this.#distanceWork;
  }

  /** After a search of level 0: how many of the nearest `count` nodes at most one node of the beam links to. */
  countSinglyLinked(count: number): number {
    const workspace = this.#workspace;
    const { beam } = workspace;
    const { words } = this.#arena;
    const [offset, length, shift] = [linksAt(this.#arena, 0, 0), linksMax(this.#arena, 0), this.#shift];
    // Two marks stand for no link so far, and for one.
    const [none, one] = [workspace.forgetVisits(0, 2), workspace.mark];
    const { visited } = workspace;
    for (let place = 0; place < count; place++) visited[beam.pointAt(place) >> shift] = none;
    let singles = count;
    for (let place = 0; place < beam.size && singles > 0; place++) {
      for (let at = beam.pointAt(place) + offset, stop = at + length; at < stop && words[at] !== 0; at++) {
        const slot = words[at] >> shift;
        if (words[at] >= this.#end || visited[slot] < none) continue;
        if (visited[slot] === one) singles--;
        visited[slot] = visited[slot] === one ? 0 : one;
      }
    }
    workspace.work += 2 * beam.size * length;
    return singles;
  }

  /** Compares every node on `level` between the addresses `from` and `to`, and keeps the nearest as candidates. */
  *scan(from: number, to: number, level: number): Steps<void> {
    const arena = this.#arena;
    for (let record = from; record < to;) {
      let count = 0;
      for (; record < to && count < SCANNED_AT_ONCE.value; record = nextRecord(arena, record)) {
        if (has(arena, record, Flag.Removal)) {
          const node = arena.words[record + OTHER];
          if (!has(arena, node, Flag.Removed)) this.removed.add(node);
        } else if (levelOf(arena, record) >= level && !has(arena, record, Flag.Removed))
          arena.words[this.#list + count++] = record;
      }
      this.#offer(count);
      if (this.#workspace.mustPause()) yield;
    }
  }

  /** After a search of level 0: adds the nodes among the first `records` records below the address `to`, if they are near. */
  offerFirst(records: number, to: number): void {
    const arena = this.#arena;
    const { beam } = this.#workspace;
    for (let record = firstRecord(arena); record < to && records-- > 0; record = nextRecord(arena, record)) {
      if (has(arena, record, Flag.Removal) || has(arena, record, Flag.Twin)) continue;
      const rank = this.#kernel.rank(this.#point, record);
      if (rank < beam.limit && !beam.has(record)) beam.add(rank, record);
    }
  }

  /** The hot loop. Returns false when the level is exhausted. */
  #advance(): boolean {
    const workspace = this.#workspace;
    const { beam, visited, mark } = workspace;
    const { words } = this.#arena;
    const offset = linksAt(this.#arena, 0, this.#level);
    const length = linksMax(this.#arena, this.#level);
    const list = this.#list;
    const shift = this.#shift;
    const end = this.#end;
    const nodes = workspace.expanded;
    const width = Math.min(nodes.length, Math.floor(LIST_WORDS / length), beam.capacity);
    while (workspace.work < STEP_WORK) {
      let taken = 0;
      for (; taken < width; taken++) {
        const node = beam.expand();
        if (node === 0) break;
        nodes[taken] = node + offset;
        // Reading the links now lets the cache misses of all nodes overlap.
        workspace.touched = words[node + offset] ^ words[node + offset + (length >> 1)];
      }
      if (taken === 0) return false;
      let count = 0;
      for (let place = 0; place < taken; place++) {
        for (let at = nodes[place], stop = at + length; at < stop; at++) {
          const next = words[at];
          if (next === 0) break;
          if (next >= end) continue;
          // Always write the node, but count it only if unvisited. A branch here would be unpredictable.
          words[list + count] = next;
          count += Number(visited[next >> shift] !== mark);
          visited[next >> shift] = mark;
        }
      }
      if (count > 0) this.#offer(count);
    }
    return true;
  }

  #offer(count: number): void {
    const { words } = this.#arena;
    const { beam } = this.#workspace;
    const list = this.#list;
    this.#kernel.measure(this.#point, list, count, list + LIST_WORDS);
    for (let at = list; at < list + count; at++) {
      const rank = words[at + LIST_WORDS];
      if (rank < beam.limit) beam.add(rank, words[at]);
    }
    this.#workspace.work += count * this.#distanceWork;
  }
}
