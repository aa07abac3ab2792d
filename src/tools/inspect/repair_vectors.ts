/** Repairs vector sets. This must happen before the log is replayed, so the tables are written a second time. */

import { fromUtf8 } from '../../codec/bytes.ts';
import { resultOf, type Steps } from '../../embedded/backup/steps.ts';
import { repairVectorSets } from '../../kinds/vector_set/repair.ts';
import { userKeyOf } from '../../kv/key_space.ts';
import { FixedSequenceCursor, LiveRecords } from '../../lsm/live_records.ts';
import type { Cursor } from '../../lsm/record.ts';
import { Store, type StoreOptions } from '../../lsm/store.ts';
import type { StoreIterator } from '../../lsm/store_iterator.ts';
import '../../kinds/index.ts';

/**
 * Repairs the salvaged vector sets in memory, and passes all records to `rewrite`. Returns null if the store has no vectors.
 */
export function* repairVectors<T>(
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
    const repaired = repairVectorSets(store, flushedIndex);
    if (repaired === null) return null;
    notes.push(
      `${repaired.sets} vector sets were counted anew; indexes over JSON values are built again, unless their definitions are lost`,
    );
    for (const { bucket, key } of repaired.withoutSettings.map(userKeyOf))
      notes.push(
        `the vector set ${JSON.stringify(`${bucket}/${fromUtf8(key)}`)} has lost its settings, and has the default ones`,
      );
    iterator = store.iterator();
    return yield* rewrite(new FixedSequenceCursor(new LiveRecords(iterator), flushedIndex));
  } finally {
    iterator?.close();
    store.close();
  }
}
