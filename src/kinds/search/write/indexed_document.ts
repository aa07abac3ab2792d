/** What an index reads of a key. A document that a bit command has changed may be stored in chunks, and is still a document. */

import { readableString } from '../../../kv/records/chunked_strings.ts';
import type { LiveKeys } from '../../../kv/records/live_keys.ts';
import type { StoredValue } from '../../../kv/records/stored_value.ts';

/** For a value of another kind this is its record, which is no JSON. */
export function documentIn(keys: LiveKeys, found: StoredValue): StoredValue {
  // A drop leaves an empty value, until the sweep has freed the members.
  return found.length === 0 ? found : (readableString(keys, found) ?? found);
}

/** A copy, or undefined if the key is missing. */
export function documentAt(keys: LiveKeys, bucket: string, key: Uint8Array): Uint8Array | undefined {
  const found = keys.find(bucket, key);
  return found === null ? undefined : documentIn(keys, found).copy();
}
