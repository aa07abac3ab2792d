/** The keys that an undo is about. */

import { commonPrefixLength } from '../../codec/bytes.ts';
import { SYSTEM_BUCKET } from '../../kv/requests/request.ts';

const EMPTY = new Uint8Array(0);

export function hasPrefix(key: Uint8Array, prefix: Uint8Array): boolean {
  return commonPrefixLength(key, prefix) === prefix.length;
}

export class Scope {
  /** At least one, and none begins with another. */
  readonly prefixes: readonly Uint8Array[];
  readonly #buckets: readonly string[];

  /** An empty list stands for all. */
  constructor(buckets: readonly string[], prefixes: readonly Uint8Array[]) {
    const shortFirst = prefixes.toSorted((one, other) => one.length - other.length);
    const distinct = shortFirst.filter(
      (one, at) => !shortFirst.slice(0, at).some((own) => hasPrefix(one, own)),
    );
    this.prefixes = distinct.length === 0 ? [EMPTY] : distinct;
    this.#buckets = buckets;
  }

  hasBucket(bucket: string): boolean {
    return this.#buckets.length === 0 ? bucket !== SYSTEM_BUCKET : this.#buckets.includes(bucket);
  }

  has(bucket: string, key: Uint8Array): boolean {
    return this.hasBucket(bucket) && this.prefixes.some((prefix) => hasPrefix(key, prefix));
  }
}
