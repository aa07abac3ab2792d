/** The definitions of the vector indexes. Every write needs them, so they are kept in the `Catalogue`, which is cached. */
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
