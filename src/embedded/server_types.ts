/** The records of hashes, lists, sets, sorted sets and streams are no values, nor are those of a server's long bitmaps. */

import { EnvelopeError } from '../base/errors.ts';
import { fromUtf8 } from '../codec/bytes.ts';
import { isCollectionTag } from '../kinds/collection/stored_collection.ts';
import { kindOfValue } from '../kv/records/kind.ts';
import type { Head } from '../kv/records/stored_value.ts';

const KEY_BYTES_SHOWN = 100;
const NOUNS: Readonly<Record<string, string>> = { zset: 'sorted set', string: 'long bitmap' };

export function isServerType({ tag }: Head): boolean {
  return isCollectionTag(tag);
}

export function serverTypeError(found: Head, bucket: string, key: Uint8Array): EnvelopeError {
  const { name } = kindOfValue(found);
  const advice = name === 'string' ? 'which only a server can read' : 'which is no value';
  return new EnvelopeError(
    'REFUSED',
    `the key ${JSON.stringify(fromUtf8(key.subarray(0, KEY_BYTES_SHOWN)))} in bucket '${bucket}' holds a ${NOUNS[name] ?? name}, ${advice}`,
  );
}
