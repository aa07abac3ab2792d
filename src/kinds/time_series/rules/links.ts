/**
 * The two ends of a compaction rule name each other: the source has the rule, and the target has the source's key. A rule is **live**
 * only while both do. So DEL and expiry need no code: what they leave at one end is a dead link, which no command shows or follows.
 *
 * Only a command that names both ends can make a link live, so the rights on both are checked, and a shard's leader knows that its
 * pending entries link only its own keys. Therefore RENAME tells the other ends, and COPY, MOVE and RESTORE cut the links.
 */

import { byteTextOf } from '../../../codec/byte_text.ts';
import { equalBytes } from '../../../codec/bytes.ts';
import type { LiveKeys } from '../../../kv/records/live_keys.ts';
import { OK } from '../../../kv/requests/answers.ts';
import { bytesOf, countOf, type Division, itemsOf } from '../../../kv/requests/division.ts';
import * as field from '../../../kv/requests/field_codecs.ts';
import type { OfKey, PointWrite } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { consult, follow, reaching } from '../../../kv/transactions/reach.ts';
import type { Work } from '../../../kv/work.ts';
import { define } from '../../../protocol/definition.ts';
import { countResult, doubleResult, listResult, NOTHING, valueResult } from '../../collection/answer_list.ts';
import { countLinked, hadSeries } from '../series/linked_count.ts';
import type { Rule } from '../series/properties.ts';
import type { Sample } from '../series/samples.ts';
import { SERIES_LAYOUT, Series } from '../series/series.ts';

declare module '../../../kv/requests/request.ts' {
  interface PointReads {
    /** Answers an `End`. */
    'series-end': OfKey;
  }
  interface PointWrites {
    /** The series in this key has just come from the key `from`. */
    'series-renamed': OfKey & { readonly from: Uint8Array };
    'series-unlink': OfKey;
    /** Lets the links to `from` lead to `to`. Null removes them. The earlier links to `to` are dead, and go. */
    'series-relink': OfKey & { readonly from: Uint8Array; readonly to: Uint8Array | null };
  }
}

/** What another series may know of a key. */
export interface End {
  readonly holds: 'series' | 'nothing' | 'other';
  readonly source: Uint8Array | null;
  readonly rules: readonly { readonly target: Uint8Array; readonly latest: Sample | null }[];
}

export const LINKS = [
  define('series-end', {
    is: 'point-read',
    fields: field.ofKey,
    run: describeEnd,
  }),
  define('series-renamed', {
    is: 'point-write',
    fields: { ...field.ofKey, from: field.bytes },
    mayReach: () => true,
    run: reaching((keys, { bucket, key, from }) => {
      const series = seriesAt(keys, { bucket, key });
      const others = new Map(series === null ? [] : linkedKeys(series).map((one) => [byteTextOf(one), one]));
      for (const other of others.values())
        follow(keys, { type: 'series-relink', bucket, key: other, from, to: key });
      return OK;
    }),
  }),
  define('series-unlink', {
    is: 'point-write',
    fields: field.ofKey,
    *run(keys, key): Work<Result> {
      const series = seriesAt(keys, key);
      if (series === null || !series.isLinked) return OK;
      series.source = null;
      series.rules = [];
      yield* saveLinks(keys, key, series);
      return OK;
    },
  }),
  define('series-relink', {
    is: 'point-write',
    fields: { ...field.ofKey, from: field.bytes, to: field.bytesOrNull },
    *run(keys, { from, to, ...key }): Work<Result> {
      const series = seriesAt(keys, key);
      const isChanged = (other: Uint8Array): boolean => equalBytes(other, from) || isKey(to, other);
      if (series === null || !linkedKeys(series).some(isChanged)) return OK;
      const relinked = (other: Uint8Array) =>
        equalBytes(other, from) ? to : isChanged(other) ? null : other;
      const { source } = series;
      if (source !== null && isChanged(source)) series.source = relinked(source);
      series.rules = series.rules.flatMap((rule) => {
        const target = relinked(rule.target);
        return target === null ? [] : { ...rule, target };
      });
      yield* saveLinks(keys, key, series);
      return OK;
    },
  }),
];

/** See `ValueKind.afterRename`. */
export function afterRename({ bucket, key }: OfKey, to: Uint8Array): PointWrite {
  return { type: 'series-renamed', bucket, key: to, from: key };
}

