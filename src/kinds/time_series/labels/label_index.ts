/**
 * The index of labels. Its records begin with `00 'm'`:
 *
 * | rest of the key                    | value                                                       |
 * | `00` store key                     | the labels under which that series is listed                |
 * | `01` bucket `00` name value key    | empty: a **posting**. Name and value each follow their length |
 * | `01` bucket `00` `ff` key          | empty: takes the place of a series' postings if they are too large |
 *
 * A posting has only the start of a long name or value, and an expired key keeps its postings until it is swept. So a query looks
 * up each key that it finds here, and checks the labels unless the posting has them whole.
 *
 * A follower updates the index at the end of an entry that has put a series into a key or taken one out, whatever the command.
 */

import { concatBytes, equalBytes, utf8 } from '../../../codec/bytes.ts';
import { Owner, storeKey, systemKey, userKeyOf } from '../../../kv/records/key_space.ts';
import type { Cells, KeyRange } from '../../../kv/records/key_value_store.ts';
import type { Follower, FollowerHost } from '../../../kv/records/kind.ts';
import { LiveKeys } from '../../../kv/records/live_keys.ts';
import { decodeStored } from '../../../kv/records/stored_value.ts';
import type { OfKey } from '../../../kv/requests/request.ts';
import { recordCost } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import { countLinked, hadSeries } from '../series/linked_count.ts';
import { decodeLabels, type Label } from '../series/properties.ts';
import { SERIES_LAYOUT, Series } from '../series/series.ts';

// These are part of the stored format.
const TEXT_BYTES_MAX = 64;
/** A long key with many labels would otherwise make one short command write far more than it has sent. */
const POSTINGS_BYTES_MAX = 256 * 1024;
const LISTED = concatBytes([systemKey(Owner.Labels, 0), Uint8Array.of(0)]);
const POSTING = concatBytes([systemKey(Owner.Labels, 0), Uint8Array.of(1)]);
const UNLISTED = Uint8Array.of(0xff);
const EMPTY: Uint8Array = new Uint8Array(0);

export function followLabels(host: FollowerHost): Follower {
  return {
    tag: SERIES_LAYOUT.tag,
    *settle(writtenKeys) {
      const keys = new LiveKeys(host.unwatched, host.state);
      for (const name of writtenKeys) yield* indexKey(keys, name);
    },
  };
}

/** Lists what the store key holds, also if it has expired. */
export function* indexKey(keys: LiveKeys, name: Uint8Array): Work<void> {
  const key = userKeyOf(name);
  // The limit on what a command reads does not apply: the index must follow every key.
  keys.touchedBytes = 0;
  const record = keys.cells.peek(name);
  const found = record && decodeStored(record);
  // A drop leaves only the header of a value for the sweep.
  const isSeries = found?.tag === SERIES_LAYOUT.tag && found.end > found.start;
  yield* indexSeries(keys.cells, key, isSeries ? Series.of(keys, key, found) : null);
}

/** For a command that has changed the labels. */
export function* reindexSeries(cells: Cells, key: OfKey, series: Series): Work<void> {
  if (hadSeries(cells, key)) yield* indexSeries(cells, key, series);
}

function* indexSeries(cells: Cells, { bucket, key }: OfKey, series: Series | null): Work<void> {
  countLinked(cells, { bucket, key }, series);
  const labels = series?.labelBytes ?? EMPTY;
  const listedKey = concatBytes([LISTED, storeKey(bucket, key)]);
  const listed = new Uint8Array(cells.get(listedKey) ?? EMPTY);
  yield 2 * recordCost(key.length, labels.length);
  if (equalBytes(listed, labels)) return;
  for (const prefix of prefixesOf(bucket, key, listed)) {
    cells.delete(concatBytes([prefix, key]));
    yield recordCost(key.length, 0);
  }
  for (const prefix of prefixesOf(bucket, key, labels)) {
    cells.put(concatBytes([prefix, key]), EMPTY);
    yield recordCost(key.length, 0);
  }
  if (labels.length === 0) cells.delete(listedKey);
  else cells.put(listedKey, labels);
}

function prefixesOf(bucket: string, key: Uint8Array, labelBytes: Uint8Array): Uint8Array[] {
  const labels = labelBytes.length > POSTINGS_BYTES_MAX ? null : decodeLabels(labelBytes);
  const fits = labels !== null && labels.length * (key.length + 2 * TEXT_BYTES_MAX) <= POSTINGS_BYTES_MAX;
  return fits ? labels.map((label) => prefixOf(bucket, label)) : [prefixOf(bucket, null)];
}

function prefixOf(bucket: string, label: Label | null): Uint8Array {
  const parts = [POSTING, utf8(`${bucket}\0`)];
  if (label === null) parts.push(UNLISTED);
  for (const text of label ?? []) {
    const listed = isListedWhole(text) ? text : text.subarray(0, TEXT_BYTES_MAX);
    parts.push(Uint8Array.of(listed.length), listed);
  }
  return concatBytes(parts);
}

/** Whether no other name or value has the same postings. */
export function isListedWhole(text: Uint8Array): boolean {
  return text.length < TEXT_BYTES_MAX;
}

/** Each record of the range has the key of a series after `gte`. @param label Null: the series that may have any label. */
export function postingsOf(bucket: string, label: Label | null): Required<KeyRange> {
  const gte = prefixOf(bucket, label);
  const lt = gte.slice(0, gte.findLastIndex((byte) => byte !== 0xff) + 1);
  lt[lt.length - 1]++;
  return { gte, lt };
}
