/** The keys on which a scan depends, and which locks of a shard concern them. */

import { compareBytes } from '../../codec/bytes.ts';
import { nameOf } from '../records/key_name.ts';
import { bucketRange, prefixRange, storeKey, userRange } from '../records/key_space.ts';
import type { KeyRange } from '../records/key_value_store.ts';
import type { Holdings } from '../records/shard_state.ts';
import type { Request } from '../requests/request.ts';

/** `RequestOf` would fail in the package's declarations, which lack most kinds of requests. */
export type KeyScan = Extract<
  Request,
  { readonly type: 'keys' | 'range' | 'count' | 'list-buckets' | 'random-key' | 'export-keys' }
>;

/** Ends the id of a transaction that locks whole shards only to scan them. It writes nothing, so no scan waits for it. */
export const SCAN_LOCK_MARK = '/scan';
const KEY_SCANS: ReadonlySet<Request['type']> = new Set([
  'keys',
  'range',
  'count',
  'list-buckets',
  'random-key',
  'export-keys',
]);

export function isKeyScan(request: Request): request is KeyScan {
  return KEY_SCANS.has(request.type);
}

/** The store keys of a bucket that begin with `prefix` and lie in `[from, to)`. */
export function storeRange(
  bucket: string,
  prefix: Uint8Array,
  from: Uint8Array,
  to: Uint8Array | null,
): Required<KeyRange> {
  const gte = storeKey(bucket, compareBytes(from, prefix) < 0 ? prefix : from);
  let { lt } = prefixRange(bucket, prefix);
  if (to !== null) {
    const end = storeKey(bucket, to);
    if (compareBytes(end, lt) < 0) lt = end;
  }
  return { gte, lt };
}

/** The store keys on which the scan's result depends. */
export function rangeOfScan(read: KeyScan): Required<KeyRange> {
  if (read.type === 'list-buckets') return userRange;
  if (read.type === 'export-keys') return read.of === null ? userRange : prefixRange(read.of, read.prefix);
  if (read.type === 'range') return storeRange(read.bucket, read.prefix, read.from, read.to);
  return read.type === 'keys' ? prefixRange(read.bucket, read.prefix) : bucketRange(read.bucket);
}

/** Whether a prepared transaction may write any key of the shard. */
export function mayWriteAnywhere({ intents }: Holdings): boolean {
  for (const [txn, { names }] of intents) if (names === null && !txn.endsWith(SCAN_LOCK_MARK)) return true;
  return false;
}

/** Whether a prepared transaction may write a store key of the range. */
export function mayWriteIn(state: Holdings, range: Required<KeyRange>): boolean {
  if (state.intents.size === 0) return false;
  // Names have the order of their bytes.
  const [gte, lt] = [nameOf(range.gte), nameOf(range.lt)];
  for (const { names } of state.intents.values())
    for (const name of names ?? []) if (name >= gte && name < lt) return true;
  return mayWriteAnywhere(state);
}
