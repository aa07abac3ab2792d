/** A byte stream from which parsers take one piece at a time, such as a line or a JSON object. It counts lines. */
import { toError } from '../../base/errors.ts';
import { DEFAULT_LIMITS } from '../../protocol/command.ts';
import { RecordError } from './record.ts';

const LF = 0x0a;
const BLANKS = [0x20, 0x09, 0x0d, LF];
const MIB = 1024 * 1024;
/** Room for the largest key and value with every byte written as `\u0000`. */
const PIECE_BYTES_MAX = 6 * DEFAULT_LIMITS.valueBytes + MIB;

export class Input {
  /** The line of the next byte. */
  line = 1;
  readonly #chunks: AsyncIterator<Buffer>;
  #chunk: Buffer = Buffer.alloc(0);
  #at = 0;

  constructor(chunks: AsyncIterator<Buffer>) {
    this.#chunks = chunks;
  }

  /** Skips white space and returns the next byte as a character, without taking it; null at the end. */
  async peek(): Promise<string | null> {
    do {
      for (; this.#at < this.#chunk.length; this.#at++) {
        const byte = this.#chunk[this.#at];
        if (!BLANKS.includes(byte)) return String.fromCharCode(byte);
        if (byte === LF) this.line++;
      }
    } while (await this.#refill());
    return null;
  }

  /** Reads one line, including its line ending if it has one. */
  takeLine(): Promise<Buffer> {
    return this.take((chunk, from) => {
      const at = chunk.indexOf(LF, from);
      return at < 0 ? null : at + 1;
    });
  }

  takeBytes(count: number): Promise<Buffer> {
    let missing = count;
    return this.take((chunk, from) => {
      missing -= chunk.length - from;
      return missing > 0 ? null : chunk.length + missing;
    });
  }

  /**
   * Reads bytes until `findEnd` finds the end of the piece, or the input ends.
   * @param findEnd Sees each chunk once. Returns the offset after the piece, or null if it continues in the next chunk.
   */
  async take(findEnd: (chunk: Buffer, from: number) => number | null): Promise<Buffer> {
    const parts: Buffer[] = [];
    let bytes = 0;
    let end: number | null;
    do {
      end = findEnd(this.#chunk, this.#at);
      const part = this.#chunk.subarray(this.#at, end ?? this.#chunk.length);
      parts.push(part);
      this.#at += part.length;
      bytes += part.length;
      if (bytes > PIECE_BYTES_MAX) {
        throw new RecordError(this.line, `the record does not end within ${PIECE_BYTES_MAX / MIB} MiB`);
      }
    } while (end === null && (await this.#refill()));
    const piece = parts.length === 1 ? parts[0] : Buffer.concat(parts);
    this.line += countLineEnds(piece);
    return piece;
  }

  async #refill(): Promise<boolean> {
    const next = await this.#chunks.next().catch((error: unknown) => {
      throw new RecordError(this.line, toError(error).message);
    });
    if (next.done) return false;
    this.#chunk = next.value;
    this.#at = 0;
    return true;
  }
}

export function countLineEnds(bytes: Buffer): number {
  let count = 0;
  for (let at = 0; at < bytes.length; at++) if (bytes[at] === LF) count++;
  return count;
}
