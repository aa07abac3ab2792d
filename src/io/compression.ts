/** The seam for compressing table blocks. The core knows no compression format. */

export interface Compression {
  /** Identifies the compression in table files, 1 to 255. An id never changes its meaning. */
  readonly id: number;
  readonly name: string;
  /** The result may be a view that is valid only until the next call. */
  compress(bytes: Uint8Array): Uint8Array;
  /**
   * Returns exactly `length` bytes, and never produces more, whatever the input claims.
   * @throws any error if the input does not decompress to that length.
   */
  decompress(bytes: Uint8Array, length: number): Uint8Array;
}
