/**
 * How a range without `isByTime` aggregates. A logged transaction may hold one, and a lane stores its result. `first` and `last` go by
 * the direction of reading, only `twa` has empty buckets at the ends of the range, and its line ignores the filters there.
 */

import { unmigrated } from '../../kinds/time_series/series/buckets.ts';
import type { Range } from '../../kinds/time_series/series/range.ts';
import { noSamples, type Sample, type Samples, TIME_MAX } from '../../kinds/time_series/series/samples.ts';
import type { Series } from '../../kinds/time_series/series/series.ts';
import { bucketStart, interpolate, Summary } from '../../kinds/time_series/series/summary.ts';
import { Refused } from '../../kv/records/live_keys.ts';

/** Rows, and between them empty batches at which the caller may pause. */
type Batches<T = void> = Generator<Samples, T, void>;

const BATCH_ROWS = 512;
/** Two samples far apart would otherwise keep a node busy for days. */
const EMPTY_BUCKETS_MAX = 10_000_000;
/** As `Work` yields it. */
const ROW_COST = 0.2;
const NO_SAMPLES = new Summary();

unmigrated.aggregate = (series, range, read) => new Buckets(series, range).run(read(range));

class Buckets {
  readonly #series: Series;
  readonly #range: Range;
  readonly #isWeighted: boolean;
  #rows = noSamples();
  #rowCount = 0;
  #emptyCount = 0;
  /** The last search of `#neighbours` in each direction. Without it each bucket in a run of NaN would read the whole run. */
  readonly #searches = new Map<number, { readonly fromMs: number; readonly found: readonly Sample[] }>();
  /** The open bucket. Its start is NaN before the first sample. */
  #startMs = Number.NaN;
  #summary = new Summary();
  /** `last` repeats it in a bucket without samples. */
  #lastValue = Number.NaN;
  #knownExtent: readonly number[] | null = null;

  constructor(series: Series, range: Range) {
    this.#series = series;
    this.#range = range;
    this.#isWeighted = range.aggregators.includes('twa');
  }

  *run(source: Iterable<Samples>): Batches {
    const { showsEmpty, direction, bucketMs, fromMs, toMs } = this.#range;
    for (const samples of source) {
      const { times, values } = samples;
      for (let at = this.#fill(samples, 0); at < times.length; at = this.#fill(samples, at)) {
        const next = { ms: times[at], value: values[at] };
        if (Number.isNaN(this.#startMs)) yield* this.#openFirst(next.ms);
        else if (showsEmpty || this.#isWeighted) yield* this.#advance(next);
        else {
          this.#close(Number.NaN);
          this.#open(next.ms, null);
        }
      }
      yield this.#take();
    }
    const { last } = this.#summary;
    const isOpen = !Number.isNaN(this.#startMs);
    if (this.#isWeighted && last !== null)
      this.#summary.leave(this.#edge(direction), yield* this.#outside(last.ms, direction));
    if (isOpen) this.#close(yield* this.#lineOfOpen());
    if (showsEmpty && this.#isWeighted) {
      const [firstMs, lastMs] = (direction === 1 ? [fromMs, toMs] : [toMs, fromMs]).map((ms) =>
        this.#startOf(ms),
      );
      yield* this.#addEmpty(isOpen ? this.#startMs + direction * bucketMs : firstMs, lastMs);
    }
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
    return at;
  }

  *#openFirst(ms: number): Batches {
    const { showsEmpty, direction, bucketMs, fromMs, toMs } = this.#range;
    if (showsEmpty && this.#isWeighted)
      yield* this.#addEmpty(
        this.#startOf(direction === 1 ? fromMs : toMs),
        this.#startOf(ms) - direction * bucketMs,
      );
    this.#open(ms, this.#isWeighted ? yield* this.#outside(ms, direction === 1 ? -1 : 1) : null);
  }

  *#advance(next: Sample): Batches {
    const { showsEmpty, direction, bucketMs } = this.#range;
    const { last } = this.#summary;
    this.#summary.leave(this.#edge(direction), next);
    this.#close(yield* this.#lineOfOpen());
    const stepMs = direction * bucketMs;
    if (showsEmpty) yield* this.#addEmpty(this.#startMs + stepMs, this.#startOf(next.ms) - stepMs);
    this.#open(next.ms, last);
  }

  #open(ms: number, before: Sample | null): void {
    this.#startMs = this.#startOf(ms);
    this.#summary = new Summary();
    this.#summary.enter(this.#edge(-this.#range.direction), before);
  }

  /** @param line The `twa` of the bucket if it has only NaN. */
  #close(line: number): void {
    const summary = this.#summary;
    if (summary.count > 0) this.#lastValue = summary.lastValue;
    if (this.#isShown()) this.#addRow(this.#startMs, summary, line);
  }

  #isShown(): boolean {
    const { showsEmpty, aggregators } = this.#range;
    return showsEmpty || aggregators.some((aggregator) => this.#summary.has(aggregator));
  }

  #addRow(startMs: number, summary: Summary, line: number): void {
    const { aggregators, stamp, bucketMs } = this.#range;
    const offsetMs = stamp === 'start' ? 0 : stamp === 'end' ? bucketMs : Math.floor(bucketMs / 2);
    this.#rowCount++;
    this.#rows.times.push(Math.min(TIME_MAX, Math.max(0, startMs) + offsetMs));
    for (const aggregator of aggregators) {
      if (aggregator === 'last') this.#rows.values.push(this.#lastValue);
      else
        this.#rows.values.push(
          aggregator === 'twa' && summary.count === 0 ? line : summary.result(aggregator),
        );
    }
  }

