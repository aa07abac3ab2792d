/**
 * The changes of a series: its `settings` with the labels, each `sample` that was added, deleted or given another value, and its
 * `links`, which are its rules and source. A sample that retention has passed is no change, since it passes in a copy too. Nor is the
 * open bucket of a rule, which the copy fills from the same samples. While samples in the future keep retention from counting back from
 * the last one, a `horizon` says where it ends.
 *
 * An open bucket may lack samples that are older than its rule, or hold some that retention has passed. A write that changes no
 * sample can sum it up again, and a copy would not. Then `links` takes the rules away before the samples, and gives them back after.
 *
 * Deletions come first: under the new retention, a last sample that is about to go could push out samples that stay.
 */

import { equalBytes } from '../../codec/bytes.ts';
import type {
  ChangedMembers,
  Comparison,
  KindChanges,
  MemberChange,
  MemberChanges,
  MemberFields,
} from '../../protocol/kind_changes.ts';
import type { Words } from '../../protocol/kind_exchange.ts';
import { exportedFields, type Values } from '../collection/exchange.ts';
import { TreeComparison } from '../collection/tree_changes.ts';
import { fieldOfValue, linkWords, settingsFields, settingsWords, valueOfField } from './fields.ts';
import { wordsOfRules } from './links.ts';
import { startOf } from './rules/bucket_sums.ts';
import { reopen } from './rules/compaction.ts';
import { timeOfKey } from './series/chunks.ts';
import { encodeRules } from './series/properties.ts';
import type { Span } from './series/range.ts';
import { type Sample, TIME_MAX } from './series/samples.ts';
import { Series } from './series/series.ts';
import { SUMMARY_FIELDS, Summary } from './series/summary.ts';

export const SERIES_CHANGES: KindChanges = {
  *compare(comparison) {
    const [before, after] = [comparison.before, comparison.after].map(
      (version) => version && Series.of(version.keys, version.key, version.found),
    );
    const spans = yield* changedSpans(comparison, before, after);
    let oldLinks = linksOf(before);
    const isRelinked = before !== null && after !== null && (yield* mayCopyDiffer(before, after));
    if (isRelinked) {
      const unruled = { ...oldLinks, rules: [] };
      yield { part: 'links', before: oldLinks, after: unruled };
      oldLinks = unruled;
    }
    if (before !== null) yield* changedSamples(spans, before, after, 'deleted');
    const [oldHorizon, horizon] = [before, after].map(heldHorizonOf);
    const moved =
      oldHorizon?.from === horizon?.from ? [] : [{ part: 'horizon', before: oldHorizon, after: horizon }];
    if (horizon !== null) yield* moved;
    if (before === null || after === null || !hasSameSettings(before, after))
      yield { part: 'settings', before: before && fieldsOf(before), after: after && fieldsOf(after) };
    if (horizon === null) yield* moved;
    if (after !== null) yield* changedSamples(spans, before, after, 'set');
    if (isRelinked || !equalLinks(before, after))
      yield { part: 'links', before: oldLinks, after: linksOf(after) };
  },
  // TS.ALTER keeps the encoding.
  canUpdate: (...versions) =>
    new Set(versions.map(({ keys, key, found }) => Series.of(keys, key, found).settings.isCompressed))
      .size === 1,
  commands: (changed) => changed.members.flatMap((change) => commandsOf(changed, change)),
};

function fieldsOf({ settings, labels }: Series): MemberFields {
  return settingsFields(settings, labels.flat());
}

/** Null if the horizon follows from the last sample. */
function heldHorizonOf(series: Series | null): { readonly from: number } | null {
  if (series === null || series.settings.retentionMs === 0) return null;
  const { horizonMs, last, settings } = series;
  return horizonMs < (last?.ms ?? 0) - settings.retentionMs ? { from: horizonMs } : null;
}

function hasSameSettings(before: Series, after: Series): boolean {
  const now = Object.values(after.settings);
  return (
    Object.values(before.settings).every((old, at) => old === now[at]) &&
    equalBytes(before.labelBytes, after.labelBytes)
  );
}

function linksOf(series: Series | null): MemberFields | null {
  if (series === null || !series.isLinked) return null;
  return { ...(series.source !== null && { source: series.source }), rules: wordsOfRules(series.rules) };
}

function equalLinks(before: Series | null, after: Series | null): boolean {
  const [oldSource, source] = [before?.source ?? null, after?.source ?? null];
  const [oldRules, rules] = [before, after].map((series) =>
    encodeRules(
      (series?.rules ?? []).map((rule) => ({
        ...rule,
        openMs: null,
        open: new Summary(),
        checkpoint: undefined,
      })),
    ),
  );
  return (
    (oldSource && source ? equalBytes(oldSource, source) : oldSource === source) &&
    equalBytes(oldRules, rules)
  );
}

