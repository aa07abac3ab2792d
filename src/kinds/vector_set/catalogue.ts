/** The definitions of the vector indexes. They are part of the catalogue, because every write must know them. */
import type { KeyRange } from '../../kv/key_value_store.ts';

export interface IndexDefinition {
  readonly name: string;
  /** The number of its collection. */
  readonly id: number;
  readonly bucket: string;
  readonly prefix: Uint8Array;
  readonly path: string;
  /** Store keys that are older than the index and still have to be read; null: none. */
  readonly backlog: Required<KeyRange> | null;
  /** The number of backlog keys that have been read. */
  readonly scanned: number;
}

declare module '../../kv/live_keys.ts' {
  interface Catalogue {
    readonly indexes: readonly IndexDefinition[];
  }
}
