/** Compaction rules, by which writes to one series also write others. A rule counts only while both of its series name each other. */
import type { Database, Stored } from '../database.ts';
import { type Expected, Refusal, UNPARSABLE } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import {
  aggregated,
  bucketOf,
  existingSeries,
  lastMsOf,
  putSeries,
  type Rule,
  type Sample,
  SERIES_TYPE,
  type Series,
  samplesIn,
  takenBy,
  withHorizon,
  withoutSamples,
  withSample,
} from './series_content.ts';

function seriesAt(db: Database, key: string | null): Series | undefined {
  const stored = key === null ? undefined : db.find(key);
  return stored?.type === SERIES_TYPE ? stored.content : undefined;
}

export function liveRulesOf(db: Database, key: string, { rules }: Series): Rule[] {
  return rules.filter(({ target }) => seriesAt(db, target)?.source === key);
}

/** The rule that writes this series. */
export function ruleInto(db: Database, key: string, { source }: Series): Rule | undefined {
  return seriesAt(db, source)?.rules.find(({ target }) => target === key);
}

export function createRule(args: Arguments, db: Database): Expected {
  const [from, to] = [args.one('source'), args.one('destination')];
  if (from === to) throw UNPARSABLE;
  const source = existingSeries(db, from);
  if (ruleInto(db, from, source)) throw new Refusal('the source key already has a source rule');
  const target = existingSeries(db, to);
  if (liveRulesOf(db, to, target).length > 0) throw new Refusal('the destination key already has a dst rule');
  if (ruleInto(db, to, target)) throw new Refusal('the destination key already has a src rule');
  const buckets = { bucketMs: args.number('bucketMs'), alignMs: args.number('alignMs', 0) };
  const rule = {
    ...buckets,
    target: to,
    aggregator: args.one('aggregator'),
    openMs: null,
    openValues: [],
  };
  putSeries(db, from, { ...source, source: null, rules: [...liveRulesOf(db, from, source), rule] });
  putSeries(db, to, { ...target, source: from, rules: [] });
  return 'OK';
}

export function deleteRule(args: Arguments, db: Database): Expected {
  const [from, to] = [args.one('source'), args.one('destination')];
  const source = existingSeries(db, from);
  if (!liveRulesOf(db, from, source).some(({ target }) => target === to))
    throw new Refusal('compaction rule does not exist');
  putSeries(db, from, { ...source, rules: source.rules.filter(({ target }) => target !== to) });
  putSeries(db, to, { ...existingSeries(db, to), source: null });
  return 'OK';
}

/** What LATEST shows: the bucket that the series' rule has not written yet. */
export function openSampleOf(db: Database, key: string, series: Series): Sample | undefined {
  const rule = ruleInto(db, key, series);
  return rule?.openMs == null ? undefined : [rule.openMs, aggregated(rule.aggregator, rule.openValues)];
}

function startOf(ms: number, rule: Rule): number {
  return Math.max(0, bucketOf(ms, rule));
}

/** Those of the bucket that holds this time. */
function valuesAround(series: Series, ms: number, rule: Rule): number[] {
  const startMs = bucketOf(ms, rule);
  return samplesIn(series, startMs, startMs + rule.bucketMs - 1).map(([, value]) => value);
}

/** What a rule does to its target: it deletes spans of time, and then adds samples. */
interface Correction {
  readonly deleted: (readonly [fromMs: number, toMs: number])[];
  readonly added: Sample[];
}

/** Writes the changed source, and then the targets. A rule that finds its target gone is dropped. */
function applyRules(
  db: Database,
  key: string,
  series: Series,
  step: (rule: Rule, correction: Correction) => Rule,
): string[] {
  const corrections = series.rules.map((): Correction => ({ deleted: [], added: [] }));
  putSeries(db, key, { ...series, rules: series.rules.map((rule, at) => step(rule, corrections[at])) });
  return series.rules.flatMap(({ target }, at) => {
    const { deleted, added } = corrections[at];
    if (deleted.length + added.length === 0) return [];
    let changed = seriesAt(db, target);
    if (changed?.source !== key) {
      relink(db, key, target, null);
      return [];
    }
    changed = withHorizon(db, target, changed, 'back');
    for (const span of deleted) changed = withHorizon(db, target, withoutSamples(changed, ...span), 'back');
    for (const sample of added)
      if (sample[0] >= changed.horizonMs)
        changed = withHorizon(db, target, withSample(changed, sample), 'forwards');
    putSeries(db, target, changed);
    return target;
  });
}

