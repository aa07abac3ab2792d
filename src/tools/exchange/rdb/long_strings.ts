/**
 * Reads an RDB file with its strings that are too long for one value, which are mostly bitmaps. Such a string becomes a SETBIT of
 * its last bit and a SETRANGE for each piece that is not all zeros. Only one piece is held, even if the string is compressed.
 */

import { KeyWrites } from '../../../kinds/rdb/key_writes.ts';
import { expandLzf } from '../../../kinds/rdb/lzf.ts';
import { MORE, RdbError, RdbInput, type Reading, TOO_LONG } from '../../../kinds/rdb/rdb_input.ts';
import { type RdbPart, readRdb } from '../../../kinds/rdb/read_rdb.ts';
import { DEFAULT_LIMITS } from '../../../protocol/command.ts';
import { fitsHere } from '../from_redis/read_keys.ts';

/** 2^32 bits, as in Redis. */
const BITMAP_BYTES_MAX = 2 ** 29;
const PIECE_BYTES = 256 * 1024;
const ZEROS = Buffer.alloc(PIECE_BYTES);
/** The first byte of a string is below this, unless the string is an integer or compressed. */
const ENCODED = 0xc0;
const LZF = 0xc3;
/** How far back a match of LZF reaches, its greatest length, and the most input that a match or a literal run takes. */
const [WINDOW_BYTES, MATCH_BYTES_MAX, TOKEN_BYTES_MAX] = [8192, 264, 33];
const DAMAGED = 'a compressed string is damaged';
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
    const writes = new KeyWrites(key);
    // SETRANGE goes beyond the longest value only in a string that a bit command has made long.
    this.#ready = [
      ...writes.command('DEL', key),
      ...writes.command('SETBIT', key, String(8 * plainBytes - 1), '0'),
    ];
    yield MORE;
    let offset = 0;
    for (const piece of first === LZF ? expandedPieces(this, storedBytes) : plainPieces(this, storedBytes)) {
      if (piece === MORE) {
        yield MORE;
        continue;
      }
      const start = offset;
      offset += piece.length;
      if (offset > plainBytes) break;
      if (piece.equals(ZEROS.subarray(0, piece.length))) continue;
      this.#ready = writes.command('SETRANGE', key, String(start), piece);
      yield MORE;
    }
    if (offset !== plainBytes) throw new RdbError(DAMAGED);
    return IN_PIECES;
  }
}

function* plainPieces(input: RdbInput, bytes: number): Reading<void, Buffer> {
  for (let left = bytes; left > 0; left -= PIECE_BYTES) yield yield* input.bytes(Math.min(left, PIECE_BYTES));
}

/** Like `expandLzf`, but it keeps only the window before the current piece. */
function* expandedPieces(input: RdbInput, packedBytes: number): Reading<void, Buffer> {
  const newPlain = (): Buffer => Buffer.allocUnsafe(WINDOW_BYTES + PIECE_BYTES + MATCH_BYTES_MAX);
  let [packed, plain] = [Buffer.alloc(0), newPlain()];
  let [from, start, to] = [0, 0, 0];
  for (let left = packedBytes; left > 0 || from < packed.length;) {
    if (left > 0 && packed.length - from < TOKEN_BYTES_MAX) {
      const more = yield* input.bytes(Math.min(left, PIECE_BYTES));
      [packed, from, left] = [Buffer.concat([packed.subarray(from), more]), 0, left - more.length];
    }
    const control = packed[from++];
    let count = control >> 5;
    if (count === 0) for (const end = from + control + 1; from < end;) plain[to++] = packed[from++];
    else {
      if (count === 7) count += packed[from++];
      let source = to - ((control & 0x1f) << 8) - packed[from++] - 1;
      if (source < 0) throw new RdbError(DAMAGED);
      for (const end = to + count + 2; to < end;) plain[to++] = plain[source++];
    }
    if (from > packed.length) throw new RdbError(DAMAGED);
    if (to - start < PIECE_BYTES) continue;
    const [full, kept] = [plain, start + PIECE_BYTES - WINDOW_BYTES];
    yield full.subarray(start, start + PIECE_BYTES);
    plain = newPlain();
    [start, to] = [WINDOW_BYTES, full.copy(plain, 0, kept, to)];
  }
  yield plain.subarray(start, to);
}
