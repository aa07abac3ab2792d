/** The definitions of the vector indexes. Every write needs them, so they are kept in the `Catalogue`, which is cached. */
import { commonPrefixLength } from '../../codec/bytes.ts';
import { storeKey } from '../../kv/records/key_space.ts';
import type { KeyRange } from '../../kv/records/key_value_store.ts';

export interface IndexDefinition {
  readonly name: string;
  /** The id of the collection that stores the index's vectors. */
  readonly id: number;
  readonly bucket: string;
  readonly prefix: Uint8Array;
  readonly path: string;
  /** The range of keys that existed before the index and are not indexed yet, or null if none are left. */
  readonly backlog: Required<KeyRange> | null;
  /** The number of backlog keys that have been read. */
  readonly scanned: number;
}

declare module '../../kv/records/live_keys.ts' {
  interface Catalogue {
    readonly indexes: readonly IndexDefinition[];
  }
}

const starts = new WeakMap<IndexDefinition, Uint8Array>();

/** Whether the index follows this store key. */
export function covers(index: IndexDefinition, key: Uint8Array): boolean {
  let start = starts.get(index);
  if (start === undefined) {
    start = storeKey(index.bucket, index.prefix);
    starts.set(index, start);
  }
  return commonPrefixLength(start, key) === start.length;
}
