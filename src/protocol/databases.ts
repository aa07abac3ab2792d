/** Redis' numbered databases, which are buckets here. */

import { DEFAULT_BUCKET } from '../kv/requests/request.ts';
import type { Invalid } from './arguments.ts';
import { invalid, printable } from './arguments.ts';

/** The default of the setting `databases`. */
export const DATABASES = 16;
export const DATABASES_MAX = 1_000_000;

export function bucketOfDatabase(number: number): string {
  return number === 0 ? DEFAULT_BUCKET : `db${number}`;
}

/** The Redis database number of a bucket, or null if SELECT cannot choose it. */
export function databaseOfBucket(bucket: string, databases = DATABASES): number | null {
  if (bucket === DEFAULT_BUCKET) return 0;
  const number = /^db[1-9]\d*$/.test(bucket) ? Number(bucket.slice(2)) : databases;
  return number < databases ? number : null;
}

/** The bucket that a database number stands for. */
export function parseDatabase(index: Uint8Array, databases = DATABASES): string | Invalid {
  const text = printable(index);
  if (!/^\d{1,6}$/.test(text)) return invalid('invalid DB index');
  return Number(text) < databases ? bucketOfDatabase(Number(text)) : invalid('DB index is out of range');
}
