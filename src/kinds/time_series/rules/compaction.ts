/**
 * Keeps the targets of a series' rules up to date. Each rule sums up its **open** bucket in the source, so most samples write no other
 * key. A sample of a later bucket closes it, and a follow-up (`kv/transactions/reach.ts`) adds it to the target. A late sample or a
 * deletion has the buckets that it touches summed up again (`bucket_sums.ts`). A late sample only marks its bucket as **stale**, which is
 * summed up when it closes or the command ends. A request without `knowsPresent` does that before each append.
 */

import { byteTextOf } from '../../../codec/byte_text.ts';
import { notify } from '../../../kv/changes/key_events.ts';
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
import type { Span } from '../series/range.ts';
import { type Sample, TIME_MAX } from '../series/samples.ts';
import type { Series, TimedWrite } from '../series/series.ts';
import { Summary } from '../series/summary.ts';
import { TIMED, timedRevision } from '../timed_write.ts';
import { BucketSums, changedFrom, endOf, firstOf, startOf } from './bucket_sums.ts';
import { isKey, seriesAt } from './links.ts';

declare module '../../../kv/requests/request.ts' {
  interface PointWrites {
    /** Changes the target of a rule, unless that rule is dead. */
    'series-compact': OfKey & TargetChange & TimedWrite & { readonly source: Uint8Array };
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

type TargetWrite = RequestOf<'series-compact'> & Corrections;

/** As `Work` yields it. */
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
    ...TIMED,
  },
  peerRevision: timedRevision,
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
  readonly #write: OfKey & TimedWrite;
  readonly #series: Series;
  readonly #rules: Rule[];
  /** The times of the late samples whose buckets are not summed up yet. */
  readonly #late: number[] = [];
  /** For each rule, the starts of those buckets. Each has the horizon after its last late sample, from which it is summed up. */
  readonly #stale: (Map<number, number> | undefined)[] = [];

  constructor(write: OfKey & TimedWrite, series: Series) {
    this.#write = write;
    this.#series = series;
    this.#rules = [...series.rules];
  }

  get ruleCount(): number {
    return this.#rules.length;
  }

  /** Call it before a sample is offered that is later than the last one. */
  beforeAppend(): Work<void> {
    return this.#write.knowsPresent === true || this.#late.length === 0 ? DONE : this.#sumUp();
  }

