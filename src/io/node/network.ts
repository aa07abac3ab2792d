/**
 * TCP over `node:net`. See `connection.ts` and `listener.ts`.
 *
 * A host name is resolved on every dial, so names that appear late or change their address are found eventually. All its
 * addresses are tried in turn.
 */
import { type LookupAddress, lookup } from 'node:dns';
import { isIP, Socket } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { formatAddress } from '../../base/address.ts';
import { toError } from '../../base/errors.ts';
import type { Logger } from '../logger.ts';
import type { Address, Connection, ConnectionHandler, Listener, Network } from '../network.ts';
import { KEEP_ALIVE_MS, NodeConnection, SOCKET_OPTIONS } from './connection.ts';
import { type Lookup, NodeListener } from './listener.ts';
import { setImmediate } from './timers.ts';
import type { NodeTls } from './tls.ts';

export interface NodeNetworkOptions {
  readonly lookup?: Lookup;
  /** Gets a warning when a listener waits for its host name to resolve. */
  readonly logger?: Logger;
  /** Listeners take TLS as well as plain connections. */
  readonly tls?: NodeTls;
  /** Called for each outgoing connection, to get its TLS options. */
  readonly dialTls?: (() => ConnectionOptions) | undefined;
}

/** Node tries the next address after this long. Its default of 250 ms is too short between continents. */
const ATTEMPT_MS = 1000;

export class NodeNetwork implements Network {
  readonly #lookup: Lookup;
  readonly #options: NodeNetworkOptions;
  /** For each name and port: how often it was dialled, and how many addresses the name had. */
  readonly #names = new Map<string, { dials: number; addresses: number }>();

  constructor(options: NodeNetworkOptions = {}) {
    this.#lookup = options.lookup ?? lookup;
    this.#options = options;
  }

  get tls(): NodeTls | undefined {
    return this.#options.tls;
  }

  /** `onError` may also come after the port is known, when accepting fails. */
  listen(
    address: Address,
    onConnection: (connection: Connection) => void,
    onError: (error: Error) => void,
  ): Listener {
    const { logger = null, tls } = this.#options;
    return new NodeListener({ address, onConnection, onError, lookup: this.#lookup, logger, tls });
  }

  connect(address: Address, handler: ConnectionHandler): Connection {
    let socket = new Socket(SOCKET_OPTIONS);
    const { host, port } = address;
    try {
      const target = {
        host,
        port,
        // This makes Node ask the lookup for all addresses.
        autoSelectFamily: true,
        autoSelectFamilyAttemptTimeout: ATTEMPT_MS,
        lookup: this.#lookupInTurn(address),
      };
      const tls = this.#options.dialTls?.();
      if (tls === undefined) socket.connect(target);
      else {
        // Loading TLS would be a tenth of a short run of `envelopedb cli`.
        socket = process.getBuiltinModule('node:tls').connect({
          ...(isIP(host) === 0 && { servername: host }),
          ...tls,
          ...SOCKET_OPTIONS,
          ...target,
        });
        socket.setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS);
      }
    } catch (error) {
      // Node rejected the address, for example port 70000. Report it later, like any other failure.
      socket.destroy(toError(error));
    }
    readBeforeFailing(socket);
    return new NodeConnection(socket, formatAddress(address), handler);
  }

  /** The number of dials after which each of the name's addresses has been the first. */
  addressCount(address: Address): number {
    return this.#names.get(formatAddress(address))?.addresses ?? 1;
  }

  /**
   * Rotates the name's addresses on each dial, since the first may be unresponsive or belong to another server. Each port
   * rotates by itself, or two ports that are dialled alternately would each keep one address.
   */
  #lookupInTurn(address: Address) {
    return (
      host: string,
      options: object,
      done: (error: NodeJS.ErrnoException | null, addresses: LookupAddress[]) => void,
    ): void => {
      const name = this.#names.get(formatAddress(address)) ?? { dials: 0, addresses: 1 };
      this.#names.set(formatAddress(address), name);
      const dials = name.dials++;
      this.#lookup(host, { ...options, all: true }, (error, addresses) => {
        if (error !== null) {
          done(error, []);
          return;
        }
        name.addresses = Math.max(1, addresses.length);
        const first = dials % name.addresses;
        done(null, [...addresses.slice(first), ...addresses.slice(0, first)]);
      });
    };
  }
}

/**
 * Delays a write error until the loop has polled once more. Node would otherwise close the socket and drop unread input,
 * which may hold a stopped node's last replies or its report of which requests it has read.
 */
function readBeforeFailing(socket: Socket): void {
  type Done = (error?: Error | null) => void;
  const { _write, _writev } = socket;
  // A stream has only one write in flight.
  let pending: Done;
  const onWritten: Done = (error) => {
    if (error) setImmediate(() => setImmediate(pending, error));
    else pending();
  };
  socket._write = (chunk, encoding, done) => {
    pending = done;
    _write.call(socket, chunk, encoding, onWritten);
  };
  socket._writev = (chunks, done) => {
    pending = done;
    _writev?.call(socket, chunks, onWritten);
  };
}
