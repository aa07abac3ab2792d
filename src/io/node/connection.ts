/**
 * One TCP connection, plain or with TLS.
 *
 * Each socket event has one listener, so a packet allocates no closure. Plain bytes that need not queue bypass Node's
 * stream (`bare_socket.ts`). An accepted connection holds one short input and one short output until their phase (`turn.ts`).
 *
 * A clean close first sends the buffered bytes, for as long as that makes progress. It then keeps reading until the peer
 * closes too, because closing with unread bytes resets the connection and could lose the last bytes sent. A peer is dropped
 * if it reads nothing for `STALL_MS`, or has read everything and does not close within `LINGER_MS`. So is one that
 * keeps sending while many others do: discarding their input would hold the event loop for seconds.
 */

import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import { assert } from '../../base/assert.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { concatBytes } from '../../codec/bytes.ts';
import type { Connection, ConnectionHandler, TlsIdentity } from '../network.ts';
import { BareSocket } from './bare_socket.ts';
import { clearTimeout, setImmediate, setTimeout } from './timers.ts';
import type { NodeTls } from './tls.ts';
import { deliverLater, sendLater } from './turn.ts';

/** Bytes buffered in the process beyond which `write` returns false. */
export const HIGH_WATER_BYTES = 64 * 1024;
/** Idle time before TCP keep-alive probes start. */
export const KEEP_ALIVE_MS = 30_000;
/** Options for both dialled and accepted sockets. Node applies them once the connection is established. */
export const SOCKET_OPTIONS = {
  allowHalfOpen: true,
  highWaterMark: HIGH_WATER_BYTES,
  noDelay: true,
  keepAlive: true,
  keepAliveInitialDelay: KEEP_ALIVE_MS,
};
export const LINGER_MS = 1000;
export const STALL_MS = 30_000;
/** For all closing connections together. One alone reads at most 2 MiB in a turn of the event loop. */
export const DISCARDED_BYTES_PER_TURN = 16 * 1024 * 1024;

/** Longer input or output is enough work to pay for its own system call. */
const HELD_BYTES_MAX = 4096;

let discardedBytes = 0;

type State = 'open' | 'closing' | 'closed';

export class NodeConnection implements Connection {
  readonly remote: string;
  tls: TlsIdentity | undefined;
  isForeign = false;
  #socket: Socket;
  #bare: BareSocket | null = null;
  #handler: ConnectionHandler | null;
  #state: State = 'open';
  #error: Error | null = null;
  /** While closing: the timer that drops an unresponsive peer. */
  #timeout: NodeJS.Timeout | null = null;
  /** `bufferedBytes` when that timer was last started. */
  #bufferedBefore = 0;
  /** A dialled connection holds nothing: a leader's appends must be on their way before it applies and answers. */
  readonly #isAccepted: boolean;
  /** Read, and not delivered yet. */
  #input: Uint8Array | null = null;
  /** Written, and not sent yet. Like the kernel's buffer, it does not count in `bufferedBytes`. */
  #output: Uint8Array | null = null;

