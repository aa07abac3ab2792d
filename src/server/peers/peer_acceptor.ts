/**
 * An inbound connection from a peer: checks the hello, then delivers the peer's frames. Pongs, responses and the goodbye
 * return on this connection. All other frames go out on this node's own link to the peer.
 */

import { sometimes } from '../../base/rare.ts';
import type { Clock } from '../../io/clock.ts';
import type { Logger, LogLevel } from '../../io/logger.ts';
import type { Connection, ConnectionHandler } from '../../io/network.ts';
import type { NodeId } from '../../raft/message.ts';
import { type Dialled, type SecretExchange, STRANGER_BYTES_MAX } from '../options/security.ts';
import { FrameBatch } from './frame_batch.ts';
import type { Inquiry, InquiryAnswer } from './inquiry.ts';
import type { KeyExchange, Offer, Proved } from './key_exchange.ts';
import { ReadRequests } from './last_read.ts';
import {
  encodePeerFrame,
  type Hello,
  PEER_REVISION,
  type PeerFrame,
  PeerFrameReader,
  PREAMBLE,
  type RefusalReason,
} from './peer_protocol.ts';
import { decodeUpgradeReport, UPGRADE_REPORT, type UpgradeReport } from './upgrade_report.ts';

export interface Refusal {
  readonly why: string;
  /** How long the refusal lasts. Only `for-good` tells the peer to stop retrying. */
  readonly holds: 'for-good' | 'for-now' | 'for-a-moment';
  readonly reason?: RefusalReason;
}

/** Sends the response to a request. May be called at any later time. */
export type Answer = (response: PeerFrame) => void;

export type Greeting = PeerFrame & { readonly kind: 'hello' | 'inquiry' };

export interface PeerAcceptorOptions {
  readonly self: NodeId;
  /** Default: `PEER_REVISION`. */
  readonly revision?: number;
  /** Whether the hello is judged only together with the report that follows it. */
  readonly needsReport?: (hello: Hello) => boolean;
  /** Returns why the peer is refused, or null. */
  readonly refusalOf: (hello: Hello, proved: Proved, report: UpgradeReport | null) => Refusal | null;
  /** Returns undefined if this node has no cluster secret, or is not the one that was dialled. */
  readonly exchangeFor?: (dialled: Dialled) => SecretExchange | undefined;
  /** Returns why the peer's authentication is insufficient, or null. Checked before any field of the hello is trusted. */
  readonly denialOf: (secret: 'proved' | 'not-proved', greeting: 'hello' | 'inquiry') => string | null;
  /** Absent at a node that is not a member: it has no keys, and nothing to guard. */
  readonly trust?: {
    /** Returns null if the greeting is not meant for this node. */
    newExchange(greeting: Greeting): KeyExchange | null;
    /** Returns why the sender has not proved enough, or null. */
    distrustOf(greeting: Greeting, proved: Proved): Omit<Refusal, 'holds'> | null;
    /** The dialler has refused this node for lack of a proof. */
    onRefused(): void;
  };
  /** `reply` may be called at any later time. */
  readonly onInquiry?: (inquiry: Inquiry, reply: (answer: InquiryAnswer) => void) => void;
  readonly onDenied: (why: string) => void;
  readonly frameBytesMax: number;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called when a peer is refused temporarily (`for-now`). */
  readonly onTurnedAway: (hello: Hello, why: string) => void;
  /** The peer was admitted. */
  readonly onGreeted: (from: NodeId) => void;
  /** Bytes have arrived from an admitted peer. */
  readonly onHeard: (from: NodeId) => void;
  /** The owner handles errors, and closes the connection after a malformed message. */
  readonly onFrame: (from: NodeId, frame: PeerFrame, answer: Answer) => void;
  /** Sends a response on the outbound link, when this connection has ended. */
  readonly answerByLink: (to: NodeId, response: PeerFrame) => void;
  /** @param from The peer, or null if none was admitted. */
  readonly onClose: (connection: Connection, from: NodeId | null) => void;
}

/**
 * Bulk data can delay a ping for seconds. So this many received bytes also trigger a pong, at most once per `PROGRESS_MS`.
 */
const PROGRESS_BYTES = 64 * 1024;
const PROGRESS_MS = 100;

