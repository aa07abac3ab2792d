/**
 * What the indexes `ON JSON` of a store take. On a server that is a document, as TYPE tells it. The embedded store has no other JSON than
 * its values, which are strings, so there it is also a string that holds an object or an array. A server's store of an earlier release
 * has such strings in its indexes too. So after the entry that ends this, ticks **check** the keys of the indexes that existed before it.
 */

import { keyAfter } from '../../../kv/records/collections.ts';
import type { Update } from '../../../kv/records/followed_index.ts';
import { keyInStoreKey, prefixRange } from '../../../kv/records/key_space.ts';
import type { FollowerHost } from '../../../kv/records/kind.ts';
import { type Catalogue, LiveKeys } from '../../../kv/records/live_keys.ts';
import { isDocument } from '../../../kv/records/stored_value.ts';
import type { IndexedJson } from '../../../kv/requests/request.ts';
import { recordCost } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import { ftIndexes, type SearchIndex } from '../define/definition.ts';
import { loadDefinition } from '../define/schema.ts';
import { Records } from '../records.ts';
import { indexedKeysIn } from './stale_keys.ts';

declare module '../../../kv/records/live_keys.ts' {
  interface Catalogue {
    /** Absent: `strings`. */
    readonly indexedJson?: IndexedJson;
    /** The ids of the indexes that are not checked yet, and the store key at which the check of the first goes on. */
    readonly uncheckedIndexes?: { readonly ids: readonly number[]; readonly from: Uint8Array | null } | null;
  }
}

export function takesStrings({ indexedJson }: Catalogue): boolean {
  return indexedJson !== 'documents';
}

export function hasIndexesOfStrings(catalogue: Catalogue): boolean {
  return takesStrings(catalogue) && ftIndexes(catalogue).length > 0;
}

/** Whether the index may still have strings that it takes no more. */
export function isUnchecked({ uncheckedIndexes }: Catalogue, { id }: SearchIndex): boolean {
  return uncheckedIndexes?.ids.includes(id) === true;
}

export function setIndexedJson(store: FollowerHost, indexedJson: IndexedJson): void {
  const { catalogue } = store.state;
  if (indexedJson === (catalogue.indexedJson ?? 'strings')) return;
  const ids = (indexedJson === 'documents' ? ftIndexes(catalogue) : [])
    .map(({ id }) => id)
    .filter((id) => loadDefinition(new Records(store.unwatched, id))?.on === 'JSON');
  store.updateCatalogue({ indexedJson, uncheckedIndexes: uncheckedFromStart(ids) });
}

/** Removes the strings among the next keys of an unchecked index. It reads no document, and searches go on meanwhile. */
export function* checkSomeKeys(store: FollowerHost, update: Update<SearchIndex>): Work<void> {
  const { catalogue } = store.state;
  if (!catalogue.uncheckedIndexes) return;
  const { ids, from } = catalogue.uncheckedIndexes;
  const index = ftIndexes(catalogue).find(({ id }) => id === ids[0]);
  const all = prefixRange(index?.bucket ?? '', new Uint8Array(0));
  const keys =
    index === undefined ? [] : indexedKeysIn(store.unwatched, index, { ...all, gte: from ?? all.gte });
  if (index === undefined || keys.length === 0)
    return store.updateCatalogue({ uncheckedIndexes: uncheckedFromStart(ids.slice(1)) });
  const live = new LiveKeys(store, store.state);
  const strings: Uint8Array[] = [];
  for (const key of keys) {
    const found = live.find(index.bucket, keyInStoreKey(key));
    if (!isDocument(found)) strings.push(key);
    yield recordCost(key.length, found?.length ?? 0);
  }
  const read = strings.length === 0 ? 0 : yield* update(index, strings, Number.POSITIVE_INFINITY);
  store.updateCatalogue({
    uncheckedIndexes: { ids, from: strings[read] ?? keyAfter(keys[keys.length - 1]) },
  });
}

function uncheckedFromStart(ids: readonly number[]): NonNullable<Catalogue['uncheckedIndexes']> | null {
  return ids.length === 0 ? null : { ids, from: null };
}
