/** Executes VSEARCH, VINDEX INFO and VINDEX LIST in one shard. */

import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { hasKey } from '../../../codec/slots.ts';
import type { ScanSources } from '../../../kv/operations/operation.ts';
import { Visibility } from '../../../kv/reads/visibility.ts';
import { coveredRanges } from '../../../kv/records/followed_index.ts';
import { bucketPrefix } from '../../../kv/records/key_space.ts';
import type { Reading } from '../../../kv/records/reading.ts';
import { decodeStored } from '../../../kv/records/stored_value.ts';
import { ANSWER_BYTES_MAX } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { floatsOf, scoreOf } from '../../../vector/floats.ts';
import type { Steps } from '../../../vector/structure.ts';
import type { VectorIndex } from '../../vector_set/catalogue.ts';
import { Collection } from '../../vector_set/collection.ts';
import { recallFields } from '../../vector_set/recall.ts';
import { type Accepts, LOOKUP_WORK, Search, vectorIndexesOf } from '../../vector_set/search.ts';
import { vectorProblem } from '../../vector_set/set_points.ts';
import { describe, fieldsResult, matcherOf } from '../../vector_set/set_scans.ts';
import { NO_SOURCES, sourcesOf } from '../answer/sources.ts';
import { vectorIndexes } from '../define/vector_index.ts';
import { embeddingIn } from '../write/embedding.ts';
import { documentAt, documentIn } from '../write/indexed_document.ts';
import { noSuchIndex } from './changes.ts';
import type { IndexScan } from './requests.ts';

type Read = IndexScan & { readonly visible?: readonly Uint8Array[] };
type IndexSearch = Extract<Read, { type: 'index-search' }>;

export function* scanIndex(reading: Reading, read: Read): Steps<Result> {
  const buckets = new Visibility(read.buckets);
  const known = vectorIndexes(reading.keys.state.catalogue).filter(
    ({ bucket }) => buckets.isAll || buckets.shows(utf8(bucket)),
  );
  if (read.type === 'index-list') return { type: 'names', names: known.map(({ name }) => name).sort() };
  const index = known.find(({ name }) => name === read.index);
  if (index === undefined) return noSuchIndex(read.index);
  const collection = Collection.get(reading.view, index.id);
  if (read.type === 'index-search') return yield* search(reading, index, collection, read);
  const { bucket, prefix, path, scanned, backlog } = index;
  const fields = describe(reading, collection);
  const state = backlog === null && fields.pending === 0 ? 'ready' : 'building';
  const recall = yield* recallFields(reading, collection, read.recallEffort);
  return fieldsResult(
    {
      state,
      bucket,
      prefix,
      path: utf8(path),
      scanned,
      skipped: collection.skipped,
      ...fields,
      'last-skipped': yield* lastSkipped(reading, index, collection),
    },
    recall,
  );
}

/** The counts of VINDEX INFO need no instant. */
export function sourcesOfScan(reading: Reading, read: IndexScan): ScanSources {
  const indexes = vectorIndexes(reading.keys.state.catalogue);
  const index = read.type === 'index-list' ? undefined : indexes.find(({ name }) => name === read.index);
  if (index === undefined) return NO_SOURCES;
  if (read.type === 'index-search') return sourcesOf(reading, coveredRanges(index), [index.id]);
  return { ...sourcesOf(reading, coveredRanges(index), []), needsNoInstant: true };
}

/**
 * A line for each key, with why it is not indexed. It is one string, because clients take the reply for a flat list. Each value
 * is read again, since it may have been corrected or deleted.
 */
function* lastSkipped(reading: Reading, index: VectorIndex, { spec }: Collection): Steps<Uint8Array> {
  let lines = '';
  for (const key of vectorIndexesOf(reading)?.skipped.keysOf(index.id) ?? []) {
    const value = hasKey(reading.keys.state.shard, key)
      ? documentAt(reading.keys, index.bucket, key)
      : undefined;
    const found = value && (yield* reading.run(embeddingIn(value, index.path, spec.dimensions)));
    if (found === undefined || !('why' in found)) continue;
    lines += `${JSON.stringify(fromUtf8(key))}: ${found.why}\n`;
  }
  return utf8(lines);
}

function* search(
  reading: Reading,
  index: VectorIndex,
  collection: Collection,
  read: IndexSearch,
): Steps<Result> {
  const { dimensions, metric } = collection.spec;
  const { bucket, path, backlog } = index;
  const problem = vectorProblem(read.query, dimensions);
  if (problem !== null) return errorResult('invalid', problem.replace('but set', 'but index'));
  const { shard } = reading.keys.state;
  const hasForeignKeys = shard !== null && shard.sweepFrom !== null;
  const nearest = new Search(
    reading,
    collection,
    floatsOf(read.query),
    // For a user with hidden keys, never give up early: a short result would reveal how many hidden keys are near.
    {
      ...read,
      isOverValues: true,
      filterEffort: read.visible === undefined && !hasForeignKeys ? read.filterEffort : 0,
    },
    candidateFilterOf(reading, bucket, read),
  );
  yield* nearest.run();
  // Keys that existed before the index and are not indexed yet are searched by a scan.
  if (backlog !== null) {
    yield* reading.each(backlog, function* (at) {
      const name = new Uint8Array(at.key().subarray(bucketPrefix(bucket).length));
      const value = documentIn(reading.keys, decodeStored(at.value())).copy();
      reading.spend(LOOKUP_WORK + value.length);
      if (collection.sequenceOf(reading.view, name) !== 0) return;
      const found = yield* reading.run(embeddingIn(value, path, dimensions));
      const offered = 'why' in found ? 0 : nearest.offer({ name, ...found });
      if (typeof offered !== 'number') yield* offered;
    });
  }
  const rows: Result[] = [];
  let bytes = 0;
  for (const { name, distance } of nearest.hits) {
    const items: Result[] = [
      { type: 'value', value: name },
      { type: 'double', value: scoreOf(metric, distance) },
    ];
    const value = read.answer === 'values' ? documentAt(reading.keys, bucket, name) : undefined;
    if (value !== undefined) items.push({ type: 'value', value });
    if (shard !== null) items.push({ type: 'double', value: distance });
    rows.push({ type: 'list', items });
    bytes += value?.length ?? 0;
    if (bytes > ANSWER_BYTES_MAX) break;
    if (reading.spend(LOOKUP_WORK + (value?.length ?? 0))) yield;
  }
  return { type: 'list', items: rows };
}

/** A key that has expired, or whose bucket was dropped, stays in the collection until it is swept. */
function candidateFilterOf(reading: Reading, bucket: string, { filter, visible }: IndexSearch): Accepts {
  const visibility = new Visibility(visible);
  const matches = filter === null ? () => true : matcherOf(reading, filter);
  return ({ name, attributes }) => {
    if (!hasKey(reading.keys.state.shard, name) || !visibility.shows(name)) return false;
    // Attributes that are stored next to the vector may spare the lookup.
    const matched = attributes.length > 0 ? matches(attributes) : null;
    if (matched === false) return false;
    const stored = reading.keys.find(bucket, name);
    const found = stored && documentIn(reading.keys, stored);
    reading.spend(LOOKUP_WORK + (found?.length ?? 0));
    return found !== null && (matched ?? matches(found.value));
  };
}
