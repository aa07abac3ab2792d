/**
 * The outgoing half of the talk with one peer: dials, greets, queues frames and sends those of one turn together,
 * redials with back-off when the connection breaks. Nothing is kept for a peer that is not connected: Raft repeats
 * what matters, and a forwarded request must fail rather than arrive late.
 *
 * Liveness: the link pings while it is open; a peer that leaves `PINGS_MAX` pings unanswered is taken for gone, because a
 * half-open connection would otherwise swallow everything for minutes. Pings are counted, not time: a process that has
 * stood still has sent none meanwhile, and reads what has come before it counts the next.
 *
 * Answers to requests that were sent by a connection come back by it (`onAnswer`).
 *
 * A peer that stops says as its last word which request it has read last. That holds for this very connection, so it is
 * told along with its end, or not at all.
 */

import { sometimes } from '../../base/rare.ts';
import { concatBytes } from '../../codec/bytes.ts';
import { FrameReader } from '../../codec/frame.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import type { Logger } from '../../io/logger.ts';
import type { Address, Connection, Network } from '../../io/network.ts';
import type { Random } from '../../io/random.ts';
import type { NodeId } from '../../raft/message.ts';
import { isResponse, type Response } from '../routing/run_frames.ts';
import type { SecretExchange } from '../security.ts';
import { FrameBatch } from './frame_batch.ts';
import type { LastRead } from './last_read.ts';
import { decodePeerFrame, encodePeerFrame, type Hello, type PeerFrame, PREAMBLE } from './peer_protocol.ts';
import { explainFailure } from './peer_watch.ts';

export interface PeerLinkOptions {
  readonly self: NodeId;
  readonly peer: NodeId;
  readonly address: Address;
  /** How this node greets. */
  readonly hello: Hello;
  /** Left out: no cluster secret is proved. */
  readonly newExchange?: (() => SecretExchange) | undefined;
  /** Of what the peer sends back; longer ones end the connection. */
  readonly frameBytesMax: number;
  /** How long a peer that is doubted may leave pings unanswered. */
  readonly doubtMs: number;
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The peer will never listen to this node, and says why. */
  readonly onRefused: (why: string) => void;
  /** Something has come from the peer. */
  readonly onHeard: () => void;
  /** It takes what is sent by this connection. */
  readonly onAnswered: () => void;
  /** It could not be dialled, has turned this node away for now, or the connection has ended; see `PeerWatch.onFailed`. */
  readonly onFailed: (why: string | null) => void;
  /** The answer to a request has come. Returns false when it is malformed: that ends the connection. */
  readonly onAnswer: (response: Response) => boolean;
  /** The link has opened: what was sent over an earlier connection may be lost. */
  readonly onUp: () => void;
  /**
   * The link was lost, or its buffer overflowed and was dropped.
   * @param lastRead Null: how far the peer has read is not known.
   */
  readonly onDown: (lastRead: LastRead | null) => void;
}

const PING_MS = 1000;
/** Unanswered pings after which the peer is taken for gone when the next one is due. */
const PINGS_MAX = 2;
/** A long answer may take longer than that to arrive: so much of it between two pings is an answer to them as well. */
const PROGRESS_BYTES = 64 * 1024;
const DIAL_MS = 3000;
const REDIAL_MIN_MS = 50;
const REDIAL_MAX_MS = 1000;

const PING = encodePeerFrame({ kind: 'ping' });

