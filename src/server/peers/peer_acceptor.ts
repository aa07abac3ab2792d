/**
 * The incoming half of the talk with a peer: checks the greeting, then hands over what the peer says. Pings and requests
 * are answered on the same connection, and goodbye is said there; everything else goes out over our own link to that peer.
 */

import { sometimes } from '../../base/rare.ts';
import { FrameReader } from '../../codec/frame.ts';
import type { Clock } from '../../io/clock.ts';
import type { Logger, LogLevel } from '../../io/logger.ts';
import type { Connection, ConnectionHandler } from '../../io/network.ts';
import type { NodeId } from '../../raft/message.ts';
import { isQuestion } from '../routing/run_frames.ts';
import { type SecretExchange, STRANGER_BYTES_MAX } from '../security.ts';
import { FrameBatch } from './frame_batch.ts';
import { ReadRequests } from './last_read.ts';
import {
  decodePeerFrame,
  encodePeerFrame,
  type Hello,
  PEER_REVISION,
  type PeerFrame,
  PREAMBLE,
} from './peer_protocol.ts';

export interface Refusal {
  readonly why: string;
  /** `for-good`: the peer is told, since it is of no use to ask again. */
  readonly holds: 'for-good' | 'for-now' | 'for-a-moment';
}

/** Takes the answer to a request, at any time. */
export type Answer = (response: PeerFrame) => void;

export interface PeerAcceptorOptions {
  readonly self: NodeId;
  /** Why a peer is not let in; null: it is. */
  readonly refusalOf: (hello: Hello) => Refusal | null;
  /** Left out: this node has no cluster secret. */
  readonly exchange?: SecretExchange | undefined;
  /** Why what the peer has proved is not enough; null: it is. Asked before anything of its hello is believed. */
  readonly denialOf: (secret: 'proved' | 'not-proved') => string | null;
  readonly onDenied: (why: string) => void;
  readonly frameBytesMax: number;
  readonly clock: Clock;
  readonly logger: Logger;
  /** A peer is not let in for now, and is told why. */
  readonly onTurnedAway: (hello: Hello, why: string) => void;
  /** A peer has been let in. */
  readonly onGreeted: (from: NodeId) => void;
  /** Something has come from a peer that was let in. */
  readonly onHeard: (from: NodeId) => void;
  /** May throw: a malformed message breaks the connection, anything else is the owner's to handle. */
  readonly onFrame: (from: NodeId, frame: PeerFrame, answer: Answer) => void;
  /** Sends an answer over our own link: this connection has ended, or the peer expects none here. */
  readonly answerByLink: (to: NodeId, response: PeerFrame) => void;
  /** @param from Who has spoken by it; null: nobody who was let in. */
  readonly onClose: (connection: Connection, from: NodeId | null) => void;
}

const PONG = encodePeerFrame({ kind: 'pong', revision: PEER_REVISION });
/** A ping may wait for seconds behind bulk data. So the arrival of this many bytes is answered like a ping, at most this often. */
const PROGRESS_BYTES = 64 * 1024;
const PROGRESS_MS = 100;

export class PeerAcceptor implements ConnectionHandler {
  readonly #options: PeerAcceptorOptions;
  readonly #connection: Connection;
  readonly #reader: FrameReader;
  readonly #requests = new ReadRequests();
  readonly #answers: FrameBatch;
  #preambleSeen = 0;
  #from: NodeId | null = null;
  /** The peer knows answers on this connection. */
  #takesAnswers = false;
  #isOpen = true;
  #secret: 'proved' | 'not-proved' = 'not-proved';
  #strangerBytes = 0;
  /** Received since progress was last reported, and when that was. */
  #progressBytes = 0;
  #progressAtMs = Number.NEGATIVE_INFINITY;

