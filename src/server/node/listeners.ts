/** The node's ports. The first byte of a connection selects the protocol: that of peers, of drivers, or text and RESP. */

import { toError } from '../../base/errors.ts';
import type { Address, Connection, ConnectionHandler, Listener } from '../../io/network.ts';
import { CODECS, RESP_CODEC } from '../../protocol/codecs.ts';
import { errorReply } from '../../protocol/reply.ts';
import type { NodeId } from '../../raft/message.ts';
import { ErrorCode } from '../../wire/envelopedb_pb.ts';
import { PREAMBLE as DRIVER_PREAMBLE } from '../../wire/frame_reader.ts';
import { SentinelSession } from '../features/sentinel/sentinel_session.ts';
import { MasterShare } from '../features/topology/master_share.ts';
import type { FrontDoor, NodeView } from '../front/front_door.ts';
import { DriverHub } from '../frontends/driver/driver_hub.ts';
import { DriverSession, refusalBytes } from '../frontends/driver/driver_session.ts';
import { Session } from '../frontends/resp/session.ts';
import { secretsOf } from '../options/node_options.ts';
import { clientRefusal, peerRefusal, SecretExchange, type SecurityOptions } from '../options/security.ts';
import { type Answer, PeerAcceptor } from '../peers/peer_acceptor.ts';
import { frameBytesMax, isFormatError, type PeerFrame, PREAMBLE } from '../peers/peer_protocol.ts';
import { deliverFrame, type Recipients } from './peer_inbox.ts';
import { StrangerWatch } from './stranger_watch.ts';

/** At shutdown, a client that was active this recently is expected to send another request. */
const BUSY_MS = 500;

/** Redis' words. redis-py retries only if the message has nothing else. */
const CLIENTS_MAX_REACHED = 'max number of clients reached';

interface PortRules extends SecurityOptions {
  readonly isClusterPort?: true;
  readonly isSentinelPort?: true;
}

export interface ListenersOptions extends Recipients {
  readonly door: FrontDoor;
}

export class Listeners {
  /** Number of connections accepted so far. */
  accepted = 0;
  readonly #parts: ListenersOptions;
  readonly #node: NodeView;
  readonly #strangers: StrangerWatch;
  readonly #drivers: DriverHub;
  /** The first one listens on the node's own address. */
  readonly #listeners: Listener[] = [];
  /** When each connection that has sent nothing yet was accepted. The key is the connection's temporary handler. */
  readonly #silentSinceMs = new WeakMap<ConnectionHandler, number>();
  #isStopped = false;

  constructor(parts: ListenersOptions) {
    const { node, clock } = parts.door;
    this.#parts = parts;
    this.#node = node;
    this.#drivers = new DriverHub(parts.door);
    this.#strangers = new StrangerWatch(clock, () =>
      [...node.connections].filter((one) => this.#isStranger(one)),
    );
  }

  /** 0 until all ports are open. */
  get port(): number {
    return this.#listeners.some(({ port }) => port === 0) ? 0 : (this.#listeners[0]?.port ?? 0);
  }

  start(address: Address): void {
    const { security = {}, clusterPort, sentinelPort } = this.#node.options;
    this.#listen(address, security);
    if (clusterPort) this.#listen({ ...address, port: clusterPort }, { ...security, isClusterPort: true });
    if (sentinelPort) this.#listen({ ...address, port: sentinelPort }, { ...security, isSentinelPort: true });
    const { tlsPort, clientsNeed } = security;
    if (tlsPort !== undefined)
      this.#listen(
        { ...address, port: tlsPort },
        { ...security, clientsNeed: clientsNeed === 'certificate' ? clientsNeed : 'tls' },
      );
    if (this.#node.options.security !== undefined || this.#needsLogin) this.watchStrangers();
  }

