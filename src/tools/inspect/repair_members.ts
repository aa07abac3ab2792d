/** Repairs collections, vector sets and indexes. This must happen before the log is replayed, so the tables are written a second time. */

import { fromUtf8 } from '../../codec/bytes.ts';
import { resultOf, type Steps } from '../../io/steps.ts';
import { repairCollections } from '../../kinds/repair_collections.ts';
import { damageOfIndexes, definedIndexes, restartIndexes, titleOf } from '../../kinds/search/repair.ts';
import { repairLabels } from '../../kinds/time_series/labels/repair.ts';
import { repairVectorSets } from '../../kinds/vector_set/repair.ts';
import { userKeyOf } from '../../kv/records/key_space.ts';
import type { KeyValueStore } from '../../kv/records/key_value_store.ts';
import { kindOfValue } from '../../kv/records/kind.ts';
import { FixedSequenceCursor, LiveRecords } from '../../lsm/live_records.ts';
import type { Cursor } from '../../lsm/record.ts';
import { Store, type StoreOptions } from '../../lsm/store.ts';
import type { StoreIterator } from '../../lsm/store_iterator.ts';
import { keepListedIndexes } from '../../migrate/vectors/repair.ts';
import '../../migrate/index.ts';

/**
 * Repairs the salvaged collections in memory, and passes all records to `rewrite`. Returns null if the store has none.
 */
export function* repairMembers<T>(
  options: StoreOptions,
  notes: string[],
  rewrite: (records: Cursor) => Steps<T>,
): Steps<T | null> {
  const store = yield* resultOf<Store>(
    (done) => Store.open(options, done),
    (opened) => opened.close(),
  );
  let iterator: StoreIterator | null = null;
  try {
    const { flushedIndex } = store;
    store.beginEntry(flushedIndex + 1);
    const repaired = repairRecords(store, flushedIndex);
    if (repaired === null) return null;
    for (const note of repaired) notes.push(note);
    iterator = store.iterator();
    return yield* rewrite(new FixedSequenceCursor(new LiveRecords(iterator), flushedIndex));
  } finally {
    iterator?.close();
    store.close();
  }
}

/**
 * Call it while applying one log entry. Returns the notes for the report, or null if it has changed nothing.
 * @param revision The revision of restored keys.
 */
export function repairRecords(store: KeyValueStore, revision: number): string[] | null {
  const [searches, notes] = [definedIndexes(store), damageOfIndexes(store)];
  const restartListed = keepListedIndexes(store);
  const { ids, deleted } = repairCollections(store);
  const repaired = repairVectorSets(store, revision, ids);
  const hasSeries = repairLabels(store);
  if (repaired === null && deleted.length === 0 && !hasSeries) return null;
  restartIndexes(store, searches);
  notes.push(...restartListed());
  for (const index of searches) notes.push(`${titleOf(index)} is built again from its keys`);
  for (const { key, tag } of deleted) {
    const { name } = kindOfValue({ tag, collection: 0 });
    notes.push(
      `the ${name} ${nameOf(key)} has lost records and is deleted; later writes in the log may create it anew`,
    );
  }
  if (repaired !== null && repaired.sets > 0) notes.push(`${repaired.sets} vector sets were counted anew`);
  for (const key of repaired?.withoutSettings ?? [])
    notes.push(`the vector set ${nameOf(key)} has lost its settings, and has the default ones`);
  return notes;
}

function nameOf(storeKey: Uint8Array): string {
  const { bucket, key } = userKeyOf(storeKey);
  return JSON.stringify(`${bucket}/${fromUtf8(key)}`);
}