/** Aggregates the closed bucket of that time anew. */
function correct(series: Series, ms: number, rule: Rule, { deleted, added }: Correction): void {
  const [startMs, values] = [startOf(ms, rule), valuesAround(series, ms, rule)];
  if (takenBy(rule.aggregator, values).length > 0) added.push([startMs, aggregated(rule.aggregator, values)]);
  else deleted.push([startMs, startMs]);
}

/** The bucket of the last sample is the open one. */
function reopened(series: Series, rule: Rule): Rule {
  const lastMs = lastMsOf(series);
  return {
    ...rule,
    openMs: series.samples.length > 0 ? startOf(lastMs, rule) : null,
    openValues: valuesAround(series, lastMs, rule),
  };
}

/** Writes a series that has taken this sample. */
export function putAdded(
  db: Database,
  key: string,
  before: Series,
  after: Series,
  [ms, value]: Sample,
): void {
  if (before.samples.length > 0 && ms <= lastMsOf(before)) {
    applyRules(db, key, after, (rule, correction) => {
      if (startOf(ms, rule) === startOf(lastMsOf(after), rule)) return reopened(after, rule);
      correct(after, ms, rule, correction);
      return rule;
    });
    return;
  }
  const written = applyRules(db, key, after, (rule, { added }) => {
    const { openMs, openValues, aggregator } = rule;
    const closes = openMs !== null && startOf(ms, rule) > openMs;
    if (closes && takenBy(aggregator, openValues).length > 0)
      added.push([openMs, aggregated(aggregator, openValues)]);
    return { ...rule, openMs: startOf(ms, rule), openValues: closes ? [value] : [...openValues, value] };
  });
  for (const target of written)
    db.draft.events?.push({
      database: db.number,
      key: target,
      name: 'ts.add:dest',
      flag: 'd',
      isIdle: false,
    });
}

/** @throws Refusal if retention has taken a part of a bucket that the deletion touches. */
export function putWithout(db: Database, key: string, before: Series, fromMs: number, toMs: number): void {
  if (before.rules.some((rule) => startOf(fromMs, rule) < before.horizonMs))
    throw new Refusal('beyond the series retention period');
  const after = withHorizon(db, key, withoutSamples(before, fromMs, toMs), 'back');
  applyRules(db, key, after, (rule, correction) => {
    if (fromMs > toMs) return rule;
    const [firstMs, lastMs, oldMs] = [startOf(fromMs, rule), startOf(toMs, rule), rule.openMs ?? 0];
    const openMs = reopened(after, rule).openMs ?? Number.POSITIVE_INFINITY;
    if (openMs < oldMs) correction.deleted.push([openMs, oldMs]);
    if (firstMs < Math.max(openMs, oldMs)) correction.deleted.push([firstMs, lastMs]);
    if (after.samples.length === 0) return reopened(after, rule);
    for (const ms of new Set([firstMs, lastMs])) if (ms < openMs) correct(after, ms, rule, correction);
    return openMs < oldMs || lastMs >= openMs ? reopened(after, rule) : rule;
  });
}

/** RENAME tells the other ends of a series' rules. */
export function onRenamed(db: Database, from: string, to: string): void {
  for (const other of new Set(linkedKeysOf(seriesAt(db, to)))) relink(db, other, from, to);
}

/** COPY and MOVE leave a series' rules and source behind. */
export function withoutLinks(stored: Stored): Stored {
  return stored.type === SERIES_TYPE
    ? { ...stored, content: { ...stored.content, rules: [], source: null } }
    : stored;
}

function linkedKeysOf(series: Series | undefined): string[] {
  return [
    ...(series?.rules ?? []).map(({ target }) => target),
    ...(series?.source == null ? [] : [series.source]),
  ];
}

/** @param to Null removes the links. */
function relink(db: Database, key: string, from: string, to: string | null): void {
  const series = seriesAt(db, key);
  if (series === undefined || !linkedKeysOf(series).some((other) => other === from || other === to)) return;
  const rules = series.rules.flatMap((rule) => {
    if (rule.target === from) return to === null ? [] : { ...rule, target: to };
    return rule.target === to ? [] : rule;
  });
  const source = series.source === from ? to : series.source === to ? null : series.source;
  putSeries(db, key, { ...series, rules, source });
}
