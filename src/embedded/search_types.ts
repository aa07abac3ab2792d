/** What the calls of a `SearchIndex` take and return. Queries and expressions are those of `FT.*`: see docs/search.md. */
import type { Signal } from '../base/node_types.ts';
import type { Metric } from '../vector/spec.ts';

interface AnyField {
  /** A JSONPath, or a field of a hash. By default, the property or the field with this field's name. */
  readonly path?: string;
  /** Lets `ismissing(@field)` find the documents that lack it. */
  readonly indexMissing?: boolean;
}

interface ScalarField extends AnyField {
  /** Sorts faster, and without letter case. */
  readonly sortable?: boolean;
  /** The field is only for sorting. */
  readonly noIndex?: boolean;
}

interface TextField extends ScalarField {
  readonly type: 'text';
  /** Default 1. */
  readonly weight?: number;
  readonly noStem?: boolean;
  readonly indexEmpty?: boolean;
}

interface TagField extends ScalarField {
  readonly type: 'tag';
  /** By default a comma in a hash, and none in JSON. */
  readonly separator?: string;
  readonly caseSensitive?: boolean;
  readonly indexEmpty?: boolean;
}

interface NumberField extends ScalarField {
  /** A place is the string `longitude,latitude`. */
  readonly type: 'numeric' | 'geo';
}

interface VectorField extends AnyField {
  /** An array of numbers in JSON, and the bytes of a typed array in a hash. */
  readonly type: 'vector';
  readonly dimensions: number;
  /** Default `cosine`. */
  readonly metric?: Metric;
  /** Default `hnsw`. `flat` compares every vector. */
  readonly algorithm?: 'hnsw' | 'flat';
  /** The number type of the vectors in hashes and in queries. Default `float32`. */
  readonly components?: 'float32' | 'float64' | 'float16' | 'bfloat16' | 'int8' | 'uint8';
  /** HNSW's M. Default 16. */
  readonly links?: number;
  /** HNSW's efConstruction. Default 200. */
  readonly buildEffort?: number;
  /** HNSW's ef. Default 100. */
  readonly effort?: number;
}

export type SearchField = TextField | TagField | NumberField | VectorField;

/** By the names that queries use. A type alone stands for a field without options. */
export type SearchFields = Readonly<Record<string, SearchField | 'text' | 'tag' | 'numeric' | 'geo'>>;

export interface SearchSchema<K = string> {
  readonly fields: SearchFields;
  /** Only keys with one of these prefixes are indexed. By default, all of the bucket. */
  readonly prefixes?: readonly K[];
  /** Only documents for which this expression is true are indexed. */
  readonly filter?: string;
  /** For stemming. Default `english`. */
  readonly language?: string;
  /** They replace the English ones. */
  readonly stopWords?: readonly string[];
}

/** An array of numbers is a vector of 32-bit floats. A typed array must match its field's `components`. */
export type SearchParameter =
  string | number | readonly number[] | Float32Array | Float64Array | Int8Array | Uint8Array;

export interface QueryOptions {
  /** The values of `$name` in the query. They need no escaping. */
  readonly params?: Readonly<Record<string, SearchParameter>>;
  /** Matches words without their stems. */
  readonly verbatim?: boolean;
  readonly language?: string;
  /** Default `BM25STD`. */
  readonly scorer?: string;
  /** Limits the estimated work. The default and the maximum is 30,000. */
  readonly timeoutMs?: number;
  readonly signal?: Signal;
}

export interface SortKey {
  /** A field, a computed value or a distance. */
  readonly by: string;
  readonly descending?: boolean;
}

export interface SearchOptions extends QueryOptions {
  /** By default, the highest score comes first, and then the shortest distance. */
  readonly sort?: SortKey;
  readonly offset?: number;
  /** Default 10. With 0, the search only counts. */
  readonly limit?: number;
  /** Puts `<b>` and `</b>` around the words that have matched. Only an index of hashes takes it. */
  readonly highlight?: {
    readonly fields?: readonly string[];
    readonly open?: string;
    readonly close?: string;
  };
  /** Cuts text fields down to 3 fragments with about 20 words around their matches. Only an index of hashes takes it. */
  readonly summarize?: {
    readonly fields?: readonly string[];
    readonly fragments?: number;
    readonly words?: number;
    readonly separator?: string;
  };
}

export interface SearchHit<K> {
  readonly key: K;
  readonly score: number;
  /** As in Redis: 1 - cosine, the squared Euclidean distance, or 1 - the inner product. Null if the query yields none. */
  readonly distance: number | null;
}

export interface SearchResult<Hit> {
  /** Counts all matches, not only those in `hits`. */
  readonly total: number;
  readonly hits: Hit[];
}

export type Reducer =
  | readonly ['count']
  | readonly [
      'sum' | 'min' | 'max' | 'avg' | 'stddev' | 'count_distinct' | 'tolist' | 'first_value',
      field: string,
    ]
  | readonly ['quantile' | 'random_sample', field: string, argument: number];

export type AggregateStep =
  | { readonly load: readonly string[] }
  | { readonly apply: string; readonly as: string }
  | { readonly filter: string }
  | { readonly groupBy: readonly string[]; readonly reduce?: Readonly<Record<string, Reducer>> }
  /** At most one before, between or after `groupBy` steps. Without `limit` it keeps a million rows. */
  | { readonly sort?: readonly SortKey[]; readonly offset?: number; readonly limit?: number };

export type AggregateValue = string | number | null | AggregateValue[];

export interface SearchIndexInfo<K = string> {
  readonly fields: { readonly name: string; readonly path: string; readonly type: SearchField['type'] }[];
  readonly documents: number;
  /** Some keys that existed before the index or a field are not read yet. */
  readonly isBuilding: boolean;
  /** How many of those keys have been read. */
  readonly scannedKeys: number;
  /** Changes that are not in a graph yet. Searches include them, but run slower. */
  readonly pendingVectors: number;
  /** The memory of the graphs. */
  readonly vectorBytes: number;
  /** Documents that are left out, because a value does not fit its field. */
  readonly skipped: number;
  /** The first 20 of them. */
  readonly skippedKeys: { readonly key: K; readonly why: string }[];
}

export interface SearchWorkOptions<K = string> {
  readonly signal?: Signal;
  /** Called about every 100 ms, and at the end. */
  readonly onProgress?: (progress: SearchIndexInfo<K>) => void;
}