export class PeerLink {
  readonly #options: PeerLinkOptions;
  #connection: Connection | null = null;
  /** Of the connection. */
  #frames: FrameBatch | null = null;
  #isUp = false;
  #closed = false;
  #redialMs = REDIAL_MIN_MS;
  #timer: Timer | null = null;
  /** Pings since something came last. */
  #unanswered = 0;
  /** Of a frame that has not come whole, since then. */
  #partBytes = 0;
  #isDoubted = false;
  /** Of this connection: the peer has let this node in. */
  #isAnswered = false;
  /** What the peer understands, as it has said by this connection: see `PEER_REVISION`. */
  #revision = 0;
  /** The same by any connection; null: it has never said. */
  lastRevision: number | null = null;
  /** Null: the peer has proved the secret, or need not. */
  #exchange: SecretExchange | null = null;
  /** Why it ends, if that is known better than by its end. */
  #failure: string | null = null;
  #hurriedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: PeerLinkOptions) {
    this.#options = options;
  }

  get address(): Address {
    return this.#options.address;
  }

  get isUp(): boolean {
    return this.#isUp;
  }

  /** The peer has let this node in, and has not fallen silent. */
  get isAnswering(): boolean {
    return this.#isUp && this.#isAnswered;
  }

  /** See `FrameBatch.isCongested`. */
  get isCongested(): boolean {
    return this.#frames?.isCongested === true;
  }

  get revision(): number {
    return this.#revision;
  }

  start(): void {
    this.#dial();
  }

  /**
   * The peer is there: it has spoken to this node. A link that waits before it dials again need not, nor one whose dialling
   * has begun when nobody was there to answer. Not more than once a second: two that let each other in, and throw each
   * other out, would go on without a pause.
   */
  hurry(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#closed || this.#isUp || nowMs - this.#hurriedAtMs < REDIAL_MAX_MS) return;
    sometimes('a link dials since its peer has spoken');
    this.#hurriedAtMs = nowMs;
    const hanging = this.#connection;
    // What becomes of it is of no interest any more.
    this.#connection = null;
    hanging?.destroy();
    this.#dial();
  }

  /**
   * The peer may hang: another node leads where it did, and requests that it has been sent wait for an answer. Unless it
   * says something soon, it is taken for gone.
   */
  doubt(): void {
    if (!this.#isUp || this.#isDoubted) return;
    sometimes('a link doubts its peer');
    this.#isDoubted = true;
    this.#unanswered = 0;
    this.#ping();
  }

  /** Returns whether the frame was taken; false: certainly not sent. */
  send(frame: PeerFrame): boolean {
    if (!this.#isUp || this.#frames === null) return false;
    this.#frames.push(frame);
    return true;
  }

  /** Sends the gathered frames now instead of at the end of the turn. */
  flush(): void {
    this.#frames?.flush();
  }

  /** @param how `in-order`: what was sent, answers among it, still leaves. */
  close(how: 'in-order' | 'at-once'): void {
    if (how === 'in-order' && this.#isUp) this.#frames?.flush();
    this.#closed = true;
    this.#timer?.cancel();
    const connection = this.#connection;
    // Nothing that becomes of it is of interest any more.
    this.#connection = null;
    if (how === 'in-order' && this.#isUp) connection?.close();
    else connection?.destroy();
    this.#lost(null);
  }

  #dial(): void {
    if (this.#closed) return;
    const reader = new FrameReader(this.#options.frameBytesMax);
    const connection = this.#options.network.connect(this.#options.address, {
      onOpen: () => {
        if (connection === this.#connection) this.#onOpen();
      },
      onData: (bytes) => {
        if (connection === this.#connection) this.#onData(reader, bytes);
      },
      onEnd: () => connection.destroy(),
      onClose: (error) => {
        if (connection === this.#connection) this.#onClose(error);
      },
    });
    this.#connection = connection;
    this.#isAnswered = false;
    this.#revision = 0;
    this.#failure = null;
    this.#frames = new FrameBatch(this.#options.clock, connection, () => this.#drop(null));
    this.#setTimer(DIAL_MS, this.#giveUpDialling);
  }

  #onOpen(): void {
    this.#exchange = this.#options.newExchange?.() ?? null;
    if (this.#exchange === null) this.#greet(PREAMBLE);
    else
      this.#connection?.write(
        concatBytes([PREAMBLE, encodePeerFrame({ kind: 'challenge', nonce: this.#exchange.nonce })]),
      );
  }

  /** Nothing that the peer says counts before its proof. False: the connection is dropped. */
  #onExchange(exchange: SecretExchange, frame: PeerFrame): boolean {
    if (frame.kind === 'challenge' && exchange.otherNonce === null) {
      exchange.otherNonce = frame.nonce;
      this.#connection?.write(encodePeerFrame({ kind: 'proof', proof: exchange.proof }));
    } else if (frame.kind === 'proof' && exchange.accepts(frame.proof)) {
      this.#exchange = null;
      this.#greet();
    } else {
      this.#failure = 'it has another cluster secret, or none';
      this.#drop(null);
      return false;
    }
    return true;
  }

  #greet(...before: Uint8Array[]): void {
    const { self, peer } = this.#options;
    this.#isUp = true;
    this.#unanswered = 0;
    this.#partBytes = 0;
    this.#isDoubted = false;
    const hello = encodePeerFrame(this.#options.hello);
    // The answer to the ping tells that the peer takes this node.
    this.#connection?.write(concatBytes([...before, hello, PING]));
    this.#options.logger.log('debug', 'peer-link-up', { node: self, peer });
    this.#setTimer(PING_MS, this.#pingSoon);
    this.#options.onUp();
  }

  #onData(reader: FrameReader, bytes: Uint8Array): void {
    reader.push(bytes);
    this.#partBytes += bytes.length;
    if (this.#partBytes >= PROGRESS_BYTES) this.#onHeard();
    for (let frame = this.#next(reader); frame !== null; frame = this.#next(reader)) {
      if (this.#exchange !== null) {
        if (this.#onExchange(this.#exchange, frame)) continue;
        return;
      }
      this.#onHeard();
      if (frame.kind === 'turned-away') this.#failure = frame.why;
      else this.#onAnswered();
      if (frame.kind === 'refused') this.#options.onRefused(frame.why);
      else if (frame.kind === 'pong') {
        this.#revision = frame.revision;
        this.lastRevision = frame.revision;
      } else if (isResponse(frame) && !this.#options.onAnswer(frame)) {
        this.#drop(null);
        return;
      } else if (frame.kind === 'goodbye') {
        sometimes('a peer says goodbye');
        this.#drop(frame.lastRead);
        return;
      }
    }
  }

  /** Bytes alone prove nothing: when the length of a frame was damaged, all that comes behind it is taken for that frame. */
  #onHeard(): void {
    this.#unanswered = 0;
    this.#partBytes = 0;
    this.#isDoubted = false;
    this.#options.onHeard();
  }

  /** Null: nothing more has come whole, or what has come is damaged, and the connection dropped. */
  #next(reader: FrameReader): PeerFrame | null {
    try {
      const body = reader.next();
      return body === null ? null : decodePeerFrame(body);
    } catch {
      this.#drop(null);
      return null;
    }
  }

  /** The peer takes this node: a connection that it closes at once must not be retried in a hurry. */
  #onAnswered(): void {
    if (this.#isAnswered) return;
    this.#isAnswered = true;
    this.#redialMs = REDIAL_MIN_MS;
    this.#options.onAnswered();
  }

  #onClose(error: Error | null): void {
    this.#connection = null;
    const wasUp = this.#isUp;
    this.#lost(null);
    if (this.#closed) return;
    if (this.#failure !== null) this.#options.onFailed(this.#failure);
    else if (!wasUp) this.#options.onFailed(explainFailure(error));
    else this.#options.onFailed(this.#isAnswered ? 'the connection has ended, and is not made anew' : null);
    const delayMs = this.#redialMs + this.#options.random.below(this.#redialMs);
    this.#redialMs = Math.min(2 * this.#redialMs, REDIAL_MAX_MS);
    this.#setTimer(delayMs, () => this.#dial());
  }

  /** Ends a connection that is of no use any more; its `onClose` redials. */
  #drop(lastRead: LastRead | null): void {
    this.#connection?.destroy();
    this.#lost(lastRead);
  }

  #lost(lastRead: LastRead | null): void {
    this.#frames?.clear();
    if (!this.#isUp) return;
    this.#isUp = false;
    this.#options.logger.log('debug', 'peer-link-down', {
      node: this.#options.self,
      peer: this.#options.peer,
    });
    this.#options.onDown(lastRead);
  }

  readonly #giveUpDialling = (): void => {
    this.#afterReading(() => {
      if (!this.#isUp) this.#connection?.destroy();
    });
  };

  readonly #pingSoon = (): void => this.#afterReading(() => this.#ping());

  /**
   * Calls `task` behind whatever has come by this connection: after a sleep of the process timers are seen first, an answer
   * or a goodbye may have come long ago, and a write to a connection that has ended can cost what has not been read of it.
   */
  #afterReading(task: () => void): void {
    const connection = this.#connection;
    this.#options.clock.later(() => {
      if (connection === this.#connection) task();
    });
  }

  #ping(): void {
    if (!this.#isUp || this.#connection === null) return;
    if (this.#unanswered >= PINGS_MAX) {
      this.#failure = 'it takes connections, but does not answer: its process hangs, or is overloaded';
      this.#drop(null);
      return;
    }
    this.#unanswered++;
    this.#connection.write(PING);
    this.#setTimer(this.#isDoubted ? this.#options.doubtMs / PINGS_MAX : PING_MS, this.#pingSoon);
  }

  #setTimer(delayMs: number, task: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.after(delayMs, task);
  }
}
