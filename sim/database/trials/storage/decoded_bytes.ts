/** Any bytes as a record that can be resident. Like a tree node, it lends them in a buffer that the next one overwrites. */
import { lendTextBytes } from '../../../../src/codec/byte_text.ts';
import { DecodedRecord, type Handle } from '../../../../src/lsm/decoded_record.ts';

export class DecodedBytes extends DecodedRecord {
  handle: Handle | null = null;
  readonly length: number;
  readonly heldBytes: number;
  /** How often it was encoded. */
  encodings = 0;
  readonly #bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    super();
    this.length = bytes.length;
    this.heldBytes = bytes.length;
    this.#bytes = bytes.slice();
  }

  lendBytes(): Uint8Array {
    this.encodings++;
    const lent = lendTextBytes(this.length).subarray(0, this.length);
    lent.set(this.#bytes);
    return lent;
  }
}
