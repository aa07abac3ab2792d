/**
 * The outbound connection to one peer: dials, sends the hello, batches frames, and redials with back-off. Frames for a
 * disconnected peer are dropped: Raft repeats its messages, and a forwarded request must fail rather than arrive late.
 *
 * A link is up only after the peer has answered the hello with its own key, so that a stranger at the peer's address gets no frame.
 *
 * The link drops a connection after `PINGS_MAX` unanswered pings, because a half-open connection would swallow frames for
 * minutes. It counts pings instead of time, so a pause of this process does not count against the peer.
 *
 * Responses to forwarded requests return on the same connection (`onAnswer`). So does the goodbye of a peer that shuts down.
 * The goodbye is valid only for that connection, so `onDown` reports both together.
 */

import { OLDEST_PEER_REVISION } from '../../base/peer_revision.ts';
import { sometimes } from '../../base/rare.ts';
import { concatBytes } from '../../codec/bytes.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import type { Logger } from '../../io/logger.ts';
import type { Address, Connection, Network } from '../../io/network.ts';
import type { Random } from '../../io/random.ts';
import type { NodeId } from '../../raft/message.ts';
import { DIALLED_HAS_NO_PROOF, type SecretExchange } from '../options/security.ts';
import { FrameBatch } from './frame_batch.ts';
import type { KeyExchange, Offer } from './key_exchange.ts';
import type { LastRead } from './last_read.ts';
import {
  encodePeerFrame,
  type Hello,
  type PeerFrame,
  PeerFrameReader,
  PREAMBLE,
  type RefusalReason,
  type Response,
  type Tally,
} from './peer_protocol.ts';
import { explainFailure } from './peer_watch.ts';

export interface PeerLinkOptions {
  readonly self: NodeId;
  readonly peer: NodeId;
  readonly address: Address;
  readonly hello: Hello;
  /** Absent if this node does not prove a cluster secret. */
  readonly newExchange?: (() => SecretExchange) | undefined;
  readonly trust: {
    newExchange(): KeyExchange;
    /** @param offer The one whose key the peer has proved, or null. */
    trusts(offer: Offer | null): boolean;
    onRefused(reason: RefusalReason): void;
  };
  /** A longer frame from the peer ends the connection. */
  readonly frameBytesMax: number;
  /** How long a peer may leave pings unanswered once `doubt` was called because it may hang. */
  readonly doubtMs: number;
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The peer refuses this node permanently. */
  readonly onRefused: (why: string) => void;
  /** Data has arrived from the peer. */
  readonly onHeard: () => void;
  /** The peer has admitted this connection. */
  readonly onAnswered: () => void;
  /** Dialling failed, the peer refused this node for now, or the connection ended; see `PeerWatch.onFailed`. */
  readonly onFailed: (why: string | null) => void;
  /** Delivers a response. Returns false if it is malformed, which ends the connection. */
  readonly onAnswer: (response: Response | Tally) => boolean;
  /** A new connection is open. Frames sent on an earlier one may be lost. */
  readonly onUp: () => void;
  /**
   * The connection was lost, or dropped because its buffer overflowed.
   * @param lastRead The last requests that the peer read, if it reported them while shutting down. Otherwise null.
   */
  readonly onDown: (lastRead: LastRead | null) => void;
  /** `revision` or `lastRevision` has changed. */
  readonly onRevision?: () => void;
  /** Returns why a peer of this revision is refused, or null. */
  readonly revisionRefusal?: (revision: number) => string | null;
  /** Whether a peer of this revision must first be admitted on its own link: see `Peers.needsReport`. */
  readonly needsReport?: (revision: number) => boolean;
}

const PING_MS = 1000;
/** The connection is dropped when a ping is due and this many are unanswered. */
const PINGS_MAX = 2;
/** A long response can delay pongs, so receiving this many bytes also counts as a pong. */
const PROGRESS_BYTES = 64 * 1024;
const DIAL_MS = 3000;
const REDIAL_MIN_MS = 50;
const REDIAL_MAX_MS = 1000;

const HANGS = 'it takes connections, but does not answer: its process hangs, or is overloaded';

const PING = encodePeerFrame({ kind: 'ping' });

export class PeerLink {
  readonly #options: PeerLinkOptions;
  #connection: Connection | null = null;
  #frames: FrameBatch | null = null;
  #isUp = false;
  #closed = false;
  #redialMs = REDIAL_MIN_MS;
  #timer: Timer | null = null;
  /** Pings sent since the peer was last heard. */
  #unanswered = 0;
  /** Bytes of an incomplete frame received since the peer was last heard. */
  #partBytes = 0;
  #isDoubted = false;
  /** The peer has admitted the current connection. */
  #isAnswered = false;
  /** The revision that the peer announced on the current connection, or the oldest until then. */
  revision = OLDEST_PEER_REVISION;
  /** The last revision that the peer announced on any connection, or null. */
  lastRevision: number | null = null;
  /** The challenge-response in progress. Null once the peer has proved that it knows the cluster secret, or need not. */
  #exchange: SecretExchange | null = null;
  /** Set from the hello to the peer's first answer. */
  #keys: KeyExchange | null = null;
  /** The offer whose key the peer has proved on the current connection. */
  #proved: Offer | null = null;
  /** The reason for ending the connection, if a specific one is known. */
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

