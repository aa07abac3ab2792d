/**
 * The point from which a graph's codes measure its vectors. Vectors often share a large common part, and bits spent on it
 * would be lost.
 *
 * The centre starts at the origin. Each time the history has grown by half, a sample of it is checked, and the centre moves
 * to the sample's median if that is clearly nearer to most of the sample. So the centre depends only on the history.
 */
import { size } from '../base/sizes.ts';
import { shapeOf } from './arena.ts';
import { distance, drawFrom } from './floats.ts';
import { unitFactor } from './graph_layout.ts';
import type { VectorSpec } from './spec.ts';
import type { History, Steps } from './structure.ts';

const FIRST_CHECK_CHANGES = size('vector-centre-first-check', 64, 4);
const SAMPLE_SIZE = 31;
/** A replacement is a removal and an addition, so one of this many changes is usually an addition. */
const TRIED_CHANGES = 3;
const MEDIANS_AT_ONCE = 128;
/** A new centre must divide squared distances by this. */
const GAIN_MIN = 2;
/** Searches for inner products go by directions from the centre, and those from the origin serve them best. */
const PRODUCT_GAIN_MIN = 16;
/** It must do so for this share of the sample. With a bare majority it would move back and forth between two clusters. */
const IMPROVED_SHARE = 3 / 4;

export class Centre {
  vector: Float32Array;
  /** The last sequence number of the sample that set the centre, or the history's base if none did. */
  fittedAt: number;
  readonly #spec: VectorSpec;
  readonly #history: History;
  /** The number of changes at which the next check is due. */
  #checkAt: number;

  constructor(spec: VectorSpec, history: History) {
    this.vector = new Float32Array(spec.dimensions);
    this.fittedAt = history.base;
    this.#spec = spec;
    this.#history = history;
    // Floats lose nothing far from the origin. Only the inversion for inner products needs their centre.
    const isUsed = spec.quantization !== 'pq' && (shapeOf(spec).kind !== 'squares' || spec.metric === 'ip');
    this.#checkAt = isUsed ? Math.max(FIRST_CHECK_CHANGES.value, history.baseSize) : Number.POSITIVE_INFINITY;
  }

  get isDue(): boolean {
    return !this.#history.isSuperseded && this.#history.sequence >= this.#lastChecked;
  }

  /** Runs the checks that are due. Returns whether the centre has moved. Throws like `History.read`. */
  *check(): Steps<boolean> {
    const before = this.vector;
    const gain = this.#spec.metric === 'ip' ? PRODUCT_GAIN_MIN : GAIN_MIN;
    for (; this.isDue; this.#checkAt += this.#checkAt >> 1) {
      const sample = yield* this.#sample(this.#lastChecked);
      const median = yield* medianOf(sample, this.#spec.dimensions);
      const improved = sample.filter(
        (vector) => gain * distance('l2', vector, median) < distance('l2', vector, this.vector),
      );
      if (improved.length <= IMPROVED_SHARE * sample.length) continue;
      this.vector = median;
      this.fittedAt = this.#lastChecked;
    }
    return this.vector !== before;
  }

  /** The last sequence number that the next check covers. */
  get #lastChecked(): number {
    return this.#history.base + this.#checkAt - this.#history.baseSize;
  }

  /** Takes a vector from each of equal stretches of the sequence numbers up to `last`. */
  *#sample(last: number): Steps<Float32Array[]> {
    const sample: Float32Array[] = [];
    let first = last;
    this.#history.read(0, 1, ({ sequence }) => {
      first = sequence;
    });
    const span = last - first + 1;
    for (let at = 0, taken = 0; at < SAMPLE_SIZE; at++) {
      const drawn = first + drawFrom(span, at, SAMPLE_SIZE, 1);
      const wanted = sample.length + 1;
      this.#history.read(Math.max(taken, drawn - 1), TRIED_CHANGES, (change) => {
        if (change.type !== 'add' || change.sequence > last || sample.length === wanted) return;
        const factor = unitFactor(this.#spec, change.vector);
        sample.push(change.vector.map((part) => part * factor));
        taken = change.sequence;
      });
      yield;
    }
    return sample;
  }
}

function* medianOf(vectors: readonly Float32Array[], dimensions: number): Steps<Float32Array> {
  const median = new Float32Array(dimensions);
  const column = new Float32Array(vectors.length);
  for (let at = 0; at < dimensions && vectors.length > 0; at++) {
    for (let row = 0; row < vectors.length; row++) column[row] = vectors[row][at];
    median[at] = column.sort()[column.length >> 1];
    if ((at + 1) % MEDIANS_AT_ONCE === 0) yield;
  }
  return median;
}
