/**
 * TCP: listeners and connections over `node:net`. `connection.ts` holds what a connection does, `listener.ts` what a listener
 * does.
 *
 * A name is looked up each time that it is dialled, so one that resolves late, or to another address than before, is found
 * in the end. All its addresses are tried, one after the other.
 */
import { type LookupAddress, lookup } from 'node:dns';
import { isIP, Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { formatAddress } from '../../base/address.ts';
import { toError } from '../../base/errors.ts';
import type { Logger } from '../logger.ts';
import type { Address, Connection, ConnectionHandler, Listener, Network } from '../network.ts';
import { KEEP_ALIVE_MS, NodeConnection, SOCKET_OPTIONS } from './connection.ts';
import { type Lookup, NodeListener } from './listener.ts';
import { setImmediate } from './timers.ts';
import type { NodeTls } from './tls.ts';

export interface NodeNetworkOptions {
  /** The system's, unless said. */
  readonly lookup?: Lookup;
  /** Is told of names that a listener waits for. */
  readonly logger?: Logger;
  /** Listeners take TLS as well as plain connections. */
  readonly tls?: NodeTls;
  /** Connections are dialled with TLS; asked for each. */
  readonly dialTls?: (() => ConnectionOptions) | undefined;
}

/**
 * Node gives up an address after this, unless it is the last one, and tries the next. Its own default, 250 ms, is too short for
 * networks between continents.
 */
const ATTEMPT_MS = 1000;

export class NodeNetwork implements Network {
  readonly #lookup: Lookup;
  readonly #options: NodeNetworkOptions;
  /** How often each name was dialled. */
  readonly #dials = new Map<string, number>();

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
        // By this the lookup is asked for all addresses.
        autoSelectFamily: true,
        autoSelectFamilyAttemptTimeout: ATTEMPT_MS,
        lookup: this.#lookupInTurn,
      };
      const tls = this.#options.dialTls?.();
      if (tls === undefined) socket.connect(target);
      else {
        socket = connectTls({
          ...(isIP(host) === 0 && { servername: host }),
          ...tls,
          ...SOCKET_OPTIONS,
          ...target,
        });
        socket.setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS);
      }
    } catch (error) {
      // An address that Node refuses to try, such as port 70000: told later, as any other failure.
      socket.destroy(toError(error));
    }
    readBeforeFailing(socket);
    return new NodeConnection(socket, formatAddress(address), handler);
  }

  /**
   * Begins with another address of the name each time: the first may be one where nobody answers in time, or somebody else
   * does.
   */
  readonly #lookupInTurn = (
    host: string,
    options: object,
    done: (error: NodeJS.ErrnoException | null, addresses: LookupAddress[]) => void,
  ): void => {
    const dials = this.#dials.get(host) ?? 0;
    this.#dials.set(host, dials + 1);
    this.#lookup(host, { ...options, all: true }, (error, addresses) => {
      if (error !== null) {
        done(error, []);
        return;
      }
      const first = dials % Math.max(1, addresses.length);
      done(null, [...addresses.slice(first), ...addresses.slice(0, first)]);
    });
  };
}

/**
 * Node closes a socket when a write fails, and drops what has arrived unread. That may be the last answers of a node that has
 * stopped, or its word on which requests it has read. So the failure waits until the loop has polled once more.
 */
function readBeforeFailing(socket: Socket): void {
  type Done = (error?: Error | null) => void;
  const { _write, _writev } = socket;
  // A stream has one write under way.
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
