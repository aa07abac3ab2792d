/**
 * One connection to a node: the handshake, request ids, batched writes and pings. It never reconnects.
 *
 * Silence is counted in ticks, not read from the clock. After the process was blocked, timers run before the sockets are
 * read, and the clock would condemn a healthy connection.
 */

import { type Address, formatAddress } from '../../../base/address.ts';
import { EnvelopeError, toError } from '../../../base/errors.ts';
import { PendingMap } from '../../../base/pending_map.ts';
import { witness } from '../../../base/witness.ts';
import { joinInSlab } from '../../../codec/slab.ts';
import type { Connection } from '../../../io/network.ts';
import type { Response, ShardMap, Welcome } from '../../../wire/envelopedb_pb.ts';
import {
  Feature,
  FrameReader,
  LENGTH_BYTES,
  PREAMBLE,
  PROTOCOL_VERSION,
  RESPONSE_BYTES_MAX,
} from '../../../wire/frame_reader.ts';
import { decodeResponse, encodeRequest, type RequestInit } from '../../../wire/messages.ts';
import { type Failure, failureOf } from '../driver_error.ts';
import type { AnswerBody, SentRequest } from './requests.ts';
import { type DriverSeams, TICK_MS } from './seams.ts';

export const LIBRARY = { libraryName: 'envelopedb-js', libraryVersion: '2.0.0' };

const PING_MS = 1000;
const SILENCE_MS_MAX = 3000;
/** A proxy with calls in flight pings at each tick, and takes them elsewhere after this silence. The connection stays. */
const SUSPECT_MS = 750;
/** A node hashes a password slowly on purpose. */
const LOGIN_MS_MAX = 10_000;
/** A batch of this size is written at once, so the node works on it while the next is gathered. */
const BATCH_BYTES = 32 * 1024;
/** A longer frame is written by itself: copying it costs more than a system call. */
const JOINED_BYTES_MAX = 8 * 1024;
/** Ids stay small integers for V8. */
const ID_MAX = 2 ** 30 - 1;
/** OpenSSL's codes for a certificate that either side refuses. */
const BAD_CERTIFICATE = /CERT|SIGNATURE|_CA$/;

export interface Login {
  readonly user: string;
  readonly password: Uint8Array | undefined;
  readonly clientName: string;
  /** The connection carries the commands of other clients, so its certificate names no user. */
  readonly relays?: true;
}

/** Receives the responses with one id. */
export interface Receiver {
  onResponse(body: AnswerBody): void;
  onConnectionLost(failure: Failure): void;
}

export interface ChannelFailure extends Failure {
  /** Dialling again will not help: the login, the certificate or the protocol is wrong. */
  readonly isRefusal: boolean;
}

export interface ChannelOwner {
  onWelcome(welcome: Pick<Welcome, 'nodeId' | 'identity' | 'shardMap'>): void;
  onShardMap(map: ShardMap): void;
  /** Called once, before the receivers learn of it. */
  onClosed(failure: ChannelFailure): void;
}

/** What the engine needs of a connection. `session_channel.ts` has one that speaks RESP. */
export type Channel = Pick<FrameChannel, keyof FrameChannel>;
export type Dial = (address: Address, owner: ChannelOwner) => Channel;

export class FrameChannel {
  /** 0 until the node has sent `Welcome`. */
  nodeId = 0;
  readonly #name: string;
  readonly #seams: DriverSeams;
  readonly #owner: ChannelOwner;
  readonly #connection: Connection;
  readonly #reader = new FrameReader();
  readonly #receivers = new PendingMap<Receiver>();
  #state: 'opening' | 'open' | 'closed' = 'opening';
  #requestBytesMax = 0;
  #lastId = 0;
  /** The frames of this turn of the event loop. */
  #batch: Uint8Array[] = [];
  #batchBytes = 0;
  #silentMs = 0;
  #silenceMsMax: number;
  readonly #relays: boolean;
  /** The silence since the first of those pings. */
  #unansweredMs = 0;

