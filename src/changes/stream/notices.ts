/** Makes the events without a key that a reader has asked for. They are numbered apart, so the ids of the others stay as they are. */

import type { KeyValueStore } from '../../kv/records/key_value_store.ts';
import type { MachineState } from '../../kv/records/live_keys.ts';
import type { Work } from '../../kv/work.ts';
import {
  ALL_INDEXES,
  type Definition,
  type Definitions,
  indexesOf,
  readIndexes,
  readLibraries,
} from './definitions.ts';
import type { EventBatch } from './event_batch.ts';
import type { Origin } from './key_events.ts';

/** These take the place of a key's number in an id. No command or snapshot has so many keys. */
const LIBRARIES = 1e12;
const INDEXES = 2e12;
const SNAPSHOT_END = 3e12;

/** @param first How many earlier definitions have had that origin. */
export function addDefinitions(
  batch: EventBatch,
  origin: Origin,
  changed: readonly Definition[],
  first = 0,
): void {
  const counts = { functions: first, indexes: first };
  for (const { bucket, name, commands } of changed) {
    const of = bucket === null ? 'functions' : 'indexes';
    const id = `${origin.id}:${(bucket === null ? LIBRARIES : INDEXES) + counts[of]++}:0`;
    if (!batch.includes(of) || (bucket !== null && !batch.selectsBucket(bucket))) continue;
    const bytes = commands.keys().reduce((sum, text) => sum + text.length, 0);
    const op = bucket === null ? 'library' : 'index';
    batch.add({ ...origin, id, op, bucket, key: null, name, commands: [...commands.values()] }, bytes);
  }
}

/** All definitions that one group tells of, or none if the reader wants none. */
export function* wantedDefinitions(
  batch: EventBatch,
  store: KeyValueStore,
  state: MachineState,
): Work<Definitions> {
  const indexes = batch.includes('indexes') ? indexesOf(state) : [];
  const libraries = batch.includes('functions') ? readLibraries(store) : [];
  return new Map([...libraries, ...(yield* readIndexes(store, state, indexes, ALL_INDEXES))]);
}

export function addSnapshotEnd(batch: EventBatch, origin: Origin): void {
  if (!batch.includes('snapshot-end')) return;
  batch.add(
    { ...origin, id: `${origin.id}:${SNAPSHOT_END}:0`, op: 'snapshot-end', bucket: null, key: null },
    0,
  );
}
