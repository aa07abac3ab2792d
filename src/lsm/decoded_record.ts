/**
 * A record in the form in which its owner works with it, such as a tree node. The store keeps hot ones in that form
 * (`record_cache.ts`), and encodes them only when it must. A record never changes once it is written, so any number of drafts and readers
 * may share it.
 */

export abstract class DecodedRecord {
  /** The length of the encoded record. */
  abstract readonly length: number;
  /** Roughly the memory that it keeps alive after `detach`. */
  abstract readonly heldBytes: number;
  /** Depends only on the encoded bytes, and costs little after a small change. Replicas compare digests of it. */
  abstract readonly checksum: number;
  /** The encoded record. The next call, on any record, may overwrite it. */
  abstract lendBytes(): Uint8Array;
  /** Stops sharing buffers with short-lived data, because the record will be kept. */
  abstract detach(): void;
}
