/**
 * Encodes a vector as c + s u: c is the centroid of its list, and u joins the codewords nearest to the direction of the residual r.
 * The scale s = |r|² / r·u is RaBitQ's (Gao and Long, 2024). With it one codebook serves dense and sparse regions, and those that
 * training has not seen. With the origin o, half the squared distance to a query q is about
 *
 *     |q - c|² / 2  -  s (q - o)·u  +  bias,     bias = s (c - o)·u + |r|² / 2
 *
 * so that a query needs one table for all lists. The negated inner product is about -q·c - s q·u.
 */
import { type Arena, LIST_WORDS } from './arena.ts';
import { bytesOf } from './floats.ts';
import { distanceWork, unitFactor } from './graph_layout.ts';
import { CODEWORDS, Group, IvfLayout, type IvfTaskBase, TWO_TO_32 } from './ivf_layout.ts';
import { CODE } from './kernel.ts';
import type { Steps } from './structure.ts';
import type { Workspace } from './workspace.ts';

/** A task that encodes vectors, each in the layout `Encoded`. It writes only to its own scratch space. */
export interface IvfEncode extends IvfTaskBase {
  readonly type: 'ivf-encode';
  readonly sequences: readonly number[];
  /** The vectors, concatenated. */
  readonly vectors: Float32Array;
}

/** Word offsets in an encoded vector. `Bias` and `Scale` are later copied to the vector's slot in its list. */
export const Encoded = { Centroid: 0, Bias: 1, Scale: 2, Code: 3 } as const;

/** A vector is compared with at most this many centroids, taken from the `COMPARED_GROUPS` nearest centroid groups. */
const COMPARED_CENTROIDS = 256;
const COMPARED_GROUPS = 24;
/** A lower bound on the divisor of a vector's scale. It keeps the scale bounded when the codewords fit badly. */
const AGREEMENT_MIN = 1 / 64;

export function encodedWords({ codeBytes }: IvfLayout): number {
  return Encoded.Code + Math.ceil(codeBytes / 4);
}

/** Stores the vector at address `point`. Returns a bias: 0.5 gives a zero vector cosine distance 1, otherwise 0. */
export function writePoint({ floats, spec }: Arena, point: number, vector: Float32Array): number {
  const factor = unitFactor(spec, vector);
  for (let at = 0; at < vector.length; at++) floats[point + CODE + at] = vector[at] * factor;
  return factor === 0 ? 0.5 : 0;
}

/** Finds the `count` groups of centroids nearest to the vector at `point`, and leaves them in `workspace.beam`. */
export function rankGroups(layout: IvfLayout, workspace: Workspace, point: number, count: number): void {
  const { arena, groupCount } = layout;
  const { words } = arena;
  const { beam } = workspace;
  const list = arena.listOf(workspace.number);
  for (let group = 0; group < groupCount; group++) words[list + group] = layout.groupAt(group);
  arena.kernel.measure(point, list, groupCount, list + LIST_WORDS);
  beam.reset(count);
  for (let at = list; at < list + groupCount; at++)
    if (words[at + LIST_WORDS] < beam.limit) beam.add(words[at + LIST_WORDS], words[at]);
  workspace.work += groupCount * distanceWork(arena);
}

/** Finds the nearest centroid within the nearest groups. */
export function nearestCentroid(layout: IvfLayout, workspace: Workspace, point: number): number {
  const { arena } = layout;
  const { words, kernel } = arena;
  rankGroups(layout, workspace, point, COMPARED_GROUPS);
  let nearest = layout.centroids;
  let lowest = 0x7fff_ffff;
  let left = COMPARED_CENTROIDS;
  for (let place = 0; place < workspace.beam.size && left > 0; place++) {
    const group = workspace.beam.pointAt(place);
    const members = words[group + Group.FirstMember];
    const count = Math.min(left, words[group + Group.Size]);
    for (let at = 0; at < count; at++) {
      const rank = kernel.rank(point, words[members + at]);
      if (rank >= lowest) continue;
      lowest = rank;
      nearest = words[members + at];
    }
    left -= count;
  }
  workspace.work += (COMPARED_CENTROIDS - left) * distanceWork(arena);
  return nearest;
}

/** Replaces a point by its normalized residual, and returns the residual's original length. */
export function toDirection({ floats, spec }: Arena, point: number, centroid: number): number {
  const end = CODE + spec.dimensions;
  let squares = 0;
  for (let at = CODE; at < end; at++) {
    floats[point + at] -= floats[centroid + at];
    squares += floats[point + at] * floats[point + at];
  }
  const factor = squares === 0 ? 0 : 1 / Math.sqrt(squares);
  for (let at = CODE; at < end; at++) floats[point + at] *= factor;
  return Math.sqrt(squares);
}

