/**
 * Keeps the targets of a series' rules up to date. Each rule sums up its **open** bucket in the source, so most samples write no other
 * key. A sample of a later bucket closes it, and a follow-up (`kv/transactions/reach.ts`) adds it to the target. A late sample or a
 * deletion has the buckets that it touches summed up again, as in Redis: the digits of a sum depend on the order of its terms. Late
 * samples in a row share that work, and so do rules with the same buckets.
 */

import { byteTextOf } from '../../../codec/byte_text.ts';
import { notify } from '../../../kv/events/key_events.ts';
import { storeKey } from '../../../kv/records/key_space.ts';
import { type LiveKeys, Refused } from '../../../kv/records/live_keys.ts';
import { OK } from '../../../kv/requests/answers.ts';
import * as field from '../../../kv/requests/field_codecs.ts';
import type { OfKey, RequestOf } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { follow, reaching } from '../../../kv/transactions/reach.ts';
import { DONE, type Work } from '../../../kv/work.ts';
import { define } from '../../../protocol/definition.ts';
import type { Rule } from '../series/properties.ts';
import { type Sample, TIME_MAX } from '../series/samples.ts';
import type { Change, Series } from '../series/series.ts';
import { bucketStart, Summary } from '../series/summary.ts';
import { isKey, seriesAt } from './links.ts';

declare module '../../../kv/requests/request.ts' {
  interface PointWrites {
    /** Changes the target of a rule, unless that rule is dead. */
    'series-compact': OfKey & TargetChange & { readonly source: Uint8Array };
  }
}

interface TargetChange {
  /** Whether the rule has closed a bucket, as opposed to correcting earlier ones. */
  readonly isClosing: boolean;
  /** Pairs of times. The samples from one through the other are deleted first. */
  readonly deleted: readonly number[];
  readonly times: readonly number[];
  readonly values: readonly number[];
}

/** A `TargetChange` that is being built. */
interface Corrections {
  readonly isClosing: boolean;
  readonly deleted: number[];
  readonly times: number[];
  readonly values: number[];
}

/** The buckets that other rules have summed up, while the series stays as it is. */
type Sums = Map<string, Summary>;

type TargetWrite = RequestOf<'series-compact'> & Corrections;

/** As `Work` yields them. */
const SAMPLE_COST = 0.02;
const RULE_COST = 0.25;
/** So few samples stay far below the limits of one command, even if each rewrites another chunk. */
const MERGED_SAMPLES_MAX = 1024;
/** For one command: its samples, each times the rules of its series. */
const RULE_SAMPLES_MAX = 262_144;

export const COMPACTION = define('series-compact', {
  is: 'point-write',
  fields: {
    ...field.ofKey,
    source: field.bytes,
    isClosing: field.flag,
    deleted: field.list(field.number),
    times: field.list(field.number),
    values: field.list(field.double),
  },
  mayReach: () => true,
  run: reaching(changeTarget),
});

/** What one command writes to targets, in few follow-ups. */
export class TargetWrites {
  readonly #writes: TargetWrite[] = [];
  /** By source and target. */
  readonly #latest = new Map<string, TargetWrite>();
  #ruleSamples = 0;

