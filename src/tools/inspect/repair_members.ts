/** Repairs vector sets and the other collections. This must happen before the log is replayed, so the tables are written a second time. */

import { fromUtf8 } from '../../codec/bytes.ts';
import { resultOf, type Steps } from '../../embedded/backup/steps.ts';
import { repairCollections } from '../../kinds/repair_collections.ts';
import { repairVectorSets } from '../../kinds/vector_set/repair.ts';
import { userKeyOf } from '../../kv/records/key_space.ts';
import { kindOfValue } from '../../kv/records/kind.ts';
import { FixedSequenceCursor, LiveRecords } from '../../lsm/live_records.ts';
import type { Cursor } from '../../lsm/record.ts';
import { Store, type StoreOptions } from '../../lsm/store.ts';
import type { StoreIterator } from '../../lsm/store_iterator.ts';
import '../../kinds/index.ts';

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
    const { ids, deleted } = repairCollections(store);
    const repaired = repairVectorSets(store, flushedIndex, ids);
    if (repaired === null && deleted.length === 0) return null;
    for (const { key, tag } of deleted) {
      const { name } = kindOfValue({ tag, collection: 0 });
      notes.push(
        `the ${name} ${nameOf(key)} has lost records and is deleted; later writes in the log may create it anew`,
      );
    }
    if (repaired !== null && repaired.sets + repaired.indexes > 0)
      notes.push(
        `${repaired.sets} vector sets were counted anew; indexes over JSON values are built again, unless their definitions are lost`,
      );
    for (const key of repaired?.withoutSettings ?? [])
      notes.push(`the vector set ${nameOf(key)} has lost its settings, and has the default ones`);
    iterator = store.iterator();
    return yield* rewrite(new FixedSequenceCursor(new LiveRecords(iterator), flushedIndex));
  } finally {
    iterator?.close();
    store.close();
  }
}

function nameOf(storeKey: Uint8Array): string {
  const { bucket, key } = userKeyOf(storeKey);
  return JSON.stringify(`${bucket}/${fromUtf8(key)}`);
}
