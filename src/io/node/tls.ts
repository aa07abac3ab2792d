/**
 * TLS 1.3 for a node: on the port that also takes plain connections, told apart by the first byte, and for dialling other nodes.
 *
 * A node is known by the name in its certificate, not by its address: addresses move, and clients have certificates of the same
 * authority. Handshakes are bounded in time and number; further ones wait, within the same time.
 *
 * Where certificates are asked for, no session is resumed. OpenSSL verifies nothing on resumption, and a session does not keep the
 * chain, so an expired certificate would go on logging in.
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
  /** A certificate with one of these common names is that of a node. */
  readonly nodeNames: readonly string[];
  readonly logger: Logger;
  readonly handshakeMs?: number;
  readonly handshakesMax?: number;
}

/** Gets the socket to go on with; `identity` is left out for a plain one. */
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
  /** Listens nowhere: it is handed the sockets. */
  readonly #server: Server;
  #context: SecureContext;
  #expiresAtMs: number;
  /** Handshakes under way, by the ends of their connection. */
  readonly #running = new Map<string, Accepted>();
  readonly #waiting = new Set<() => void>();
  #loggedAtMs = Number.NEGATIVE_INFINITY;

  /** @throws Error when the credentials cannot be used. */
  constructor(credentials: Credentials, options: NodeTlsOptions) {
    this.#options = options;
    this.#context = createSecureContext(contextOptions(credentials));
    this.#expiresAtMs = new Certificates(credentials).expiresAtMs;
    // A certificate is optional here; one that is shown must hold.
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

  /** For connections from now on. @throws Error as the constructor, and then changes nothing. */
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
      if (bytes[0] === HANDSHAKE) this.#shakeHands(socket, done);
      else done(socket);
    });
  }

  #shakeHands(socket: Socket, done: Accepted): void {
    const { handshakeMs = HANDSHAKE_MS, handshakesMax = HANDSHAKES_MAX } = this.#options;
    const ends = endsOf(socket);
    const patience = setTimeout(() => this.#refuse(socket, 'the handshake takes too long'), handshakeMs);
    const startNext = (): void => {
      for (const next of this.#waiting) {
        if (this.#running.size >= handshakesMax) return;
        this.#waiting.delete(next);
        next();
      }
    };
    const finish = (): void => {
      clearTimeout(patience);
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
      // A client that gives up frees its place at once.
      socket.allowHalfOpen = false;
      this.#server.emit('connection', socket);
    };
    socket.on('close', finish);
    this.#waiting.add(start);
    startNext();
  }

  #onSecure(socket: TLSSocket): void {
    const certificate = socket.getPeerCertificate();
    const done = this.#running.get(endsOf(socket));
    if (done === undefined || certificate === null) socket.destroy();
    else if (certificate.raw === undefined) done(socket, { name: null, isNode: false });
    else if (socket.authorized) done(socket, this.#identityOf(certificate));
    else this.#refuse(socket, `its certificate does not hold: ${socket.authorizationError}`);
  }

  #identityOf({ subject }: PeerCertificate): TlsIdentity {
    // Several common names come as a list, and name nobody.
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
 * Node reports a failed handshake after closing its socket, which then has no address. The wrapped socket remembers the one that
 * `endsOf` read, and only `_parent` leads to it.
 */
function addressOf(socket: Socket & { _parent?: Socket | null }): string {
  return socket.remoteAddress ?? socket._parent?.remoteAddress ?? 'unknown';
}

function endsOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  return [remoteAddress, remotePort, localAddress, localPort].join(' ');
}
