/** Reads an RDB file with its strings that are too long for one value (`kinds/rdb/long_string.ts`). */

import { KeyWrites } from '../../../kinds/rdb/key_writes.ts';
import { readLongString } from '../../../kinds/rdb/long_string.ts';
import { expandLzf } from '../../../kinds/rdb/lzf.ts';
import { DAMAGED, MORE, RdbError, RdbInput, type Reading, TOO_LONG } from '../../../kinds/rdb/rdb_input.ts';
import { type RdbPart, readRdb } from '../../../kinds/rdb/read_rdb.ts';
import { DEFAULT_LIMITS } from '../../../protocol/command.ts';
import { fitsHere } from '../from_redis/read_keys.ts';

/** 2^32 bits, as in Redis. */
const BITMAP_BYTES_MAX = 2 ** 29;
/** The first byte of a string is below this, unless the string is an integer or compressed. */
const ENCODED = 0xc0;
const LZF = 0xc3;
/** Stands for a value whose pieces were yielded. Compare it by identity. */
const IN_PIECES = Buffer.alloc(0);

export class RdbFileInput extends RdbInput {
  #lastString: Buffer = TOO_LONG;
  /** Set while the next string would be the whole value of this key. */
  #key: Buffer | null = null;
  #unreadByte: number | null = null;
  /** The reader of a string can only yield `MORE`, so it leaves its commands here. */
  #ready: readonly RdbPart[] = [];

  /** Reads one whole file. @throws RdbError */
  *parts(): Reading<void, RdbPart> {
    for (const part of readRdb(this, Date.now)) {
      if (part === MORE && this.#ready.length > 0) {
        yield* this.#ready;
        this.#ready = [];
      } else if (part === MORE) yield part;
      else if (part.type === 'command' && part.words[2] === IN_PIECES) {
        const expiry = part.words.at(4);
        if (expiry !== undefined) yield* new KeyWrites(part.key).command('PEXPIREAT', part.key, expiry);
      } else {
        const key = this.#lastString;
        if (part.type === 'key') this.#key = key !== TOO_LONG && fitsHere(key) ? key : null;
        // Every other type begins with a DEL.
        else if (part.type === 'command') this.#key = null;
        yield part;
      }
    }
  }

  override byte(): Reading<number> {
    return this.#unreadByte === null ? super.byte() : this.#byteAgain(this.#unreadByte);
  }

  override *string(): Reading<Buffer> {
    const key = this.#key;
    this.#key = null;
    this.#lastString = yield* key === null ? super.string() : this.#value(key);
    return this.#lastString;
  }

  // biome-ignore lint/correctness/useYield: it stands in for a reader that may wait
  *#byteAgain(byte: number): Reading<number> {
    this.#unreadByte = null;
    return byte;
  }

  *#value(key: Buffer): Reading<Buffer> {
    const first = yield* this.byte();
    if (first !== LZF) this.#unreadByte = first;
    if (first !== LZF && first >= ENCODED) return yield* super.string();
    const storedBytes = yield* this.length();
    const plainBytes = first === LZF ? yield* this.length() : storedBytes;
    if (plainBytes <= DEFAULT_LIMITS.valueBytes) {
      const stored = yield* this.bounded(storedBytes);
      const plain = first === LZF ? expandLzf(stored, plainBytes) : stored;
      if (plain === null) throw new RdbError(DAMAGED);
      return plain;
    }
    if (plainBytes > BITMAP_BYTES_MAX) {
      yield* this.skip(storedBytes);
      return TOO_LONG;
    }
    const head = { storedBytes, plainBytes, isPacked: first === LZF };
    for (const parts of readLongString(this, head, new KeyWrites(key))) {
      if (parts !== MORE) this.#ready = parts;
      if (parts === MORE || parts.length > 0) yield MORE;
    }
    return IN_PIECES;
  }
}