  constructor(connection: Connection, options: PeerAcceptorOptions) {
    this.#connection = connection;
    this.#options = options;
    this.#reader = new FrameReader(options.frameBytesMax);
    this.#answers = new FrameBatch(options.clock, connection, () => {
      this.#isOpen = false;
      connection.destroy();
    });
  }

  get isStranger(): boolean {
    return this.#from === null;
  }

  onData(bytes: Uint8Array): void {
    if (!this.#isOpen) return;
    let at = 0;
    while (this.#preambleSeen < PREAMBLE.length && at < bytes.length) {
      if (bytes[at++] !== PREAMBLE[this.#preambleSeen++]) {
        this.#refuse('its preamble is not that of this version');
        return;
      }
    }
    if (this.#from !== null) {
      this.#options.onHeard(this.#from);
      this.#reportProgress(bytes.length);
    }
    this.#reader.push(at === 0 ? bytes : bytes.subarray(at));
    while (this.#isOpen) {
      const frame = this.#next();
      if (frame === null) break;
      this.#onFrame(frame);
    }
    if (!this.isStranger || !this.#isOpen) return;
    this.#strangerBytes += bytes.length;
    if (this.#strangerBytes > STRANGER_BYTES_MAX) this.#refuse('its greeting is too long');
  }

  onEnd(): void {
    this.#connection.destroy();
  }

  /**
   * Closes in order. Nothing more is read here, and the peer is told which request was the last that was: what is still on
   * its way need not be given up for lost.
   */
  close(): void {
    // Before that it might be anybody who speaks here.
    if (this.#isOpen && this.#preambleSeen === PREAMBLE.length) {
      this.#answers.flush();
      this.#connection.write(encodePeerFrame({ kind: 'goodbye', lastRead: this.#requests.last }));
    }
    this.#isOpen = false;
    this.#connection.close();
  }

  onClose(): void {
    this.#isOpen = false;
    this.#answers.clear();
    this.#options.onClose(this.#connection, this.#from);
  }

  #reportProgress(bytes: number): void {
    this.#progressBytes += bytes;
    if (this.#progressBytes < PROGRESS_BYTES) return;
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs < this.#progressAtMs + PROGRESS_MS) return;
    this.#progressBytes = 0;
    this.#progressAtMs = nowMs;
    this.#connection.write(PONG);
  }

  /** A frame that is damaged or malformed ends the connection: behind it nothing can be trusted. */
  #next(): PeerFrame | null {
    try {
      const body = this.#reader.next();
      return body === null ? null : decodePeerFrame(body);
    } catch (error) {
      sometimes('a damaged frame ends a peer connection');
      this.#refuse(error instanceof Error ? error.message : String(error));
      return null;
    }
  }

  #onFrame(frame: PeerFrame): void {
    if (this.#from === null) {
      if (frame.kind === 'challenge' || frame.kind === 'proof') this.#onExchange(frame);
      else this.#greet(frame);
    } else if (frame.kind === 'ping') {
      this.#connection.write(PONG);
    } else if (isQuestion(frame) && !this.#requests.note(frame.group, frame.id)) {
      this.#refuse(`its request ${frame.id} of group ${frame.group} follows one of a higher id`);
    } else {
      this.#options.onFrame(this.#from, frame, this.#answer);
    }
  }

  readonly #answer: Answer = (response) => {
    if (this.#isOpen && this.#takesAnswers) this.#answers.push(response);
    else if (this.#from !== null) this.#options.answerByLink(this.#from, response);
  };

  #onExchange(frame: PeerFrame & { kind: 'challenge' | 'proof' }): void {
    const { exchange } = this.#options;
    if (frame.kind === 'challenge' && exchange?.otherNonce === null) {
      exchange.otherNonce = frame.nonce;
      this.#connection.write(encodePeerFrame({ kind: 'challenge', nonce: exchange.nonce }));
    } else if (frame.kind === 'proof' && exchange?.accepts(frame.proof) === true) {
      this.#secret = 'proved';
      this.#connection.write(encodePeerFrame({ kind: 'proof', proof: exchange.proof }));
    } else this.#deny('the two nodes do not have the same cluster secret');
  }

  #deny(why: string): void {
    this.#options.onDenied(why);
    this.#isOpen = false;
    this.#connection.write(encodePeerFrame({ kind: 'turned-away', why }));
    this.#connection.close();
  }

  #greet(frame: PeerFrame): void {
    if (frame.kind !== 'hello') {
      this.#refuse('it did not greet');
      return;
    }
    const denial = this.#options.denialOf(this.#secret);
    if (denial !== null) {
      this.#deny(denial);
      return;
    }
    const refusal = this.#options.refusalOf(frame);
    if (refusal === null) {
      this.#from = frame.from;
      this.#takesAnswers = frame.revision >= 1;
      this.#options.onGreeted(frame.from);
      return;
    }
    const { why, holds } = refusal;
    if (holds === 'for-a-moment') {
      // Once for each node that is new here, and nothing to look after.
      this.#refuse(why, 'debug');
      return;
    }
    if (holds === 'for-good') this.#log(why);
    else this.#options.onTurnedAway(frame, why);
    this.#isOpen = false;
    if (holds === 'for-good') this.#connection.write(encodePeerFrame({ kind: 'refused', why }));
    else if (frame.revision >= 2) this.#connection.write(encodePeerFrame({ kind: 'turned-away', why }));
    this.#connection.close();
  }

  #refuse(why: string, level: LogLevel = 'warn'): void {
    this.#log(why, level);
    this.#isOpen = false;
    this.#connection.destroy();
  }

  #log(why: string, level: LogLevel = 'warn'): void {
    const { logger, self } = this.#options;
    logger.log(level, 'peer-refused', { node: self, remote: this.#connection.remote, why });
  }
}
