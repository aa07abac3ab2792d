/** Puts the figures of a history into words. */
import type { Expired } from '../backup/restore/expired_keys.ts';
import { counted } from '../base/counted.ts';
import { strictUtf8 } from '../codec/bytes.ts';

const BUCKETS_NAMED_MAX = 5;

export function describeExpired(expired: Expired | null): string {
  if (expired === null) return '';
  const buckets = [...expired.keys].sort(([, a], [, b]) => b - a);
  const keys = buckets.reduce((sum, [, count]) => sum + count, 0);
  if (keys + expired.hashes === 0) return 'no key has expired since that moment\n';
  const named = buckets
    .slice(0, BUCKETS_NAMED_MAX)
    .map(([bucket, count]) => `${count} in ${JSON.stringify(bucket)}`);
  const where =
    keys === 0 ? '' : ` (${named.join(', ')}${buckets.length > named.length ? ', and more' : ''})`;
  const fields = expired.hashes === 0 ? '' : `, and fields of ${counted(expired.hashes, 'hash', 'hashes')}`;
  return `expired since that moment, and deleted when the result starts: ${counted(keys, 'key')}${where}${fields}\n`;
}

/** @param bucket Null for all. */
export function describeBuckets(bucket: string | null): string {
  return bucket === null ? 'all buckets' : `bucket ${JSON.stringify(bucket)}`;
}

/** Bytes that are no text go into a field of another name, as in an export. */
export function jsonField(name: string, bytes: Uint8Array): Record<string, string> {
  const text = strictUtf8(bytes);
  return text === null ? { [`${name}_base64`]: bytes.toBase64() } : { [name]: text };
}