export class PeerAcceptor implements ConnectionHandler {
  readonly #options: PeerAcceptorOptions;
  readonly #connection: Connection;
  readonly #reader: PeerFrameReader;
  readonly #requests = new ReadRequests();
  readonly #answers: FrameBatch;
  readonly #pong: Uint8Array;
  #preambleSeen = 0;
  #from: NodeId | null = null;
  #isOpen = true;
  #secret: 'proved' | 'not-proved' = 'not-proved';
  #exchange: SecretExchange | undefined;
  #greeting: Greeting | null = null;
  /** Set while the dialler's proof of its key is awaited. */
  #keys: KeyExchange | null = null;
  /** Set while the dialler's report is awaited. */
  #hello: Hello | null = null;
  /** The offer whose key the dialler has proved. */
  #offer: Offer | null = null;
  #strangerBytes = 0;
  /** Bytes received since this node last sent an unrequested pong to show that it is reading, and that pong's time. */
  #progressBytes = 0;
  #progressAtMs = Number.NEGATIVE_INFINITY;

  constructor(connection: Connection, options: PeerAcceptorOptions) {
    this.#connection = connection;
    this.#options = options;
    this.#pong = encodePeerFrame({ kind: 'pong', revision: options.revision ?? PEER_REVISION });
    this.#reader = new PeerFrameReader(options.frameBytesMax);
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

  /** Ends the connection if the peer has proved too little for what this node now demands, or was removed. */
  reviewTrust(removalOf: (peer: NodeId) => Refusal | null): void {
    if (!this.#isOpen || this.#from === null || this.#greeting === null || !this.#isTrusted(this.#greeting))
      return;
    const removal = removalOf(this.#from);
    if (removal !== null) this.#turnAway(removal);
  }

  onEnd(): void {
    this.#connection.destroy();
  }

  /** Closes cleanly: stops reading, and tells the peer the last request read, so that it can safely resend later ones. */
  close(): void {
    // Send the `goodbye` frame only after the preamble, which shows that the other side is a peer.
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
    this.#connection.write(this.#pong);
  }

  /** A damaged or malformed frame ends the connection, because the bytes after it cannot be trusted. */
  #next(): PeerFrame | null {
    try {
      return this.#reader.next();
    } catch (error) {
      sometimes('a damaged frame ends a peer connection');
      this.#refuse(error instanceof Error ? error.message : String(error));
      return null;
    }
  }

  #onFrame(frame: PeerFrame): void {
    if (this.#from === null) {
      if (this.#hello !== null) this.#onReport(this.#hello, frame);
      else if (this.#keys !== null && this.#greeting !== null)
        this.#onKeyProof(this.#keys, this.#greeting, frame);
      else if (frame.kind === 'challenge' || frame.kind === 'proof') this.#onExchange(frame);
      else this.#greet(frame);
    } else if (frame.kind === 'ping') {
      this.#connection.write(this.#pong);
    } else if (frame.kind === 'batch' && !this.#requests.note(frame.group, frame.id)) {
      this.#refuse(`its request ${frame.id} of group ${frame.group} follows one of a higher id`);
    } else {
      this.#options.onFrame(this.#from, frame, this.#answer);
    }
  }

  readonly #answer: Answer = (response) => {
    if (this.#isOpen) this.#answers.push(response);
    else if (this.#from !== null) this.#options.answerByLink(this.#from, response);
  };

  #onExchange(frame: PeerFrame & { kind: 'challenge' | 'proof' }): void {
    const { exchangeFor, self } = this.#options;
    if (frame.kind === 'challenge') this.#exchange ??= exchangeFor?.(frame.to ?? self);
    const exchange = this.#exchange;
    if (frame.kind === 'challenge' && exchange?.otherNonce === null) {
      exchange.otherNonce = frame.nonce;
      this.#connection.write(encodePeerFrame({ kind: 'challenge', nonce: exchange.nonce }));
    } else if (frame.kind === 'proof' && exchange?.accepts(frame.proof) === true) {
      this.#secret = 'proved';
      this.#connection.write(encodePeerFrame({ kind: 'proof', proof: exchange.proof }));
    } else this.#deny('the two nodes do not have the same cluster secret');
  }

  #deny(why: string, reason?: RefusalReason): void {
    this.#options.onDenied(why);
    this.#turnAway({ why, ...(reason && { reason }) });
  }

  #turnAway({ why, reason }: Omit<Refusal, 'holds'>): void {
    this.#isOpen = false;
    this.#connection.write(encodePeerFrame({ kind: 'turned-away', why, ...(reason && { reason }) }));
    this.#connection.close();
  }

  #greet(frame: PeerFrame): void {
    if (frame.kind !== 'hello' && frame.kind !== 'inquiry') {
      this.#refuse('it did not greet');
      return;
    }
    const denial = this.#options.denialOf(this.#secret, frame.kind);
    if (denial !== null) {
      this.#deny(denial);
      return;
    }
    this.#greeting = frame;
    const keys = frame.offer && this.#options.trust?.newExchange(frame);
    const proof = frame.offer && keys?.answer(frame.offer);
    if (!keys || !proof) {
      this.#admit(frame);
      return;
    }
    this.#keys = keys;
    this.#connection.write(encodePeerFrame({ kind: 'key-proof', proof, offer: keys.offer }));
  }

