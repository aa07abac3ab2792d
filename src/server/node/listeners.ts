/** The node's ports. The first byte of a connection selects the protocol: that of peers, of drivers, or text and RESP. */

import { toError } from '../../base/errors.ts';
import type { Address, Connection, ConnectionHandler, Listener } from '../../io/network.ts';
import { DEFAULT_LIMITS } from '../../protocol/command.ts';
import { errorReply, type Reply } from '../../protocol/reply.ts';
import { styledReply } from '../../protocol/styled_reply.ts';
import type { NodeId } from '../../raft/message.ts';
import { ErrorCode } from '../../wire/envelopedb_pb.ts';
import { PREAMBLE as DRIVER_PREAMBLE } from '../../wire/frame_reader.ts';
import type { Clients } from '../clients/clients.ts';
import type { ConnectionLimit } from '../clients/connection_limit.ts';
import { answerInquiry, IS_STANDBY } from '../discovery/admission.ts';
import { EarlierClusterWatch } from '../discovery/earlier_cluster.ts';
import type { OwnPort } from '../features/feature.ts';
import type { Refusals } from '../features/users/refusals.ts';
import type { Users } from '../features/users/users.ts';
import { DriverSession, refusalBytes } from '../frontends/driver/driver_session.ts';
import { Session } from '../frontends/resp/session.ts';
import { type NodeOptions, secretsOf } from '../options/node_options.ts';
import {
  acceptorExchange,
  clientRefusal,
  isExposed,
  NO_PROOF,
  PROTECTED_FROM_PEERS,
  PROTECTED_MODE,
  peerRefusal,
  type SecurityOptions,
} from '../options/security.ts';
import type { Proved } from '../peers/key_exchange.ts';
import { type Answer, type Greeting, PeerAcceptor, type Refusal } from '../peers/peer_acceptor.ts';
import { frameBytesMax, isFormatError, type PeerFrame, PREAMBLE } from '../peers/peer_protocol.ts';
import { WARY } from '../peers/peer_trust.ts';
import type { Frontends } from './frontends.ts';
import { deliverFrame, type Recipients } from './peer_inbox.ts';
import { StrangerWatch } from './stranger_watch.ts';

/** At shutdown, a client that was active this recently is expected to send another request. */
const BUSY_MS = 500;

/** Redis' words. redis-py retries only if the message has nothing else. */
const CLIENTS_MAX_REACHED = 'max number of clients reached';

interface PortRules extends SecurityOptions {
  readonly isClusterPort?: true;
  /** Set if the port is a feature's. */
  readonly own?: OwnPort;
}

export interface ListenersOptions extends Recipients {
  readonly options: NodeOptions;
  readonly clients: Clients;
  readonly frontends: Frontends;
  readonly ownPorts: readonly OwnPort[];
  readonly users: Pick<Users, 'isOpen'>;
  readonly refusals: Refusals;
  readonly onFailure: (error: Error) => void;
}

export class Listeners {
  /** Number of connections accepted so far. */
  accepted = 0;
  readonly #parts: ListenersOptions;
  readonly #connections: ConnectionLimit;
  readonly #strangers: StrangerWatch;
  readonly #earlierClusters: EarlierClusterWatch;
  /** The connections to the ports of features. */
  readonly #needNoLogin = new WeakSet<Connection>();
  /** The first one listens on the node's own address. */
  readonly #listeners: Listener[] = [];
  /** When each connection that has sent nothing yet was accepted. The key is the connection's temporary handler. */
  readonly #silentSinceMs = new WeakMap<ConnectionHandler, number>();
  #isStopped = false;

  constructor(parts: ListenersOptions) {
    this.#parts = parts;
    this.#connections = parts.clients.connections;
    this.#earlierClusters = new EarlierClusterWatch(parts.shards, parts.onFailure);
    this.#strangers = new StrangerWatch(parts.options.clock, () =>
      [...this.#connections].filter((one) => this.#isStranger(one)),
    );
  }

  /** 0 until all ports are open. */
  get port(): number {
    return this.#listeners.some(({ port }) => port === 0) ? 0 : (this.#listeners[0]?.port ?? 0);
  }