  watchStrangers(): void {
    if (!this.#isStopped) this.#strangers.start();
  }

  /** Whether a client that was active around `sinceMs` has sent no request since. */
  expectsRequests(sinceMs: number): boolean {
    return [...this.#node.connections].some(({ handler }) =>
      handler instanceof Session
        ? handler.isExpected(sinceMs, BUSY_MS)
        : (this.#silentSinceMs.get(handler) ?? Number.NEGATIVE_INFINITY) >= sinceMs - BUSY_MS,
    );
  }

  closePorts(): void {
    for (const listener of this.#listeners) listener.close();
  }

  /** Closes the ports, and ignores peers from now on. */
  stop(): void {
    this.#isStopped = true;
    this.closePorts();
    this.#strangers.stop();
  }

  closeConnections(how: 'in-order' | 'at-once'): void {
    for (const connection of this.#node.connections) {
      const { handler } = connection;
      if (how === 'at-once') connection.destroy();
      else if (handler instanceof PeerAcceptor) handler.close();
      else if (handler instanceof Session || handler instanceof DriverSession) handler.leave();
      else connection.close();
    }
  }

  get #needsLogin(): boolean {
    return !this.#parts.door.users.isOpen;
  }

  #isStranger(connection: Connection): boolean {
    const { handler, tls } = connection;
    if (handler instanceof SentinelSession) return false;
    if (handler instanceof Session || handler instanceof DriverSession || handler instanceof PeerAcceptor)
      return handler.isStranger;
    return (
      (this.#needsLogin && (tls?.name ?? null) === null) ||
      clientRefusal(connection, this.#node.options.security ?? {}) !== null
    );
  }

  #listen(address: Address, rules: PortRules): void {
    const { network, logger, id } = this.#node.options;
    const onError = (error: Error): void => {
      // Failing to open a port is fatal. Failing to accept one connection is not.
      if (this.port === 0) this.#node.onFailure(error);
      else logger.log('warn', 'accept-failed', { node: id, why: error.message });
    };
    this.#listeners.push(network.listen(address, (one) => this.#onConnection(one, rules), onError));
  }

  #onConnection(connection: Connection, rules: PortRules): void {
    const { connections, options } = this.#node;
    if (this.#isStopped) {
      connection.handler = this.#ignore(connection);
      connection.destroy();
      return;
    }
    const handler: ConnectionHandler = {
      onData: (bytes) => {
        if (bytes.length === 0) return;
        connection.handler =
          bytes[0] === PREAMBLE[0] && !rules.isSentinelPort
            ? this.#acceptPeer(connection, rules)
            : this.#acceptClient(connection, bytes[0], rules);
        connection.handler.onData(bytes);
      },
      onEnd: () => connection.destroy(),
      onClose: () => connections.delete(connection),
    };
    connection.handler = handler;
    this.#silentSinceMs.set(handler, options.clock.monotonicMs());
    this.accepted++;
    connections.add(connection);
  }

  /** The handler of a connection that is being closed. */
  #ignore(connection: Connection): ConnectionHandler {
    return { onData: () => {}, onClose: () => this.#node.connections.delete(connection) };
  }

  #acceptClient(connection: Connection, firstByte: number, rules: PortRules): ConnectionHandler {
    const { door } = this.#parts;
    const { connections } = this.#node;
    const isDriver = firstByte === DRIVER_PREAMBLE[0];
    let code: ErrorCode = ErrorCode.OVERLOADED;
    let why = `too many connections: this node takes ${connections.limit} at a time`;
    // Connections without a login must leave room for those with one.
    const isCrowded = rules.isSentinelPort && 2 * door.sentinel.portConnections >= connections.limit;
    if (!isCrowded && connections.admits(connection, 'client')) {
      const refusal = clientRefusal(connection, rules);
      if (refusal === null && rules.isSentinelPort) return new SentinelSession(connection, door);
      if (refusal === null && isDriver) return new DriverSession(connection, door, this.#drivers);
      if (refusal === null) {
        const share = rules.isClusterPort ? new MasterShare(this.#node.shards, door.cursors) : null;
        return new Session(connection, door, CODECS[door.limits.answers ?? 'envelopedb'], share);
      }
      door.logDenied(connection.remote, refusal);
      code = ErrorCode.UNAUTHENTICATED;
      why = refusal;
    } else {
      door.counts.rejected++;
      if (!isDriver) why = CLIENTS_MAX_REACHED;
    }
    connection.write(
      isDriver
        ? refusalBytes({ code, message: why })
        : RESP_CODEC.write(errorReply(why), { protocol: 2, usesCodes: false }, 'unsafe'),
    );
    connection.close();
    return this.#ignore(connection);
  }

  #acceptPeer(connection: Connection, security: SecurityOptions): ConnectionHandler {
    const { door, peers } = this.#parts;
    const { connections, options, first } = this.#node;
    const { id, clock, logger } = options;
    if (!connections.admits(connection, 'peer')) {
      door.counts.rejected++;
      connection.destroy();
      return this.#ignore(connection);
    }
    return new PeerAcceptor(connection, {
      self: id,
      revision: peers.revision,
      exchange:
        security.clusterSecret &&
        new SecretExchange(secretsOf(options), security.clusterSecret.secret, 'acceptor', id),
      // A standalone server that needs a login refuses all peers, or anybody could skip the login by posing as one.
      denialOf: (secret) =>
        this.#needsLogin && first.replica.isAlone
          ? 'the dialled node has no peers'
          : peerRefusal(connection, secret, security),
      onDenied: (why) => door.logDenied(connection.remote, why),
      refusalOf: (hello) => peers.refusalOf(hello),
      frameBytesMax: frameBytesMax(door.limits.valueBytes),
      clock,
      logger,
      onTurnedAway: ({ address }, why) => peers.watch.onRefused(address, why),
      onGreeted: (from) => {
        if (!this.#isStopped) peers.onGreeted(from);
      },
      onHeard: (from) => peers.watch.onHeardInbound(from),
      onFrame: (from, frame, answer) => this.#onPeerFrame(connection, from, frame, answer),
      answerByLink: (to, response) => peers.send(to, response),
      onClose: (closed, from) => {
        connections.delete(closed);
        if (from !== null && !this.#isStopped) peers.onInboundClosed(from);
      },
    });
  }

  #onPeerFrame(connection: Connection, from: NodeId, frame: PeerFrame, answer: Answer): void {
    if (this.#isStopped) return;
    try {
      deliverFrame(this.#parts, from, frame, answer);
    } catch (error) {
      if (!isFormatError(error)) {
        this.#node.onFailure(toError(error));
        return;
      }
      const { logger, id } = this.#node.options;
      logger.log('warn', 'peer-message-refused', { node: id, peer: from, why: error.message });
      connection.destroy();
    }
  }
}