  #onKeyProof(keys: KeyExchange, greeting: Greeting, frame: PeerFrame): void {
    // A dialler of the last release sends a ping with its hello.
    if (frame.kind === 'ping') return;
    this.#keys = null;
    if (frame.kind === 'key-proof' && keys.accepts(frame.proof)) {
      this.#offer = greeting.offer ?? null;
      this.#admit(greeting);
    } else if (frame.kind === 'turned-away') {
      this.#options.trust?.onRefused();
      this.#refuse(frame.why, 'debug');
    } else this.#deny('the dialling node does not own the key that it has shown');
  }

  get #proved(): Proved {
    return { isNode: this.#secret === 'proved' || this.#connection.tls?.isNode === true, offer: this.#offer };
  }

  /** Ends the connection if the peer is not trusted. */
  #isTrusted(greeting: Greeting): boolean {
    const distrust = this.#options.trust?.distrustOf(greeting, this.#proved) ?? null;
    if (distrust !== null) this.#deny(distrust.why, distrust.reason);
    return distrust === null;
  }

  #admit(greeting: Greeting): void {
    if (!this.#isTrusted(greeting)) return;
    if (greeting.kind === 'inquiry') this.#onInquiry(greeting.inquiry);
    else if (this.#options.needsReport?.(greeting) === true) this.#hello = greeting;
    else this.#onHello(greeting, null);
  }

  #onReport(hello: Hello, frame: PeerFrame): void {
    // A pong would tell the dialler that it is admitted.
    if (frame.kind === 'ping') return;
    const report = reportIn(frame);
    if (report === null) this.#refuse('its hello is not followed by its revisions');
    else this.#onHello(hello, report);
    if (!this.#isOpen) return;
    this.#connection.write(this.#pong);
    this.#onFrame(frame);
  }

  #onInquiry(inquiry: Inquiry): void {
    this.#isOpen = false;
    this.#options.onInquiry?.(inquiry, (answer) => {
      this.#connection.write(encodePeerFrame({ kind: 'inquiry-answer', answer }));
      this.#connection.close();
    });
  }

  #onHello(frame: Hello, report: UpgradeReport | null): void {
    const refusal = this.#options.refusalOf(frame, this.#proved, report);
    if (refusal === null) {
      this.#from = frame.from;
      this.#options.onGreeted(frame.from);
      return;
    }
    const { why, holds } = refusal;
    if (holds === 'for-a-moment') {
      // The peer's identity is still being saved. That happens once for each new peer, so log it only at debug level.
      this.#refuse(why, 'debug');
      return;
    }
    if (holds === 'for-now') {
      this.#options.onTurnedAway(frame, why);
      this.#turnAway(refusal);
      return;
    }
    this.#log(why);
    this.#isOpen = false;
    this.#connection.write(encodePeerFrame({ kind: 'refused', why }));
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

function reportIn(frame: PeerFrame): UpgradeReport | null {
  if (frame.kind !== 'snapshot' || frame.message[0] !== UPGRADE_REPORT) return null;
  try {
    return decodeUpgradeReport(frame.message);
  } catch {
    return null;
  }
}
