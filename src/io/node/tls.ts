/**
 * TLS 1.3 for a node's listeners and for dialling other nodes. One port takes both TLS and plain connections, and the first
 * byte tells them apart.
 *
 * A node is identified by the name in its certificate, because addresses change and clients have certificates from the same
 * authority. Handshakes are limited in duration and number. Excess ones wait, under the same timeout.
 *
 * Session resumption is off when certificates are required. OpenSSL verifies nothing on resumption, so an expired
 * certificate could keep logging in.
 */
import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import {
  type ConnectionOptions,
  createSecureContext,
  createServer,
  type PeerCertificate,
  type SecureContext,
  type SecureContextOptions,
  type Server,
  type TLSSocket,
} from 'node:tls';
import type { Logger } from '../logger.ts';
import type { TlsIdentity } from '../network.ts';
import { Certificates, type Credentials } from './certificates.ts';
import { clearTimeout, monotonicMs, setTimeout } from './timers.ts';

export interface NodeTlsOptions {
  /** The common names that identify a certificate as a node's. */
  readonly nodeNames: readonly string[];
  readonly logger: Logger;
  readonly handshakeMs?: number;
  readonly handshakesMax?: number;
}

/** Receives the socket to use. `identity` is absent for a plain connection. */
export type Accepted = (socket: Socket, identity?: TlsIdentity) => void;

/** The type of a TLS record that holds a handshake (RFC 8446, 5.1). No command and no peer begins with it. */
const HANDSHAKE = 0x16;
const HANDSHAKE_MS = 10_000;
const HANDSHAKES_MAX = 256;
const LOG_PAUSE_MS = 1000;
/** The suites that Node has by default, the cheapest first. */
const PROTOCOL_OPTIONS = {
  minVersion: 'TLSv1.3',
  ciphers: 'TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256',
  honorCipherOrder: true,
} as const;

export class NodeTls {
  readonly #options: NodeTlsOptions;
  /** A TLS server that only performs handshakes. It never listens: `accept` hands it the sockets. */
  readonly #server: Server;
  #context: SecureContext;
  #expiresAtMs: number;
  /** Running handshakes, keyed by the connection's addresses and ports. */
  readonly #running = new Map<string, Accepted>();
  readonly #waiting = new Set<() => void>();
  #loggedAtMs = Number.NEGATIVE_INFINITY;

  /** @throws Error when the credentials cannot be used. */
  constructor(credentials: Credentials, options: NodeTlsOptions) {
    this.#options = options;
    this.#context = createSecureContext(contextOptions(credentials));
    this.#expiresAtMs = new Certificates(credentials).expiresAtMs;
    // A client certificate is optional here, but must be valid if presented.
    this.#server = createServer({
      ...contextOptions(credentials),
      requestCert: credentials.ca !== undefined,
      rejectUnauthorized: false,
    });
    this.#server.on('secureConnection', (socket) => this.#onSecure(socket));
    this.#server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) =>
      this.#refuse(socket, error.code ?? error.message),
    );
  }

  /** Uses new credentials for future connections. @throws Error if they are unusable, and then keeps the old ones. */
  renew(credentials: Credentials): void {
    const { expiresAtMs } = new Certificates(credentials);
    this.#context = createSecureContext(contextOptions(credentials));
    this.#server.setSecureContext(contextOptions(credentials));
    this.#expiresAtMs = expiresAtMs;
  }

  /** The wall time at which the certificate in use, or an authority that it depends on, expires. */
  get expiresAtMs(): number {
    return this.#expiresAtMs;
  }

  get dialling(): ConnectionOptions {
    const why = `its certificate is not named ${this.#options.nodeNames.join(' or ')}: see --tls-peer-name`;
    return {
      secureContext: this.#context,
      rejectUnauthorized: true,
      checkServerIdentity: (_host, certificate) =>
        this.#identityOf(certificate).isNode ? undefined : new Error(why),
    };
  }

  /** `done` is not called when the connection closes first. */
  accept(socket: Socket, done: Accepted): void {
    socket.once('readable', () => {
      const bytes: Buffer | null = socket.read();
      if (bytes === null) {
        socket.destroy();
        return;
      }
      socket.unshift(bytes);
      if (bytes[0] === HANDSHAKE) this.#handshake(socket, done);
      else done(socket);
    });
  }

  #handshake(socket: Socket, done: Accepted): void {
    const { handshakeMs = HANDSHAKE_MS, handshakesMax = HANDSHAKES_MAX } = this.#options;
    const ends = endpointsKey(socket);
    const timeout = setTimeout(() => this.#refuse(socket, 'the handshake takes too long'), handshakeMs);
    const startNext = (): void => {
      for (const next of this.#waiting) {
        if (this.#running.size >= handshakesMax) return;
        this.#waiting.delete(next);
        next();
      }
    };
    const finish = (): void => {
      clearTimeout(timeout);
      socket.off('close', finish);
      if (!this.#waiting.delete(start)) this.#running.delete(ends);
      startNext();
    };
    const start = (): void => {
      if (socket.destroyed) return;
      this.#running.set(ends, (secure, identity) => {
        finish();
        secure.allowHalfOpen = true;
        done(secure, identity);
      });
      // A client that disconnects frees its handshake slot at once.
      socket.allowHalfOpen = false;
      this.#server.emit('connection', socket);
    };
    socket.on('close', finish);
    this.#waiting.add(start);
    startNext();
  }

  #onSecure(socket: TLSSocket): void {
    const certificate = socket.getPeerCertificate();
    const done = this.#running.get(endpointsKey(socket));
    if (done === undefined || certificate === null) socket.destroy();
    else if (certificate.raw === undefined) done(socket, { name: null, isNode: false });
    else if (socket.authorized) done(socket, this.#identityOf(certificate));
    else this.#refuse(socket, `its certificate does not hold: ${socket.authorizationError}`);
  }

  #identityOf({ subject }: PeerCertificate): TlsIdentity {
    // Node gives several common names as a list. Such a certificate identifies nobody.
    const name = typeof subject?.CN === 'string' ? subject.CN : '';
    return { name, isNode: this.#options.nodeNames.includes(name) };
  }

  #refuse(socket: Socket, why: string): void {
    if (monotonicMs() >= this.#loggedAtMs + LOG_PAUSE_MS) {
      this.#loggedAtMs = monotonicMs();
      this.#options.logger.log('warn', 'tls-refused', { from: addressOf(socket), why });
    }
    socket.destroy();
  }
}

function contextOptions(credentials: Credentials): SecureContextOptions {
  // Without tickets a session can be resumed only from a cache, and Node keeps none.
  const secureOptions = credentials.ca === undefined ? 0 : constants.SSL_OP_NO_TICKET;
  return { ...credentials, ...PROTOCOL_OPTIONS, secureOptions };
}

/**
 * The peer's address. Node reports a failed handshake only after closing the TLS socket, which has lost its address by then.
 * The underlying socket, `_parent`, still has it cached from the call to `endpointsKey`.
 */
function addressOf(socket: Socket & { _parent?: Socket | null }): string {
  return socket.remoteAddress ?? socket._parent?.remoteAddress ?? 'unknown';
}

function endpointsKey({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  return [remoteAddress, remotePort, localAddress, localPort].join(' ');
}
