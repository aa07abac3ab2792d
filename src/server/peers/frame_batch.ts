import { sometimes } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import { FRAME_HEADER_BYTES, writeFrame, writeFrameInParts, writeFrameInPlace } from '../../codec/frame.ts';
import { Packer } from '../../codec/message_pack.ts';
import { joinInSlab } from '../../codec/slab.ts';
import type { Clock } from '../../io/clock.ts';
import type { Connection } from '../../io/network.ts';
import { fieldsOf, type PeerFrame } from './peer_protocol.ts';

/** The connection is dropped when more bytes than this are unsent. */
const BUFFER_BYTES_MAX = 128 * 1024 * 1024;
/** A byte string of at least this length gets its own socket write, which is cheaper than copying it into the batch. */
const LONG_BYTES = size('frame-long-part-bytes', 64 * 1024, 256);
/** The peer reads no frame of a bundle before the whole has arrived. So a bundle stays below this size. */
const BUNDLE_BYTES = size('frame-bundle-bytes', 16 * 1024, 100);
/** Kernel buffers hide how much data is in flight, so congestion is estimated for a link of 10 Mbit/s. */
const SLOW_BYTES_PER_MS = 1250;
const CONGESTED_MS = 20;

export class FrameBatch {
  readonly #clock: Clock;
  readonly #connection: Connection;
  readonly #onOverflow: () => void;
  #parts: Uint8Array[] = [];
  /** The bodies of the open bundle, which follows `#parts`. */
  readonly #bundle = new Packer('uncopied', FRAME_HEADER_BYTES);
  #flushIsPlanned = false;
  /** Bytes of all parts ever pushed, and of the parts not yet written. */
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
    return writtenMs + (this.#gatheredBytes + this.#bundle.length) / SLOW_BYTES_PER_MS > CONGESTED_MS;
  }

  push(frame: PeerFrame): void {
    if (frame.kind === 'snapshot' && frame.message.some(isLong)) {
      // Drop this chunk while the last one is unsent. A fetcher repeats its request, so copies would pile up on a slow link.
      const sentBytes = this.#pushedBytes - this.#gatheredBytes - this.#connection.bufferedBytes;
      if (this.#chunkEnd > 0 && sentBytes < this.#chunkEnd) return;
      this.#add(frame);
      this.#chunkEnd = this.#pushedBytes + this.#bundle.length;
    } else this.#add(frame);
  }

  flush(): void {
    if (this.#bundle.length > 0) this.#addPart(writeFrameInPlace(this.#bundle.takeWithHead()));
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
    this.#bundle.at = FRAME_HEADER_BYTES;
    this.#gatheredBytes = 0;
  }

  #add(frame: PeerFrame): void {
    const bundle = this.#bundle;
    const start = bundle.length;
    bundle.write(fieldsOf(frame));
    if (bundle.hasLongPart || bundle.length >= BUNDLE_BYTES.value) {
      const parts = bundle.takeParts();
      if (start > 0) {
        this.#addFrame([parts[0].subarray(0, start)]);
        parts[0] = parts[0].subarray(start);
      }
      this.#addFrame(parts);
    } else if (start > 0) sometimes('frames are bundled');
    if (this.#flushIsPlanned || frame.kind === 'raft') return;
    this.#flushIsPlanned = true;
    this.#clock.later(this.#onTurnEnd);
  }

  /** @param body A single part is copied. */
  #addFrame(body: readonly Uint8Array[]): void {
    for (const part of body.length === 1 ? [writeFrame(body[0])] : writeFrameInParts(body))
      this.#addPart(part);
  }

  #addPart(part: Uint8Array): void {
    this.#parts.push(part);
    this.#gatheredBytes += part.length;
    this.#pushedBytes += part.length;
  }

  readonly #onTurnEnd = (): void => {
    this.#flushIsPlanned = false;
    this.flush();
  };
}

function isLong(field: unknown): boolean {
  return field instanceof Uint8Array && field.length >= LONG_BYTES.value;
}
