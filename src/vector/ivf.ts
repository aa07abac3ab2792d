/**
 * An inverted file of product-quantized vectors (Jégou, Douze and Schmid, "Product quantization for nearest neighbor
 * search", 2011). It is trained once, on a sample of the generation's initial vectors. After that, tasks encode additions
 * and this thread applies the changes in order. So the result does not depend on batch boundaries.
 */
import { assert } from '../base/assert.ts';
import type { Arena } from './arena.ts';
import { scramble } from './floats.ts';
import { encodedWords, type IvfEncode, writePoint } from './ivf_encode.ts';
import { IvfLayout, type IvfTaskBase, State, TWO_TO_32 } from './ivf_layout.ts';
import { append, markRemoved } from './ivf_lists.ts';
import { type IvfSearch, ivfSearchWork } from './ivf_search.ts';
import { type IvfAssign, type IvfTrain, LAST_ROUND } from './ivf_train.ts';
import type { Build, Change, History, Numbers, Structure } from './structure.ts';
import { STEP_WORK } from './workspace.ts';

export type IvfTask = IvfSearch | IvfEncode | IvfAssign | IvfTrain;

/** Batch sizes are multiples of this, so that idle replicas all stop building their index at the same change. */
const BATCH_UNIT = 16;
const BATCH_MAX = 1024;
/** Bounds a batch, whose vectors are copied to the threads in one step. */
const BATCH_FLOATS_MAX = 128 * 1024;
/** Estimated costs in nanoseconds. */
const APPEND_WORK = 1000;
const REMOVAL_WORK = 2500;

/** A change that waits to be applied. `target` is the sequence number of the vector to remove, or 0 to add one. */
interface PendingIvfChange {
  readonly sequence: number;
  readonly target: number;
}

export class Ivf implements Structure<IvfTask> {
  readonly arena: Arena;
  readonly levels = 0;
  readonly #history: History;
  readonly #layout: IvfLayout;

