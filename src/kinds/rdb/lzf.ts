/**
 * Expands LZF, with which Redis compresses strings. A control byte below 32 is followed by that many literal bytes and one more.
 * Any other is a match: 3 bits of length, which a further byte extends if all are set, and 13 bits of distance.
 */

/** The longest match has 264 bytes and takes 3. */
const RATIO_MAX = 88;

/** Null unless the input expands to exactly `length` bytes. */
export function expandLzf(packed: Buffer, length: number): Buffer | null {
  if (length > RATIO_MAX * packed.length) return null;
  const plain = Buffer.allocUnsafe(length);
  let [from, to] = [0, 0];
  while (from < packed.length) {
    const control = packed[from++];
    let count = control >> 5;
    if (count === 0) {
      const end = from + control + 1;
      if (end > packed.length || to + control >= length) return null;
      while (from < end) plain[to++] = packed[from++];
      continue;
    }
    if (count === 7) count += packed[from++];
    if (from >= packed.length) return null;
    let source = to - ((control & 0x1f) << 8) - packed[from++] - 1;
    const end = to + count + 2;
    if (source < 0 || end > length) return null;
    // A match may overlap its own output.
    while (to < end) plain[to++] = plain[source++];
  }
  return to === length ? plain : null;
}

/** How far back a match reaches, and its greatest length. */
const [WINDOW_BYTES, MATCH_BYTES_MAX] = [8192, 264];
/** About so much is expanded between two moves of the window. */
const SPAN_BYTES = 256 * 1024;

/** Like `expandLzf`, for input that comes in parts. It keeps only the window before the current piece. */
export class LzfExpander {
  isDamaged = false;
  readonly #pieceBytes: number;
  /** The bytes that were not yielded yet. */
  #left: number;
  /** The beginning of a token whose end has not arrived. */
  #rest: Buffer = Buffer.alloc(0);
  #plain: Buffer;
  /** The current piece is between these. */
  #start = 0;
  #to = 0;

  constructor(length: number, pieceBytes: number) {
    this.#left = length;
    this.#pieceBytes = pieceBytes;
    this.#plain = Buffer.allocUnsafe(
      Math.min(length, WINDOW_BYTES + SPAN_BYTES + pieceBytes) + MATCH_BYTES_MAX,
    );
  }

  get isComplete(): boolean {
    return !this.isDamaged && this.#left === 0 && this.#rest.length === 0;
  }

  /** Yields the pieces that are whole by now. They stay valid. */
  *push(more: Buffer): Generator<Buffer, void> {
    const packed = this.#rest.length === 0 ? more : Buffer.concat([this.#rest, more]);
    let from = 0;
    while (this.#left > 0) {
      const bytes = Math.min(this.#pieceBytes, this.#left);
      if (this.#start + bytes + MATCH_BYTES_MAX > this.#plain.length) this.#moveWindow();
      from = this.#expand(packed, from, this.#start + bytes);
      this.isDamaged ||= this.#to - this.#start > this.#left;
      if (this.isDamaged || this.#to < this.#start + bytes) break;
      this.#start += bytes;
      this.#left -= bytes;
      yield this.#plain.subarray(this.#start - bytes, this.#start);
    }
    this.#rest = packed.subarray(from);
    this.isDamaged ||= this.#left === 0 && this.#rest.length > 0;
  }

  /** Expands whole tokens until the output reaches `until`. Returns where the input goes on. */
  #expand(packed: Buffer, first: number, until: number): number {
    const plain = this.#plain;
    let [from, to] = [first, this.#to];
    while (to < until && from < packed.length) {
      const control = packed[from];
      let count = control >> 5;
      const tokenEnd = from + (count === 0 ? control + 2 : count === 7 ? 3 : 2);
      if (tokenEnd > packed.length) break;
      from++;
      if (count === 0) {
        while (from < tokenEnd) plain[to++] = packed[from++];
        continue;
      }
      if (count === 7) count += packed[from++];
      let source = to - ((control & 0x1f) << 8) - packed[from++] - 1;
      this.isDamaged = source < 0;
      if (this.isDamaged) break;
      for (const end = to + count + 2; to < end;) plain[to++] = plain[source++];
    }
    this.#to = to;
    return from;
  }

  #moveWindow(): void {
    const [full, kept] = [this.#plain, Math.max(0, this.#start - WINDOW_BYTES)];
    this.#plain = Buffer.allocUnsafe(full.length);
    this.#to = full.copy(this.#plain, 0, kept, this.#to);
    this.#start -= kept;
  }
}
