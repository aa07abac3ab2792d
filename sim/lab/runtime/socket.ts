/** `net.Socket` over the simulated network. `test/sim/lab/behaviour` holds it to the events of Node's own. */
import { type AddressInfo, isIP } from 'node:net';
import { addAbortSignal, Duplex, type DuplexOptions } from 'node:stream';
import type { Timer } from '../../../src/io/clock.ts';
import type { ConnectionHandler } from '../../../src/io/network.ts';
import type { Endpoint } from '../../env/network/endpoint.ts';
import { PROXY_PORT } from '../cluster.ts';
import { CLUSTER } from '../names.ts';
import { PORT } from '../node_settings.ts';
import { lookUp } from './dns.ts';
import type { EventLoop } from './event_loop.ts';
import { type Callback, codedError, systemError } from './overlay.ts';

type Done = (error?: Error | null) => void;

/** The options that a socket's constructor, `connect` and `listen` take. */
export interface SocketOptions extends Pick<DuplexOptions, 'allowHalfOpen' | 'highWaterMark' | 'signal'> {
  readonly port?: unknown;
  readonly host?: string | undefined;
  readonly path?: unknown;
  readonly fd?: unknown;
  readonly onread?:
    | {
        readonly buffer: Uint8Array | (() => Uint8Array);
        readonly callback: (length: number, buffer: Uint8Array) => unknown;
      }
    | undefined;
  readonly timeout?: number;
  readonly keepAlive?: boolean;
  readonly keepAliveInitialDelay?: number;
}

/** Linux waits this long before the first probe, unless the socket names a delay. */
const KEEP_ALIVE_MS = 7_200_000;

/** Reads the arguments of `connect` and `listen`. */
export function optionsIn(args: readonly unknown[]): [SocketOptions, Callback | undefined] {
  const [first, host] = args;
  const done = args.findLast((arg): arg is Callback => typeof arg === 'function');
  if (typeof first === 'object' && first !== null) return [first, done];
  if (typeof first === 'string' && Number.isNaN(Number(first))) return [{ path: first }, done];
  return [
    { port: first === done ? undefined : first, host: typeof host === 'string' ? host : undefined },
    done,
  ];
}

export function portOf(given: unknown): number {
  const port = Number(given);
  if (Number.isInteger(port) && port >= 0 && port < 65_536) return port;
  throw Object.assign(new RangeError(`Port should be >= 0 and < 65536. Received ${given}.`), {
    code: 'ERR_SOCKET_BAD_PORT',
  });
}

export class SimSocket extends Duplex {
  connecting = false;
  bytesRead = 0;
  bytesWritten = 0;
  timeout: number | undefined;
  localAddress: string | undefined;
  localPort: number | undefined;
  remoteAddress: string | undefined;
  remotePort: number | undefined;
  remoteFamily: string | undefined;

  readonly #loop: EventLoop;
  readonly #isPortTaken: (port: number) => boolean;
  /** Takes the data instead of the stream. */
  readonly #onread: SocketOptions['onread'];
  #endpoint: Endpoint | null = null;
  /** Continues the write that waits for the connection, or for room in its window. */
  #blocked: Done | null = null;
  #hasRef = true;
  #hasInputEnded = false;
  #idleTimer: Timer | null = null;
  #probeTimer: Timer | null = null;
  #keepAliveMs = 0;

  /** @param isPortTaken Whether a program on this host listens there. */
  constructor(loop: EventLoop, isPortTaken: (port: number) => boolean, options: SocketOptions = {}) {
    const { allowHalfOpen = false, highWaterMark, signal } = options;
    super({ allowHalfOpen, highWaterMark, emitClose: false });
    this.#loop = loop;
    this.#isPortTaken = isPortTaken;
    if (options.fd !== undefined) loop.refuse('net.Socket with fd');
    this.#onread = options.onread;
    this.setKeepAlive(options.keepAlive, options.keepAliveInitialDelay);
    if (signal) addAbortSignal(signal, this);
  }

