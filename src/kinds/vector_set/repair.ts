/**
 * Makes the records of vectors agree with each other again, after a repair has lost some or brought older ones back. The live
 * records of a set are taken as the truth, and everything else is derived from them.
 */

import { assert } from '../../base/assert.ts';
import { equalBytes } from '../../codec/bytes.ts';
import {
  decodeOwner,
  eraseUncounted,
  keysIn,
  lastIdKey,
  leadingVarint,
  loadCatalogue,
  ownerKey,
  pack,
  recordsIn,
  saveCatalogue,
} from '../../kv/records/collections.ts';
import { userRange } from '../../kv/records/key_space.ts';
import type { KeyValueStore } from '../../kv/records/key_value_store.ts';
import { decodeStored, encodeWithHead, isTagged, NEVER } from '../../kv/records/stored_value.ts';
import { finish } from '../../kv/work.ts';
import { FLOAT_BYTES } from '../../vector/floats.ts';
import { isCollectionTag } from '../collection/stored_collection.ts';
import { Collection, specOf } from './collection.ts';
import {
  collectionRange,
  headerRange,
  lastNumberOf,
  liveKey,
  liveRange,
  nameIn,
  nameKey,
  nameRange,
  StoredChange,
  VECTOR_SET_TAG,
} from './records.ts';

const EMPTY = new Uint8Array(0);

export interface RepairSummary {
  readonly sets: number;
  /** The store keys of sets whose header was lost: they have the default settings now. */
  readonly withoutSettings: readonly Uint8Array[];
}

/**
 * Call it while applying one log entry. Returns null if the store has never had a collection. It erases the records of search
 * indexes too, so the caller must restart those.
 * @param revision The revision of restored keys.
 * @param otherIds The collections of other kinds. Their records are kept.
 */
export function repairVectorSets(
  store: KeyValueStore,
  revision: number,
  otherIds: ReadonlySet<number>,
): RepairSummary | null {
  const owners = findOwners(store, revision);
  if (owners.size === 0 && keysIn(store, { gte: lastIdKey, lt: ownerKey(userRange.lt) }, 1).length === 0)
    return null;
  const kept: Collection[] = [];
  const withoutSettings: Uint8Array[] = [];
  for (const [id, key] of owners) {
    const set = rebuildHeader(store, id);
    if (set === null) {
      store.delete(key);
      continue;
    }
    if (Collection.find(store, id) === null) withoutSettings.push(key);
    store.put(ownerKey(key), pack([id]));
    kept.push(set);
  }
  const sets = kept.length;
  // Erase all collection records except those of other kinds, the live elements of the kept sets and the records of their names.
  let from = collectionRange(0).gte;
  const ids = [...otherIds, ...kept.map(({ id }) => id)].sort((a, b) => a - b);
  for (const id of ids) {
    const lt = otherIds.has(id) ? collectionRange(id).gte : nameKey(id, EMPTY);
    finish(eraseUncounted(store, { gte: from, lt }));
    from = collectionRange(id).lt;
  }
  finish(eraseUncounted(store, { gte: from, lt: collectionRange(Number.MAX_SAFE_INTEGER).gte }));
  for (const [key] of recordsIn(store, headerRange(0))) store.delete(key);
  for (const collection of kept) collection.save(store);
  store.put(lastIdKey, pack([Math.max(ids.at(-1) ?? 0, leadingVarint(store.get(lastIdKey)))]));
  saveCatalogue(store, { ...loadCatalogue(store), sets: sets + otherIds.size });
  return { sets, withoutSettings };
}

/** Finds the key of each set, from the keys or else from the owner records. Deletes the owner records of sets. */
function findOwners(store: KeyValueStore, revision: number): Map<number, Uint8Array> {
  const owners = new Map<number, Uint8Array>();
  for (const [key, value] of recordsIn(store, userRange)) {
    if (!isTagged(value)) continue;
    const { tag, collection } = decodeStored(value);
    if (isCollectionTag(tag)) continue;
    // The caller erases all members that it knows no owner of.
    assert(tag === VECTOR_SET_TAG || collection === 0, 'repair knows every kind that has members', { tag });
    if (collection === 0) continue;
    if (owners.has(collection)) store.delete(key);
    else owners.set(collection, key);
  }
  for (const [record, value] of recordsIn(store, {
    gte: ownerKey(userRange.gte),
    lt: ownerKey(userRange.lt),
  })) {
    const [{ tag, collection: id }, key] = [decodeOwner(value), record.subarray(2)];
    if (isCollectionTag(tag)) continue;
    store.delete(record);
    if (owners.has(id) || store.has(key)) continue;
    store.put(key, encodeWithHead({ tag: VECTOR_SET_TAG, collection: id }, EMPTY, revision, NEVER));
    owners.set(id, key);
  }
  return owners;
}

/** Rebuilds a set's header from its live records; null if there are none. If a name repeats, the newest record wins. */
function rebuildHeader(store: KeyValueStore, id: number): Collection | null {
  const old = Collection.find(store, id);
  let set: Collection | null = null;
  for (const [key, value] of recordsIn(store, { ...liveRange(id, 0), reverse: true })) {
    const { name, vector, attributes, chain } = new StoredChange(value);
    const sequence = lastNumberOf(key);
    set ??= Object.assign(new Collection(id, old?.spec ?? specOf(vector.length / FLOAT_BYTES, {})), {
      sequence,
      chain,
    });
    const named = set.sequenceOf(store, name);
    if (named > sequence && store.has(liveKey(id, named))) {
      store.delete(key);
      continue;
    }
    if (named !== sequence) store.put(nameKey(id, name), pack([sequence]));
    set.size++;
    set.withAttributes += Math.sign(attributes.length);
  }
  if (set === null) return null;
  for (const [key, value] of recordsIn(store, nameRange(id, EMPTY, null))) {
    const live = set.liveAt(store, leadingVarint(value));
    if (live === null || !equalBytes(live.name, nameIn(key))) store.delete(key);
  }
  set.inputDimensions = old?.inputDimensions ?? 0;
  set.beginGeneration();
  return set;
}
