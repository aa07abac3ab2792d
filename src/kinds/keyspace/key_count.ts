/**
 * DBSIZE. The keys of a bucket are its records (`kv/records/record_counts.ts`), less those that have expired and wait for the sweep.
 * Where either is unknown, or the user may see only some keys, it scans the bucket.
 */

import { sometimes } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import { LOCKED_PAUSE_MS } from '../../kv/expiry/sweep.ts';
import type { ScanContext } from '../../kv/operations/operation.ts';
import { type KeyCollector, Walk } from '../../kv/reads/long_reads.ts';
import { Visibility } from '../../kv/reads/visibility.ts';
import { nameOf } from '../../kv/records/key_name.ts';
import {
  bucketPrefix,
  expiryKey,
  isInBucket,
  parseExpiryKey,
  prefixRange,
} from '../../kv/records/key_space.ts';
import { hasRemains, LiveKeys } from '../../kv/records/live_keys.ts';
import type { SteppedRead } from '../../kv/records/reading.ts';
import { minus, NO_KEYS, plus, type RecordCount, type Tally } from '../../kv/records/record_counts.ts';
import { NEVER, type StoredValue } from '../../kv/records/stored_value.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';

/** So many records of the expiry index take one time slice. */
const EXAMINED_MAX = size('counted-expiries', 2000, 2);
const EMPTY = new Uint8Array(0);

/** A bucket's count at the moment when a read begins. */
export interface KeptCount {
  /** Null until a scan has counted the bucket. */
  readonly tally: Tally | null;
  /** Takes the result of a scan that began at that moment. */
  onScanned(tally: Tally): void;
  /** Ends a count that this read has begun, unless a scan has completed it. */
  abandon(): void;
}

export function startCount(scanning: ScanContext, { bucket, visible }: RequestOf<'count'>): SteppedRead {
  const visibility = new Visibility(visible);
  const kept = visibility.isAll ? keptCount(scanning, bucket) : null;
  if (kept?.tally) {
    sometimes('keys are counted without a scan');
    const count = kept.tally.keys;
    return { step: () => ({ type: 'count', count }), cancel: () => {} };
  }
  return new Walk(
    scanning,
    prefixRange(bucket, visibility.narrow(EMPTY)),
    visibility,
    new Count(bucket, kept),
  );
}

/** Begins the bucket's count if there is none. Null if no count can be used now. */
export function keptCount(scanning: ScanContext, bucket: string): KeptCount | null {
  const { state, counts } = scanning;
  if (!counts || hasRemains(state)) return null;
  const isNew = !counts.has(bucket);
  const count = counts.of(bucket, state);
  if (count === null) return null;
  const abandon = (): void => {
    if (isNew && count.ask() === null) counts.end(bucket);
  };
  const expired = expiredRecords(scanning, bucket, count);
  if (expired === null) {
    abandon();
    return null;
  }
  const records = count.ask();
  const { gained } = count;
  return {
    tally: records && minus(records, expired),
    onScanned: (tally) => count.onScanned(plus(tally, expired), gained),
    abandon,
  };
}

/** The counted records that have expired. Null if the expiry index has too many entries that are due. */
function expiredRecords({ store, state }: ScanContext, bucket: string, count: RecordCount): Tally | null {
  // Before the count began, the sweep may have put off a locked hash whose last fields expire in the meantime.
  const untilMs = Math.max(state.nowMs, state.shard === null ? 0 : count.beganAtMs + LOCKED_PAUSE_MS);
  if (state.nextDueMs > untilMs) return NO_KEYS;
  const [keys, prefix, expired] = [
    new LiveKeys(store, state),
    bucketPrefix(bucket),
    new Map<string, Tally>(),
  ];
  using entries = store.iterator({
    gte: expiryKey(state.nextDueMs, EMPTY),
    lt: expiryKey(untilMs + 1, EMPTY),
  });
  while (entries.records < EXAMINED_MAX.value) {
    const next = entries.nextWithin(EXAMINED_MAX.value - entries.records);
    if (next !== 'key') return next === 'end' ? [...expired.values()].reduce(plus, NO_KEYS) : null;
    const { key } = parseExpiryKey(entries.key());
    const record = isInBucket(key, prefix) ? store.peek(key) : null;
    if (record !== null && keys.live(bucket, record) === null)
      expired.set(nameOf(key), count.tallyOf(record));
  }
  return null;
}

class Count implements KeyCollector {
  readonly #bucket: string;
  readonly #kept: KeptCount | null;
  #keys = 0;
  #expiring = 0;

  constructor(bucket: string, kept: KeptCount | null) {
    this.#bucket = bucket;
    this.#kept = kept;
  }

  bucketAt(): string {
    return this.#bucket;
  }

  take(_key: Uint8Array, found: StoredValue): 'more' {
    this.#keys++;
    if (found.expiresAtMs !== NEVER) this.#expiring++;
    return 'more';
  }

  result(): Result {
    // Clients can name any number of empty buckets.
    if (this.#keys === 0) this.#kept?.abandon();
    else this.#kept?.onScanned({ keys: this.#keys, expiring: this.#expiring });
    return { type: 'count', count: this.#keys };
  }
}