/** See `ValueKind.afterCopy`. */
export function afterCopy({ bucket, key }: OfKey): PointWrite {
  return { type: 'series-unlink', bucket, key };
}

export interface NamesEnds extends OfKey {
  /** Another end is in another shard, so this part of the request names only its own key. */
  readonly isDivided: boolean;
}

/** The traits of a write that runs in the shard of its key, but names the other ends of that key's rules too. */
export function namingEnds<Write extends PointWrite & NamesEnds>(othersOf: (write: Write) => Uint8Array[]) {
  return {
    keys: (write: Write): OfKey[] =>
      [write.key, ...(write.isDivided ? [] : othersOf(write))].map((key) => ({ bucket: write.bucket, key })),
    divide(write: Write): Division {
      const part: Write = { ...write, isDivided: true };
      return { parts: [part], join: ([one]) => one };
    },
  };
}

/** Saves a series whose rules or source have changed. */
export function saveLinks(keys: LiveKeys, key: OfKey, series: Series): Work<void> {
  if (hadSeries(keys.cells, key)) countLinked(keys.cells, key, series);
  return series.save();
}

/** Null also if the key holds another type. */
export function seriesAt(keys: LiveKeys, key: OfKey): Series | null {
  const found = keys.find(key.bucket, key.key);
  return found?.tag === SERIES_LAYOUT.tag ? Series.of(keys, key, found) : null;
}

export function isKey(one: Uint8Array | null, key: Uint8Array): boolean {
  return one !== null && equalBytes(one, key);
}

/** @throws Refused, as `consult` */
export function endsOf(keys: LiveKeys, bucket: string, others: readonly Uint8Array[]): End[] {
  if (others.length === 0) return [];
  return consult(
    keys,
    others.map((key) => ({ type: 'series-end', bucket, key })),
  ).map(decodeEnd);
}

/** @throws Refused, as `consult` */
export function liveLinks(
  keys: LiveKeys,
  { bucket, key }: OfKey,
  series: Series,
): { readonly source: Uint8Array | null; readonly rules: readonly Rule[] } {
  const { source, rules } = series;
  const ends = endsOf(keys, bucket, linkedKeys(series));
  return {
    source: source !== null && hasRuleInto(ends[rules.length], key) ? source : null,
    rules: rules.filter((_rule, at) => isKey(ends[at].source, key)),
  };
}

export function hasRuleInto({ rules }: End, key: Uint8Array): boolean {
  return rules.some(({ target }) => equalBytes(target, key));
}

/** LATEST: the open bucket of the rule that writes this series. @throws Refused, as `consult` */
export function latestOf(keys: LiveKeys, { bucket, key }: OfKey, { source }: Series): Sample | null {
  if (source === null) return null;
  const [{ rules }] = endsOf(keys, bucket, [source]);
  return rules.find(({ target }) => equalBytes(target, key))?.latest ?? null;
}

export function openSampleOf({ openMs, open, aggregator }: Rule): Sample | null {
  return openMs === null ? null : { ms: openMs, value: open.result(aggregator) };
}

/** The targets in the order of the rules, and then the source. */
export function linkedKeys({ source, rules }: Series): Uint8Array[] {
  return rules.map(({ target }) => target).concat(source === null ? [] : [source]);
}

function describeEnd(keys: LiveKeys, key: OfKey): Result {
  const found = keys.find(key.bucket, key.key);
  if (found?.tag !== SERIES_LAYOUT.tag) return found === null ? NOTHING : OK;
  const { source, rules } = Series.of(keys, key, found);
  const described = rules.map((rule) => {
    const latest = openSampleOf(rule);
    const sample = latest === null ? [] : [countResult(latest.ms), doubleResult(latest.value)];
    return listResult([valueResult(rule.target), ...sample]);
  });
  return listResult([valueResult(source), ...described]);
}

function decodeEnd(result: Result): End {
  const [source, ...rules] = itemsOf(result);
  return {
    holds: result.type === 'list' ? 'series' : result.type === 'nothing' ? 'nothing' : 'other',
    source: bytesOf(source),
    rules: rules.map(itemsOf).map(([target, ms, value]) => ({
      target: bytesOf(target) ?? new Uint8Array(0),
      latest: value?.type === 'double' ? { ms: countOf(ms), value: value.value } : null,
    })),
  };
}
