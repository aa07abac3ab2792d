/** What a user gives to `checkListAppend`, and what it answers. */
import type { ModelCall } from '../own_model_types.ts';

/** Keys and elements compare as text, so 1 equals '1'. No element may be appended to a key twice. */
export type ListStep =
  | readonly [type: 'append', key: string | number, element: string | number]
  | readonly [type: 'read', key: string | number];

/**
 * A transaction. The value of its result has one answer for each step. A read answers with the whole list, or with null or
 * undefined for an empty one. The answer of an append is ignored.
 */
export type ListCall = ModelCall<readonly ListStep[]>;

export type ConsistencyLevel =
  | 'read-committed'
  | 'snapshot-isolation'
  | 'strong-session-snapshot-isolation'
  | 'strong-snapshot-isolation'
  | 'serializable'
  | 'strong-session-serializable'
  | 'strict-serializable';

/** The anomalies that need no search for a cycle. */
export type DirectAnomalyName =
  | 'garbage-read'
  | 'duplicate-elements'
  | 'G1a'
  | 'dirty-update'
  | 'G1b'
  | 'future-read'
  | 'reordered-appends'
  | 'incompatible-order'
  | 'internal'
  | 'lost-update';

export type CycleName = 'G0' | 'G1c' | 'G-single' | 'G-nonadjacent' | 'G2';

export type AnomalyName = DirectAnomalyName | CycleName | `${CycleName}-${'process' | 'realtime'}`;

export interface Anomaly {
  readonly name: AnomalyName;
  /** Calls the transactions T1, T2 and so on, by their time of call. */
  readonly message: string;
  /** The transactions that the message names. Those of a cycle are in its order. */
  readonly calls: readonly ListCall[];
}

export type ListAppendVerdict =
  | { readonly type: 'valid' }
  | {
      readonly type: 'invalid';
      /** One example of each direct anomaly, and last a cycle of the gravest kind, if there is one. */
      readonly anomalies: readonly Anomaly[];
      /** The level, the anomalies, and a table of their transactions. */
      readonly message: string;
    };

export interface ListAppendCheckOptions {
  /** Default: 'strict-serializable', which allows no anomaly. */
  readonly level?: ConsistencyLevel | undefined;
  /** What the table calls the `process` of a call, such as 'client'. Default: 'process'. */
  readonly processNoun?: string;
}
