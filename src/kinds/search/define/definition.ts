/**
 * What FT.CREATE and VINDEX CREATE define. A definition enters the log and the store as JSON, so its fields must keep their meaning. Every write
 * needs the prefixes, so the `Catalogue` has a short `SearchIndex` for each.
 */

import type { ByteText } from '../../../codec/byte_text.ts';
import type { KeyRange } from '../../../kv/records/key_value_store.ts';
import type { Catalogue } from '../../../kv/records/live_keys.ts';
import type { Quantization } from '../../../vector/spec.ts';
import { refuse } from '../words.ts';
import type { Language } from './stemmers.ts';

export const FIELD_TYPES = ['TEXT', 'TAG', 'NUMERIC', 'GEO', 'GEOSHAPE', 'VECTOR'] as const;
export const COORDINATE_SYSTEMS = ['SPHERICAL', 'FLAT'] as const;
/** All are Double Metaphone, as in Redis. */
export const PHONETIC_MATCHERS = ['dm:en', 'dm:fr', 'dm:pt', 'dm:es'] as const;
export const ALGORITHMS = ['FLAT', 'HNSW', 'SVS-VAMANA'] as const;
export const COMPONENT_TYPES = ['FLOAT32', 'FLOAT64', 'FLOAT16', 'BFLOAT16', 'INT8', 'UINT8'] as const;
export const DISTANCE_METRICS = ['COSINE', 'L2', 'IP'] as const;
/** In the order of FT.INFO. */
export const FLAGS = [
  'CASESENSITIVE',
  'SORTABLE',
  'UNF',
  'NOSTEM',
  'NOINDEX',
  'WITHSUFFIXTRIE',
  'INDEXEMPTY',
  'INDEXMISSING',
] as const;

export type FieldType = (typeof FIELD_TYPES)[number];
export type CoordinateSystem = (typeof COORDINATE_SYSTEMS)[number];
export type Flag = (typeof FLAGS)[number];

export interface VectorDefinition {
  readonly algorithm: (typeof ALGORITHMS)[number];
  readonly type: (typeof COMPONENT_TYPES)[number];
  readonly dimensions: number;
  readonly metric: (typeof DISTANCE_METRICS)[number];
  /** The other attributes, such as `M` and `EF_RUNTIME`. */
  readonly settings: Readonly<Partial<Record<string, string | number>>>;
  /** Only VINDEX CREATE chooses it. */
  readonly quantization?: Quantization;
}

export interface FieldDefinition {
  /** A field of a hash, or a JSONPath. */
  readonly path: string;
  readonly name: string;
  readonly type: FieldType;
  readonly flags: readonly Flag[];
  readonly weight?: number;
  readonly separator?: ByteText;
  readonly phonetic?: (typeof PHONETIC_MATCHERS)[number];
  readonly coordinates?: CoordinateSystem;
  readonly vector?: VectorDefinition;
}

export interface Definition {
  /**
   * The version of the rules for words, letter case and stems: see `text.ts`. 2 has a `strict` filter, knows `LATER_LANGUAGES` in a
   * language field, and reads the JSONPath `$name` as `$.name`. 3 also treats JSON arrays as Redis does. That skips more documents, so no
   * existing index is migrated to it. A definition gets the lowest version that it needs.
   */
  readonly rules: 1 | 2 | 3;
  readonly on: 'HASH' | 'JSON';
  readonly prefixes: readonly ByteText[];
  readonly filter?: string;
  readonly language: Language;
  readonly languageField?: string;
  readonly score: number;
  readonly scoreField?: string;
  readonly payloadField?: string;
  readonly stopWords?: readonly ByteText[];
  /** Those without an argument, such as `SKIPINITIALSCAN`. */
  readonly options: readonly string[];
  readonly fields: readonly FieldDefinition[];
  /** It has one prefix and one vector field, and VINDEX has made it: see `vector_index.ts`. */
  readonly isVectorIndex?: true;
}

export interface SearchIndex {
  readonly name: string;
  readonly aliases: readonly string[];
  /** The collection that has its records. */
  readonly id: number;
  /** By field: the collection of its vectors' graph, or 0. */
  readonly graphs: readonly number[];
  readonly bucket: string;
  readonly prefixes: readonly Uint8Array[];
  readonly backlog: Required<KeyRange> | null;
  readonly scanned: number;
  /** While there is a backlog, only so many of the first fields are complete. */
  readonly readyFields: number;
  /** Only a vector index has it: the path of its field. */
  readonly vectorPath?: string;
}

declare module '../../../kv/records/live_keys.ts' {
  interface Catalogue {
    /** Absent until the first index is created. */
    readonly searches?: readonly SearchIndex[];
    /** Indexes buffer the changes of their lists, and may have stale keys. `src/migrate` sets it once there is an index. */
    readonly searchLayout?: 2;
  }
}

/** Limits a definition's JSON. */
export const DEFINITION_BYTES_MAX = 1024 * 1024;

/** Libraries compare these texts. */
export const UNKNOWN_INDEX = 'Unknown index name';
export const INDEX_EXISTS = 'Index already exists';

/** The text of Redis 8.8. */
export function indexNotFound(name: string): string {
  return `SEARCH_INDEX_NOT_FOUND Index not found: ${name.slice(0, 256)}`;
}

/** It also has the text of earlier versions, which libraries look for after a search. */
export function noSuchIndex(name: string): string {
  return `${indexNotFound(name)} (No such index ${name.slice(0, 256)})`;
}

const NONE: readonly SearchIndex[] = [];

export function searchIndexes({ searches = NONE }: Catalogue): readonly SearchIndex[] {
  return searches;
}

/** Those that the `FT.*` commands see. */
export function ftIndexes(catalogue: Catalogue): SearchIndex[] {
  return searchIndexes(catalogue).filter(({ vectorPath }) => vectorPath === undefined);
}

/** @param name That of an index, or an alias. */
export function findIndex(catalogue: Catalogue, bucket: string, name: string): SearchIndex | undefined {
  return ftIndexes(catalogue).find(
    (index) => index.bucket === bucket && (index.name === name || index.aliases.includes(name)),
  );
}

/** @throws Refused */
export function knownIndex(catalogue: Catalogue, bucket: string, name: string): SearchIndex {
  return findIndex(catalogue, bucket, name) ?? refuse(UNKNOWN_INDEX);
}
