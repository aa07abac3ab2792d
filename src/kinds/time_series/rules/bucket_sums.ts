/**
 * Sums up a rule's bucket again, after a late sample or a deletion. The digits of a sum depend on the order of its terms, so nothing
 * can be added in the middle or taken out. But most such changes are near the end of the samples. So the rule keeps a **checkpoint**
 * of a long bucket, from which the next sum goes on, with the same digits.
 */

import { size } from '../../../base/sizes.ts';
import type { Checkpoint, Rule } from '../series/properties.ts';
import type { Sample } from '../series/samples.ts';
import type { Series, TimedWrite } from '../series/series.ts';
import { bucketStart, Summary } from '../series/summary.ts';

/** As `Work` yields it. */
const SAMPLE_COST = 0.02;
/** A checkpoint leaves out at least so many samples. It decides what a log entry writes, so its normal value must never change. */
const RECENT_SAMPLES = size('series-recent-samples', 512, 2);

interface Sum {
  readonly summary: Summary;
  /** The one that the rule should keep. */
  readonly checkpoint: Checkpoint | undefined;
}

/** Rules with the same buckets share its work. It is valid while the series stays as it is. */
export class BucketSums {
  readonly #series: Series;
  readonly #makesCheckpoints: boolean;
  readonly #known = new Map<string, Sum>();

  constructor(series: Series, { knowsPresent }: TimedWrite) {
    this.#series = series;
    this.#makesCheckpoints = knowsPresent === true;
  }

  /** The caller may change the summary. @param horizonMs As for `Series.read`. */
  *of(rule: Rule, startMs: number, horizonMs: number): Generator<number, Sum, void> {
    const name = `${startMs} ${endOf(rule, startMs)} ${horizonMs} ${rule.aggregator === 'twa'}`;
    const sum = this.#known.get(name) ?? (yield* this.#sumUp(rule, startMs, horizonMs));
    this.#known.set(name, sum);
    return { summary: sum.summary.copy(), checkpoint: sum.checkpoint ?? rule.checkpoint };
  }

  *#sumUp(rule: Rule, startMs: number, horizonMs: number): Generator<number, Sum, void> {
    const series = this.#series;
    const old = this.#usableCheckpoint(rule, startMs, horizonMs);
    const summary = old?.summary.copy() ?? new Summary();
    let fromMs = old?.fromMs;
    if (old === undefined && rule.aggregator === 'twa') {
      const before = firstOf(series.read(0, startMs - 1, -1, horizonMs));
      summary.enter(startMs, before);
      fromMs = before?.ms;
    }
    /** Where the latest chunks begin. */
    const candidates: Checkpoint[] = [];
    let checkpoint: Checkpoint | undefined;
    for (const { times, values } of series.read(
      old?.untilMs ?? startMs,
      endOf(rule, startMs) - 1,
      1,
      horizonMs,
    )) {
      fromMs ??= times[0];
      if (this.#makesCheckpoints && sizeOf(summary) > 0)
        candidates.push({ fromMs, untilMs: times[0], summary: summary.copy() });
      for (let at = 0; at < times.length; at++) summary.add(times[at], values[at]);
      while (candidates.length > 0 && sizeOf(summary) - sizeOf(candidates[0].summary) >= RECENT_SAMPLES.value)
        checkpoint = candidates.shift();
      yield series.takeCost() + SAMPLE_COST * times.length;
    }
    return { summary, checkpoint };
  }

  /** Retention ends samples in the order of time, so a checkpoint has lost none if its first is still there. */
  #usableCheckpoint(rule: Rule, startMs: number, horizonMs: number): Checkpoint | undefined {
    const { checkpoint } = rule;
    if (checkpoint === undefined || startOf(rule, checkpoint.untilMs) !== startMs) return undefined;
    return checkpoint.fromMs >= Math.max(horizonMs, this.#series.firstStoredMs) ? checkpoint : undefined;
  }
}

/** The rule, without a checkpoint that a change at this time or later may outdate. */
export function changedFrom(rule: Rule, ms: number): Rule {
  return rule.checkpoint !== undefined && ms < rule.checkpoint.untilMs
    ? { ...rule, checkpoint: undefined }
    : rule;
}

function sizeOf({ count, nans }: Summary): number {
  return count + nans;
}

export function firstOf([samples]: ReturnType<Series['read']>): Sample | null {
  return samples === undefined ? null : { ms: samples.times[0], value: samples.values[0] };
}

/** The first bucket may begin before 0, and is written at 0. */
export function startOf({ bucketMs, alignMs }: Rule, ms: number): number {
  return Math.max(0, bucketStart(ms, bucketMs, alignMs));
}

/** The time after the bucket. */
export function endOf({ bucketMs, alignMs }: Rule, ms: number): number {
  return bucketStart(ms, bucketMs, alignMs) + bucketMs;
}
