/** The options of the library's `changes`. */
import type { Signal } from '../base/node_types.ts';
import type { AccessOptions } from '../client/seams.ts';
import type { Included } from './stream/event.ts';

/** Give either `node` or `backup`. */
export interface ChangesOptions extends AccessOptions {
  /** Any node of the cluster, as `host:port`. */
  readonly node?: string;
  /** A continuous backup: a folder, or `s3://bucket/prefix`. */
  readonly backup?: string;
  /** Which history to follow, if several clusters were backed up there. */
  readonly history?: string;
  readonly encryptionKeyFile?: string;
  /** Keeps a copy of the data and the position, so that a later call goes on from there. Default: a temporary directory. */
  readonly data?: string;
  /** Where a new stream begins. `snapshot`, the default, gives every key first. A date needs `backup`. */
  readonly from?: 'snapshot' | 'now' | Date;
  /** Default: all. */
  readonly buckets?: readonly string[];
  readonly prefixes?: readonly (string | Uint8Array)[];
  /** Further events, which have no key. */
  readonly include?: readonly Included[];
  /** Closes everything. The iterator then throws the signal's reason. */
  readonly signal?: Signal;
  /** Gets each failure to reach the source, which is retried. By default, one that lasts becomes a warning of the process. */
  readonly onTrouble?: (error: Error) => void;
}