  /** The peer has admitted this node and still responds. */
  get isAnswering(): boolean {
    return this.#isUp && this.#isAnswered;
  }

  /** See `FrameBatch.isCongested`. */
  get isCongested(): boolean {
    return this.#frames?.isCongested === true;
  }

  start(): void {
    this.#dial();
  }

  /**
   * Redials now, because the peer has just connected to this node and so is alive. This resets the back-off and abandons a
   * pending dial. It happens at most once a second, or two nodes that admit and then drop each other would loop without
   * pause.
   */
  hurry(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#closed || this.#isUp || this.#keys !== null || nowMs - this.#hurriedAtMs < REDIAL_MAX_MS)
      return;
    sometimes('a link redials at once because its peer has connected');
    this.#hurriedAtMs = nowMs;
    // A peer refuses the first connection from a node that it has never met.
    this.#redialMs = REDIAL_MIN_MS;
    const hanging = this.#connection;
    // Ignore further events of the old connection.
    this.#connection = null;
    hanging?.destroy();
    this.#dial();
  }

  /** Probes a deposed leader that still owes responses, since it may hang. Drops the connection unless it answers soon. */
  doubt(): void {
    if (!this.#isUp || this.#isDoubted) return;
    sometimes('a link doubts its peer');
    this.#isDoubted = true;
    this.#unanswered = 0;
    this.#ping();
  }

  /** Drops the connection if the peer has proved too little for what this node now demands. */
  reviewTrust(): void {
    if (this.#isUp) this.#isTrusted();
  }

  /** Returns false if the frame was certainly not sent. */
  send(frame: PeerFrame): boolean {
    if (!this.#isUp || this.#frames === null) return false;
    this.#frames.push(frame);
    return true;
  }

  /** Sends the batched frames now instead of at the end of the turn. */
  flush(): void {
    this.#frames?.flush();
  }

  /** @param how `in-order` sends the pending frames before closing; `at-once` discards them. */
  close(how: 'in-order' | 'at-once'): void {
    if (how === 'in-order' && this.#isUp) this.#frames?.flush();
    this.#closed = true;
    this.#timer?.cancel();
    const connection = this.#connection;
    // Ignore further events of this connection.
    this.#connection = null;
    if (how === 'in-order' && this.#isUp) connection?.close();
    else connection?.destroy();
    this.#lost(null);
  }

  #dial(): void {
    if (this.#closed) return;
    const reader = new PeerFrameReader(this.#options.frameBytesMax);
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
    this.revision = OLDEST_PEER_REVISION;
    this.#proved = null;
    this.#failure = null;
    this.#frames = new FrameBatch(this.#options.clock, connection, () => this.#drop(null));
    this.#setTimer(DIAL_MS, this.#giveUpDialling);
  }

  #onOpen(): void {
    this.#exchange = this.#options.newExchange?.() ?? null;
    if (this.#exchange === null) this.#greet(PREAMBLE);
    else
      this.#connection?.write(
        concatBytes([
          PREAMBLE,
          encodePeerFrame({ kind: 'challenge', nonce: this.#exchange.nonce, to: this.#options.peer }),
        ]),
      );
  }

  /** Handles an authentication frame: first the peer's challenge, then its proof. Returns false if that failed. */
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
    const { hello, trust } = this.#options;
    this.#keys = trust.newExchange();
    this.#connection?.write(concatBytes([...before, encodePeerFrame({ ...hello, offer: this.#keys.offer })]));
    this.#setTimer(DIAL_MS, this.#giveUpDialling);
  }

  /** Handles the answer to the hello, which must be the peer's key. Returns false if the connection has ended. */
  #onFirstAnswer(keys: KeyExchange, frame: PeerFrame): boolean {
    const offer = frame.kind === 'key-proof' ? frame.offer : undefined;
    const proof = offer === undefined ? null : keys.answer(offer);
    if (frame.kind === 'key-proof' && keys.accepts(frame.proof)) this.#proved = offer ?? null;
    if (!this.#isTrusted()) return false;
    if (proof === null) {
      this.#drop(null);
      return false;
    }
    // The pong will confirm that the peer has admitted this node.
    this.#connection?.write(concatBytes([encodePeerFrame({ kind: 'key-proof', proof }), PING]));
    this.#goUp();
    return true;
  }

  /** Ends the connection if the peer is not trusted, and tells it why. */
  #isTrusted(): boolean {
    if (this.#options.trust.trusts(this.#proved)) return true;
    const connection = this.#connection;
    this.#failure = DIALLED_HAS_NO_PROOF;
    connection?.write(
      encodePeerFrame({ kind: 'turned-away', why: DIALLED_HAS_NO_PROOF, reason: 'no-proof' }),
    );
    // Further events of this connection are ignored, so a stranger cannot hold the link by keeping its end open.
    this.#onClose(null);
    connection?.close();
    return false;
  }

  #goUp(): void {
    this.#keys = null;
    const { self, peer } = this.#options;
    this.#isUp = true;
    this.#unanswered = 0;
    this.#partBytes = 0;
    this.#isDoubted = false;
    this.#options.logger.log('debug', 'peer-link-up', { node: self, peer });
    this.#setTimer(PING_MS, this.#pingSoon);
    this.#options.onUp();
  }

  #onData(reader: PeerFrameReader, bytes: Uint8Array): void {
    reader.push(bytes);
    this.#partBytes += bytes.length;
    if (this.#partBytes >= PROGRESS_BYTES) this.#onHeard();
    for (let frame = this.#next(reader); frame !== null; frame = this.#next(reader)) {
      if (this.#exchange !== null) {
        if (this.#onExchange(this.#exchange, frame)) continue;
        return;
      }
      if (this.#keys !== null && frame.kind !== 'turned-away' && !this.#onFirstAnswer(this.#keys, frame))
        return;
      this.#onHeard();
      if (frame.kind === 'key-proof') continue;
      // Only a trusted peer is believed that this node was removed.
      if (
        frame.kind === 'turned-away' &&
        frame.reason !== undefined &&
        (this.#isUp || frame.reason === 'no-proof')
      )
        this.#options.trust.onRefused(frame.reason);
      if (frame.kind === 'pong' && !this.#accepts(frame.revision)) return;
      if (frame.kind === 'turned-away') this.#failure = frame.why;
      else this.#onAnswered();
      if (frame.kind === 'refused') this.#options.onRefused(frame.why);
      else if (frame.kind === 'pong') {
        if (this.revision === frame.revision && this.lastRevision === frame.revision) continue;
        this.revision = frame.revision;
        this.lastRevision = frame.revision;
        this.#options.onRevision?.();
      } else if ((frame.kind === 'outcome' || frame.kind === 'tally') && !this.#options.onAnswer(frame)) {
        this.#drop(null);
        return;
      } else if (frame.kind === 'goodbye') {
        sometimes('a peer says goodbye');
        this.#drop(frame.lastRead);
        return;
      }
    }
  }

  /** Drops the connection if the peer is too old, or may be. */
  #accepts(revision: number): boolean {
    const { revisionRefusal, needsReport } = this.#options;
    const why = revisionRefusal?.(revision) ?? null;
    if (why === null && needsReport?.(revision) !== true) return true;
    this.lastRevision = revision;
    this.#failure = why;
    this.#drop(null);
    return false;
  }

  /** The peer is alive. A few bytes do not show that: after a corrupt length, all pongs look like part of one frame. */
  #onHeard(): void {
    this.#unanswered = 0;
    this.#partBytes = 0;
    this.#isDoubted = false;
    this.#options.onHeard();
  }

  /** Returns null if no frame is complete. A damaged frame drops the connection. */
  #next(reader: PeerFrameReader): PeerFrame | null {
    try {
      return reader.next();
    } catch {
      this.#drop(null);
      return null;
    }
  }

  /** Opening a connection does not reset the back-off, or a peer that closes every connection would be redialled rapidly. */
  #onAnswered(): void {
    if (this.#isAnswered) return;
    this.#isAnswered = true;
    this.#redialMs = REDIAL_MIN_MS;
    this.#options.onAnswered();
  }

  #onClose(error: Error | null): void {
    this.#connection = null;
    const hasGreeted = this.#isUp || this.#keys !== null;
    this.#keys = null;
    this.#lost(null);
    if (this.#closed) return;
    if (this.#failure !== null) this.#options.onFailed(this.#failure);
    else if (!hasGreeted) this.#options.onFailed(explainFailure(error));
    else this.#options.onFailed(this.#isAnswered ? 'the connection has ended, and is not made anew' : null);
    const delayMs = this.#redialMs + this.#options.random.below(this.#redialMs);
    this.#redialMs = Math.min(2 * this.#redialMs, REDIAL_MAX_MS);
    this.#setTimer(delayMs, () => this.#dial());
  }

  /** Destroys the connection. Its `onClose` then redials. */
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
      if (this.#isUp) return;
      if (this.#keys !== null) this.#failure ??= HANGS;
      this.#connection?.destroy();
    });
  };

  readonly #pingSoon = (): void => this.#afterReading(() => this.#ping());

  /**
   * Runs `task` after pending input has been read. After a process pause timers fire first, although a pong or a goodbye may
   * be waiting. A write to a closed connection could discard that unread input.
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
      this.#failure = HANGS;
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
