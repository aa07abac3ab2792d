/**
 * The rows of one group while its series are added: one for each time at which a series has one. Each row keeps only the fields of a
 * `Summary` that its reducer needs.
 *
 * The rows lie sorted in blocks of a few hundred. So adding one costs the same however the series lie in time, and the memory follows
 * the answer.
 */

import { assert } from '../../../base/assert.ts';
import { size } from '../../../base/sizes.ts';
import type { Holder } from '../../../kv/records/read_memory.ts';
import type { Range } from '../series/range.ts';
import { noSamples, type Samples } from '../series/samples.ts';
import { type Aggregator, type SUMMARY_FIELDS, Summary } from '../series/summary.ts';

type Field = (typeof SUMMARY_FIELDS)[number];

const SPREAD: readonly Field[] = ['count', 'sum', 'squares'];
const FIELDS: Readonly<Partial<Record<Aggregator, readonly Field[]>>> = {
  min: ['count', 'min'],
  max: ['count', 'max'],
  range: ['count', 'min', 'max'],
  sum: ['count', 'sum'],
  avg: ['count', 'sum', 'shrunkSum'],
  count: ['count'],
  countnan: ['nans'],
  countall: ['count', 'nans'],
  'std.p': SPREAD,
  'std.s': SPREAD,
  'var.p': SPREAD,
  'var.s': SPREAD,
};
const BLOCK_ROWS = size('group-block-rows', 512, 4);
/** The memory of a block besides its cells. */
const BLOCK_BYTES = 250;
/** The cost of adding a sample, and the further one of a new row. */
const SAMPLE_COST = 0.15;
const ROW_COST = 0.4;
const NO_SAMPLES = new Summary();
/** Holds one row while it is changed or read. */
const summary = new Summary();

/** A row's cells are its **place**, which is its time multiplied by the direction, and then its fields. */
interface Block {
  cells: Float64Array;
  rows: number;
}

export class Reduction {
  readonly #reducer: Aggregator;
  readonly #range: Pick<Range, 'direction' | 'count'>;
  readonly #holder: Holder;
  readonly #fields: readonly Field[];
  readonly #stride: number;
  /** None is empty, but the first before any sample. */
  readonly #blocks: Block[];
  #rows = 0;
  /** Where the last sample went. The next one usually goes to the row after it. */
  #blockAt = 0;
  #rowAt = 0;

  constructor(reducer: Aggregator, range: Pick<Range, 'direction' | 'count'>, holder: Holder) {
    const fields = FIELDS[reducer];
    assert(fields !== undefined, 'a reducer needs no order of samples', { reducer });
    this.#reducer = reducer;
    this.#range = range;
    this.#holder = holder;
    this.#fields = fields;
    this.#stride = 1 + fields.length;
    this.#blocks = [this.#blockOf(new Float64Array(0))];
  }

  /** Returns the cost. @throws Refused if memory is short. */
  add({ times, values }: Samples): number {
    const [blocks, fields, before] = [this.#blocks, this.#fields, this.#rows];
    for (let at = 0; at < times.length; at++) {
      this.#goTo(this.#range.direction * times[at]);
      const { cells } = blocks[this.#blockAt];
      const start = this.#rowAt * this.#stride + 1;
      for (let n = 0; n < fields.length; n++) summary[fields[n]] = cells[start + n];
      summary.add(times[at], values[at]);
      for (let n = 0; n < fields.length; n++) cells[start + n] = summary[fields[n]];
    }
    const cost = SAMPLE_COST * times.length + ROW_COST * (this.#rows - before);
    // Later series can only add rows before these, which therefore stay beyond COUNT.
    while (this.#rows - blocks[blocks.length - 1].rows >= this.#range.count) {
      const [dropped] = blocks.splice(-1);
      this.#rows -= dropped.rows;
      this.#free(dropped);
      this.#blockAt = 0;
    }
    return cost;
  }

  /** The reduced rows, up to COUNT. It frees them meanwhile. */
  *take(): Generator<Samples, void, void> {
    const [fields, reducer] = [this.#fields, this.#reducer];
    let left = this.#range.count;
    for (const block of this.#blocks) {
      const rows = noSamples();
      for (let row = 0; row < block.rows && left > 0; row++, left--) {
        const start = row * this.#stride;
        for (let n = 0; n < fields.length; n++) summary[fields[n]] = block.cells[start + 1 + n];
        rows.times.push(Math.abs(block.cells[start]));
        // Unlike an empty bucket, a time at which all series have NaN has no sum.
        rows.values.push(reducer === 'sum' && summary.count === 0 ? Number.NaN : summary.result(reducer));
      }
      this.#free(block);
      yield rows;
    }
  }

  /** Finds or makes the row with that place. */
  #goTo(place: number): void {
    const [blocks, stride] = [this.#blocks, this.#stride];
    const last = blocks[this.#blockAt];
    if (++this.#rowAt < last.rows && last.cells[this.#rowAt * stride] === place) return;
    this.#blockAt = firstWhere(blocks.length - 1, (at) => blocks[at + 1].cells[0] > place);
    const { cells, rows } = blocks[this.#blockAt];
    this.#rowAt = firstWhere(rows, (row) => cells[row * stride] >= place);
    if (this.#rowAt === rows || cells[this.#rowAt * stride] !== place) this.#insert(place);
  }

  #insert(place: number): void {
    const [fields, stride] = [this.#fields, this.#stride];
    if (this.#blocks[this.#blockAt].rows >= BLOCK_ROWS.value) this.#split();
    const block = this.#blocks[this.#blockAt];
    const end = block.rows * stride;
    if (end === block.cells.length) {
      const added = Math.max(1, Math.min(block.rows, BLOCK_ROWS.value >> 2, BLOCK_ROWS.value - block.rows));
      this.#resize(block, block.rows + added);
    }
    const start = this.#rowAt * stride;
    if (start < end) block.cells.copyWithin(start + stride, start, end);
    block.cells[start] = place;
    for (let n = 0; n < fields.length; n++) block.cells[start + 1 + n] = NO_SAMPLES[fields[n]];
    block.rows++;
    this.#rows++;
  }

  /** Halves the full block. A row after all others begins a new one instead. */
  #split(): void {
    const [blocks, stride] = [this.#blocks, this.#stride];
    const block = blocks[this.#blockAt];
    const isAppended = this.#blockAt === blocks.length - 1 && this.#rowAt === block.rows;
    const kept = isAppended ? block.rows : block.rows >> 1;
    blocks.splice(this.#blockAt + 1, 0, this.#blockOf(block.cells.slice(kept * stride, block.rows * stride)));
    block.rows = kept;
    if (!isAppended) this.#resize(block, kept);
    if (this.#rowAt < kept) return;
    this.#blockAt++;
    this.#rowAt -= kept;
  }

  #blockOf(cells: Float64Array): Block {
    this.#holder.hold(BLOCK_BYTES + cells.byteLength);
    return { cells, rows: cells.length / this.#stride };
  }

  #resize(block: Block, rows: number): void {
    const cells = new Float64Array(rows * this.#stride);
    this.#holder.hold(cells.byteLength - block.cells.byteLength);
    cells.set(block.cells.subarray(0, block.rows * this.#stride));
    block.cells = cells;
  }

  #free(block: Block): void {
    this.#holder.hold(-BLOCK_BYTES - block.cells.byteLength);
    block.cells = new Float64Array(0);
  }
}

/** The first number below `end` from which on the condition holds, or `end`. */
function firstWhere(end: number, holds: (at: number) => boolean): number {
  let [low, high] = [0, end];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
