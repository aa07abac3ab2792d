/** What has come by a connection and is not read yet: the parsers of both dialects take their bytes from here. */
import { concatBytes } from '../codec/bytes.ts';
import type { ClientCommand } from './command.ts';
import { joinSmallPieces } from './pieces.ts';

/** What a dialect's parser reads of the input, from the start of a command on. */
export type Reading =
  | ClientCommand
  /** There was none: an empty line, an empty array. */
  | 'nothing'
  /** More bytes are needed; the same parser goes on with them. */
  | 'incomplete';

const EMPTY = new Uint8Array(0);

export class ClientInput {
  /** Being read, from `at` on. */
  buffer: Uint8Array = EMPTY;
  at = 0;
  /** Chunks that wait behind it. */
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;

  /** Bytes that have come and were not read. */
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

  /** Whether there is a byte at `at`; goes on to the next chunk when the one at hand is used up. */
  fill(): boolean {
    if (this.at < this.buffer.length) return true;
    // An idle connection keeps nothing of what it has read.
    this.buffer = this.#waiting.shift() ?? EMPTY;
    this.#waitingBytes -= this.buffer.length;
    this.at = 0;
    return this.buffer.length > 0;
  }

  /** Whether so many bytes lie in one piece from `at` on; puts them together when they have all arrived. */
  has(bytes: number): boolean {
    const rest = this.buffer.length - this.at;
    if (rest >= bytes) return true;
    if (rest + this.#waitingBytes < bytes) return false;
    this.gather();
    return true;
  }

  /** Puts all that has come in one piece; false: it was already. */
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
