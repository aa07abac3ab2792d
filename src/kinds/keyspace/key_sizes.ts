/** One page of the search for big keys. A node asks only its own replicas for it, so it has no command. */

import { size } from '../../base/sizes.ts';
import { compareBytes } from '../../codec/bytes.ts';
import { type KeyCollector, Walk } from '../../kv/reads/long_reads.ts';
import { Visibility } from '../../kv/reads/visibility.ts';
import { CHUNKED_TAG, stringLength } from '../../kv/records/chunked_strings.ts';
import { bucketOf, keyInStoreKey, userRange } from '../../kv/records/key_space.ts';
import { kindOfValue } from '../../kv/records/kind.ts';
import { LiveKeys, WrongType } from '../../kv/records/live_keys.ts';
import type { StoredValue } from '../../kv/records/stored_value.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { type OfKey, SYSTEM_BUCKET } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { define } from '../../protocol/definition.ts';

declare module '../../kv/requests/request.ts' {
  interface KeyScans {
    /**
     * Examines some keys, beginning at the store key `from`. The result is the store key to continue at (null after the last
     * page), and then a row of bucket, key, type and bytes for each key with more than `aboveBytes`.
     */
    'key-sizes': { readonly from: Uint8Array; readonly aboveBytes: number };
  }
}

const PAGE_KEYS = size('key-sizes-page-keys', 2048, 2);
const PAGE_KEY_BYTES = size('key-sizes-page-bytes', 256 * 1024, 20);

export const KEY_SIZES = define('key-sizes', {
  is: 'key-scan',
  fields: { from: field.bytes, aboveBytes: field.number, visible: field.patterns },
  start: (scanning, { from, aboveBytes, visible }) =>
    new Walk(
      scanning,
      { gte: from, lt: userRange.lt },
      new Visibility(visible),
      new SizePage(new LiveKeys(scanning.store, scanning.state), aboveBytes),
    ),
});

class SizePage implements KeyCollector {
  readonly #keys: LiveKeys;
  readonly #aboveBytes: number;
  readonly #rows: Result[] = [];
  #bucket: ReturnType<typeof bucketOf> | null = null;
  #count = 0;
  #keyBytes = 0;
  #next: Uint8Array | null = null;

  constructor(keys: LiveKeys, aboveBytes: number) {
    this.#keys = keys;
    this.#aboveBytes = aboveBytes;
  }

  bucketAt(name: Uint8Array): string {
    if (this.#bucket === null || compareBytes(name, this.#bucket.end) >= 0) this.#bucket = bucketOf(name);
    return this.#bucket.bucket;
  }

  take(name: Uint8Array, found: StoredValue): 'more' | 'end' {
    if (this.#count++ === PAGE_KEYS.value || this.#keyBytes >= PAGE_KEY_BYTES.value) {
      this.#next = new Uint8Array(name);
      return 'end';
    }
    this.#keyBytes += name.length;
    const bucket = this.bucketAt(name);
    if (bucket === SYSTEM_BUCKET) return 'more';
    const key = keyInStoreKey(name);
    const bytes = key.length + this.#sizeOf({ bucket, key }, found);
    if (bytes <= this.#aboveBytes) return 'more';
    const items: Result[] = [
      { type: 'word', word: bucket },
      { type: 'value', value: new Uint8Array(key) },
      { type: 'word', word: kindOfValue(found).name },
      { type: 'count', count: bytes },
    ];
    this.#rows.push({ type: 'list', items });
    return 'more';
  }

  result(): Result {
    return { type: 'list', items: [{ type: 'value', value: this.#next }, ...this.#rows] };
  }

  #sizeOf(key: OfKey, found: StoredValue): number {
    try {
      const storedBytes = kindOfValue(found).size(this.#keys, key, found);
      // Chunks of zeros are not stored, but a client that reads the string gets them all.
      return found.tag === CHUNKED_TAG ? Math.max(storedBytes, stringLength(found)) : storedBytes;
    } catch (error) {
      // A vector set looks its key up again, and the key may have got another type since the page began.
      if (error instanceof WrongType) return 0;
      throw error;
    }
  }
}
