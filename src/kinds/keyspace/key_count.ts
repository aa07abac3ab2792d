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
import type { RecordCount } from '../../kv/records/record_counts.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';

/** So many records of the expiry index take one time slice. */
const EXAMINED_MAX = size('counted-expiries', 2000, 2);
const EMPTY = new Uint8Array(0);

export function startCount(scanning: ScanContext, { bucket, visible }: RequestOf<'count'>): SteppedRead {
  const { state, counts } = scanning;
  const visibility = new Visibility(visible);
  const scan = (onCounted?: (keys: number) => void): SteppedRead =>
    new Walk(
      scanning,
      prefixRange(bucket, visibility.narrow(EMPTY)),
      visibility,
      new Count(bucket, onCounted),
    );
  const count = visibility.isAll && !hasRemains(state) ? counts?.of(bucket, state) : null;
  const expired = count ? expiredRecords(scanning, bucket, count) : null;
  if (!count || expired === null) return scan();
  const records = count.ask();
  if (records !== null) {
    sometimes('keys are counted without a scan');
    return { step: () => ({ type: 'count', count: records - expired }), cancel: () => {} };
  }
  const { gained } = count;
  // Clients can name any number of empty buckets.
  return scan((keys) =>
    keys + expired === 0 ? counts?.end(bucket) : count.onScanned(keys + expired, gained),
  );
}

/** How many of the counted records have expired. Null if the expiry index has too many entries that are due. */
function expiredRecords({ store, state }: ScanContext, bucket: string, count: RecordCount): number | null {
  // Before the count began, the sweep may have put off a locked hash whose last fields expire in the meantime.
  const untilMs = Math.max(state.nowMs, state.shard === null ? 0 : count.beganAtMs + LOCKED_PAUSE_MS);
  if (state.nextDueMs > untilMs) return 0;
  const [keys, prefix, expired] = [new LiveKeys(store, state), bucketPrefix(bucket), new Set<string>()];
  const entries = store.iterator({
    gte: expiryKey(state.nextDueMs, EMPTY),
    lt: expiryKey(untilMs + 1, EMPTY),
  });
  try {
    while (entries.records < EXAMINED_MAX.value) {
      const next = entries.nextWithin(EXAMINED_MAX.value - entries.records);
      if (next !== 'key') return next === 'end' ? expired.size : null;
      const { key } = parseExpiryKey(entries.key());
      const record = isInBucket(key, prefix) ? store.peek(key) : null;
      if (count.includes(record) && keys.live(bucket, record) === null) expired.add(nameOf(key));
    }
    return null;
  } finally {
    entries.close();
  }
}

class Count implements KeyCollector {
  readonly #bucket: string;
  readonly #onCounted: ((keys: number) => void) | undefined;
  #count = 0;

  constructor(bucket: string, onCounted?: (keys: number) => void) {
    this.#bucket = bucket;
    this.#onCounted = onCounted;
  }

  bucketAt(): string {
    return this.#bucket;
  }

  take(): 'more' {
    this.#count++;
    return 'more';
  }

  result(): Result {
    this.#onCounted?.(this.#count);
    return { type: 'count', count: this.#count };
  }
}
