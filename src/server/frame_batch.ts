/** Frames on their way out by one connection: those of one turn of the loop leave together. */
import { joinInSlab } from '../codec/slab.ts';
import type { Clock } from '../io/clock.ts';
import type { Connection } from '../io/network.ts';
import { encodePeerFrame, type PeerFrame } from './peer_protocol.ts';

/** More unsent bytes than this: the peer does not keep up, and the connection is given up. */
const BUFFER_BYTES_MAX = 128 * 1024 * 1024;

export class FrameBatch {
  readonly #clock: Clock;
  readonly #connection: Connection;
  readonly #onOverflow: () => void;
  #frames: Uint8Array[] = [];
  #flushIsPlanned = false;

  /** @param onOverflow The peer does not take what it is sent. */
  constructor(clock: Clock, connection: Connection, onOverflow: () => void) {
    this.#clock = clock;
    this.#connection = connection;
    this.#onOverflow = onOverflow;
  }

  push(frame: PeerFrame): void {
    this.#frames.push(encodePeerFrame(frame));
    if (this.#flushIsPlanned) return;
    this.#flushIsPlanned = true;
    this.#clock.later(this.#onTurnEnd);
  }

  /** Sends now what has been gathered. */
  flush(): void {
    if (this.#frames.length === 0) return;
    const bytes = joinInSlab(this.#frames);
    this.#frames = [];
    this.#connection.write(bytes);
    if (this.#connection.bufferedBytes > BUFFER_BYTES_MAX) this.#onOverflow();
  }

  /** Drops what has been gathered: the connection is gone. */
  clear(): void {
    this.#frames = [];
  }

  readonly #onTurnEnd = (): void => {
    this.#flushIsPlanned = false;
    this.flush();
  };
}