  /** @param previousMs The time of the sample that was the last one. */
  *onAppended(sample: Sample, previousMs: number): Work<void> {
    const [series, rules] = [this.#series, this.#rules];
    let sums: BucketSums | undefined;
    for (const [at, rule] of rules.entries()) {
      const openMs = startOf(rule, previousMs);
      const horizonMs = this.#stale[at]?.get(openMs);
      if (horizonMs !== undefined) {
        if (startOf(rule, sample.ms) === openMs) continue;
        sums ??= new BucketSums(series, this.#write);
        rules[at] = yield* opened(rule, openMs, sums, horizonMs);
        this.#stale[at]?.delete(openMs);
      }
      const target = noCorrections('appended');
      rules[at] = withAppended(rules[at], sample, target);
      this.#send(rule, target);
    }
    yield RULE_COST * rules.length;
  }

  *onUpserted(ms: number): Work<void> {
    const rules = this.#rules;
    const { horizonMs } = this.#series;
    this.#late.push(ms);
    for (const [at, rule] of rules.entries()) {
      rules[at] = changedFrom(rule, ms);
      this.#stale[at] ??= new Map();
      this.#stale[at].set(startOf(rule, ms), horizonMs);
    }
    yield RULE_COST * rules.length;
  }

  *onDeleted(span: Span): Work<void> {
    const [series, rules] = [this.#series, this.#rules];
    const shared = this.#write.knowsPresent === true ? new BucketSums(series, this.#write) : null;
    for (const [at, rule] of rules.entries()) {
      const target = noCorrections('deleted');
      rules[at] = yield* withDeleted(
        series,
        rule,
        span,
        target,
        shared ?? new BucketSums(series, this.#write),
      );
      this.#send(rule, target);
    }
    yield RULE_COST * rules.length;
  }

  /** Sums up the stale buckets, in the order of time. */
  *#sumUp(): Work<void> {
    const [series, rules] = [this.#series, this.#rules];
    for (const ms of Float64Array.from(this.#late.splice(0)).sort()) {
      let sums: BucketSums | undefined;
      for (const [at, rule] of rules.entries()) {
        const startMs = startOf(rule, ms);
        const horizonMs = this.#stale[at]?.get(startMs);
        if (horizonMs === undefined) continue;
        this.#stale[at]?.delete(startMs);
        sums ??= new BucketSums(series, this.#write);
        const target = noCorrections('upserted');
        rules[at] =
          startMs === startOf(rule, series.last?.ms ?? ms)
            ? yield* opened(rule, startMs, sums, horizonMs)
            : yield* corrected(series, rule, ms, target, sums, horizonMs);
        this.#send(rule, target);
      }
      yield RULE_COST * rules.length;
    }
  }

  #send({ target }: Rule, corrections: Corrections): void {
    const { bucket, key: source, knowsPresent } = this.#write;
    if (corrections.times.length + corrections.deleted.length > 0)
      this.writes.add({ type: 'series-compact', bucket, key: target, source, ...corrections, knowsPresent });
  }

  /** Saves the series with its open buckets. */
  *save(): Work<void> {
    if (this.#late.length > 0) yield* this.#sumUp();
    this.#series.rules = this.#rules;
    yield* this.#series.save();
  }
}

function noCorrections(change: 'appended' | 'upserted' | 'deleted'): Corrections {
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

function withAppended(rule: Rule, sample: Sample, target: Corrections): Rule {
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

function* withDeleted(
  series: Series,
  before: Rule,
  { fromMs, toMs }: Span,
  target: Corrections,
  sums: BucketSums,
): Work<Rule> {
  if (fromMs > toMs) return before;
  let rule = changedFrom(before, fromMs);
  const { last, horizonMs } = series;
  // The bucket of the last sample is open, also if the deletion has emptied a later one.
  const openMs = last === null ? TIME_MAX : startOf(rule, last.ms);
  const [firstMs, lastMs] = [startOf(rule, fromMs), startOf(rule, toMs)];
  const wasClosed = last !== null && before.openMs !== null && openMs < before.openMs;
  if (wasClosed) target.deleted.push(openMs, before.openMs);
  if (firstMs < Math.max(openMs, rule.openMs ?? 0)) target.deleted.push(firstMs, lastMs);
  if (last === null) return yield* reopen(series, rule);
  for (const ms of new Set([firstMs, lastMs]))
    if (ms < openMs) rule = yield* corrected(series, rule, ms, target, sums, horizonMs);
  return wasClosed || lastMs >= openMs ? yield* opened(rule, openMs, sums, horizonMs) : rule;
}

/** The rule, with the bucket of the last sample open. */
export function* reopen(
  series: Series,
  rule: Rule,
  horizonMs = series.horizonMs,
): Generator<number, Rule, void> {
  const { last } = series;
  if (last === null) return { ...rule, openMs: null, open: new Summary(), checkpoint: undefined };
  return yield* opened(rule, startOf(rule, last.ms), new BucketSums(series, {}), horizonMs);
}

function* opened(
  rule: Rule,
  openMs: number,
  sums: BucketSums,
  horizonMs: number,
): Generator<number, Rule, void> {
  const { summary, checkpoint } = yield* sums.of(rule, openMs, horizonMs);
  return { ...rule, openMs, open: summary, checkpoint };
}

/** Sums up the closed bucket of that time again. */
function* corrected(
  series: Series,
  rule: Rule,
  ms: number,
  target: Corrections,
  sums: BucketSums,
  horizonMs: number,
): Work<Rule> {
  const { aggregator } = rule;
  const [startMs, endMs] = [startOf(rule, ms), endOf(rule, ms)];
  const { summary, checkpoint } = yield* sums.of(rule, startMs, horizonMs);
  if (aggregator === 'twa') summary.leave(endMs, firstOf(series.read(endMs, TIME_MAX, 1, horizonMs)));
  if (summary.has(aggregator)) put(target, startMs, summary.result(aggregator));
  else target.deleted.push(startMs, startMs);
  return { ...rule, checkpoint };
}

function put({ times, values }: Corrections, ms: number, value: number): void {
  times.push(ms);
  values.push(value);
}

function* changeTarget(keys: LiveKeys, write: RequestOf<'series-compact'>): Work<Result> {
  const { bucket, key, source, deleted, times, values } = write;
  const series = seriesAt(keys, write);
  if (series === null || !isKey(series.source, source)) {
    follow(keys, { type: 'series-relink', bucket, key: source, from: key, to: null });
    return OK;
  }
  yield* series.prepare(write);
  for (let at = 0; at < deleted.length; at += 2) yield* series.delete(deleted[at], deleted[at + 1]);
  for (const [at, ms] of times.entries()) {
    series.put(ms, values[at], 'last');
    if (series.chunks.tree.isCostDue) yield series.takeCost();
  }
  yield* series.save();
  if (write.isClosing) for (const _ms of times) notify(keys, ['d', 'ts.add:dest'], storeKey(bucket, key));
  return OK;
}
