/**
 * Aggregates samples by buckets of time. Both directions give the same rows, but for the rounding of sums.
 *
 * A bucket without a value takes its `last` and `twa` from its **neighbours**: the nearest samples on each side that pass the filters
 * and are not NaN, also outside the range. EMPTY adds the buckets between two with samples, and those at the ends of the range that
 * have neighbours on both sides.
 */

import { assert } from '../../../base/assert.ts';
import { Refused } from '../../../kv/records/live_keys.ts';
import type { Range, Span } from './range.ts';
import { noSamples, type Sample, type Samples, TIME_MAX } from './samples.ts';
import type { Series } from './series.ts';
import { type Aggregator, bucketStart, interpolate, Summary } from './summary.ts';

/** Rows, and between them empty batches at which the caller may pause. */
type Batches<T = void> = Generator<Samples, T, void>;
type Side = 1 | -1;

export interface Stretch extends Span {
  readonly direction: Side;
}

/** Gives the samples that pass the range's filters. */
type Reader = (stretch: Stretch) => Iterable<Samples>;

/** Up to two on each side, the nearest first. */
interface Neighbours {
  readonly before: readonly Sample[];
  readonly after: readonly Sample[];
}

const BATCH_ROWS = 512;
/** Two samples far apart would otherwise keep a node busy for days. */
const EMPTY_BUCKETS_MAX = 10_000_000;
/** As `Work` yields it. */
const ROW_COST = 0.2;
const NO_SAMPLES = new Summary();
const NO_NEIGHBOURS: Neighbours = { before: [], after: [] };

export function aggregate(series: Series, range: Range, read: Reader): Batches {
  return new Buckets(series, range, read).run();
}

/** How a request without `isByTime` aggregates. `src/migrate` sets it. */
export const unmigrated: { aggregate: typeof aggregate } = {
  aggregate: () => assert(false, 'the program has imported src/migrate') as never,
};

class Buckets {
  readonly #series: Series;
  readonly #range: Range;
  readonly #read: Reader;
  readonly #isWeighted: boolean;
  #rows = noSamples();
  #rowCount = 0;
  #emptyCount = 0;
  /** The last `#search` on each side. Without it each bucket in a run of NaN would read the whole run. */
  readonly #searches = new Map<Side, { readonly fromMs: number; readonly found: readonly Sample[] }>();
  /** The open bucket. Its start is NaN before the first sample. */
  #startMs = Number.NaN;
  #summary = new Summary();
  /** Whether the sample that the open bucket has got last is NaN. */
  #endsInNaN = false;

  constructor(series: Series, range: Range, read: Reader) {
    this.#series = series;
    this.#range = range;
    this.#read = read;
    this.#isWeighted = range.aggregators.includes('twa');
  }

