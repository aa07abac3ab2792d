/**
 * A store of named objects, such as a prefix of an S3 bucket or a folder. Continuous backups are kept in one.
 *
 * A name consists of letters, digits, `-` and `.`, in parts separated by `/`. Every call completes exactly once, in a later
 * turn, and within a bounded time. A call that fails may still have had its effect.
 *
 * Errors are `EnvelopeError`s that name the address. Their code is `STORE_UNAVAILABLE` if the same call may succeed later, and
 * `STORE_REFUSED` if a person must act first, as for wrong credentials or a missing bucket.
 */

import type { Outcome } from '../base/errors.ts';

export interface ObjectPage {
  /** In ascending order. */
  readonly names: readonly string[];
  /** Whether more names follow the last of these. */
  readonly hasMore: boolean;
}

export interface ArchivedPage {
  /** Those names of one page whose objects are in an archive tier, where `get` cannot rely on them. */
  readonly names: readonly string[];
  /** The name after which the next page begins, or null. */
  readonly next: string | null;
}

export interface ObjectStore {
  /** As the user wrote it, for messages. */
  readonly address: string;
  /** The object appears whole or not at all. On success it is durable, and every later call sees it. It may be repeated. */
  put(name: string, bytes: Uint8Array, done: (outcome: Outcome<void>) => void): void;
  /** Gives null if there is no such object. */
  get(name: string, done: (outcome: Outcome<Uint8Array | null>) => void): void;
  /**
   * Lists one page of the names that begin with `folder` and sort after `after`.
   * @param folder Empty, or ends with `/`.
   */
  list(folder: string, after: string, done: (outcome: Outcome<ObjectPage>) => void): void;
  /** Looks at one page, as `list` does. */
  archived(folder: string, after: string, done: (outcome: Outcome<ArchivedPage>) => void): void;
  /** Takes any number of names. A missing object is no error. */
  remove(names: readonly string[], done: (outcome: Outcome<void>) => void): void;
  /** Gives null unless the store may keep what is removed, as a bucket with versions does. */
  whyRemovalsFreeNothing(done: (outcome: Outcome<string | null>) => void): void;
  /** Ends the calls in flight with an error. */
  close(): void;
}
