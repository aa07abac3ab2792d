/** Makes a vector index agree with what some keys hold now. Beside each vector it stores the rest of the value, for filters. */

import { keyInStoreKey } from '../../../kv/records/key_space.ts';
import type { FollowerHost } from '../../../kv/records/kind.ts';
import { LiveKeys } from '../../../kv/records/live_keys.ts';
import { decodeStored } from '../../../kv/records/stored_value.ts';
import { recordCost } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import type { VectorIndex } from '../../vector_set/catalogue.ts';
import { Collection } from '../../vector_set/collection.ts';
import { skippedKeysOf } from '../../vector_set/skipped_keys.ts';
import { embeddingIn } from './embedding.ts';
import { documentIn } from './indexed_document.ts';

/** Indexing one value reads and writes about this many records. */
const RECORDS_PER_ELEMENT = 8;

/** An `Update` of `followed_index.ts`. */
export function* updateVectors(
  store: FollowerHost,
  index: VectorIndex,
  keys: readonly Uint8Array[],
  bytesMax: number,
): Work<number> {
  const { indexes } = store;
  const collection = Collection.get(store, index.id);
  const live = new LiveKeys(store, store.state);
  let read = 0;
  for (let bytes = 0; read < keys.length && bytes < bytesMax; read++) {
    const name = keyInStoreKey(keys[read]);
    const stored = store.get(keys[read]);
    const document = stored && documentIn(live, decodeStored(stored));
    const length = Math.max(stored?.length ?? 0, document?.length ?? 0);
    const found = document && (yield* embeddingIn(document.copy(), index.path, collection.spec.dimensions));
    bytes += length;
    if (found !== null && 'why' in found) {
      collection.skipped++;
      skippedKeysOf(indexes)?.add({ index, key: name, ...found });
    }
    if (found === null || 'why' in found) collection.remove(store, name);
    else collection.put(store, { name, ...found });
    yield RECORDS_PER_ELEMENT * recordCost(name.length, length);
  }
  collection.save(store);
  return read;
}