  start(address: Address): void {
    const { security = {}, clusterPort } = this.#parts.options;
    this.#listen(address, security);
    if (clusterPort) this.#listen({ ...address, port: clusterPort }, { ...security, isClusterPort: true });
    for (const own of this.#parts.ownPorts)
      this.#listen({ ...address, port: own.port }, { ...security, own });
    const { tlsPort, clientsNeed } = security;
    if (tlsPort !== undefined)
      this.#listen(
        { ...address, port: tlsPort },
        { ...security, clientsNeed: clientsNeed === 'certificate' ? clientsNeed : 'tls' },
      );
    if (this.#parts.options.security !== undefined || this.#needsLogin) this.watchStrangers();
  }

  watchStrangers(): void {
    if (!this.#isStopped) this.#strangers.start();
  }

  /** Ends the connections of peers that this node no longer trusts. */
  reviewTrust(): void {
    for (const { handler } of this.#connections)
      if (handler instanceof PeerAcceptor) handler.reviewTrust((peer) => this.#parts.peers.removalOf(peer));
  }

  /** Whether a client that was active around `sinceMs` has sent no request since. */
  expectsRequests(sinceMs: number): boolean {
    return [...this.#connections].some(({ handler }) =>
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
    this.#earlierClusters.stop();
  }

  closeConnections(how: 'in-order' | 'at-once'): void {
    for (const connection of this.#connections) {
      const { handler } = connection;
      if (how === 'at-once') connection.destroy();
      else if (handler instanceof PeerAcceptor) handler.close();
      else if (handler instanceof Session || handler instanceof DriverSession) handler.leave();
      else connection.close();
    }
  }

  get #needsLogin(): boolean {
    return !this.#parts.users.isOpen;
  }

  #isStranger(connection: Connection): boolean {
    const { handler, tls } = connection;
    if (this.#needNoLogin.has(connection)) return false;
    if (handler instanceof Session || handler instanceof DriverSession || handler instanceof PeerAcceptor)
      return handler.isStranger;
    return (
      (this.#needsLogin && (tls?.name ?? null) === null) ||
      clientRefusal(connection, this.#parts.options.security ?? {}, this.#parts.users) !== null
    );
  }

  #listen(address: Address, rules: PortRules): void {
    const { network, logger, id } = this.#parts.options;
    const onError = (error: Error): void => {
      // Failing to open a port is fatal. Failing to accept one connection is not.
      if (this.port === 0) this.#parts.onFailure(error);
      else logger.log('warn', 'accept-failed', { node: id, why: error.message });
    };
    const listener: Listener = network.listen(
      address,
      (one) => this.#onConnection(one, listener.port, rules),
      onError,
    );
    this.#listeners.push(listener);
  }

  #onConnection(connection: Connection, port: number, rules: PortRules): void {
    const {
      options,
      clients: { silent },
    } = this.#parts;
    if (this.#isStopped) {
      connection.handler = this.#ignore(connection);
      connection.destroy();
      return;
    }
    const handler: ConnectionHandler = {
      onData: (bytes) => {
        if (bytes.length === 0) return;
        connection.handler =
          bytes[0] === PREAMBLE[0] && rules.own === undefined
            ? this.#acceptPeer(connection, rules)
            : this.#acceptClient(connection, bytes[0], rules);
        silent.delete(connection);
        connection.handler.onData(bytes);
      },
      onEnd: () => connection.destroy(),
      onClose: () => {
        silent.delete(connection);
        this.#connections.delete(connection);
      },
    };
    connection.handler = handler;
    if (rules.own === undefined) silent.add(connection, port, options.clock.monotonicMs());
    this.#silentSinceMs.set(handler, options.clock.monotonicMs());
    this.accepted++;
    if (connection.isForeign === true) this.watchStrangers();
    this.#connections.add(connection);
  }

  /** The handler of a connection that is being closed. */
  #ignore(connection: Connection): ConnectionHandler {
    return { onData: () => {}, onClose: () => this.#connections.delete(connection) };
  }

  #acceptClient(connection: Connection, firstByte: number, rules: PortRules): ConnectionHandler {
    const { clients, frontends, refusals } = this.#parts;
    const isDriver = firstByte === DRIVER_PREAMBLE[0];
    let code: ErrorCode = ErrorCode.OVERLOADED;
    let why = `too many connections: this node takes ${this.#connections.limit} at a time`;
    if (!rules.own?.isFull() && this.#connections.admits(connection, 'client')) {
      const refusal = clientRefusal(connection, rules, this.#parts.users);
      if (refusal === null && rules.own !== undefined) {
        this.#needNoLogin.add(connection);
        return rules.own.accept(connection);
      }
      if (refusal === null && isDriver) return frontends.openDriverSession(connection);
      if (refusal === null)
        return frontends.openSession(connection, rules.isClusterPort ? 'cluster' : 'first');
      refusals.onStranger(connection.remote, refusal);
      code = ErrorCode.UNAUTHENTICATED;
      why = refusal;
    } else {
      clients.counts.rejected++;
      if (!isDriver) why = CLIENTS_MAX_REACHED;
    }
    // Redis' code for protected mode.
    const reply: Reply = why === PROTECTED_MODE ? { type: 'error', text: `DENIED ${why}` } : errorReply(why);
    connection.write(
      isDriver
        ? refusalBytes({ code, message: why })
        : styledReply(reply, { protocol: 2, usesCodes: false }, 'unsafe'),
    );
    connection.close();
    return this.#ignore(connection);
  }

  #acceptPeer(connection: Connection, security: SecurityOptions): ConnectionHandler {
    const { options, clients, peers, shards, refusals } = this.#parts;
    const { id, clock, logger, limits = DEFAULT_LIMITS } = options;
    if (!this.#connections.admits(connection, 'peer')) {
      clients.counts.rejected++;
      connection.destroy();
      return this.#ignore(connection);
    }
    return new PeerAcceptor(connection, {
      self: id,
      revision: peers.revision,
      exchangeFor: (dialled) =>
        acceptorExchange(
          secretsOf(options),
          security,
          typeof dialled === 'string' ? dialled : id,
          peers.address,
        ),
      trust: {
        newExchange: (greeting) => {
          if (greeting.kind === 'inquiry') return peers.trust.newExchange('acceptor', peers.address);
          return greeting.cluster === peers.cluster && greeting.to === id
            ? peers.trust.newExchange('acceptor', id, greeting.from)
            : null;
        },
        distrustOf: (greeting, proved) => this.#distrustOf(connection, greeting, proved),
        onRefused: () => peers.trust.onRefused('no-proof'),
      },
      // A standalone server that needs a login refuses all peers, even while its upgrade is held.
      // A node that proves to be one may still ask to join.
      denialOf: (secret, greeting) => {
        if (shards.standby !== null)
          return greeting === 'inquiry' ? peerRefusal(connection, secret, security) : IS_STANDBY;
        const mayAsk = greeting === 'inquiry' && (secret === 'proved' || connection.tls?.isNode === true);
        return this.#needsLogin && shards.first.replica.isAlone && !mayAsk && !peers.trust.isGuarded
          ? 'the dialled node has no peers'
          : peerRefusal(connection, secret, security);
      },
      onInquiry: (inquiry, reply) => {
        if (this.#isStopped) connection.destroy();
        else if (peers.trust.isWary && (inquiry.type === 'join' || inquiry.type === 'introduce'))
          reply({ type: 'wait', why: WARY });
        else answerInquiry(shards, inquiry, reply);
      },
      onDenied: (why) => refusals.onStranger(connection.remote, why),
      needsReport: ({ from, revision }) => peers.needsReport(from, revision),
      refusalOf: (hello, proved, report) => peers.refusalOf(hello, proved, report),
      frameBytesMax: frameBytesMax(limits.valueBytes),
      clock,
      logger,
      onTurnedAway: (hello, why) => {
        peers.watch.onRefused(hello.address, why);
        if (!this.#isStopped) this.#earlierClusters.onRefused(hello);
      },
      onGreeted: (from) => {
        if (!this.#isStopped) peers.onGreeted(from);
      },
      onHeard: (from) => peers.watch.onHeardInbound(from),
      onFrame: (from, frame, answer) => this.#onPeerFrame(connection, from, frame, answer),
      answerByLink: (to, response) => peers.send(to, response),
      onClose: (closed, from) => {
        this.#connections.delete(closed);
        if (from !== null && !this.#isStopped) peers.onInboundClosed(from);
      },
    });
  }

  #distrustOf(connection: Connection, greeting: Greeting, proved: Proved): Omit<Refusal, 'holds'> | null {
    const { options, peers } = this.#parts;
    const { trust } = peers;
    const isHello = greeting.kind === 'hello';
    if (!peers.trusts(greeting, proved)) {
      const mismatch = isHello ? peers.mismatchWith(greeting) : null;
      return mismatch === null ? { why: NO_PROOF, reason: 'no-proof' } : { why: mismatch };
    }
    if (proved.isNode || (isHello && trust.recognizes(greeting.from, proved))) return null;
    // A node that has joined by a login is not guarded before its leader has sent it the users.
    const awaitsUsers =
      options.login !== undefined &&
      options.members.length === 0 &&
      trust.keyring.notes.loginRevision === null;
    const isOpen = !this.#needsLogin && !trust.isGuarded && !awaitsUsers;
    return isExposed(connection, options.security ?? {}, { isOpen }) ? { why: PROTECTED_FROM_PEERS } : null;
  }

  #onPeerFrame(connection: Connection, from: NodeId, frame: PeerFrame, answer: Answer): void {
    if (this.#isStopped) return;
    try {
      deliverFrame(this.#parts, from, frame, answer);
    } catch (error) {
      if (!isFormatError(error)) {
        this.#parts.onFailure(toError(error));
        return;
      }
      const { logger, id } = this.#parts.options;
      logger.log('warn', 'peer-message-refused', { node: id, peer: from, why: error.message });
      connection.destroy();
    }
  }
}