  *run(): Batches {
    const { showsEmpty, direction, bucketMs, fromMs, toMs } = this.#range;
    if (fromMs > toMs) return;
    const [firstMs, lastMs] = (direction === 1 ? [fromMs, toMs] : [toMs, fromMs]).map((ms) =>
      this.#startOf(ms),
    );
    const stepMs = direction * bucketMs;
    for (const samples of this.#read(this.#range)) {
      const { times, values } = samples;
      for (let at = this.#fill(samples, 0); at < times.length; at = this.#fill(samples, at)) {
        const startMs = this.#startOf(times[at]);
        if (Number.isNaN(this.#startMs)) {
          if (showsEmpty) yield* this.#addEnd(firstMs, startMs - stepMs);
          this.#open(startMs, yield* this.#lineBeyond(startMs, direction === 1 ? -1 : 1));
        } else if (showsEmpty || this.#isWeighted || this.#summary.count === 0)
          yield* this.#advance({ ms: times[at], value: values[at] });
        else {
          this.#close(NO_NEIGHBOURS);
          this.#open(startMs, null);
        }
      }
      yield this.#take();
    }
    const isOpen = !Number.isNaN(this.#startMs);
    if (isOpen) yield* this.#leave(yield* this.#lineBeyond(this.#startMs, direction));
    if (showsEmpty) yield* this.#addEnd(isOpen ? this.#startMs + stepMs : firstMs, lastMs);
    yield this.#take();
  }

  /** Adds the samples from a position on that lie in the open bucket, and returns the position after them. */
  #fill({ times, values }: Samples, from: number): number {
    const summary = this.#summary;
    const startMs = this.#startMs;
    const endMs = startMs + this.#range.bucketMs;
    let at = from;
    for (; at < times.length && times[at] >= startMs && times[at] < endMs; at++)
      summary.add(times[at], values[at]);
    if (at > from) this.#endsInNaN = Number.isNaN(values[at - 1]);
    return at;
  }

  /**
   * Goes on to the bucket of the next sample. As in a rule, the line of `twa` leaves the earlier of two buckets towards the first sample
   * of the later one unless that is NaN, and enters the later one from the last number in the earlier one.
   */
  *#advance(next: Sample): Batches {
    const { showsEmpty, direction, bucketMs, fromMs } = this.#range;
    const { last } = this.#summary;
    const startMs = this.#startOf(next.ms);
    const isNumber = !Number.isNaN(next.value);
    let towards = next;
    if (this.#isWeighted && direction === -1 && !isNumber) {
      const [earlier = next] = yield* this.#search(next.ms - 1, -1);
      if (earlier.ms >= Math.max(startMs, fromMs)) towards = earlier;
    }
    yield* this.#leave(towards);
    const [firstMs, lastMs] = [this.#startMs + direction * bucketMs, startMs - direction * bucketMs];
    if (showsEmpty && firstMs !== startMs) {
      const [earlier, later] = direction === 1 ? [last, next] : [next, last];
      const neighbours =
        isNumber && earlier !== null && later !== null
          ? { before: [earlier], after: [later] }
          : yield* this.#neededAround(firstMs, lastMs);
      yield* this.#addEmpty(firstMs, lastMs, neighbours);
    }
    this.#open(startMs, direction === -1 && this.#endsInNaN ? null : last);
  }

  /** @param from Where the line of `twa` comes from. */
  #open(startMs: number, from: Sample | null): void {
    this.#startMs = startMs;
    this.#summary = new Summary();
    this.#summary.enter(this.#edge(-this.#range.direction), from);
  }

  /** Closes the open bucket. @param towards Where the line of `twa` goes. */
  *#leave(towards: Sample | null): Batches {
    this.#summary.leave(this.#edge(this.#range.direction), towards);
    const needsNeighbours = this.#summary.count === 0 && this.#isShown();
    this.#close(needsNeighbours ? yield* this.#neededAround(this.#startMs, this.#startMs) : NO_NEIGHBOURS);
  }

  #close(neighbours: Neighbours): void {
    if (this.#isShown()) this.#addRow(this.#startMs, this.#summary, neighbours);
  }

  #isShown(): boolean {
    const { showsEmpty, aggregators } = this.#range;
    return showsEmpty || aggregators.some((aggregator) => this.#summary.has(aggregator));
  }

