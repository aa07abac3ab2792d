/**
 * Answers a query by labels in one group. It takes the postings of the filter that has the fewest, and checks those series against
 * the other filters. So the cost follows that filter's matches, and not the number of keys.
 */

import { type ByteText, bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import { concatBytes, equalBytes } from '../../../codec/bytes.ts';
import { hasKey } from '../../../codec/slots.ts';
import { answerBytes } from '../../../kv/operations/request_batch.ts';
import { Visibility } from '../../../kv/reads/visibility.ts';
import type { KeyRange } from '../../../kv/records/key_value_store.ts';
import { Refused } from '../../../kv/records/live_keys.ts';
import type { Reading, Steps } from '../../../kv/records/reading.ts';
import { answerTooLong } from '../../../kv/requests/answers.ts';
import { ANSWER_BYTES_MAX } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { listResult, valueResult } from '../../collection/answer_list.ts';
import { openSampleOf, seriesAt } from '../rules/links.ts';
import { decodeLabels } from '../series/properties.ts';
import { rowsOf } from '../series/rows.ts';
import type { Sample } from '../series/samples.ts';
import { SERIES_LAYOUT, Series } from '../series/series.ts';
import { finishQuery, mergeRuns } from './combine.ts';
import { type Filter, matches } from './filters.ts';
import { isListedWhole, postingsOf } from './label_index.ts';
import { EMPTY, foundResult, PackedRows, packRows, type Query } from './query.ts';

/** In nanoseconds. */
const SERIES_WORK = 3000;
const COMPARISON_WORK = 10;
const VALUE_WORK = 30;
const RANGE_WORK = 5000;
/** The memory of a key in a list, or of a series in an answer, besides its bytes. */
const KEY_BYTES = 48;
const FOUND_BYTES = 600;
/** The filters' postings are read up to this many, and then up to ever more, until those of one filter end. */
const FIRST_LIMIT = 128;
const LIMIT_FACTOR = 8;

export function* scanLabels(reading: Reading, query: Query): Steps<Result> {
  if (query.askedRules.length > 0) return yield* answerRules(reading, query);
  const { keys } = reading;
  const { shard } = keys.state;
  const { bucket } = query;
  const visibility = new Visibility(query.visible);
  const openBuckets = new OpenBuckets(reading, query);
  const { names, filters } = yield* candidatesOf(reading, query);
  const comparisons = filters.reduce((sum, { values }) => sum + 1 + values.length, 0);
  const answer = new Answer(reading);
  for (const name of names) {
    if (reading.spend(SERIES_WORK)) yield;
    const key = bytesOfText(name);
    if (!visibility.shows(key) || (shard !== null && !hasKey(shard, key))) continue;
    const found = keys.find(bucket, key);
    if (found?.tag !== SERIES_LAYOUT.tag) continue;
    const series =
      query.shows === 'keys' && filters.length === 0 ? null : Series.of(keys, { bucket, key }, found);
    if (series !== null && filters.length > 0) {
      const labels = decodeLabels(series.labelBytes);
      reading.spend(COMPARISON_WORK * comparisons * labels.length);
      if (!filters.every((filter) => matches(filter, labels))) continue;
    }
    if (series === null || query.shows === 'keys') {
      answer.add(valueResult(key));
      continue;
    }
    const latest = query.showsLatest ? openBuckets.of(key, series) : null;
    const rows = yield* readRows(reading, query, series, latest, answer);
    const needsLabels = query.withLabels || query.groupBy !== null;
    answer.add(foundResult({ key, labels: needsLabels ? series.labelBytes : EMPTY, rows, sources: [] }));
  }
  if (shard === null) return yield* reading.run(finishQuery(query, answer.items, reading));
  return listResult([listResult(answer.items), listResult(openBuckets.missing.map(valueResult))]);
}

/** The items of an answer, within its limit and the memory of reads. */
class Answer {
  readonly items: Result[] = [];
  readonly #reading: Reading;
  #bytes = 0;

  constructor(reading: Reading) {
    this.#reading = reading;
  }

  /** @throws Refused if so many more bytes would not fit. */
  check(bytes: number): void {
    if (this.#bytes + bytes > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
  }

  add(item: Result): void {
    const bytes = answerBytes(item);
    this.check(bytes);
    this.#bytes += bytes;
    this.#reading.hold(bytes + (item.type === 'list' ? FOUND_BYTES : FOUND_BYTES / 4));
    this.items.push(item);
  }
}

interface Candidates {
  /** The keys that may match, in order and each once. */
  readonly names: readonly ByteText[];
  /** Those that their postings have not proved. */
  readonly filters: readonly Filter[];
}

function* candidatesOf(reading: Reading, { bucket, filters }: Query): Steps<Candidates> {
  const choices = filters.filter(({ type }) => type === 'in');
  for (let limit = choices.length === 1 ? Number.POSITIVE_INFINITY : FIRST_LIMIT; ; limit *= LIMIT_FACTOR) {
    for (const choice of choices) {
      const { name, values } = choice;
      const ranges = values.map((value) => postingsOf(bucket, [name, value]));
      const runs = yield* keysIn(reading, [postingsOf(bucket, null), ...ranges], limit);
      if (runs === null) continue;
      const isProved = runs[0].length === 0 && isListedWhole(name) && values.every(isListedWhole);
      const names = yield* reading.run(mergeRuns(runs, compareTexts));
      return { names, filters: isProved ? filters.filter((filter) => filter !== choice) : filters };
    }
  }
}

function compareTexts(one: ByteText, other: ByteText): number {
  return one < other ? -1 : Number(one > other);
}

/** The keys of each range of postings. Null if the ranges after the first have more than `limit`. */
function* keysIn(
  reading: Reading,
  ranges: readonly Required<KeyRange>[],
  limit: number,
): Steps<ByteText[][] | null> {
  const runs: ByteText[][] = [];
  let count = 0;
  for (const range of ranges) {
    const run: ByteText[] = [];
    yield* reading.each(range, (at) => {
      const posting = at.key();
      run.push(byteTextOf(posting, range.gte.length));
      reading.hold(KEY_BYTES + posting.length - range.gte.length);
      return runs.length > 0 && ++count > limit ? 'end' : 'more';
    });
    if (count > limit) return null;
    runs.push(run);
    if (reading.spend(RANGE_WORK)) yield;
  }
  return runs;
}

function* readRows(
  reading: Reading,
  { range }: Query,
  series: Series,
  latest: Sample | null,
  answer: Answer,
): Steps<Uint8Array> {
  if (range === null) return packSample(latest ?? series.last);
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  for (const rows of rowsOf(series, range, latest)) {
    const piece = packRows(rows);
    if (piece.length > 0) pieces.push(piece);
    bytes += piece.length;
    answer.check(bytes);
    if (reading.spend(1000 * series.takeCost() + VALUE_WORK * rows.values.length)) yield;
  }
  return pieces.length === 1 ? pieces[0] : concatBytes(pieces);
}

function packSample(sample: Sample | null): Uint8Array {
  return sample === null ? EMPTY : packRows({ times: [sample.ms], values: [sample.value] });
}

/** Finds the samples of LATEST. The source of a rule may be in another shard: see `combine.ts`. */
class OpenBuckets {
  /** As `askedRules`. */
  readonly missing: Uint8Array[] = [];
  readonly #reading: Reading;
  readonly #query: Query;
  readonly #given = new Map<ByteText, Uint8Array>();

  constructor(reading: Reading, query: Query) {
    this.#reading = reading;
    this.#query = query;
    const given = query.openBuckets ?? [];
    for (let at = 0; at < given.length; at += 2) this.#given.set(byteTextOf(given[at]), given[at + 1]);
  }

  of(key: Uint8Array, { source }: Series): Sample | null {
    const { shard } = this.#reading.keys.state;
    if (source === null) return null;
    if (shard === null || hasKey(shard, source)) return openBucketOf(this.#reading, this.#query, source, key);
    if (this.#query.openBuckets === null) this.missing.push(source, key);
    const rows = new PackedRows(this.#given.get(byteTextOf(key)) ?? EMPTY);
    return rows.length === 0 ? null : { ms: rows.time(0), value: rows.value(0) };
  }
}

function openBucketOf(
  reading: Reading,
  { bucket }: Query,
  source: Uint8Array,
  key: Uint8Array,
): Sample | null {
  const rules = seriesAt(reading.keys, { bucket, key: source })?.rules ?? [];
  const rule = rules.find(({ target }) => equalBytes(target, key));
  reading.spend(SERIES_WORK * (1 + rules.length));
  return rule === undefined ? null : openSampleOf(rule);
}

function* answerRules(reading: Reading, query: Query): Steps<Result> {
  const { shard } = reading.keys.state;
  const { askedRules } = query;
  const answer = new Answer(reading);
  for (let at = 0; at < askedRules.length; at += 2) {
    if (reading.spend(SERIES_WORK)) yield;
    if (shard !== null && !hasKey(shard, askedRules[at])) continue;
    const sample = openBucketOf(reading, query, askedRules[at], askedRules[at + 1]);
    for (const bytes of [askedRules[at + 1], packSample(sample)]) answer.add(valueResult(bytes));
  }
  return listResult(answer.items);
}
