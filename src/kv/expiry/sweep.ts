/**
 * Deletes the records of expired keys and fields, expired sessions and dropped buckets. A tick sweeps a bounded number of them in key
 * order, so every replica deletes the same records at the same entry.
 *
 * Writes only add to the expiry index, so an overwritten or deleted key leaves a stale entry. The sweep therefore checks the
 * key's own expiry before it deletes the key.
 */

import { CorruptionError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import type { Index } from '../../log/entry.ts';
import type { AnyValue } from '../../lsm/large_value.ts';
import { sendsEvents } from '../changes/event_flags.ts';
import type { KeyEvent } from '../changes/event_names.ts';
import { ChangeKind } from '../changes/journal.ts';
import { notify } from '../changes/key_events.ts';
import { recorderOf } from '../changes/recorder.ts';
import { loadCatalogue } from '../records/collections.ts';
import { noteDeletion } from '../records/deletion_notes.ts';
import { nameOf } from '../records/key_name.ts';
import {
  bucketOf,
  bucketOfDropKey,
  bucketRange,
  dropKey,
  dropRange,
  expiryRange,
  parseExpiryKey,
  sessionOfKey,
  timeOfExpiryKey,
  userKeyOf,
  userRange,
} from '../records/key_space.ts';
import type { KeyValueStore } from '../records/key_value_store.ts';
import { kindOfValue } from '../records/kind.ts';
import { LiveKeys, type MachineState } from '../records/live_keys.ts';
import { hasEnded, memberTimesOf, TIMED_TAG } from '../records/member_times.ts';
import { loadRetirement } from '../records/retirement_record.ts';
import { isLocked, isShard, loadShardState } from '../records/shard_state.ts';
import {
  collectionOf,
  decodeStored,
  encodeStored,
  NEVER,
  type StoredValue,
} from '../records/stored_value.ts';
import type { Upkeep } from '../records/upkeep.ts';
import { loadTime } from '../records/wall_time.ts';
import { SYSTEM_BUCKET } from '../requests/request.ts';
import { forgetSession } from '../transactions/sessions.ts';

const SWEPT_KEYS_MAX = 256;
/** It decides what a tick writes, so all replicas must have the same value. */
export const SWEPT_EXPIRED_KEYS = size('swept-expired-keys', SWEPT_KEYS_MAX, 1);
/** A value with members counts as this many keys, because its members are freed in the same entry. */
const COLLECTION_KEYS = 64;
/** The sweep charges one extra key per this many bytes of a value, since it may have to read them. */
export const SWEPT_BYTES_PER_KEY = 16 * 1024;

/** An expired key that a transaction has locked is checked again after this long. */
export const LOCKED_PAUSE_MS = 1000;

/** How many keys the sweep counts for freeing a value's members; 0 if it has none. */
export function memberWeight(record: AnyValue): number {
  if (collectionOf(record) === 0) return 0;
  const found = decodeStored(record);
  return Math.min(COLLECTION_KEYS, kindOfValue(found).sweptKeys?.(found) ?? COLLECTION_KEYS);
}

/** Loads the in-memory state from the store. */
export function loadState(store: KeyValueStore): MachineState {
  const { nowMs, wallOffsetMs } = loadTime(store);
  const drops = new Map<string, Index>();
  const iterator = store.iterator(dropRange);
  try {
    while (iterator.next()) {
      drops.set(bucketOfDropKey(iterator.key().slice()), decodeStored(iterator.value()).revision);
    }
  } finally {
    iterator.close();
  }
  return {
    nowMs,
    wallOffsetMs,
    drops,
    nextDueMs: firstExpiry(store),
    catalogue: loadCatalogue(store),
    shard: loadShardState(store),
    retirement: loadRetirement(store),
  };
}

/** Like `loadState`, but returns null if the records are damaged. */
export function loadIfReadable(store: KeyValueStore): MachineState | null {
  try {
    return loadState(store);
  } catch (error) {
    if (error instanceof CorruptionError) return null;
    throw error;
  }
}

/** Marks a bucket as dropped. Its keys up to this entry count as deleted, and ticks sweep them. */
export function dropBucket(keys: LiveKeys, bucket: string): void {
  keys.cells.put(dropKey(bucket), encodeStored(new Uint8Array(0), keys.revision, NEVER));
  keys.state.drops.set(bucket, keys.revision);
}

/** The buckets of clients that have a record in the store, live or not. */
export function storedBuckets(store: KeyValueStore): string[] {
  const buckets: string[] = [];
  const iterator = store.iterator(userRange);
  try {
    while (iterator.next()) {
      const { bucket, end } = bucketOf(iterator.key());
      if (bucket !== SYSTEM_BUCKET) buckets.push(bucket);
      iterator.seek(end);
    }
  } finally {
    iterator.close();
  }
  return buckets;
}

/** Deletes a bounded number of expired and dropped keys. Each `bytesPerKey` bytes of a value count as one more key. */
export function sweep(store: Upkeep, keys: LiveKeys, bytesPerKey: number): void {
  const left = sweepExpired(store, keys, bytesPerKey);
  if (left > 0) sweepDropped(store, keys, left, bytesPerKey);
}

/** @returns how many more keys this tick may sweep. */
function sweepExpired(store: Upkeep, keys: LiveKeys, bytesPerKey: number): number {
  const { nowMs } = keys.state;
  const due: Uint8Array[] = [];
  const iterator = store.iterator(expiryRange);
  try {
    while (due.length < SWEPT_EXPIRED_KEYS.value && iterator.next()) {
      const entry = iterator.key().slice();
      if (timeOfExpiryKey(entry) > nowMs) break;
      due.push(entry);
    }
  } finally {
    iterator.close();
  }
  let left = SWEPT_KEYS_MAX;
  for (const entry of due) {
    if (left <= 0) break;
    const { key } = parseExpiryKey(entry);
    const bytes = store.peek(key);
    left -= bytes === null ? 1 : Math.max(1, memberWeight(bytes));
    left -= Math.floor((bytes?.length ?? 0) / bytesPerKey);
    keys.touchedBytes += bytes?.length ?? 0;
    store.delete(entry);
    if (bytes === null) continue;
    const found = decodeStored(bytes);
    if (found.tag === TIMED_TAG) left -= sweepMembers(store, keys, key, found, Math.max(1, left));
    else sweepKey(store, keys, key, found);
  }
  keys.state.nextDueMs = firstExpiry(store);
  return left;
}

/** Returns how many members it has deleted. */
function sweepMembers(
  store: Upkeep,
  keys: LiveKeys,
  key: Uint8Array,
  found: StoredValue,
  membersMax: number,
): number {
  const { shard, nowMs } = keys.state;
  const times = memberTimesOf(found);
  const isExpired = found.expiresAtMs !== NEVER && found.expiresAtMs <= nowMs;
  if (!isExpired && times.dueAtMs > nowMs) return 0;
  if (isExpired) sweepKey(store, keys, key, found);
  else if (shard !== null && isLocked(shard, nameOf(key))) putOff(store, keys, key);
  else {
    notifyOfLive(keys, ['h', 'hexpired'], key, found.revision);
    if (!hasEnded(times, nowMs)) {
      // A feed would report the write under the key's revision, which it has passed.
      const unjournaled = new LiveKeys(store, keys.state);
      unjournaled.revision = keys.revision;
      recorderOf(keys)?.note(key, ChangeKind.Sweep);
      return kindOfValue(found).sweepMembers?.(unjournaled, userKeyOf(key), found, membersMax) ?? 0;
    }
    noteDeletion(store, keys.state, key, found.revision);
    keys.cells.delete(key);
    notifyOfLive(keys, ['g', 'del'], key, found.revision);
  }
  return 0;
}

function sweepKey(
  store: Upkeep,
  keys: LiveKeys,
  key: Uint8Array,
  { expiresAtMs, revision }: StoredValue,
): void {
  if (expiresAtMs === NEVER) return;
  const session = sessionOfKey(key);
  const { shard, nowMs } = keys.state;
  if (shard !== null && isShard(shard)) {
    // Only the first group expires sessions, and a prepared transaction must find its keys again.
    if (session !== null) return;
    if (expiresAtMs <= nowMs && isLocked(shard, nameOf(key))) {
      putOff(store, keys, key);
      return;
    }
  }
  if (expiresAtMs > keys.state.nowMs) {
    // A key got a new index entry when its expiry changed. A session did not, so add one now.
    if (session !== null) keys.remember(key, expiresAtMs);
  } else if (session !== null) forgetSession(store, session);
  else {
    noteDeletion(store, keys.state, key, revision);
    keys.cells.delete(key);
    store.expiredKeys++;
    notifyOfLive(keys, ['x', 'expired'], key, revision);
  }
}

/** The key's entry then no longer names its expiry, so a count could not find the key. */
function putOff({ counts }: Upkeep, keys: LiveKeys, key: Uint8Array): void {
  keys.remember(key, keys.state.nowMs + LOCKED_PAUSE_MS);
  counts?.end(bucketOf(key).bucket);
}

/** A key of a dropped bucket is gone already. */
function notifyOfLive(keys: LiveKeys, event: KeyEvent, key: Uint8Array, revision: Index): void {
  const { drops } = keys.state;
  if (!sendsEvents(keys.state)) return;
  if (drops.size === 0 || revision > (drops.get(userKeyOf(key).bucket) ?? -1)) notify(keys, event, key);
}

/** Deletes some keys of a dropped bucket. The bucket's drop marker stores the key at which to continue. */
function sweepDropped(store: KeyValueStore, keys: LiveKeys, keysMax: number, bytesPerKey: number): void {
  const { drops } = keys.state;
  // Sorted, because the order of the map can differ between replicas.
  const bucket = [...drops.keys()].sort()[0];
  const dropped = bucket === undefined ? undefined : drops.get(bucket);
  if (bucket === undefined || dropped === undefined) return;
  const marker = store.get(dropKey(bucket));
  const cursor = marker === null ? null : decodeStored(marker).copy();
  const range = bucketRange(bucket);
  const gone: Uint8Array[] = [];
  let last: Uint8Array | null = null;
  let seen = 0;
  const iterator = store.iterator({
    ...range,
    gte: cursor === null || cursor.length === 0 ? range.gte : cursor,
  });
  try {
    while (seen < keysMax && iterator.next()) {
      seen += 1 + Math.floor(iterator.peek().length / bytesPerKey);
      last = iterator.key().slice();
      if (decodeStored(iterator.peek()).revision <= dropped) gone.push(last);
      if (gone.at(-1) === last) seen += Math.max(0, memberWeight(iterator.peek()) - 1);
    }
  } finally {
    iterator.close();
  }
  for (const key of gone) store.delete(key);
  if (seen < keysMax || last === null) {
    store.delete(dropKey(bucket));
    drops.delete(bucket);
  } else {
    store.put(dropKey(bucket), encodeStored(last, dropped, NEVER));
  }
}

export function firstExpiry(store: KeyValueStore): number {
  using iterator = store.iterator(expiryRange);
  return iterator.next() ? timeOfExpiryKey(iterator.key()) : Number.POSITIVE_INFINITY;
}
