/** Batches the outgoing frames of a connection: all frames of one event loop turn are written together. */
import { size } from '../../base/sizes.ts';
import { joinInSlab } from '../../codec/slab.ts';
import type { Clock } from '../../io/clock.ts';
import type { Connection } from '../../io/network.ts';
import { encodePeerFrameInParts, type PeerFrame } from './peer_protocol.ts';

/** The connection is dropped when more bytes than this are unsent. */
const BUFFER_BYTES_MAX = 128 * 1024 * 1024;
/** A byte string of at least this length gets its own socket write, which is cheaper than copying it into the batch. */
const LONG_BYTES = size('frame-long-part-bytes', 64 * 1024, 256);
/** Kernel buffers hide how much data is in flight, so congestion is estimated for a link of 10 Mbit/s. */
const SLOW_BYTES_PER_MS = 1250;
const CONGESTED_MS = 20;

export class FrameBatch {
  readonly #clock: Clock;
  readonly #connection: Connection;
  readonly #onOverflow: () => void;
  #parts: Uint8Array[] = [];
  #flushIsPlanned = false;
  /** Bytes of all frames ever pushed, and of the frames not yet written. */
  #pushedBytes = 0;
  #gatheredBytes = 0;
  /** The time at which a slow link would finish sending all bytes written so far. */
  #sentByMs = Number.NEGATIVE_INFINITY;
  /** The position in the outgoing byte stream at which the last large snapshot chunk ends. */
  #chunkEnd = 0;

  /** @param onOverflow Called when the peer does not read fast enough. */
  constructor(clock: Clock, connection: Connection, onOverflow: () => void) {
    this.#clock = clock;
    this.#connection = connection;
    this.#onOverflow = onOverflow;
  }

  /** A frame pushed now may be noticeably delayed by earlier frames. */
  get isCongested(): boolean {
    if (this.#connection.bufferedBytes > 0) return true;
    const writtenMs = Math.max(0, this.#sentByMs - this.#clock.monotonicMs());
    return writtenMs + this.#gatheredBytes / SLOW_BYTES_PER_MS > CONGESTED_MS;
  }

  push(frame: PeerFrame): void {
    if (frame.kind === 'snapshot' && frame.message.some(isLong)) {
      // Drop this chunk while the last one is unsent. A fetcher repeats its request, so copies would pile up on a slow link.
      const sentBytes = this.#pushedBytes - this.#gatheredBytes - this.#connection.bufferedBytes;
      if (this.#chunkEnd > 0 && sentBytes < this.#chunkEnd) return;
      this.#add(frame);
      this.#chunkEnd = this.#pushedBytes;
    } else this.#add(frame);
  }

  flush(): void {
    const parts = this.#parts;
    if (parts.length === 0) return;
    this.#sentByMs =
      Math.max(this.#sentByMs, this.#clock.monotonicMs()) + this.#gatheredBytes / SLOW_BYTES_PER_MS;
    this.clear();
    let from = 0;
    for (let at = 0; at < parts.length; at++) {
      if (!isLong(parts[at])) continue;
      if (from < at) this.#connection.write(joinInSlab(parts.slice(from, at)));
      this.#connection.write(parts[at]);
      from = at + 1;
    }
    if (from < parts.length) this.#connection.write(joinInSlab(from === 0 ? parts : parts.slice(from)));
    if (this.#connection.bufferedBytes > BUFFER_BYTES_MAX) this.#onOverflow();
  }

  /** Drops the unwritten frames. */
  clear(): void {
    this.#parts = [];
    this.#gatheredBytes = 0;
  }

  #add(frame: PeerFrame): void {
    for (const part of encodePeerFrameInParts(frame)) {
      this.#parts.push(part);
      this.#gatheredBytes += part.length;
      this.#pushedBytes += part.length;
    }
    if (this.#flushIsPlanned) return;
    this.#flushIsPlanned = true;
    this.#clock.later(this.#onTurnEnd);
  }

  readonly #onTurnEnd = (): void => {
    this.#flushIsPlanned = false;
    this.flush();
  };
}

function isLong(field: unknown): boolean {
  return field instanceof Uint8Array && field.length >= LONG_BYTES.value;
}