  /** Call it before the samples are added. @throws Refused */
  reserve(samples: number, rules: number): void {
    if (this.#ruleSamples + samples * rules > RULE_SAMPLES_MAX)
      throw new Refused(
        `TSDB: the samples of a command times their compaction rules are more than ${RULE_SAMPLES_MAX} (max rule samples)`,
      );
    this.#ruleSamples += samples * rules;
  }

  add(write: TargetWrite): void {
    const ends = `${write.source.length} ${byteTextOf(write.source)}${byteTextOf(write.key)}`;
    const latest = this.#latest.get(ends);
    if (
      latest?.isClosing === write.isClosing &&
      write.deleted.length === 0 &&
      latest.times.length + write.times.length <= MERGED_SAMPLES_MAX
    ) {
      latest.times.push(...write.times);
      latest.values.push(...write.values);
      return;
    }
    this.#writes.push(write);
    this.#latest.set(ends, write);
  }

  addAll(other: TargetWrites): void {
    for (const write of other.#writes) this.add(write);
  }

  /** Call it once the sources are saved, in a write that is `reaching`. */
  follow(keys: LiveKeys): void {
    for (const write of this.#writes.splice(0)) follow(keys, write);
    this.#latest.clear();
  }
}

/** Applies the rules of one series to its changes. */
export class Compactor {
  readonly writes = new TargetWrites();
  readonly #key: OfKey;
  readonly #series: Series;
  readonly #rules: Rule[];
  /** The times of the late samples whose buckets are not summed up yet. */
  readonly #late: number[] = [];

  constructor(key: OfKey, series: Series) {
    this.#key = key;
    this.#series = series;
    this.#rules = [...series.rules];
  }

  get ruleCount(): number {
    return this.#rules.length;
  }

  /** Call it after each change of the series. */
  *onChange(change: Change): Work<void> {
    const rules = this.#rules;
    if (change.type === 'upserted') this.#late.push(change.ms);
    else
      for (const [at, rule] of rules.entries()) {
        const target = noCorrections(change.type);
        if (change.type === 'deleted') rules[at] = yield* onDeleted(this.#series, rule, change, target);
        else rules[at] = onAppended(rule, change, target);
        this.#send(rule, target);
      }
    yield RULE_COST * rules.length;
  }

  /** Sums up the buckets of the late samples. Call it before an append, which may close a bucket or end samples by retention. */
  catchUp(): Work<void> {
    return this.#late.length === 0 ? DONE : this.#sumUp(Float64Array.from(this.#late.splice(0)).sort());
  }

  *#sumUp(times: Float64Array): Work<void> {
    const [series, rules] = [this.#series, this.#rules];
    for (const [place, ms] of times.entries()) {
      const sums: Sums = new Map();
      for (const [at, rule] of rules.entries()) {
        const startMs = startOf(rule, ms);
        if (place > 0 && times[place - 1] >= startMs) continue;
        const target = noCorrections('upserted');
        if (startMs === startOf(rule, series.last?.ms ?? ms)) rules[at] = yield* reopen(series, rule, sums);
        else yield* correct(series, rule, ms, target, sums);
        this.#send(rule, target);
      }
      yield RULE_COST * rules.length;
    }
  }

  #send({ target }: Rule, corrections: Corrections): void {
    const { bucket, key: source } = this.#key;
    if (corrections.times.length + corrections.deleted.length > 0)
      this.writes.add({ type: 'series-compact', bucket, key: target, source, ...corrections });
  }

  /** Saves the series with its open buckets. */
  *save(): Work<void> {
    yield* this.catchUp();
    this.#series.rules = this.#rules;
    yield* this.#series.save();
  }
}

function noCorrections(change: Change['type']): Corrections {
  return { isClosing: change === 'appended', deleted: [], times: [], values: [] };
}

/** A bucket that has lost samples to the retention cannot be summed up again. @throws Refused */
export function checkDeletion(series: Series, fromMs: number): void {
  const { horizonMs, rules } = series;
  if (rules.every((rule) => startOf(rule, fromMs) >= horizonMs)) return;
  throw new Refused(
    'TSDB: When a series has compactions, deleting samples or compaction buckets beyond the series retention period is not possible',
  );
}

function onAppended(rule: Rule, sample: Sample, target: Corrections): Rule {
  const { openMs, aggregator } = rule;
  const startMs = startOf(rule, sample.ms);
  let { open } = rule;
  if (openMs !== null && startMs > openMs) {
    const { last } = open;
    if (aggregator === 'twa') open.leave(endOf(rule, openMs), sample);
    if (open.has(aggregator)) put(target, openMs, open.result(aggregator));
    open = new Summary();
    if (aggregator === 'twa') open.enter(startMs, last);
  }
  open.add(sample.ms, sample.value);
  return { ...rule, openMs: startMs, open };
}

function* onDeleted(
  series: Series,
  rule: Rule,
  { fromMs, toMs }: Extract<Change, { type: 'deleted' }>,
  target: Corrections,
): Work<Rule> {
  if (fromMs > toMs) return rule;
  const { last } = series;
  // The bucket of the last sample is open, also if the deletion has emptied a later one.
  const openMs = last === null ? TIME_MAX : startOf(rule, last.ms);
  const [firstMs, lastMs] = [startOf(rule, fromMs), startOf(rule, toMs)];
  const wasClosed = last !== null && rule.openMs !== null && openMs < rule.openMs;
  if (wasClosed) target.deleted.push(openMs, rule.openMs);
  if (firstMs < Math.max(openMs, rule.openMs ?? 0)) target.deleted.push(firstMs, lastMs);
  if (last === null) return yield* reopen(series, rule);
  for (const ms of new Set([firstMs, lastMs])) if (ms < openMs) yield* correct(series, rule, ms, target);
  return wasClosed || lastMs >= openMs ? yield* reopen(series, rule) : rule;
}

/** The rule, with the bucket of the last sample open. */
export function* reopen(series: Series, rule: Rule, sums?: Sums): Work<Rule> {
  const { last } = series;
  if (last === null) return { ...rule, openMs: null, open: new Summary() };
  const openMs = startOf(rule, last.ms);
  return { ...rule, openMs, open: yield* summaryOf(series, rule, openMs, sums) };
}

/** Sums up the closed bucket of that time again. */
function* correct(series: Series, rule: Rule, ms: number, target: Corrections, sums?: Sums): Work<void> {
  const { aggregator } = rule;
  const [startMs, endMs] = [startOf(rule, ms), endOf(rule, ms)];
  const summary = yield* summaryOf(series, rule, startMs, sums);
  if (aggregator === 'twa') summary.leave(endMs, firstOf(series, endMs, TIME_MAX, 1));
  if (summary.has(aggregator)) put(target, startMs, summary.result(aggregator));
  else target.deleted.push(startMs, startMs);
}

function* summaryOf(series: Series, rule: Rule, startMs: number, sums?: Sums): Work<Summary> {
  const [endMs, isWeighted] = [endOf(rule, startMs), rule.aggregator === 'twa'];
  const name = `${startMs} ${endMs} ${isWeighted}`;
  const known = sums?.get(name);
  if (known !== undefined) return known.copy();
  const summary = new Summary();
  if (isWeighted) summary.enter(startMs, firstOf(series, 0, startMs - 1, -1));
  for (const { times, values } of series.read(startMs, endMs - 1)) {
    for (let at = 0; at < times.length; at++) summary.add(times[at], values[at]);
    yield series.takeCost() + SAMPLE_COST * times.length;
  }
  sums?.set(name, summary.copy());
  return summary;
}

function firstOf(series: Series, fromMs: number, toMs: number, direction: 1 | -1): Sample | null {
  const [samples] = series.read(fromMs, toMs, direction);
  return samples === undefined ? null : { ms: samples.times[0], value: samples.values[0] };
}

function put({ times, values }: Corrections, ms: number, value: number): void {
  times.push(ms);
  values.push(value);
}

/** The first bucket may begin before 0, and is written at 0. */
function startOf({ bucketMs, alignMs }: Rule, ms: number): number {
  return Math.max(0, bucketStart(ms, bucketMs, alignMs));
}

/** The time after the bucket. */
function endOf({ bucketMs, alignMs }: Rule, ms: number): number {
  return bucketStart(ms, bucketMs, alignMs) + bucketMs;
}

function* changeTarget(keys: LiveKeys, write: RequestOf<'series-compact'>): Work<Result> {
  const { bucket, key, source, deleted, times, values } = write;
  const series = seriesAt(keys, write);
  if (series === null || !isKey(series.source, source)) {
    follow(keys, { type: 'series-relink', bucket, key: source, from: key, to: null });
    return OK;
  }
  for (let at = 0; at < deleted.length; at += 2) yield* series.delete(deleted[at], deleted[at + 1]);
  for (const [at, ms] of times.entries()) {
    series.put(ms, values[at], 'last');
    if (series.chunks.tree.isCostDue) yield series.takeCost();
  }
  yield* series.save();
  if (write.isClosing) for (const _ms of times) notify(keys, ['d', 'ts.add:dest'], storeKey(bucket, key));
  return OK;
}
