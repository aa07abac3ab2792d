/** A map whose keys are byte strings. V8 hashes only the length of a long string, so long keys are found by their checksum. */

import { type ByteText, byteTextOf } from '../../../codec/byte_text.ts';
import { equalBytes } from '../../../codec/bytes.ts';
import { crc32 } from '../../../codec/crc32.ts';

const HASHED_BYTES_MAX = 16_383;

export class BytesMap<Value> {
  readonly #short = new Map<ByteText, Value>();
  #long: Map<number, (readonly [Uint8Array, Value])[]> | null = null;

  get(key: Uint8Array): Value | undefined {
    if (key.length <= HASHED_BYTES_MAX) return this.#short.get(byteTextOf(key));
    return this.#long?.get(crc32(key))?.find(([other]) => equalBytes(key, other))?.[1];
  }

  /** The key must be new, and must not change afterwards. Returns the value. */
  add(key: Uint8Array, value: Value): Value {
    if (key.length <= HASHED_BYTES_MAX) this.#short.set(byteTextOf(key), value);
    else {
      const checksum = crc32(key);
      this.#long ??= new Map();
      this.#long.set(checksum, [...(this.#long.get(checksum) ?? []), [key, value]]);
    }
    return value;
  }
}
