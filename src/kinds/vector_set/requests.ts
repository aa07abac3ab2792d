/** The requests about vector sets; `set_commands.ts` has their entries. Vectors travel as little-endian 32-bit floats. */

import * as field from '../../kv/requests/field_codecs.ts';
import { METRICS, type Metric, QUANTIZATIONS, type Quantization } from '../../vector/spec.ts';

export const SET_SIZE_MAX = 20_000_000;

export interface VectorSetRef {
  readonly bucket: string;
  readonly key: Uint8Array;
}

export interface VectorElementRef extends VectorSetRef {
  readonly name: Uint8Array;
}

/**
 * A new collection uses defaults for omitted settings. For an existing set, all given settings except `buildEffort` must
 * match.
 */
export interface Settings {
  readonly metric?: Metric | undefined;
  readonly quantization?: Quantization | undefined;
  readonly links?: number | undefined;
  readonly buildEffort?: number | undefined;
}

export interface Element {
  readonly name: Uint8Array;
  readonly vector: Uint8Array;
  /** JSON text. Empty means no attributes; null keeps those of an existing element. */
  readonly attributes: Uint8Array | null;
}

export type VectorWrite =
  /** Adds or replaces all elements, or none. Answers whether one was new. */
  | ({
      readonly type: 'vector-add';
      readonly elements: readonly Element[];
      readonly reduce?: number | undefined;
    } & VectorSetRef &
      Settings)
  /** Makes the set take vectors of these dimensions and reduce them, as if it had been created with REDUCE. */
  | ({ readonly type: 'vector-project'; readonly inputDimensions: number } & VectorSetRef)
  | ({ readonly type: 'vector-remove' } & VectorElementRef)
  | ({ readonly type: 'vector-set-attributes'; readonly attributes: Uint8Array } & VectorElementRef);

export type VectorRead =
  | ({ readonly type: 'vector-set'; readonly aspect: 'size' | 'dimensions' } & VectorSetRef)
  | ({
      readonly type: 'vector-element';
      readonly aspect: 'exists' | 'attributes' | 'vector' | 'raw';
    } & VectorElementRef);

export interface SearchTerms {
  readonly count: number;
  /** HNSW's ef: the candidates asked of the index. */
  readonly effort: number;
  /** `estimate` skips the exact re-ranking where it can; hits then have no attributes. */
  readonly method: 'index' | 'exact' | 'estimate';
  readonly filter: string | null;
  /** A search gives up after the filter has rejected this many candidates; 0 means never. */
  readonly filterEffort: number;
}

export interface RecallTerms {
  /** Asks for an estimate of the recall at this effort. */
  readonly recallEffort?: number | undefined;
}

export type SetScan =
  | ({
      readonly type: 'vector-search';
      /** `query` is a vector, or the name of an element. */
      readonly by: 'vector' | 'element';
      readonly query: Uint8Array;
      /** The maximum distance of a result. The distance is 1 minus the score, or the score itself for `l2`. */
      readonly epsilon: number | null;
      readonly answer: 'names' | 'scores' | 'attributes' | 'both';
    } & VectorSetRef &
      SearchTerms)
  | ({ readonly type: 'vector-info' } & VectorSetRef & RecallTerms)
  | ({ readonly type: 'vector-links'; readonly answer: 'names' | 'scores' } & VectorElementRef)
  /** A null `count` asks for one name, not in a list. A negative one allows repeats. */
  | ({ readonly type: 'vector-random'; readonly count: number | null; readonly seed: number } & VectorSetRef)
  /** Lists the element names in `[from, to)`. */
  | ({
      readonly type: 'vector-range';
      readonly from: Uint8Array;
      readonly to: Uint8Array | null;
      readonly limit: number;
    } & VectorSetRef);

export type ByType<Union extends { readonly type: string }> = {
  [Variant in Union as Variant['type']]: Omit<Variant, 'type'>;
};

declare module '../../kv/requests/request.ts' {
  interface PointWrites extends ByType<VectorWrite> {}
  interface PointReads extends ByType<VectorRead> {}
  interface CollectionScans extends ByType<SetScan> {}
  interface OtherWrites {
    /** An embedded store's batch that includes vector writes. They are applied before the batch's puts and deletes. */
    'vector-batch': { readonly writes: readonly Point[]; readonly edits: Uint8Array };
  }
}

export const settingsFields = {
  metric: field.optional(field.oneOf(...METRICS)),
  quantization: field.optional(field.oneOf(...QUANTIZATIONS)),
  links: field.optional(field.number),
  buildEffort: field.optional(field.number),
};

export const searchFields = {
  query: field.bytes,
  count: field.number,
  effort: field.number,
  method: field.oneOf('index', 'exact', 'estimate'),
  filter: field.nullable(field.text),
  filterEffort: field.number,
};

export const recallTermsFields = { recallEffort: field.optional(field.number) };
