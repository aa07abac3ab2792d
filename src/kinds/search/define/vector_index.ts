/**
 * A **vector index** is the search index that VINDEX CREATE makes: one prefix, and one vector field over JSON. It is defined, followed,
 * backfilled and repaired like any other. It differs in three ways:
 *
 * - Its name is one of the whole cluster, apart from the names of `FT.*`.
 * - A flush empties it, and does not drop it.
 * - Its graph names each vector by its key, so it needs no ids and rows. With those, a write took a fifth more processor time and a
 *   search a quarter, among 10,000 vectors of 128 dimensions.
 */

import { byteTextOf } from '../../../codec/byte_text.ts';
import type { Catalogue } from '../../../kv/records/live_keys.ts';
import type { VectorSpec } from '../../../vector/spec.ts';
import type { VectorIndex } from '../../vector_set/catalogue.ts';
import { type Definition, type SearchIndex, searchIndexes } from './definition.ts';
import { vectorOfSpec } from './vectors.ts';

export function vectorDefinition(
  { prefix, path }: Pick<VectorIndex, 'prefix' | 'path'>,
  spec: VectorSpec,
): Definition {
  return {
    rules: 1,
    on: 'JSON',
    prefixes: [byteTextOf(prefix)],
    language: 'english',
    score: 1,
    options: [],
    fields: [{ path, name: 'vector', type: 'VECTOR', flags: [], vector: vectorOfSpec(spec) }],
    isVectorIndex: true,
  };
}

/** Null for an index of `FT.*`. */
export function asVectorIndex(index: SearchIndex): VectorIndex | null {
  const { name, graphs, bucket, prefixes, vectorPath: path, backlog, scanned } = index;
  return path === undefined
    ? null
    : { name, id: graphs[0], bucket, prefix: prefixes[0], path, backlog, scanned };
}

/** Also those that wait for the upgrade to finish. */
export function vectorIndexes(catalogue: Catalogue): VectorIndex[] {
  return [...catalogue.indexes, ...searchIndexes(catalogue).flatMap((index) => asVectorIndex(index) ?? [])];
}
