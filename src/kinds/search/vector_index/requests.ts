/** The requests of VINDEX and VSEARCH. */

import type { ByType, RecallTerms, SearchTerms, Settings } from '../../vector_set/requests.ts';

export interface Creation extends Settings {
  readonly index: string;
  readonly bucket: string;
  readonly prefix: Uint8Array;
  readonly path: string;
  readonly dimensions: number;
}

/** With `buckets`, the read sees only the indexes of buckets that match one of these patterns. */
export type IndexScan = (
  | ({
      readonly type: 'index-search';
      readonly index: string;
      readonly query: Uint8Array;
      readonly answer: 'values' | 'keys';
    } & SearchTerms)
  | ({ readonly type: 'index-info'; readonly index: string } & RecallTerms)
  | { readonly type: 'index-list' }
) & { readonly buckets?: readonly Uint8Array[] };

declare module '../../../kv/requests/request.ts' {
  interface CollectionScans extends ByType<IndexScan> {}
  interface LargeWrites {
    'vindex-create': Creation;
    'vindex-drop': { readonly index: string };
  }
}