  constructor(address: Address, login: Login, seams: DriverSeams, owner: ChannelOwner) {
    this.#name = formatAddress(address);
    this.#seams = seams;
    this.#owner = owner;
    this.#silenceMsMax = login.password === undefined ? SILENCE_MS_MAX : LOGIN_MS_MAX;
    const { relays, ...credentials } = login;
    this.#relays = relays === true;
    const features = relays
      ? [Feature.ShardMap, Feature.Relay, Feature.RelayPieces, Feature.RelayWritePieces]
      : [Feature.ShardMap];
    const hello = { ...credentials, ...LIBRARY, version: PROTOCOL_VERSION, features };
    const frame = encodeRequest({ id: this.nextId(), body: { case: 'hello', value: hello } });
    this.#connection = seams.network.connect(address, {
      onData: (bytes) => this.#onData(bytes),
      onEnd: () => this.#onSocketClosed(null),
      onClose: (error) => this.#onSocketClosed(error),
    });
    this.#connection.write(joinInSlab([PREAMBLE, frame]));
  }

  /** The node may be frozen or cut off. */
  get isSuspect(): boolean {
    return this.#unansweredMs >= SUSPECT_MS;
  }

  nextId(): number {
    do this.#lastId = (this.#lastId % ID_MAX) + 1;
    while (this.#receivers.has(this.#lastId));
    return this.#lastId;
  }

  /** The receiver keeps the id until `release` or `cancel`. @returns why the request cannot be sent, or null. */
  send(request: SentRequest, receiver: Receiver): Failure | null {
    let frame: Uint8Array;
    try {
      frame = encodeRequest(request as RequestInit);
    } catch (error) {
      return { code: 'INVALID', message: toError(error).message };
    }
    const bytes = frame.length - LENGTH_BYTES;
    if (bytes > this.#requestBytesMax) {
      const message = `the request has ${bytes} bytes, but the node takes at most ${this.#requestBytesMax}`;
      return { code: 'INVALID', message };
    }
    this.#receivers.set(request.id, receiver);
    witness?.onCallSent(this.#connection, request.id, request.body.value);
    this.#write(frame);
    return null;
  }

  release(id: number): void {
    this.#receivers.delete(id);
  }

  cancel(id: number): void {
    this.release(id);
    this.#write(encodeRequest({ id, body: { case: 'cancel', value: {} } }));
  }

  credit(id: number): void {
    this.#write(encodeRequest({ id, body: { case: 'credit', value: { responses: 1 } } }));
  }

  onTick(): void {
    this.#silentMs += TICK_MS;
    const isAwaited = this.#relays && this.#receivers.size > 0;
    if (isAwaited || this.#unansweredMs > 0) this.#unansweredMs += TICK_MS;
    if (this.#silentMs > this.#silenceMsMax) {
      this.#drop(`${this.#name} sent nothing for ${this.#silenceMsMax} ms`);
    } else if (this.#state === 'open' && (isAwaited || this.#silentMs % PING_MS === 0)) {
      this.#write(encodeRequest({ id: this.nextId(), body: { case: 'ping', value: {} } }));
    }
  }

  close(failure: ChannelFailure): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#connection.destroy();
    this.#reader.clear();
    this.#owner.onClosed(failure);
    for (const receiver of this.#receivers.values()) receiver.onConnectionLost(failure);
    this.#receivers.clear();
  }

  #write(frame: Uint8Array): void {
    if (this.#state !== 'open') return;
    const isLong = frame.length > JOINED_BYTES_MAX;
    if (isLong) this.#flush();
    this.#batch.push(frame);
    this.#batchBytes += frame.length;
    if (isLong || this.#batchBytes >= BATCH_BYTES) this.#flush();
    else if (this.#batch.length === 1) this.#seams.clock.later(this.#flush);
  }

  readonly #flush = (): void => {
    if (this.#batch.length === 0) return;
    if (this.#state === 'open') this.#connection.write(joinInSlab(this.#batch));
    this.#batch = [];
    this.#batchBytes = 0;
  };

  #onData(bytes: Uint8Array): void {
    if (this.#state === 'open') this.#silentMs = 0;
    this.#unansweredMs = 0;
    this.#reader.push(bytes);
    while (this.#state !== 'closed') {
      const message = this.#reader.next(RESPONSE_BYTES_MAX);
      if (message === null) return;
      if (message === 'bad-preamble') this.#refuse('is not EnvelopeDB, or needs TLS');
      else if (message === 'too-long') this.#refuse(`sent a frame of more than ${RESPONSE_BYTES_MAX} bytes`);
      else this.#onMessage(message);
    }
  }

  #onMessage(message: Uint8Array): void {
    let response: Response;
    try {
      response = decodeResponse(message);
    } catch {
      this.#refuse('sent a malformed response');
      return;
    }
    const { id, body } = response;
    if (id !== 0 && this.#state === 'open') this.#receivers.get(id)?.onResponse(body);
    else if (body.case === 'error') {
      const { code, message } = failureOf(body.value);
      const isRefusal = code === 'UNAUTHENTICATED' || code === 'PROTOCOL';
      this.close({
        code: body.value.retryable ? 'CONNECTION' : code,
        message: `${this.#name}: ${message}`,
        isRefusal,
      });
    } else if (id !== 0) this.#onHelloAnswered(body);
    else if (body.case === 'shardMap') this.#owner.onShardMap(body.value);
  }

  #onHelloAnswered(body: Response['body']): void {
    if (body.case !== 'welcome' || body.value.version !== PROTOCOL_VERSION) {
      this.#refuse(`does not speak version ${PROTOCOL_VERSION} of the protocol`);
      return;
    }
    this.#state = 'open';
    this.nodeId = body.value.nodeId;
    this.#requestBytesMax = body.value.requestBytesMax;
    this.#silentMs = 0;
    this.#silenceMsMax = SILENCE_MS_MAX;
    this.#owner.onWelcome(body.value);
  }

  #onSocketClosed(error: Error | null): void {
    const message = error?.message ?? `${this.#name} closed the connection`;
    const isRefusal = error instanceof EnvelopeError && BAD_CERTIFICATE.test(error.code);
    this.close({ code: 'CONNECTION', message, isRefusal });
  }

  #drop(message: string): void {
    this.close({ code: 'CONNECTION', message, isRefusal: false });
  }

  #refuse(problem: string): void {
    this.close({ code: 'PROTOCOL', message: `${this.#name} ${problem}`, isRefusal: true });
  }
}
