/** What the reads and the writer of a vector index need to know about it. `search/vector_index` has its commands. */
import type { KeyRange } from '../../kv/records/key_value_store.ts';

export interface VectorIndex {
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
    /** The vector indexes in the form of revision 20. A tick turns them into search indexes: see `migrate/vectors`. */
    readonly indexes: readonly VectorIndex[];
  }
}
