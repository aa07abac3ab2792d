/** The facts about vectors that every write has to know. They are one record of MessagePack, and are kept in memory too. */
import { decode, encode } from '@msgpack/msgpack';
import type { Cells, KeyRange, StoreView } from '../../kv/key_value_store.ts';
import { catalogueKey } from './records.ts';

export interface IndexDefinition {
  readonly name: string;
  /** The number of its collection. */
  readonly id: number;
  readonly bucket: string;
  readonly prefix: Uint8Array;
  readonly path: string;
  /** Store keys that are older than the index and still have to be read; null: none. */
  readonly backlog: Required<KeyRange> | null;
  /** Such keys that have been read. */
  readonly scanned: number;
}

export interface Catalogue {
  readonly sets: number;
  readonly indexes: readonly IndexDefinition[];
}

export const EMPTY_CATALOGUE: Catalogue = { sets: 0, indexes: [] };

export function loadCatalogue(store: StoreView): Catalogue {
  const bytes = store.get(catalogueKey);
  return bytes === null ? EMPTY_CATALOGUE : (decode(new Uint8Array(bytes)) as Catalogue);
}

export function saveCatalogue(cells: Cells, catalogue: Catalogue): void {
  cells.put(catalogueKey, encode(catalogue, { sortKeys: true }));
}