  #addRow(startMs: number, summary: Summary, neighbours: Neighbours): void {
    const { aggregators, stamp, bucketMs } = this.#range;
    const offsetMs = stamp === 'start' ? 0 : stamp === 'end' ? bucketMs : Math.floor(bucketMs / 2);
    this.#rowCount++;
    this.#rows.times.push(Math.min(TIME_MAX, Math.max(0, startMs) + offsetMs));
    for (const aggregator of aggregators)
      this.#rows.values.push(this.#valueOf(aggregator, startMs, summary, neighbours));
  }

  #valueOf(aggregator: Aggregator, startMs: number, summary: Summary, neighbours: Neighbours): number {
    if (summary.count === 0) {
      if (aggregator === 'last') return neighbours.before[0]?.value ?? Number.NaN;
      if (aggregator === 'twa') return this.#meanOfLine(startMs, neighbours);
    } else if (this.#range.direction === -1) {
      // A summary knows only the order in which it has got its samples.
      if (aggregator === 'first') return summary.lastValue;
      if (aggregator === 'last') return summary.firstValue;
    }
    return summary.result(aggregator);
  }

  /** As `#addEmpty`, for buckets at an end of the range. */
  *#addEnd(firstMs: number, lastMs: number): Batches {
    const { direction, fromMs } = this.#range;
    if (direction * (lastMs - firstMs) < 0) return;
    const [lowMs, highMs] = direction === 1 ? [firstMs, lastMs] : [lastMs, firstMs];
    // Most ranges reach beyond the series, which the side that lies outside the range shows at once.
    if (lowMs > fromMs && (yield* this.#beyond(highMs, 1)).length === 0) return;
    const before = yield* this.#beyond(lowMs, -1);
    const after = before.length === 0 ? [] : yield* this.#beyond(highMs, 1);
    if (after.length > 0) yield* this.#addEmpty(firstMs, lastMs, { before, after });
  }

  /** Adds the buckets with these starts and those between, which have no samples. */
  *#addEmpty(firstMs: number, lastMs: number, neighbours: Neighbours): Batches {
    const { direction, bucketMs } = this.#range;
    const count = Math.min(Math.abs(lastMs - firstMs) / bucketMs + 1, this.#range.count - this.#rowCount);
    this.#emptyCount += Math.max(0, count);
    if (this.#emptyCount > EMPTY_BUCKETS_MAX)
      throw new Refused(
        `TSDB: the range has more than ${EMPTY_BUCKETS_MAX} empty buckets (max empty buckets): use longer ones, or COUNT`,
      );
    for (let at = 0, ms = firstMs; at < count; at++, ms += direction * bucketMs) {
      this.#addRow(ms, NO_SAMPLES, neighbours);
      if (this.#rows.times.length >= BATCH_ROWS) yield this.#take();
    }
  }

  /** The `twa` of a bucket without a value. Beyond an end of the series, the last value holds for half of the last step. */
  #meanOfLine(startMs: number, { before, after }: Neighbours): number {
    const [lowMs, highMs] = this.#spanOf(startMs);
    if (before.length > 0 && after.length > 0)
      return (interpolate(before[0], after[0], lowMs) + interpolate(before[0], after[0], highMs)) / 2;
    const [near, far] = [...before, ...after];
    if (far === undefined) return Number.NaN;
    const distanceMs = before.length > 0 ? lowMs - near.ms : near.ms - highMs;
    return distanceMs < Math.floor(Math.abs(far.ms - near.ms) / 2) ? near.value : Number.NaN;
  }

  /** The neighbours that the aggregators need, of the buckets with these starts and those between. */
  *#neededAround(firstMs: number, lastMs: number): Batches<Neighbours> {
    if (!this.#isWeighted && !this.#range.aggregators.includes('last')) return NO_NEIGHBOURS;
    return {
      before: yield* this.#beyond(Math.min(firstMs, lastMs), -1),
      after: this.#isWeighted ? yield* this.#beyond(Math.max(firstMs, lastMs), 1) : [],
    };
  }

  /** The neighbour to which `twa` joins the first or last bucket with samples. */
  *#lineBeyond(startMs: number, side: Side): Batches<Sample | null> {
    const [nearest = null] = this.#isWeighted ? yield* this.#beyond(startMs, side) : [];
    return nearest;
  }

  /** The neighbours on one side of the part of a bucket that lies in the range. */
  #beyond(startMs: number, side: Side): Batches<readonly Sample[]> {
    const { fromMs, toMs, bucketMs } = this.#range;
    return this.#search(
      side === 1 ? Math.min(startMs + bucketMs, toMs + 1) : Math.max(startMs, fromMs) - 1,
      side,
    );
  }

  /** The neighbours from a time on. Only `twa` needs a second one. */
  *#search(ms: number, side: Side): Batches<readonly Sample[]> {
    const wanted = this.#isWeighted ? 2 : 1;
    const known = this.#searches.get(side);
    const leadsToKnown = known !== undefined && side * (known.fromMs - ms) > 0;
    if (known !== undefined && !leadsToKnown && known.found.every((one) => side * (one.ms - ms) >= 0))
      return known.found;
    const endMs = leadsToKnown ? known.fromMs - side : side === 1 ? TIME_MAX : 0;
    const [fromMs, toMs] = side === 1 ? [ms, endMs] : [endMs, ms];
    const found: Sample[] = [];
    for (const { times, values } of this.#read({ fromMs, toMs, direction: side })) {
      for (let at = 0; at < times.length && found.length < wanted; at++)
        if (!Number.isNaN(values[at])) found.push({ ms: times[at], value: values[at] });
      yield this.#take();
      if (found.length === wanted) break;
    }
    if (leadsToKnown) found.push(...known.found.slice(0, wanted - found.length));
    this.#searches.set(side, { fromMs: ms, found });
    return found;
  }

  #startOf(ms: number): number {
    return bucketStart(ms, this.#range.bucketMs, this.#range.alignMs);
  }

  /** The part of a bucket that lies in the range. */
  #spanOf(startMs: number): [lowMs: number, highMs: number] {
    const { fromMs, toMs, bucketMs } = this.#range;
    return [Math.max(startMs, fromMs), Math.min(startMs + bucketMs, toMs)];
  }

  /** The later (1) or earlier (-1) end of the open bucket. */
  #edge(side: number): number {
    return this.#spanOf(this.#startMs)[side === 1 ? 1 : 0];
  }

  #take(): Samples {
    const rows = this.#rows;
    this.#rows = noSamples();
    this.#series.chunks.tree.addCost(ROW_COST * rows.values.length);
    return rows;
  }
}
