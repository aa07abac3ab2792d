/**
 * Cuts the bytes of a driver connection into frames: the preamble, then messages that each follow their length in four
 * bytes, big-endian. See `docs/protocol.md`. A frame is copied only if it arrives in several chunks.
 */
import { concatBytes } from '../codec/bytes.ts';
import { joinSmallPieces } from '../codec/pieces.ts';

/** No UTF-8 text begins with its first byte. Its line feed makes a server of text or RESP answer at once. */
export const PREAMBLE: Uint8Array = Uint8Array.of(0xc1, 0x45, 0x44, 0x0a);
/** The optional features that a hello may ask for. */
export const Feature = {
  ShardMap: 'shard-map',
  Relay: 'relay',
  RelayPieces: 'relay-pieces',
  /** Only a node of the last release asks for this. `RelayPieces` covers writes too. */
  RelayWritePieces: 'relay-write-pieces',
  /** Every node has these two. A driver may ask for them all the same. */
  Collections: 'collections',
  Subscriptions: 'subscriptions',
} as const;
export const PROTOCOL_VERSION = 1;
export const LENGTH_BYTES = 4;
export const RESPONSE_BYTES_MAX = 32 * 1024 * 1024;

const EMPTY: Uint8Array = new Uint8Array(0);

/** After either of these the stream is unusable. */
export type FrameProblem = 'bad-preamble' | 'too-long';

export class FrameReader {
  /** The current chunk. Its unread part starts at `#at`. */
  #buffer = EMPTY;
  #at = 0;
  /** The chunks after it. */
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #preambleBytes = 0;

  get unreadBytes(): number {
    return this.#buffer.length - this.#at + this.#waitingBytes;
  }

  /** The bytes must not change afterwards, because frames are views of them. */
  push(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    joinSmallPieces(this.#waiting);
  }

  /** Returns the next frame's message, or null if it needs more bytes. */
  next(bytesMax: number): Uint8Array | FrameProblem | null {
    for (; this.#preambleBytes < PREAMBLE.length; this.#preambleBytes++, this.#at++) {
      if (!this.#has(1)) return null;
      if (this.#buffer[this.#at] !== PREAMBLE[this.#preambleBytes]) return 'bad-preamble';
    }
    if (!this.#has(LENGTH_BYTES)) return null;
    let length = 0;
    for (let at = 0; at < LENGTH_BYTES; at++) length = length * 256 + this.#buffer[this.#at + at];
    if (length > bytesMax) return 'too-long';
    if (!this.#has(LENGTH_BYTES + length)) return null;
    const start = this.#at + LENGTH_BYTES;
    this.#at = start + length;
    return new Uint8Array(this.#buffer.buffer, this.#buffer.byteOffset + start, length);
  }

  clear(): void {
    this.#buffer = EMPTY;
    this.#at = 0;
    this.#waiting = [];
    this.#waitingBytes = 0;
  }

  /** Returns whether this many unread bytes have arrived, and if so makes them contiguous. */
  #has(bytes: number): boolean {
    const restBytes = this.#buffer.length - this.#at;
    if (restBytes >= bytes) return true;
    if (restBytes + this.#waitingBytes < bytes) {
      // An idle connection keeps no chunk alive.
      if (this.unreadBytes === 0) this.clear();
      return false;
    }
    const parts = restBytes === 0 ? this.#waiting : [this.#buffer.subarray(this.#at), ...this.#waiting];
    this.clear();
    this.#buffer = parts.length === 1 ? parts[0] : concatBytes(parts);
    return true;
  }
}