/** Scales squared distances between unit vectors (at most 4) to integers that leave 4 bits for the codeword's number. */
const GAP_SCALE = 1 << 24;

/** Finds the nearest codeword for the dimensions `from` to `to`. It compares four at a time, without branches. */
export function nearestCodeword(
  { arena, codebook }: IvfLayout,
  point: number,
  from: number,
  to: number,
): number {
  const { floats } = arena;
  let lowest = 0x7fff_ffff;
  for (let word = 0; word < CODEWORDS; word += 4) {
    let a = 0;
    let b = 0;
    let c = 0;
    let d = 0;
    for (let at = from; at < to; at++) {
      const part = floats[point + CODE + at];
      const row = codebook + CODEWORDS * at + word;
      a += square(part - floats[row]);
      b += square(part - floats[row + 1]);
      c += square(part - floats[row + 2]);
      d += square(part - floats[row + 3]);
    }
    lowest = lower(lowest, lower(((a * GAP_SCALE) << 4) | word, ((b * GAP_SCALE) << 4) | (word + 1)));
    lowest = lower(lowest, lower(((c * GAP_SCALE) << 4) | (word + 2), ((d * GAP_SCALE) << 4) | (word + 3)));
  }
  return lowest & 15;
}

const square = (value: number): number => value * value;
const lower = (a: number, b: number): number => (b + ((a - b) & ((a - b) >> 31))) | 0;

export function* encodeVectors(
  arena: Arena,
  workspace: Workspace,
  { baseSize, sequences, vectors }: IvfEncode,
): Steps {
  const { dimensions } = arena.spec;
  const encoder = new Encoder(new IvfLayout(arena, baseSize), workspace);
  const outcome: number[] = [];
  for (const [row, sequence] of sequences.entries()) {
    const encoded = encoder.encode(sequence, vectors.subarray(row * dimensions, (row + 1) * dimensions));
    for (let at = 0; at < encoded.length; at++) outcome.push(encoded[at]);
    if (workspace.mustPause()) yield;
  }
  return outcome;
}

class Encoder {
  readonly #layout: IvfLayout;
  readonly #workspace: Workspace;
  /** One buffer for an encoded vector, viewed as integers, as floats and as code bytes. */
  readonly #words: Int32Array;
  readonly #floats: Float32Array;
  readonly #code: Uint8Array;

  constructor(layout: IvfLayout, workspace: Workspace) {
    this.#layout = layout;
    this.#workspace = workspace;
    this.#words = new Int32Array(encodedWords(layout));
    this.#floats = new Float32Array(this.#words.buffer);
    this.#code = bytesOf(this.#words.subarray(Encoded.Code));
  }

  /** The next call overwrites the result. */
  encode(sequence: number, vector: Float32Array): Int32Array {
    const layout = this.#layout;
    const { arena, codebook, origin, subspaces } = layout;
    const { floats } = arena;
    const point = arena.pointOf(this.#workspace.number);
    const zeroTerm = writePoint(arena, point, vector);
    const centroid = nearestCentroid(layout, this.#workspace, point);
    const length = toDirection(arena, point, centroid);
    const words = this.#words.fill(0);
    let agreement = 0;
    let towardsCentroid = 0;
    for (let subspace = 0, at = 0; subspace < subspaces; subspace++) {
      const to = layout.borderOf(subspace + 1);
      const word = nearestCodeword(layout, point, at, to);
      this.#code[subspace >> 1] |= word << (4 * (subspace & 1));
      for (; at < to; at++) {
        const part = floats[codebook + CODEWORDS * at + word];
        agreement += part * floats[point + CODE + at];
        towardsCentroid += part * (floats[centroid + CODE + at] - floats[origin + at]);
      }
    }
    words[Encoded.Centroid] = centroid;
    this.#floats[Encoded.Scale] = length / Math.max(AGREEMENT_MIN, agreement);
    words[Encoded.Scale] = ((words[Encoded.Scale] + 0x8000) & ~0xffff) | Math.floor(sequence / TWO_TO_32);
    if (arena.spec.metric !== 'ip')
      this.#floats[Encoded.Bias] =
        this.#floats[Encoded.Scale] * towardsCentroid + square(length) / 2 + zeroTerm;
    this.#workspace.work += 500 + 40 * vector.length;
    return words;
  }
}