  /** Adds the buckets with these starts and those between, which have no samples. */
  *#addEmpty(firstMs: number, lastMs: number): Batches {
    const { direction, bucketMs } = this.#range;
    if (direction * (lastMs - firstMs) < 0) return;
    const [lowMs] = this.#spanOf(firstMs);
    const [before] = this.#isWeighted ? yield* this.#neighbours(lowMs - 1, -1) : [];
    const [after] = before === undefined ? [] : yield* this.#neighbours(lowMs, 1);
    if (this.#isWeighted && after === undefined) return;
    // If a filter has dropped the samples at an end of the series, the range may reach far beyond it.
    const [leastMs, greatestMs] = this.#isWeighted ? this.#extent() : [-TIME_MAX, TIME_MAX];
    const endMs = Math.max(leastMs, Math.min(lastMs, greatestMs));
    const count = Math.min(Math.abs(endMs - firstMs) / bucketMs + 1, this.#range.count - this.#rowCount);
    this.#emptyCount += Math.max(0, count);
    if (this.#emptyCount > EMPTY_BUCKETS_MAX)
      throw new Refused(
        `TSDB: the range has more than ${EMPTY_BUCKETS_MAX} empty buckets (max empty buckets): use longer ones, or COUNT`,
      );
    for (let at = 0, ms = firstMs; at < count; at++, ms += direction * bucketMs) {
      this.#addRow(ms, NO_SAMPLES, before && after ? this.#meanOfLine(ms, before, after) : Number.NaN);
      if (this.#rows.times.length >= BATCH_ROWS) yield this.#take();
    }
  }

  /** The `twa` of an open bucket that has only NaN. Beyond an end of the series, the last value holds for half of the last step. */
  *#lineOfOpen(): Batches<number> {
    if (!this.#isWeighted || this.#summary.count > 0 || !this.#isShown()) return Number.NaN;
    const [lowMs, highMs] = this.#spanOf(this.#startMs);
    const before = yield* this.#neighbours(lowMs - 1, -1);
    const after = yield* this.#neighbours(highMs, 1);
    if (before.length > 0 && after.length > 0) return this.#meanOfLine(this.#startMs, before[0], after[0]);
    const [near, far] = [...before, ...after];
    if (far === undefined) return Number.NaN;
    const distanceMs = before.length > 0 ? lowMs - near.ms : near.ms - highMs;
    return distanceMs < Math.floor(Math.abs(far.ms - near.ms) / 2) ? near.value : Number.NaN;
  }

  #meanOfLine(startMs: number, before: Sample, after: Sample): number {
    const [lowMs, highMs] = this.#spanOf(startMs);
    return (interpolate(before, after, lowMs) + interpolate(before, after, highMs)) / 2;
  }

  /** The nearest sample on one side of a sample that is not within its bucket, where a filter may have dropped some. */
  *#outside(ms: number, side: 1 | -1): Batches<Sample | null> {
    const [lowMs, highMs] = this.#spanOf(this.#startOf(ms));
    const fromMs = side === 1 ? Math.max(ms + 1, highMs) : Math.min(ms - 1, lowMs);
    const [found = null] = yield* this.#neighbours(fromMs, side);
    return found;
  }

  /** The two nearest samples from a time on that are not NaN. The range and its filters do not apply. */
  *#neighbours(ms: number, direction: 1 | -1): Batches<readonly Sample[]> {
    const known = this.#searches.get(direction);
    const leadsToKnown = known !== undefined && direction * (known.fromMs - ms) > 0;
    if (known !== undefined && !leadsToKnown && known.found.every((one) => direction * (one.ms - ms) >= 0))
      return known.found;
    const endMs = leadsToKnown ? known.fromMs - direction : direction === 1 ? TIME_MAX : 0;
    const found: Sample[] = [];
    const chunks = direction === 1 ? this.#series.read(ms, endMs) : this.#series.read(endMs, ms, -1);
    for (const { times, values } of chunks) {
      for (let at = 0; at < times.length && found.length < 2; at++)
        if (!Number.isNaN(values[at])) found.push({ ms: times[at], value: values[at] });
      if (found.length === 2) break;
      yield this.#take();
    }
    if (leadsToKnown) found.push(...known.found.slice(0, 2 - found.length));
    this.#searches.set(direction, { fromMs: ms, found });
    return found;
  }

  /** The starts of the series' first and last bucket. */
  #extent(): readonly number[] {
    if (this.#knownExtent === null) {
      const [oldest] = this.#series.read(0, TIME_MAX);
      this.#knownExtent = [oldest?.times[0] ?? 0, this.#series.last?.ms ?? 0].map((ms) => this.#startOf(ms));
    }
    return this.#knownExtent;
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
