/** A repair starts the vector indexes of `Catalogue.indexes` anew, in the same form: the log after the tables may still change them. */

import type { VectorIndex } from '../../kinds/vector_set/catalogue.ts';
import { Collection } from '../../kinds/vector_set/collection.ts';
import { loadCatalogue, saveCatalogue } from '../../kv/records/collections.ts';
import { backlogOf } from '../../kv/records/followed_index.ts';
import type { KeyValueStore } from '../../kv/records/key_value_store.ts';

/** Reads their settings. Call the result once all their records are erased. It returns the notes for the report. */
export function keepListedIndexes(store: KeyValueStore): () => string[] {
  const listed = loadCatalogue(store).indexes.map((index) => ({
    index,
    spec: Collection.find(store, index.id)?.spec,
  }));
  return () => {
    const indexes = listed.flatMap(({ index, spec }): VectorIndex[] =>
      spec
        ? [{ ...index, id: Collection.add(store, spec), scanned: 0, backlog: backlogOf(store, index) }]
        : [],
    );
    saveCatalogue(store, { ...loadCatalogue(store), indexes });
    return listed.map(
      ({ index, spec }) =>
        `the vector index '${index.name}' ${spec ? 'is built again from its keys' : 'has lost its settings: create it again'}`,
    );
  };
}
