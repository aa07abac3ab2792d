/**
 * Answers a query by labels in one group. It takes the postings of the filter that has the fewest, and checks those series against
 * the other filters. So the cost follows that filter's matches, and not the number of keys.
 */

import { size } from '../../../base/sizes.ts';
import { type ByteText, bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import { equalBytes } from '../../../codec/bytes.ts';
import { hasKey, SLOTS } from '../../../codec/slots.ts';
import { Visibility } from '../../../kv/reads/visibility.ts';
import type { Reading, Steps } from '../../../kv/records/reading.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Work } from '../../../kv/work.ts';
import { countResult, listResult, valueResult } from '../../collection/answer_list.ts';
import { openSampleOf, seriesAt } from '../rules/links.ts';
import { encodeLabels } from '../series/properties.ts';
import { rowsOf } from '../series/rows.ts';
import type { Sample } from '../series/samples.ts';
import { SERIES_LAYOUT, Series } from '../series/series.ts';
import { Answer } from './answer.ts';
import { candidatesOf } from './candidates.ts';
import { Groups } from './groups.ts';
import { labelNamed, Selection } from './label_lists.ts';
import { Matcher } from './matcher.ts';
import { packPlain, unpackPlain } from './packed_rows.ts';
import { EMPTY, foundResult, type Query } from './query.ts';

/** In nanoseconds. */
const SERIES_WORK = 3000;
/** The memory of the pages of all shards together: see `combine.ts`. A page ends with the series that fills it. */
const PAGES_BYTES = size('series-pages-bytes', 8 * 1024 * 1024, 1024);

export function* scanLabels(reading: Reading, query: Query): Steps<Result> {
  if (query.askedRules.length > 0) return yield* answerRules(reading, query);
  return yield* new LabelScan(reading, query).run();
}

class LabelScan {
  readonly #reading: Reading;
  readonly #query: Query;
  readonly #answer: Answer;
  readonly #openBuckets: OpenBuckets;
  readonly #selection: Selection | null;
  /** Null on a shard, which leaves the groups to the client's node. */
  readonly #groups: Groups | null;
  readonly #pageBytes: number;
  /** The key with which the next page begins. */
  #next: Uint8Array | null = null;

  constructor(reading: Reading, query: Query) {
    const { shard } = reading.keys.state;
    const { groupBy, selected, isCompact } = query;
    const share = shard === null ? 1 : (shard.end - shard.first) / SLOTS;
    this.#reading = reading;
    this.#query = query;
    this.#answer = new Answer(query, reading, share);
    this.#openBuckets = new OpenBuckets(reading, query);
    this.#selection = selected === undefined ? null : new Selection(selected);
    this.#groups = groupBy !== null && shard === null ? new Groups(query, reading) : null;
    this.#pageBytes =
      groupBy !== null && isCompact === true ? share * PAGES_BYTES.value : Number.POSITIVE_INFINITY;
  }

  *run(): Steps<Result> {
    const { shard } = this.#reading.keys.state;
    const { pageStarts } = this.#query;
    const from = pageStarts === undefined ? EMPTY : pageStarts.find(({ slot }) => slot === shard?.first)?.key;
    if (from !== undefined) yield* this.#scan(byteTextOf(from));
    if (this.#groups !== null) return yield* this.#reading.run(this.#groups.finish());
    const found = listResult(this.#answer.items);
    if (shard === null) return found;
    const next = this.#next === null ? [] : [countResult(shard.first), valueResult(this.#next)];
    return listResult([found, listResult(this.#openBuckets.missing.map(valueResult)), ...next]);
  }

  *#scan(from: ByteText): Steps<void> {
    const [reading, query] = [this.#reading, this.#query];
    const { keys } = reading;
    const { shard } = keys.state;
    const { bucket } = query;
    const visibility = new Visibility(query.visible);
    const { names, filters } = yield* candidatesOf(reading, query);
    const matcher = new Matcher();
    for (const filter of names.length > 0 ? filters : []) yield* reading.run(matcher.add(filter));
    for (const name of names) {
      if (name < from) continue;
      if (reading.spend(SERIES_WORK)) yield;
      const key = bytesOfText(name);
      if (!visibility.shows(key) || (shard !== null && !hasKey(shard, key))) continue;
      // The limit on what a command reads applies to each series, since none is kept.
      keys.touchedBytes = 0;
      const found = keys.find(bucket, key);
      if (found?.tag !== SERIES_LAYOUT.tag) continue;
      const series =
        query.shows === 'keys' && filters.length === 0 ? null : Series.of(keys, { bucket, key }, found);
      if (series !== null && filters.length > 0 && !(yield* reading.run(matcher.matches(series.labelBytes))))
        continue;
      if (series === null || query.shows === 'keys') {
        this.#answer.add(valueResult(key));
        continue;
      }
      const latest = query.showsLatest ? this.#openBuckets.of(key, series) : null;
      if (this.#answer.heldBytes >= this.#pageBytes) this.#next ??= key;
      if (this.#next === null) yield* reading.run(this.#add(key, series, latest));
      // The first page asks for the open buckets of all pages.
      else if (!query.showsLatest || query.openBuckets !== null) return;
    }
  }

  *#add(key: Uint8Array, series: Series, latest: Sample | null): Work<void> {
    const { range, groupBy } = this.#query;
    const takeCost = (): number => series.takeCost();
    const label = groupBy === null ? null : yield* labelNamed(series.labelBytes, groupBy);
    if (groupBy !== null && label === null) return;
    if (this.#groups !== null && label !== null && range !== null)
      return yield* this.#groups.add(key, label[1], rowsOf(series, range, latest), takeCost);
    const labels = label === null ? yield* this.#shownLabels(series) : encodeLabels([label]);
    const rows =
      range === null
        ? { plain: packSample(latest ?? series.last), blocks: [] }
        : yield* this.#answer.pack(rowsOf(series, range, latest), takeCost);
    this.#answer.add(foundResult({ key, labels, rows, sources: [] }));
    yield takeCost();
  }

  *#shownLabels(series: Series): Work<Uint8Array> {
    if (!this.#query.withLabels) return EMPTY;
    if (this.#selection === null) return series.labelBytes;
    const picked = new Set(yield* this.#selection.pick(series.labelBytes));
    return encodeLabels([...picked].filter((label) => label !== undefined)).slice();
  }
}

function packSample(sample: Sample | null): Uint8Array {
  return sample === null ? EMPTY : packPlain({ times: [sample.ms], values: [sample.value] });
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
    const given = this.#given.get(byteTextOf(key)) ?? EMPTY;
    if (given.length === 0) return null;
    const { times, values } = unpackPlain(given, 1, 0, 1);
    return { ms: times[0], value: values[0] };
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
  const answer = new Answer(query, reading);
  for (let at = 0; at < askedRules.length; at += 2) {
    if (reading.spend(SERIES_WORK)) yield;
    if (shard !== null && !hasKey(shard, askedRules[at])) continue;
    const sample = openBucketOf(reading, query, askedRules[at], askedRules[at + 1]);
    for (const bytes of [askedRules[at + 1], packSample(sample)]) answer.add(valueResult(bytes));
  }
  return listResult(answer.items);
}
