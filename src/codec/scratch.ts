/**
 * A buffer that is lent out again and again. Allocating a long buffer costs far more than filling it: the system zeroes its
 * pages, and V8 runs a full collection for every few dozen megabytes.
 */

/** A longer buffer is not kept. */
const KEPT_BYTES_MAX = 2 * 1024 * 1024;

export class Scratch {
  #bytes = new Uint8Array(0);

  /** Returns at least `length` bytes of any contents, which the next call may return again. */
  lend(length: number): Uint8Array {
    if (length > KEPT_BYTES_MAX) return new Uint8Array(length);
    if (length > this.#bytes.length) this.#bytes = new Uint8Array(Math.min(2 * length, KEPT_BYTES_MAX));
    return this.#bytes;
  }
}
