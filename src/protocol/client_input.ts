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
  /** The chunks after the current one. */
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;

  /** Number of unread bytes. */
  get bytes(): number {
    return this.#waitingBytes + this.buffer.length - this.at;
  }

  push(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    joinSmallPieces(this.#waiting);
  }

  clear(): void {
    this.buffer = EMPTY;
    this.at = 0;
    this.#waiting = [];
    this.#waitingBytes = 0;
  }

  /** Moves to the next chunk if the current one is used up. Returns whether there is a byte at `at`. */
  fill(): boolean {
    if (this.at < this.buffer.length) return true;
    // This also releases the last chunk of an idle connection.
    this.buffer = this.#waiting.shift() ?? EMPTY;
    this.#waitingBytes -= this.buffer.length;
    this.at = 0;
    return this.buffer.length > 0;
  }

  /** Returns whether this many unread bytes have arrived, and if so makes them contiguous. */
  has(bytes: number): boolean {
    const rest = this.buffer.length - this.at;
    if (rest >= bytes) return true;
    if (rest + this.#waitingBytes < bytes) return false;
    this.gather();
    return true;
  }

  /** Joins all unread chunks into one. Returns false if there was only one. */
  gather(): boolean {
    if (this.#waiting.length === 0) return false;
    const rest = this.buffer.subarray(this.at);
    this.buffer =
      rest.length === 0 && this.#waiting.length === 1
        ? this.#waiting[0]
        : concatBytes([rest, ...this.#waiting]);
    this.at = 0;
    this.#waiting = [];
    this.#waitingBytes = 0;
    return true;
  }
}
