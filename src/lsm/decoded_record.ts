/**
 * A record in the form in which its owner works with it, such as a tree node. The store keeps hot ones in that form
 * (`resident_set.ts`), and encodes them only when it must. A record never changes once it is written, so any number of
 * drafts and readers may share it. It must hold no view of memory that it does not count.
 */

import type { ByteText } from '../codec/byte_text.ts';

/** A key's place in the resident set. It leads to the key's record without a lookup, until that is evicted. */
export interface Handle {
  readonly name: ByteText;
  /** See `shortHash`. */
  readonly hash: number;
}

/** A store or a draft, for records that only their owner cares about. Its writes pass no journal, upkeep or digest. */
export interface ByHandle {
  /** Without one, a document is never split into spans, so a defect in those cannot stop the node. */
  readonly hasResidentSet: boolean;
  /** Null if the caller must look the key up. */
  peekAt(handle: Handle): DecodedRecord | null;
  putAt(handle: Handle, record: DecodedRecord): void;
}

/** The part of a `hashKey` that V8 stores without allocating. */
export function shortHash(hash: number): number {
  return hash & (2 ** 30 - 1);
}

export abstract class DecodedRecord {
  /** The handle of its key, if known. The next version of that key may take it over, but no record of another key. */
  abstract handle: Handle | null;
  /** The length of the encoded record. */
  abstract readonly length: number;
  /** Roughly the memory that it keeps alive. */
  abstract readonly heldBytes: number;

  /** Roughly the work of one change, if that of a tree node is 1. A restart must do it again. */
  get changeCost(): number {
    return 1;
  }

  /** The encoded record. Any later work with a decoded record, or with the store, may overwrite it. */
  abstract lendBytes(): Uint8Array;
}
