/**
 * The nodes of a t-digest in memory, and their compression into centroids (Dunning and Ertl, "Computing Extremely Accurate Quantiles
 * Using t-Digests", algorithm 1). A node is a mean and a weight. New nodes wait in a buffer after the centroids until the space is full.
 *
 * The capacity and the bound on a centroid's weight are those of Redis, so the same additions give the same centroids. All of this
 * decides what a log entry writes, and uses only arithmetic that every machine rounds alike.
 */

import { Refused } from '../../kv/records/live_keys.ts';
import type { Work } from '../../kv/work.ts';
import { nearestLogarithm } from '../json/logarithm.ts';
import { NODES_PER_COST, sortNodes } from './sort_nodes.ts';

/** A full digest fits into one argument, and DUMP compresses it in some tens of milliseconds. */
export const COMPRESSION_MAX = 50_000;
export const NODE_BYTES = 16;
const STEP_NODES = 4096;

/** All of a digest but its nodes. */
export interface Summary {
  compression: number;
  /** How often the buffer has been merged into the centroids. */
  compressions: number;
  min: number;
  max: number;
  centroids: number;
  buffered: number;
  centroidWeight: number;
  bufferedWeight: number;
}

export function emptySummary(compression: number): Summary {
  return {
    compression,
    compressions: 0,
    min: Number.MAX_VALUE,
    max: -Number.MAX_VALUE,
    centroids: 0,
    buffered: 0,
    centroidWeight: 0,
    bufferedWeight: 0,
  };
}

export function capacityOf(compression: number): number {
  return 6 * compression + 10;
}

/** How many more nodes the buffer takes before it must be compressed. */
export function spaceIn({ compression, centroids, buffered }: Summary): number {
  return capacityOf(compression) - 1 - centroids - buffered;
}

export function weightOf({ centroidWeight, bufferedWeight }: Summary): number {
  return centroidWeight + bufferedWeight;
}

/** Counts a new node of the buffer. @throws Refused if the weights would no longer be exact. */
export function countNode(summary: Summary, mean: number, weight: number): void {
  if (weight > Number.MAX_SAFE_INTEGER - weightOf(summary)) throw overflow();
  if (mean < summary.min) summary.min = mean;
  if (mean > summary.max) summary.max = mean;
  summary.buffered++;
  summary.bufferedWeight += weight;
}

export class Nodes {
  readonly summary: Summary;
  /** The mean and the weight of each centroid, and then of each buffered node. Unused space follows. */
  readonly pairs: Float64Array;

  /** @param added The most nodes that will be added. */
  constructor(summary: Summary, added = 0) {
    this.summary = summary;
    this.pairs = new Float64Array(2 * Math.min(this.count + added, capacityOf(summary.compression)));
  }

  get count(): number {
    return this.summary.centroids + this.summary.buffered;
  }

  /** A view of the nodes `[from, to)`. */
  bytes(from = 0, to = this.count): Uint8Array {
    return new Uint8Array(this.pairs.buffer, NODE_BYTES * from, NODE_BYTES * (to - from));
  }

  /** Adds each mean and weight. @throws Refused */
  *add(pairs: Float64Array): Work<void> {
    const { summary } = this;
    for (let at = 0; at < pairs.length; at += 2) {
      if (spaceIn(summary) <= 0) yield* this.compress();
      if (spaceIn(summary) < 0) throw overflow();
      this.pairs[2 * this.count] = pairs[at];
      this.pairs[2 * this.count + 1] = pairs[at + 1];
      countNode(summary, pairs[at], pairs[at + 1]);
      if (at % STEP_NODES === 0) yield Math.min(STEP_NODES, pairs.length) / NODES_PER_COST;
    }
  }

  /** Merges the buffer into the centroids. */
  *compress(): Work<void> {
    const { summary, pairs, count } = this;
    if (summary.buffered === 0) return;
    yield* sortNodes(pairs, count);
    const total = weightOf(summary);
    const scale = summary.compression / (2 * Math.PI * total * nearestLogarithm(total));
    const pass = { total, scale, last: 0, before: 0 };
    for (let from = 1; from < count; from += STEP_NODES) {
      const to = Math.min(count, from + STEP_NODES);
      absorb(pairs, from, to, pass);
      yield (to - from) / NODES_PER_COST;
    }
    summary.centroids = pass.last + 1;
    summary.centroidWeight = total;
    summary.buffered = 0;
    summary.bufferedWeight = 0;
    summary.compressions = Math.min(summary.compressions + 1, Number.MAX_SAFE_INTEGER);
  }
}

interface Pass {
  readonly total: number;
  readonly scale: number;
  /** The centroid that takes nodes now, and the weight of those before it. */
  last: number;
  before: number;
}

/** Each of the sorted nodes `[from, to)` joins the last centroid if that stays light enough at both of its edges, or begins the next. */
function absorb(pairs: Float64Array, from: number, to: number, pass: Pass): void {
  const { total, scale } = pass;
  let { before } = pass;
  let last = 2 * pass.last;
  for (let at = 2 * from; at < 2 * to; at += 2) {
    const joined = pairs[last + 1] + pairs[at + 1];
    const low = before / total;
    const high = (before + joined) / total;
    if (joined * scale <= low * (1 - low) && joined * scale <= high * (1 - high)) {
      pairs[last] = movedMean(pairs[last], pairs[at], pairs[at + 1], joined);
      pairs[last + 1] = joined;
    } else {
      before += pairs[last + 1];
      last += 2;
      pairs[last] = pairs[at];
      pairs[last + 1] = pairs[at + 1];
    }
  }
  pass.last = last / 2;
  pass.before = before;
}

/** The second form is for numbers so large that the first overflows. */
function movedMean(mean: number, higher: number, weight: number, joined: number): number {
  const moved = mean + ((higher - mean) * weight) / joined;
  if (moved <= higher) return moved;
  return Math.max(mean, Math.min(higher, mean * (1 - weight / joined) + higher * (weight / joined)));
}

function overflow(): Refused {
  return new Refused('T-Digest: overflow detected');
}