  /** Gives a new socket the connection that a server has accepted. */
  static accept(socket: SimSocket, endpoint: Endpoint): void {
    endpoint.handler = socket.#handler(null);
    socket.#attach(endpoint);
    socket.#onConnected(endpoint);
  }

  /** Moves the connection of a plain socket to the TLS socket that wraps it, once it is open. The two close together. */
  static takeOver(socket: SimSocket, plain: SimSocket): void {
    const move = (): void => {
      const endpoint = plain.#detach();
      if (endpoint === null) return;
      socket.#keepAliveMs ||= plain.#keepAliveMs;
      socket.#hasRef &&= plain.#hasRef;
      SimSocket.accept(socket, endpoint);
      Object.assign(socket, { remoteAddress: plain.remoteAddress, remotePort: plain.remotePort });
      while (plain.readableLength > 0) socket.push(plain.read());
      if (plain.#hasInputEnded) socket.#onEnd();
    };
    socket.once('close', () => plain.destroy());
    plain.on('error', (error) => socket.destroy(error));
    plain.once('finish', () => socket.end()).once('close', () => socket.destroy());
    if (plain.destroyed) socket.destroy();
    else if (!plain.pending) move();
    else {
      socket.connecting = true;
      plain.once('connect', () => {
        if (socket.destroyed) return;
        move();
        socket.#unblock(null);
        socket.emit('connect');
      });
    }
  }

  get pending(): boolean {
    return this.#endpoint === null || this.connecting;
  }

  get bufferSize(): number {
    return this.writableLength;
  }

  get readyState(): string {
    if (this.connecting) return 'opening';
    if (this.readable) return this.writable ? 'open' : 'readOnly';
    return this.writable ? 'writeOnly' : 'closed';
  }

  connect(...args: unknown[]): this {
    const [options, onConnect] = optionsIn(args);
    if (options.path) this.#loop.refuse('net.connect to a Unix socket');
    const port = portOf(options.port);
    if (this.destroyed) (this as unknown as { _undestroy(): void })._undestroy();
    if (onConnect !== undefined) this.once('connect', onConnect);
    if (options.keepAlive) this.setKeepAlive(true, options.keepAliveInitialDelay);
    this.connecting = true;
    this.#hasInputEnded = false;
    this.#onActivity();
    this.#loop.defer(
      () => this.connecting && this.#endpoint === null && this.#dial(options.host || 'localhost', port),
    );
    return this;
  }

  address(): Partial<AddressInfo> {
    const { localAddress: address, localPort: port = 0 } = this;
    return address === undefined ? {} : { address, family: 'IPv4', port };
  }

  setTimeout(ms: number, onTimeout?: Callback): this {
    if (this.destroyed) return this;
    this.timeout = ms;
    if (onTimeout) this[ms === 0 ? 'off' : 'once']('timeout', onTimeout);
    this.#onActivity();
    return this;
  }

  setKeepAlive(enable?: unknown, delayMs = 0): this {
    this.#keepAliveMs = enable ? (delayMs >= 1000 ? delayMs : KEEP_ALIVE_MS) : 0;
    this.#planProbe();
    return this;
  }

  setNoDelay(): this {
    return this;
  }

  ref(): this {
    this.#hasRef = true;
    return this.#updateHold();
  }

  unref(): this {
    this.#hasRef = false;
    return this.#updateHold();
  }

  destroySoon(): void {
    if (this.writable) this.end();
    if (this.writableFinished) this.destroy();
    else this.once('finish', () => this.destroy());
  }

  resetAndDestroy(): this {
    this.#detach()?.reset();
    return this.destroy();
  }

  override write(...args: unknown[]): boolean {
    if (!this.writableEnded || !this.readableEnded || this.allowHalfOpen)
      return Reflect.apply(super.write, this, args);
    const error = codedError('EPIPE', 'This socket has been ended by the other party');
    const done = args.at(-1);
    if (typeof done === 'function') process.nextTick(done, error);
    this.destroy(error);
    return false;
  }