/** Whether a copy's rules may sum up the changed samples otherwise than the series' own have. */
function* mayCopyDiffer(before: Series, after: Series): Generator<number, boolean, void> {
  const lastMs = before.hasRules ? before.last?.ms : undefined;
  if (lastMs === undefined) return false;
  for (const [at, rule] of before.rules.entries()) {
    const now = after.rules.at(at);
    if (now !== undefined && startOf(rule, after.last?.ms ?? TIME_MAX) === startOf(rule, lastMs)) {
      const appended = rule.open.copy();
      for (const { times, values } of after.read(lastMs + 1, TIME_MAX)) {
        for (const [place, ms] of times.entries()) appended.add(ms, values[place]);
        yield 1 + times.length / 8 + after.takeCost();
      }
      if (equalSummaries(appended, now.open)) continue;
    }
    const horizonMs = Math.max(before.horizonMs, after.horizonMs);
    if (!equalSummaries((yield* reopen(before, rule, horizonMs)).open, rule.open)) return true;
  }
  return false;
}

function equalSummaries(one: Summary, other: Summary): boolean {
  return SUMMARY_FIELDS.every((name) => Object.is(one[name], other[name]));
}

/** The times outside of which both versions show the same samples, in order. */
function* changedSpans(
  comparison: Comparison,
  before: Series | null,
  after: Series | null,
): Generator<number, Span[], void> {
  const horizonMs = after?.horizonMs ?? 0;
  if (before === null || after === null || comparison.touched === null)
    return [{ fromMs: horizonMs, toMs: TIME_MAX }];
  const spans: Span[] = [];
  const add = (fromMs: number, toMs: number): void => {
    if (toMs < Math.max(fromMs, horizonMs)) return;
    const last = spans.at(-1);
    if (last === undefined || fromMs > last.toMs + 1)
      spans.push({ fromMs: Math.max(fromMs, horizonMs), toMs });
    else spans[spans.length - 1] = { fromMs: last.fromMs, toMs: Math.max(last.toMs, toMs) };
  };
  const tailMs = Math.min(before.tail.times[0] ?? TIME_MAX, after.tail.times[0] ?? TIME_MAX);
  add(horizonMs, Math.min(tailMs, before.horizonMs - 1));
  for (const key of new TreeComparison(comparison).changedKeys(0)) {
    if (typeof key === 'number') yield key;
    else {
      const ms = timeOfKey(key);
      if (ms < tailMs) add(ms, Math.max(chunkEnd(before, ms), chunkEnd(after, ms)));
      yield 1 + before.takeCost() + after.takeCost();
    }
  }
  add(tailMs, TIME_MAX);
  return spans;
}

/** The last time before the chunk that follows a time. */
function chunkEnd({ chunks }: Series, ms: number): number {
  const next = chunks.rankAt(ms) + 1;
  return next < chunks.size ? chunks.startOf(next) - 1 : TIME_MAX;
}

function* changedSamples(
  spans: readonly Span[],
  before: Series | null,
  after: Series | null,
  wanted: 'deleted' | 'set',
): MemberChanges {
  let steps = 0;
  for (const span of spans) {
    const [olds, news] = [eachSample(before, span), eachSample(after, span)];
    for (let old = olds.next().value, now = news.next().value; old !== null || now !== null;) {
      const ms = Math.min(old?.ms ?? Number.POSITIVE_INFINITY, now?.ms ?? Number.POSITIVE_INFINITY);
      const [was, is] = [old?.ms === ms ? old : null, now?.ms === ms ? now : null];
      if ((is === null) === (wanted === 'deleted') && !Object.is(was?.value, is?.value))
        yield { part: 'sample', before: was && sampleFields(was), after: is && sampleFields(is) };
      if (was !== null) old = olds.next().value;
      if (is !== null) now = news.next().value;
      if (++steps % 256 === 0) yield 32 + (before?.takeCost() ?? 0) + (after?.takeCost() ?? 0);
    }
  }
}

function* eachSample(series: Series | null, { fromMs, toMs }: Span): Generator<Sample, null, void> {
  for (const { times, values } of series?.read(fromMs, toMs) ?? [])
    for (let at = 0; at < times.length; at++) yield { ms: times[at], value: values[at] };
  return null;
}

function sampleFields({ ms, value }: Sample): MemberFields {
  return { time: ms, value: fieldOfValue(value) };
}

function commandsOf({ key }: ChangedMembers, { part, before, after }: MemberChange): Words[] {
  if (part === 'sample') return sampleCommands(key, before, after);
  if (part === 'horizon') return [];
  const fields = exportedFields((after ?? { rules: [] }) as Values);
  if (part === 'links') return [linkWords(key, fields)];
  return after === null ? [] : [settingsWords(before === null ? 'TS.CREATE' : 'TS.ALTER', key, fields)];
}

/** The policy LAST would be subject to IGNORE, and no policy replaces a number by NaN. */
function sampleCommands(key: Uint8Array, before: MemberFields | null, after: MemberFields | null): Words[] {
  const time = String((after ?? before)?.time);
  const remove = ['TS.DEL', key, time, time];
  if (after === null) return [remove];
  const add = (policy: string): Words => ['TS.ADD', key, time, String(after.value), 'ON_DUPLICATE', policy];
  const [old, now] = [valueOfField(before?.value ?? 'nan'), valueOfField(after.value)];
  if (Number.isNaN(old)) return [add('FIRST')];
  return now > old ? [add('MAX')] : now < old ? [add('MIN')] : [remove, add('FIRST')];
}