  /**
   * @param handler Null for an accepted connection, until `onConnection` has set it.
   * @param tls Inspects an accepted connection first, and wraps it if the client speaks TLS.
   */
  constructor(socket: Socket, remote: string, handler: ConnectionHandler | null, tls?: NodeTls) {
    this.#socket = socket;
    this.remote = remote;
    this.#handler = handler;
    this.#isAccepted = handler === null;
    // Listening on the TCP socket is enough: it also closes when the TLS socket around it does.
    socket.on('close', () => this.#onClose());
    if (tls === undefined) this.#attach(socket);
    else {
      socket.on('error', (error: Error) => this.#onError(error));
      tls.accept(socket, (accepted, identity) => {
        this.tls = identity;
        this.#attach(accepted);
      });
    }
  }

  #attach(socket: Socket): void {
    this.#socket = socket;
    if (socket.connecting || socket.pending)
      socket.on('encrypted' in socket ? 'secureConnect' : 'connect', () => {
        this.#bare = BareSocket.of(socket, this.#onData);
        this.#handlerIfOpen?.onOpen?.();
      });
    else this.#bare = BareSocket.of(socket, this.#onData);
    // Hand over a plain Uint8Array. A Buffer's `slice` does not copy, and its `subarray` is slow.
    socket.on('data', (bytes: Buffer) =>
      this.#onData(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length)),
    );
    socket.on('drain', () => this.#handlerIfOpen?.onDrain?.());
    // While closing, the socket closes by itself once both directions have ended.
    socket.on('end', () => {
      this.#deliverHeld();
      this.#handlerIfOpen?.onEnd?.();
    });
    socket.on('finish', () => this.#onFinish());
    socket.on('error', (error: Error) => this.#onError(error));
  }

  get handler(): ConnectionHandler {
    assert(this.#handler !== null, 'an accepted connection has a handler when onConnection returns');
    return this.#handler;
  }

  set handler(handler: ConnectionHandler) {
    this.#handler = handler;
  }

  get hasHandler(): boolean {
    return this.#handler !== null;
  }

  /** A listener on `::` reports an IPv4 address in its IPv6 form, which an IPv4 client cannot dial. */
  get localHost(): string | undefined {
    return this.#socket.localAddress?.replace(/^::ffff:(?=\d+\.)/, '');
  }

  get bufferedBytes(): number {
    return this.#socket.writableLength;
  }

  /** Node joins all queued writes into one. Only its handle shows their progress, which its own timeouts read there too. */
  get sentBytes(): number {
    const { _handle } = this.#socket as { _handle?: { bytesWritten?: number; writeQueueSize?: number } };
    return (this.#bare?.writtenBytes ?? 0) + (_handle?.bytesWritten ?? 0) - (_handle?.writeQueueSize ?? 0);
  }

  write(bytes: Uint8Array): boolean {
    if (this.#state !== 'open' || bytes.length === 0) return true;
    this.#sendHeld();
    const mayHold = this.#isAccepted && bytes.length <= HELD_BYTES_MAX && this.bufferedBytes === 0;
    if (!mayHold || !sendLater(this.#sendHeld)) return this.#send(bytes);
    this.#output = bytes;
    return true;
  }

  readonly #sendHeld = (): void => {
    const bytes = this.#output;
    this.#output = null;
    if (bytes !== null) this.#send(bytes);
  };

  #send(bytes: Uint8Array): boolean {
    if (this.#bare !== null && bytes.length < HIGH_WATER_BYTES && this.bufferedBytes === 0) {
      const written = this.#bare.tryWrite(bytes);
      return written === bytes.length || this.#socket.write(bytes.subarray(written));
    }
    // Copy a small view that has to queue. It would keep its whole buffer alive, and `bufferedBytes` would not count that
    // memory.
    const wouldPin = this.bufferedBytes > 0 && bytes.buffer.byteLength > 2 * bytes.length;
    return this.#socket.write(wouldPin ? new Uint8Array(bytes) : bytes);
  }

  pause(): void {
    if (this.#state !== 'open') return;
    // A bare socket's own `pause` stops reading at once, and would not notice that the peer has left.
    Readable.prototype.pause.call(this.#socket);
    if (this.#input !== null) this.#socket.unshift(this.#input);
    this.#input = null;
  }

  resume(): void {
    if (this.#state === 'open') this.#socket.resume();
  }

  close(): void {
    if (this.#state !== 'open') return;
    this.#sendHeld();
    this.#state = 'closing';
    this.#bufferedBefore = this.bufferedBytes;
    this.#timeout = setTimeout(dropIfStalled, STALL_MS, this);
    this.#socket.resume();
    this.#socket.end();
  }

  destroy(): void {
    if (this.#state === 'closed') return;
    // A short last word, such as a refusal, reaches the kernel as it would outside the phases.
    this.#sendHeld();
    this.#state = 'closed';
    this.#socket.destroy();
  }

  /** Called every `STALL_MS` while closing, until everything has been sent. */
  onCloseTimeout(): void {
    const { bufferedBytes } = this;
    if (bufferedBytes > 0 && bufferedBytes < this.#bufferedBefore) {
      this.#bufferedBefore = bufferedBytes;
      this.#timeout = setTimeout(dropIfStalled, STALL_MS, this);
    } else {
      this.destroy();
    }
  }

  get #handlerIfOpen(): ConnectionHandler | null {
    return this.#state === 'open' ? this.handler : null;
  }

  readonly #onData = (bytes: Uint8Array): void => {
    const held = this.#input;
    if (held === null && this.#isAccepted && bytes.length <= HELD_BYTES_MAX) {
      this.#input = bytes;
      deliverLater(this.#deliverHeld);
      return;
    }
    this.#input = null;
    // One call, because the handler may pause after the first part.
    this.#deliver(held === null ? bytes : concatBytes([held, bytes]));
  };

  readonly #deliverHeld = (): void => {
    const bytes = this.#input;
    this.#input = null;
    if (bytes !== null) this.#deliver(bytes);
  };

  #deliver(bytes: Uint8Array): void {
    if (this.#state === 'open') this.handler.onData(bytes);
    else if (countDiscarded(bytes.length) > DISCARDED_BYTES_PER_TURN && this.bufferedBytes === 0)
      this.destroy();
  }

  #onFinish(): void {
    if (this.#state !== 'closing') return;
    if (this.#timeout !== null) clearTimeout(this.#timeout);
    this.#timeout = setTimeout(dropIfStalled, LINGER_MS, this);
  }

  #onError(error: Error): void {
    this.#error ??= error;
    // Node leaves the socket open after some errors of TLS.
    this.#socket.destroy();
  }

  #onClose(): void {
    this.#deliverHeld();
    const isOurs = this.#state === 'closed';
    this.#state = 'closed';
    if (this.#timeout !== null) clearTimeout(this.#timeout);
    // A connection that was never accepted has no handler.
    this.#handler?.onClose(isOurs || this.#error === null ? null : this.#describe(this.#error));
  }

  #describe(error: Error): Error {
    const { code = 'UNKNOWN', message } = error as NodeJS.ErrnoException;
    return new EnvelopeError(code, `connection with ${this.remote}: ${message === '' ? code : message}`);
  }
}

/** Returns the bytes of this turn. */
function countDiscarded(bytes: number): number {
  if (discardedBytes === 0)
    setImmediate(() => {
      discardedBytes = 0;
    });
  discardedBytes += bytes;
  return discardedBytes;
}

function dropIfStalled(connection: NodeConnection): void {
  connection.onCloseTimeout();
}
