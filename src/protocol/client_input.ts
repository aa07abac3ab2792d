/** The unparsed bytes of a connection. The text parser and the RESP parser share this buffer. */
import { concatBytes } from '../codec/bytes.ts';
import { joinSmallPieces } from '../codec/pieces.ts';
import type { ClientCommand } from './command.ts';

/** The outcome of parsing one command. */
export type Reading =
  | ClientCommand
  /** An empty line or an empty array. */
  | 'nothing'
  /** The same parser must continue when more bytes arrive. */
  | 'incomplete';

const EMPTY = new Uint8Array(0);

export class ClientInput {
  /** The current chunk. Its unread part starts at `at`. */
  buffer: Uint8Array = EMPTY;
  at = 0;
  /** The memory of `buffer`, once `view` has asked for it. */
  #memory: ArrayBufferLike | null = null;
  /** The chunks after the current one. */
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;

  /** Number of unread bytes. */
  get bytes(): number {
    return this.#waitingBytes + this.buffer.length - this.at;
  }

  push(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    if (this.bytes === 0) {
      this.#begin(bytes);
      return;
    }
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    joinSmallPieces(this.#waiting);
  }

  /** Like `buffer.subarray`, which costs more than the constructor. */
  view(start: number, end: number): Uint8Array {
    this.#memory ??= this.buffer.buffer;
    return new Uint8Array(this.#memory, this.buffer.byteOffset + start, end - start);
  }

  #begin(chunk: Uint8Array): void {
    this.buffer = chunk;
    this.#memory = null;
    this.at = 0;
  }

  clear(): void {
    this.#begin(EMPTY);
    this.#waiting = [];
    this.#waitingBytes = 0;
  }

  /** Moves to the next chunk if the current one is used up. Returns whether there is a byte at `at`. */
  fill(): boolean {
    if (this.at < this.buffer.length) return true;
    // This also releases the last chunk of an idle connection.
    this.#begin(this.#waiting.shift() ?? EMPTY);
    this.#waitingBytes -= this.buffer.length;

    return this.buffer.length > 0;
  }

  /** Returns whether this many unread bytes have arrived, and if so makes them contiguous. */
  has(bytes: number): boolean {
    const rest = this.buffer.length - this.at;
    if (rest >= bytes) return true;
    if (rest + this.#waitingBytes < bytes) return false;
    this.gather(bytes - rest);
    return true;
  }

  /**
   * Joins the next chunks to the current one, until that has so many more bytes. It leaves the others, which may be hundreds of MiB
   * of a pipeline. Returns false if there was no further chunk.
   */
  gather(bytes = 1): boolean {
    let [count, added] = [0, 0];
    while (added < bytes && count < this.#waiting.length) added += this.#waiting[count++].length;
    if (count === 0) return false;
    const rest = this.buffer.subarray(this.at);
    const chunks = this.#waiting.splice(0, count);
    this.#begin(rest.length === 0 && count === 1 ? chunks[0] : concatBytes([rest, ...chunks]));
    this.#waitingBytes -= added;
    return true;
  }
}
