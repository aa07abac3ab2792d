/** Redis' numbered databases, which are buckets here. */

import { DEFAULT_BUCKET } from '../kv/requests/request.ts';
import type { Invalid } from './arguments.ts';
import { invalid, printable } from './arguments.ts';

export const DATABASES = 16;

export function bucketOfDatabase(number: number): string {
  return number === 0 ? DEFAULT_BUCKET : `db${number}`;
}

/** The Redis database number of a bucket, or null if SELECT cannot choose it. */
export function databaseOfBucket(bucket: string): number | null {
  for (let number = 0; number < DATABASES; number++) if (bucketOfDatabase(number) === bucket) return number;
  return null;
}

/** The bucket that a database number stands for. */
export function parseDatabase(index: Uint8Array): string | Invalid {
  const text = printable(index);
  if (!/^\d{1,6}$/.test(text)) return invalid('invalid DB index');
  return Number(text) < DATABASES ? bucketOfDatabase(Number(text)) : invalid('DB index is out of range');
}