  override pause(): this {
    if (this.#onread) this.#endpoint?.pause();
    return super.pause();
  }

  override resume(): this {
    if (this.#onread) this.#endpoint?.resume();
    return super.resume();
  }

  override _read(): void {
    this.#endpoint?.resume();
  }

  override _write(chunk: Buffer, _encoding: string, done: Done): void {
    // The application may reuse its buffer after `done`.
    this.#send(Buffer.from(chunk), done);
  }

  override _writev(chunks: { chunk: Buffer }[], done: Done): void {
    this.#send(Buffer.concat(chunks.map(({ chunk }) => chunk)), done);
  }

  override _final(done: Done): void {
    if (this.connecting) {
      this.once('connect', () => this._final(done));
      return;
    }
    this.#endpoint?.endSending();
    this.#loop.defer(done);
  }

  override _destroy(error: Error | null, done: Done): void {
    const wasConnecting = this.connecting;
    this.connecting = false;
    this.#close('exit');
    done(error);
    this.#loop.defer(() => {
      this.#unblock(
        wasConnecting
          ? codedError(
              'ERR_SOCKET_CLOSED_BEFORE_CONNECTION',
              'Socket closed before the connection was established',
            )
          : systemError('write', 'ECANCELED'),
      );
      this.emit('close', Boolean(error));
    });
  }

  #dial(name: string, port: number): void {
    let address: string;
    try {
      [{ address }] = lookUp(this.#loop, name);
    } catch (error) {
      this.destroy(error as Error);
      return;
    }
    if (isIP(name) === 0) this.emit('lookup', null, address, 4, name);
    if (this.destroyed) return;
    const to = this.#destinationOf(address, port);
    if (to === null) this.destroy(systemError('connect', 'ENETUNREACH', { address, port }));
    else
      this.#attach(this.#loop.environment.network.connect(to, this.#handler({ address, port })) as Endpoint);
  }

  /** Redis clients without an address dial 127.0.0.1:6379. That leads to the cluster, unless a program listens there. */
  #destinationOf(address: string, port: number): { host: string; port: number } | null {
    const { names } = this.#loop;
    const host = names.hostAt(address);
    const isRedisDefault = host === 'localhost' && port === PROXY_PORT && !this.#isPortTaken(port);
    if (isRedisDefault && names.addressesOf(CLUSTER).length > 0)
      return this.#destinationOf(lookUp(this.#loop, CLUSTER)[0].address, PORT);
    return host === null ? null : { host, port };
  }

  #handler(dialled: { address: string; port: number } | null): ConnectionHandler {
    const entrance = this.#loop.entrance();
    const enter = (task: (endpoint: Endpoint) => void): void => {
      const endpoint = this.#endpoint;
      if (endpoint?.handler === handler) entrance(() => task(endpoint));
    };
    const handler: ConnectionHandler = {
      onOpen: () =>
        enter((endpoint) => {
          this.#onConnected(endpoint);
          if (dialled !== null && dialled.port !== this.remotePort)
            Object.assign(this, { remoteAddress: dialled.address, remotePort: dialled.port });
          this.#unblock(null);
          this.emit('connect');
          this.emit('ready');
        }),
      onData: (bytes) =>
        enter((endpoint) => {
          this.bytesRead += bytes.length;
          this.#loop.events.onInput();
          this.#onActivity();
          if (!this.#deliver(bytes)) endpoint.pause();
        }),
      onDrain: () => enter(() => this.#unblock(null)),
      onEnd: () => enter(() => this.#onEnd()),
      onClose: (error) =>
        enter(() => {
          const code = (error as NodeJS.ErrnoException | null)?.code;
          if (code === undefined) return;
          if (this.connecting && dialled !== null) this.destroy(systemError('connect', code, dialled));
          else if (!this.#hasInputEnded) this.destroy(systemError('read', code));
          // Node no longer reads, so only a write notices the break.
          else this.#unblock(systemError('write', 'EPIPE'));
        }),
    };
    return handler;
  }

  #attach(endpoint: Endpoint): void {
    this.#endpoint = endpoint;
    this.#loop.cleanups.add(this.#close);
    this.#updateHold();
  }

  #detach(): Endpoint | null {
    const endpoint = this.#endpoint;
    this.#endpoint = null;
    this.#idleTimer?.cancel();
    this.#probeTimer?.cancel();
    this.#loop.cleanups.delete(this.#close);
    this.#updateHold();
    return endpoint;
  }

  /** The network decides what the peers of a killed process see. Otherwise the kernel sends what it has, and then the end. */
  readonly #close = (how: 'exit' | 'kill'): void => {
    const endpoint = this.#detach();
    if (endpoint === null) return;
    if (how === 'exit') endpoint.abandon();
    // A silent peer keeps the endpoint, which must not keep this process in memory.
    endpoint.handler = NO_HANDLER;
  };

  #onConnected({ remote, peer, localHost }: Endpoint): void {
    const [host, port] = remote.split(':');
    const addressOf = (name: string): string =>
      this.#loop.names.addressesOf(host === localHost ? 'localhost' : name)[0];
    this.connecting = false;
    this.remoteAddress = addressOf(host);
    this.remotePort = Number(port);
    this.remoteFamily = 'IPv4';
    this.localAddress = addressOf(localHost);
    this.localPort = Number(peer?.remote.split(':')[1]);
    this.#onActivity();
    // Starts the stream, which then passes data on within the event that brings it.
    this.read(0);
  }

  /** Returns false if the reader wants a pause. */
  #deliver(bytes: Uint8Array): boolean {
    if (!this.#onread) return this.push(Buffer.from(bytes));
    const { buffer, callback } = this.#onread;
    let wantsMore = true;
    for (let at = 0; at < bytes.length && !this.destroyed;) {
      const into = typeof buffer === 'function' ? buffer() : buffer;
      const piece = bytes.subarray(at, at + into.length);
      if (piece.length === 0) throw systemError('read', 'ENOBUFS');
      into.set(piece);
      at += piece.length;
      if (callback.call(this, piece.length, into) === false) wantsMore = false;
    }
    return wantsMore;
  }

  #onEnd(): void {
    this.#hasInputEnded = true;
    this.#updateHold();
    this.push(null);
    this.read(0);
  }

  #send(bytes: Buffer, done: Done): void {
    const endpoint = this.#endpoint;
    if (this.connecting) this.#blocked = (error) => (error ? done(error) : this.#send(bytes, done));
    else if (endpoint === null) done(codedError('ERR_SOCKET_CLOSED', 'Socket is closed'));
    else if (endpoint.isClosed) done(systemError('write', 'EPIPE'));
    else {
      this.bytesWritten += bytes.length;
      this.#onActivity();
      if (endpoint.write(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length))) done();
      else this.#blocked = done;
      this.#updateHold();
    }
  }

  #unblock(error: Error | null): void {
    const blocked = this.#blocked;
    this.#blocked = null;
    this.#updateHold();
    blocked?.(error);
  }

  #updateHold(): this {
    const isActive = this.connecting || this.#blocked !== null || (this.#hasRef && !this.#hasInputEnded);
    if (this.#endpoint !== null && isActive) this.#loop.hold(this);
    else this.#loop.release(this);
    return this;
  }

  #onActivity(): void {
    this.#idleTimer?.cancel();
    if (this.timeout) this.#idleTimer = this.#loop.after(this.timeout, () => this.emit('timeout'));
    this.#planProbe();
  }

  /** TCP keep-alive finds a peer that has vanished without a word. */
  #planProbe(): void {
    this.#probeTimer?.cancel();
    if (this.#keepAliveMs === 0 || this.pending) return;
    this.#probeTimer = this.#loop.after(this.#keepAliveMs, () => {
      this.#endpoint?.probe();
      this.#planProbe();
    });
  }
}

const NO_HANDLER: ConnectionHandler = { onData() {}, onClose() {} };