  /** @param arena New, or filled from a checkpoint. */
  constructor(arena: Arena, history: History) {
    this.arena = arena;
    this.#history = history;
    this.#layout = new IvfLayout(arena, history.baseSize);
    arena.reserve(this.#layout.heap);
  }

  get loaded(): number {
    return this.built;
  }

  get built(): number {
    return this.#state(State.BuiltHigh) * TWO_TO_32 + (this.#state(State.BuiltLow) >>> 0);
  }

  get builtChanges(): number {
    return this.#state(State.Changes);
  }

  get builtEnd(): number {
    return this.#state(State.End) || this.#layout.origin;
  }

  get digest(): number {
    return this.#state(State.Digest) >>> 0;
  }

  /** How many changes may wait unindexed. Unlimited if the index began empty, since it had nothing to train on. */
  get slack(): number {
    return this.#history.baseSize === 0 ? Number.POSITIVE_INFINITY : BATCH_UNIT - 1;
  }

  get memoryBytes(): number {
    return 4 * (this.builtEnd - this.arena.start);
  }

  get codeBytes(): number {
    return this.#state(State.Additions) * this.#layout.codeBytes;
  }

  /** There is nothing to load: only building makes a change searchable. */
  load(): boolean {
    return false;
  }

  build(threads: number, limit: number): Build<IvfTask> | null {
    const { base, baseSize, sequence, isSuperseded } = this.#history;
    if (this.#state(State.End) === 0) return isSuperseded || baseSize === 0 ? null : this.#train(threads);
    const last = Math.min(limit, sequence);
    const waiting = isSuperseded ? last - this.built : baseSize + last - base - this.builtChanges;
    if (waiting < BATCH_UNIT || last < base) return null;
    const size = Math.min(
      waiting,
      BATCH_MAX,
      Math.max(BATCH_UNIT, BATCH_FLOATS_MAX / this.arena.spec.dimensions),
    );
    return this.#buildBatch(BATCH_UNIT * Math.floor(size / BATCH_UNIT), last, threads);
  }

  search(query: Float32Array, effort: number): IvfTask {
    const additions = this.#state(State.Additions);
    return {
      type: 'ivf-search',
      ...this.#order(this.builtEnd),
      query,
      effort,
      loaded: this.loaded,
      additions,
    };
  }

  searchWork(effort: number): number {
    return ivfSearchWork(this.#layout, this.#state(State.Additions), effort);
  }

  linksOf(): null {
    return null;
  }

  #state(word: number): number {
    return this.arena.words[this.arena.start + word];
  }

  #order(end: number): IvfTaskBase {
    return { baseSize: this.#history.baseSize, end };
  }

  /** Reads `count` changes up to sequence number `last`, in steps. It finds fewer only if the history is superseded. */
  *#read(count: number, last: number, take: (change: Change) => void): Build<IvfTask> {
    const atOnce = Math.ceil(STEP_WORK / (1000 + 4 * this.arena.spec.dimensions));
    let after = this.built;
    for (let left = count; left > 0; left -= atOnce) {
      const before = after;
      this.#history.read(after, Math.min(left, atOnce), (change) => {
        if (change.sequence > last) return;
        after = change.sequence;
        take(change);
      });
      if (after === before) return;
      yield [];
    }
  }

  *#train(parts: number): Build<IvfTask> {
    const { arena } = this;
    const layout = this.#layout;
    const history = this.#history;
    const order = this.#order(layout.sampleAt(layout.sampleCount));
    arena.reserve(order.end);
    let [unread, taken] = [history.baseSize, 0];
    // Knuth's selection sampling. Seeking to drawn sequence numbers would favour the vectors that follow gaps.
    const sampling = this.#read(history.baseSize, history.base, (change) => {
      assert(change.type === 'add', 'a generation begins with additions');
      if (scramble(unread) % unread < layout.sampleCount - taken)
        writePoint(arena, layout.sampleAt(taken++), change.vector);
      unread--;
    });
    while (!history.isSuperseded && sampling.next([]).done !== true) yield [];
    for (let round = 0; round <= LAST_ROUND; round++) {
      if (history.isSuperseded) return;
      assert(taken === layout.sampleCount, 'the history has the vectors of its base', { taken, unread });
      if (round > 0)
        yield Array.from({ length: parts }, (_none, part) => ({ type: 'ivf-assign', ...order, part, parts }));
      yield [{ type: 'ivf-train', ...order, round }];
    }
    arena.words[arena.start + State.End] = layout.heap;
  }

  *#buildBatch(size: number, last: number, parts: number): Build<IvfTask> {
    const { dimensions } = this.arena.spec;
    const share = Math.max(BATCH_UNIT, Math.ceil(size / parts));
    const changes: PendingIvfChange[] = [];
    const shares: { sequences: number[]; vectors: Float32Array }[] = [];
    let additions = 0;
    yield* this.#read(size, last, (change) => {
      changes.push({ sequence: change.sequence, target: change.type === 'add' ? 0 : change.target });
      if (change.type !== 'add') return;
      if (additions++ % share === 0)
        shares.push({ sequences: [], vectors: new Float32Array(share * dimensions) });
      const { sequences, vectors } = shares[shares.length - 1];
      vectors.set(change.vector, sequences.length * dimensions);
      sequences.push(change.sequence);
    });
    const order = this.#order(this.#layout.heap);
    const outcomes = yield shares.map((part) => ({ type: 'ivf-encode', ...order, ...part }));
    yield* this.#apply(changes, outcomes, share);
    if (changes.length === size) return;
    assert(this.#history.isSuperseded, 'a current history has no gaps', { size, found: changes.length });
    this.#advanceTo(last);
  }

  /** Applies the changes in order. Each element of `outcomes` is one task's result: up to `share` encoded vectors. */
  *#apply(changes: readonly PendingIvfChange[], outcomes: readonly Numbers[], share: number): Build<IvfTask> {
    const { arena } = this;
    const length = encodedWords(this.#layout);
    let [additions, work] = [0, 0];
    for (const { sequence, target } of changes) {
      let digest = scramble(scramble(this.digest ^ sequence) ^ target);
      if (target === 0) {
        const encoded = outcomes[Math.floor(additions / share)];
        const from = (additions++ % share) * length;
        append(this.#layout, sequence, encoded, from);
        for (let at = from; at < from + length; at++) digest = scramble(digest ^ encoded[at]);
      } else markRemoved(arena, target);
      arena.words[arena.start + State.Digest] = digest;
      arena.words[arena.start + State.Changes]++;
      this.#advanceTo(sequence);
      work += target === 0 ? APPEND_WORK : REMOVAL_WORK;
      if (work < STEP_WORK) continue;
      work = 0;
      yield [];
    }
  }

  #advanceTo(sequence: number): void {
    const { words, start } = this.arena;
    words[start + State.BuiltHigh] = Math.floor(sequence / TWO_TO_32);
    words[start + State.BuiltLow] = sequence;
  }
}
