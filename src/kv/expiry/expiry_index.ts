/**
 * Removes stale entries from the expiry index before their time.
 *
 * Writes only add to the index. An entry is stale when its key was deleted, dropped or given another expiry, and the sweep
 * would keep it until it is due, perhaps for years. An idle leader has the index pruned (`replica/expiry_pruner.ts`).
 */

import { sometimes } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import { compareBytes } from '../../codec/bytes.ts';
import type { AnyValue } from '../../lsm/large_value.ts';
import { keyAfter, keysIn } from '../records/collections.ts';
import { expiryRange, isUserKey, parseExpiryKey, sessionRange, userRange } from '../records/key_space.ts';
import type { KeyValueStore } from '../records/key_value_store.ts';
import type { LiveKeys } from '../records/live_keys.ts';
import { memberTimesOf, TIMED_TAG } from '../records/member_times.ts';
import { decodeStored, NEVER } from '../records/stored_value.ts';

/** One log entry examines at most this many index entries, and this many bytes of their values. */
const PRUNED_ENTRIES_MAX = size('pruned-entries', 1024, 3);
const PRUNED_BYTES_MAX = size('pruned-bytes', 4 * 1024 * 1024, 100);
/** With more sessions than this, the index is pruned instead of cleared. */
const SESSIONS_MAX = 2048;
const SAMPLES = 64;
/** Prune only if at least 1/4 of the index is stale, and the stale entries take more than 1/32 of all table bytes. */
const STALE_SHARE_MIN = 1 / 4;
const TABLE_SHARE_MIN = 1 / 32;

/** Clears the index once no client key is left. Only the sessions keep their entries. */
export function clearExpiryIndex(store: KeyValueStore, keys: LiveKeys): void {
  const sessions = keysIn(store, sessionRange, SESSIONS_MAX + 1);
  if (sessions.length > SESSIONS_MAX) return;
  store.deleteRange(expiryRange.gte, expiryRange.lt);
  keys.state.nextDueMs = Number.POSITIVE_INFINITY;
  for (const key of sessions) {
    const bytes = store.get(key);
    if (bytes !== null) keys.remember(key, decodeStored(bytes).expiresAtMs);
  }
}

/**
 * Deletes some stale entries from `from` on. Returns where to continue; null at the end of the index.
 * @param expired What becomes of the entries of an expired key. The sweep puts off a locked key with an entry at a later
 * time, and without that entry would never find the key again. `pruned` is the rule of entries up to revision 20.
 */
export function pruneExpiryIndex(
  store: KeyValueStore,
  keys: LiveKeys,
  from: Uint8Array,
  expired: 'kept' | 'pruned',
): Uint8Array | null {
  const gte = compareBytes(from, expiryRange.gte) > 0 ? from : expiryRange.gte;
  const entries = keysIn(store, { gte, lt: expiryRange.lt }, PRUNED_ENTRIES_MAX.value);
  if (entries.length === 0) return null;
  sometimes('the expiry index is pruned');
  const stale: Uint8Array[] = [];
  let seen = 0;
  for (let bytes = 0; seen < entries.length && bytes < PRUNED_BYTES_MAX.value; seen++) {
    const value = store.peek(parseExpiryKey(entries[seen]).key);
    bytes += value?.length ?? 0;
    keys.touchedBytes += value?.length ?? 0;
    if (expired === 'kept' && hasExpired(value, keys.state.nowMs)) continue;
    if (isStale(entries[seen], value, keys.state.nowMs)) stale.push(entries[seen]);
  }
  const next = keyAfter(entries[seen - 1]);
  if (stale.length === PRUNED_ENTRIES_MAX.value) store.deleteRange(gte, next);
  else for (const entry of stale) store.delete(entry);
  return next;
}

/**
 * Whether stale entries of the expiry index take enough disk space to prune them. The estimate differs between replicas, so
 * use it only to decide on a proposal, never while applying an entry.
 * @throws CorruptionError, DiskError
 */
export function isWorthPruning(store: KeyValueStore): boolean {
  const indexBytes = store.approximateBytes?.(expiryRange.gte, expiryRange.lt) ?? 0;
  const bytesMin = TABLE_SHARE_MIN * (store.approximateBytes?.(new Uint8Array(0), userRange.lt) ?? 0);
  if (indexBytes <= bytesMin) return false;
  const samples = store.sampleKeys?.(expiryRange.gte, expiryRange.lt, SAMPLES) ?? [];
  const stale = samples.filter(
    (entry) => store.has(entry) && isStale(entry, store.peek(parseExpiryKey(entry).key)),
  );
  const share = stale.length / Math.max(1, samples.length);
  return share >= STALE_SHARE_MIN && share * indexBytes > bytesMin;
}

function hasExpired(value: AnyValue | null, nowMs: number): boolean {
  const expiresAtMs = value === null ? NEVER : decodeStored(value).expiresAtMs;
  return expiresAtMs !== NEVER && expiresAtMs <= nowMs;
}

/** A session moves its expiry without a new entry, so its entry is never stale. */
function isStale(entry: Uint8Array, value: AnyValue | null, nowMs = 0): boolean {
  const { key, expiresAtMs } = parseExpiryKey(entry);
  if (!isUserKey(key)) return false;
  const found = value === null ? null : decodeStored(value);
  if (found?.expiresAtMs === expiresAtMs) return false;
  if (found?.tag !== TIMED_TAG) return true;
  // The sweep puts off a locked key, so an entry may stand for members that were due before it.
  const { dueAtMs } = memberTimesOf(found);
  return dueAtMs !== expiresAtMs && dueAtMs > nowMs;
}
