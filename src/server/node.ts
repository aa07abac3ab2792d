/**
 * One node, put together: recovers what is on its disk, joins its group, listens, and tells clients from peers by the
 * first byte they send. The same class runs over the real seams in production and over the simulated ones in `sim`.
 *
 * Start order: term and vote, log, tables, then the replica, then the listener: nobody can ask a node that has not
 * recovered. A damaged table is mended from another replica (`table_mender.ts`); a node that meets other damage, or a failed
 * disk, stops with the reason (`onFailure`) instead of answering wrongly.
 */

import { formatAddress, storedAddress } from '../base/address.ts';
import { assert } from '../base/assert.ts';
import { type Outcome, toError } from '../base/errors.ts';
import { utf8 } from '../codec/bytes.ts';
import type { Timer } from '../io/clock.ts';
import type { Address, Connection, ConnectionHandler, Listener } from '../io/network.ts';
import { DEFAULT_JOURNAL_LIMITS } from '../kv/journal.ts';
import { StateDigest } from '../kv/state_digest.ts';
import { StateMachine } from '../kv/state_machine.ts';
import type { GroupId } from '../log/entry.ts';
import type { GroupLog } from '../log/group_log.ts';
import type { Log } from '../log/log.ts';
import type { Store } from '../lsm/store.ts';
import { DEFAULT_LIMITS, type ProtocolLimits } from '../protocol/command.ts';
import { COMMAND_TABLE } from '../protocol/commands.ts';
import { foundingConfiguration } from '../raft/configuration.ts';
import { DEFAULT_CLOCK_DRIFT_PPM_MAX, DEFAULT_TIMING } from '../raft/core.ts';
import { DEFAULT_FLOW } from '../raft/flow.ts';
import type { NodeId } from '../raft/message.ts';
import type { HardStateFile } from '../replica/hard_state_file.ts';
import { decodeMessage, MessageEncoder } from '../replica/message_codec.ts';
import { dropCovered, fenceForgotten } from '../replica/repair/log_damage.ts';
import { Replica } from '../replica/replica.ts';
import { decodeSnapshotMessage, encodeSnapshotMessage } from '../replica/transfer/codec.ts';
import { DEFAULT_SNAPSHOT_LIMITS, finishInstall } from '../replica/transfer/snapshots.ts';
import { luaInterpreter } from '../script/interpreter.ts';
import { ConnectionLimit } from './connection_limit.ts';
import { DiskMonitor } from './disk/disk_monitor.ts';
import { decodeDiskReport, encodeDiskReport } from './disk/disk_report.ts';
import { FrontDoor } from './front/front_door.ts';
import { setUser } from './front/user_commands.ts';
import type { GroupParts, HostedGroup } from './hosted_group.ts';
import { memoryPlan } from './memory_plan.ts';
import { directoryOf, type NodeParts, openParts, releaseParts } from './node_opening.ts';
import {
  CONNECTIONS_MAX,
  DEFAULT_TIMEOUTS,
  FIRST_GROUP,
  type NodeOptions,
  secretsOf,
} from './node_options.ts';
import { type NotReady, nodeStatus, whyNotReady } from './node_status.ts';
import { type Answer, PeerAcceptor } from './peer_acceptor.ts';
import { frameBytesMax, isFormatError, type PeerFrame, PREAMBLE } from './peer_protocol.ts';
import { Peers } from './peers.ts';
import { RefusedClient } from './refused_client.ts';
import { Router } from './router.ts';
import { RUNS_REVISION, upgradeRefusal } from './run_frames.ts';
import { clientRefusal, peerRefusal, SecretExchange, type SecurityOptions } from './security.ts';
import { Session } from './session.ts';
import { Shutdown } from './shutdown.ts';
import { StrangerWatch } from './stranger_watch.ts';
import { UnheardConnection } from './unheard_connection.ts';

export { DEFAULT_TIMEOUTS, type NodeOptions } from './node_options.ts';

const WAITING_MAX = 10_000;
/** A client that has asked or connected no longer ago than this is about to ask. */
const BUSY_MS = 500;
const PROPOSAL_BYTES_MAX = 64 * 1024 * 1024;

export class Node {
  readonly replica: Replica;
  readonly groupLog: GroupLog;
  readonly store: Store;
  readonly hardState: HardStateFile;
  readonly diskMonitor: DiskMonitor;
  readonly #options: NodeOptions;
  readonly #log: Log;
  readonly #groups = new Map<GroupId, HostedGroup>();
  readonly #peers: Peers;
  readonly #connections: ConnectionLimit;
  readonly #encoder = new MessageEncoder();
  readonly #door: FrontDoor;
  readonly #strangers: StrangerWatch;
  readonly #limits: ProtocolLimits;
  /** As the log was told last. */
  #membersTold = '';
  /** Until those who have left the group are not talked to any more. */
  #farewell: Timer | null = null;
  /** That of the node's own address is first. */
  readonly #listeners: Listener[] = [];
  /** Connections accepted so far. */
  #accepted = 0;
  #shutdown: Shutdown | null = null;
  #stopped = false;

  /** Recovers and starts a node. `done` comes once it listens. */
  static open(given: NodeOptions, done: (outcome: Outcome<Node>) => void): void {
    const monitor = new DiskMonitor({ ...given, runBuilder: given.store?.runBuilder ?? undefined });
    const { disk, runBuilder } = monitor;
    const options = { ...given, disk, ...(runBuilder && { store: { ...given.store, runBuilder } }) };
    openParts(options, (parts) => {
      if (!parts.ok) {
        monitor.stop();
        done(parts);
        return;
      }
      try {
        const node = new Node(options, parts.value, monitor);
        node.#start();
        done({ ok: true, value: node });
      } catch (error) {
        monitor.stop();
        releaseParts(parts.value);
        done({ ok: false, error: toError(error) });
      }
    });
  }

  private constructor(options: NodeOptions, { log, groups }: NodeParts, diskMonitor: DiskMonitor) {
    // Throws before anything has started.
    memoryPlan(options);
    this.#options = options;
    this.diskMonitor = diskMonitor;
    this.#connections = new ConnectionLimit(options.connectionsMax ?? CONNECTIONS_MAX);
    this.#log = log;
    this.#limits = options.limits ?? DEFAULT_LIMITS;
    this.#peers = new Peers(options, this.#groups, (error) => this.#fail(error));
    log.onFailure = (error) => this.#fail(error);
    log.onRest = () => {
      for (const { store } of this.#groups.values()) store.rest();
    };
    for (const parts of groups) this.#groups.set(parts.group, this.#host(parts));
    const first = this.#groups.get(FIRST_GROUP);
    assert(first !== undefined, 'every node hosts the first group');
    this.store = first.store;
    this.hardState = first.hardState;
    this.groupLog = first.log;
    this.replica = first.replica;
    this.#door = new FrontDoor({
      options,
      first,
      groups: this.#groups,
      connections: this.#connections,
      port: () => this.port,
      status: () => this.status(),
      onFailure: (error) => this.#fail(error),
    });
    this.#strangers = new StrangerWatch(options.clock, () =>
      [...this.#connections].filter((one) => this.#isStranger(one)),
    );
    this.#door.users.onChange = () => {
      this.#door.reviewClients();
      if (!this.#stopped) this.#strangers.start();
    };
    this.#peers.linkMembers();
  }

  #host(parts: GroupParts): HostedGroup {
    const options = this.#options;
    const { id, members, clock, random, logger } = options;
    const { group, store, hardState } = parts;
    const log = this.#log;
    const groupLog = log.group(group);
    const directory = directoryOf(options.directory, group);
    store.onFailure = (error) => this.#fail(error);
    fenceForgotten(groupLog, hardState.initial, logger);
    finishInstall(options.disk, directory, store, groupLog);
    dropCovered(groupLog, store);
    log.flush();
    const stateMachine = new StateMachine(
      store,
      DEFAULT_JOURNAL_LIMITS,
      members.length === 1 ? 'throw' : 'wait',
      new StateDigest(options.digestWindowEntries),
    );
    const replica = new Replica({
      id,
      founders: foundingConfiguration(
        members.map((address, at) => ({ id: at + 1, address: storedAddress(address), identity: 0 })),
      ),
      addresses: options.addresses ?? new Map(),
      timing: options.timing ?? DEFAULT_TIMING,
      flow: { ...DEFAULT_FLOW, ...options.flow },
      log: groupLog,
      hardState,
      store,
      stateMachine,
      vectors: options.vectors,
      upgradeRefusal: (request) => upgradeRefusal(request, this.#peers.earliestMember()),
      interpret: luaInterpreter({
        commands: options.commands ?? COMMAND_TABLE,
        limits: this.#limits,
        runner: options.luaRunner,
        cursors: () => this.#door.cursors,
        drawSeed: () => random.below(2 ** 32),
      }),
      clock,
      random,
      logger,
      clockDriftPpmMax:
        options.clockDriftPpmMax === undefined ? DEFAULT_CLOCK_DRIFT_PPM_MAX : options.clockDriftPpmMax,
      clockSettlingMs: options.clockSettlingMs,
      answerTimeoutMs: (options.timeouts ?? DEFAULT_TIMEOUTS).answerMs,
      proposalBytesMax: PROPOSAL_BYTES_MAX,
      send: (to, message) => {
        this.#peers.send(to, { kind: 'raft', group, message: this.#encoder.encode(message) });
      },
      disk: options.disk,
      diskStatus: () => this.diskMonitor.status,
      directory,
      snapshots: { ...DEFAULT_SNAPSHOT_LIMITS, ...options.snapshots },
      sendSnapshot: (to, message) => {
        const fields = encodeSnapshotMessage(message);
        this.#peers.send(to, { kind: 'snapshot', group, message: fields });
      },
      isEarlier: (peer) => this.#peers.revisionOf(peer) < RUNS_REVISION,
      commonRevision: () => this.#peers.commonRevision(),
      flush: () => {
        // Messages first: the followers work while this node writes.
        this.#peers.flush();
        log.flush();
      },
      onFailure: (error) => this.#fail(error),
    });
    const router = new Router({
      group,
      replica,
      clock,
      random,
      timeouts: options.timeouts ?? DEFAULT_TIMEOUTS,
      waitingMax: WAITING_MAX,
      send: (to, frame) => this.#peers.send(to, frame),
      revisionOf: (peer) => this.#peers.revisionOf(peer),
      earliestMember: () => this.#peers.earliestMember(),
      doubt: (peer) => this.#peers.doubt(peer),
    });
    replica.onLeaderChange = () => {
      router.onLeaderChange();
      if (group === FIRST_GROUP) this.#door.users.refresh();
    };
    replica.onMembersChange = () => this.#onMembersChange();
    return { ...parts, log: groupLog, stateMachine, replica, router };
  }

  /** The groups that this node hosts, by number. */
  get groups(): ReadonlyMap<GroupId, HostedGroup> {
    return this.#groups;
  }

  /** The port listened on, once it is known. */
  get port(): number {
    return this.#listeners.some(({ port }) => port === 0) ? 0 : (this.#listeners[0]?.port ?? 0);
  }

  /** Clients must log in, as far as this node knows. */
  get needsLogin(): boolean {
    return !this.#door.users.isOpen;
  }

  /** As `ACL SETUSER`, without a login: for the program that runs the node. */
  setUser(name: string, rules: readonly string[], done: (error: Error | null) => void): void {
    setUser([name, ...rules].map(utf8), this.#door, (reply) =>
      done(reply.type === 'error' ? new Error(reply.text) : null),
    );
  }

  /** Has stopped, or is about to. */
  get isStopped(): boolean {
    return this.#stopped || this.#shutdown !== null;
  }

  /** What INFO shows: lined-up `name:value` pairs, flat. */
  status(): Record<string, string | number> {
    return nodeStatus(this.#door, this.#peers, this.diskMonitor, this.whyNotReady());
  }

  /** Empty: it is ready for clients. */
  whyNotReady(): NotReady[] {
    if (this.isStopped) return ['stopping'];
    const { status } = this.diskMonitor;
    return [...new Set([...this.#groups.values()].flatMap((group) => whyNotReady(group, status)))];
  }

  /** For the admin port; not a stable interface. */
  get internals(): { readonly door: FrontDoor; readonly log: Log; readonly peers: Peers } {
    return { door: this.#door, log: this.#log, peers: this.#peers };
  }

  /**
   * Stops in order: hands leadership over, answers what was asked (both within a bounded time), makes what is in the log
   * durable, closes the files. A node that is stopping already is left to it: then `done` comes at once.
   */
  stop(done: (error: Error | null) => void): void {
    if (this.isStopped) {
      done(null);
      return;
    }
    const { clock, logger, timing = DEFAULT_TIMING } = this.#options;
    this.#shutdown = new Shutdown({
      groups: [...this.#groups.values()],
      clock,
      logger,
      handOverMs: timing.electionTimeoutMs,
      accepted: () => this.#accepted,
      closeListener: () => this.#closeListeners(),
      expectsRequests: (sinceMs) => this.#expectsRequests(sinceMs),
      done: () => this.#close(done),
    });
    this.#shutdown.start();
  }

  #expectsRequests(sinceMs: number): boolean {
    for (const { handler } of this.#connections) {
      const mayAsk = handler instanceof Session || handler instanceof UnheardConnection;
      if (mayAsk && handler.isExpected(sinceMs, BUSY_MS)) return true;
    }
    return false;
  }

  #close(done: (error: Error | null) => void): void {
    this.#shutDown('in-order');
    this.#log.close((error) => {
      for (const { store, hardState } of this.#groups.values()) {
        store.close();
        hardState.close();
      }
      done(error);
    });
  }

  #start(): void {
    const { members, id, logger, security = {} } = this.#options;
    const address = this.#options.listen ?? members[id - 1];
    assert(address !== undefined, 'a node has an address', { id });
    this.#listen(address, security);
    const { tlsPort, clientsNeed } = security;
    if (tlsPort !== undefined)
      this.#listen(
        { ...address, port: tlsPort },
        { ...security, clientsNeed: clientsNeed === 'certificate' ? clientsNeed : 'tls' },
      );
    if (this.#options.security !== undefined || this.needsLogin) this.#strangers.start();
    this.#peers.start();
    this.diskMonitor.start({
      configuration: () => this.replica.raft.configuration,
      isUp: (peer) => this.#peers.isUp(peer),
      isWriteStalled: () => [...this.#groups.values()].some(({ store }) => !store.writable),
      send: (to, report) =>
        this.#peers.send(to, { kind: 'snapshot', group: FIRST_GROUP, message: encodeDiskReport(report) }),
    });
    const nodes = this.replica.raft.configuration.members.length;
    logger.log('info', 'node-started', { node: id, address: formatAddress(address), nodes });
  }

  #listen(address: Address, security: SecurityOptions): void {
    const onConnection = (connection: Connection): void => this.#onConnection(connection, security);
    this.#listeners.push(
      this.#options.network.listen(address, onConnection, (error) => this.#onListenError(error)),
    );
  }

  #closeListeners(): void {
    for (const listener of this.#listeners) listener.close();
  }

  #isStranger(connection: Connection): boolean {
    const { handler, tls } = connection;
    if (handler instanceof Session || handler instanceof PeerAcceptor) return handler.isStranger;
    return (
      (this.needsLogin && (tls?.name ?? null) === null) ||
      clientRefusal(connection, this.#options.security ?? {}) !== null
    );
  }

  /** Without its address a node is of no use; a single connection that could not be taken is another matter. */
  #onListenError(error: Error): void {
    if (this.port === 0) this.#fail(error);
    else this.#options.logger.log('warn', 'accept-failed', { node: this.#options.id, why: error.message });
  }

  #onConnection(connection: Connection, security: SecurityOptions): void {
    if (this.#stopped) {
      connection.handler = { onData: () => {}, onClose: () => {} };
      connection.destroy();
      return;
    }
    connection.handler = new UnheardConnection(connection, {
      acceptedAtMs: this.#options.clock.monotonicMs(),
      handlerFor: (firstByte) => this.#handlerFor(connection, firstByte, security),
      onClose: (closed) => this.#connections.delete(closed),
    });
    this.#accepted++;
    this.#connections.add(connection);
  }

  #handlerFor(connection: Connection, firstByte: number, security: SecurityOptions): ConnectionHandler {
    const { id, logger } = this.#options;
    const onClose = (closed: Connection): void => this.#connections.delete(closed);
    const onDenied = (why: string): void =>
      this.#door.accessLog.add(
        { reason: 'auth', context: 'toplevel', object: why, username: '' },
        connection.remote,
        `addr=${connection.remote}`,
      );
    const isPeer = firstByte === PREAMBLE[0];
    if (!this.#connections.admits(connection, isPeer ? 'peer' : 'client')) {
      this.#door.counts.rejected++;
      if (!isPeer)
        return new RefusedClient(
          connection,
          `too many connections: this node takes ${this.#connections.max} at a time`,
          onClose,
        );
      connection.destroy();
      return { onData: () => {}, onClose: () => onClose(connection) };
    }
    if (isPeer) {
      return new PeerAcceptor(connection, {
        self: id,
        exchange:
          security.clusterSecret &&
          new SecretExchange(secretsOf(this.#options), security.clusterSecret.secret, 'acceptor', id),
        // A standalone server with a password has no other way in.
        denialOf: (secret) =>
          this.needsLogin && this.replica.isAlone
            ? 'the dialled node has no peers'
            : peerRefusal(connection, secret, security),
        onDenied,
        refusalOf: (hello) => this.#peers.refusalOf(hello),
        frameBytesMax: frameBytesMax(this.#limits.valueBytes),
        clock: this.#options.clock,
        logger,
        onTurnedAway: ({ address }, why) => this.#peers.watch.onRefused(address, why),
        onGreeted: (from) => {
          if (!this.#stopped) this.#peers.onGreeted(from);
        },
        onHeard: (from) => this.#peers.watch.onHeard(from),
        onFrame: (from, frame, answer) => this.#onPeerFrame(connection, from, frame, answer),
        answerByLink: (to, response) => this.#peers.send(to, response),
        onClose: (closed, from) => {
          onClose(closed);
          if (from !== null && !this.#stopped) this.#peers.onSpeakerLost(from);
        },
      });
    }
    const refusal = clientRefusal(connection, security);
    if (refusal === null) return new Session(connection, this.#door);
    onDenied(refusal);
    return new RefusedClient(connection, refusal, onClose);
  }

  #onPeerFrame(connection: Connection, from: NodeId, frame: PeerFrame, answer: Answer): void {
    if (this.#stopped) return;
    try {
      this.#dispatch(from, frame, answer);
    } catch (error) {
      if (!isFormatError(error)) {
        this.#fail(toError(error));
        return;
      }
      const why = error.message;
      this.#options.logger.log('warn', 'peer-message-refused', { node: this.#options.id, peer: from, why });
      connection.destroy();
    }
  }

  #dispatch(from: NodeId, frame: PeerFrame, answer: Answer): void {
    switch (frame.kind) {
      case 'raft':
        // Messages of a group that this node does not host yet are lost: they will be repeated.
        this.#groups.get(frame.group)?.replica.step(from, decodeMessage(frame.message));
        return;
      case 'snapshot': {
        const report = decodeDiskReport(frame.message);
        if (report !== null) this.diskMonitor.onReport(from, report);
        const message = decodeSnapshotMessage(frame.message);
        if (message !== null) this.#groups.get(frame.group)?.replica.stepSnapshot(from, message);
        return;
      }
      case 'request':
      case 'run':
        this.#groups.get(frame.group)?.router.onQuestion(frame, answer);
        return;
      case 'response':
      case 'outcome':
        this.#groups.get(frame.group)?.router.onResponse(from, frame);
        return;
      case 'hello':
      case 'refused':
      case 'goodbye':
      case 'ping':
      case 'pong':
        return;
    }
  }

  #onMembersChange(): void {
    if (this.#stopped) return;
    const { clock, logger, id, timing = DEFAULT_TIMING } = this.#options;
    const { voters, outgoing, learners } = this.replica.raft.configuration;
    const members = { voters: voters.join(' '), outgoing: outgoing.join(' '), learners: learners.join(' ') };
    // An entry that says who they are is appended, and committed later.
    if (Object.values(members).join() !== this.#membersTold) {
      this.#membersTold = Object.values(members).join();
      logger.log('info', 'members-changed', { node: id, ...members });
    }
    this.#peers.linkMembers();
    // Those who have left shall still learn that they have.
    this.#farewell ??= clock.after(timing.electionTimeoutMs, () => {
      this.#farewell = null;
      this.#peers.dropStrangers();
    });
  }

  #fail(error: Error): void {
    if (this.#stopped) return;
    this.#options.logger.log('error', 'node-failed', { node: this.#options.id, why: error.message });
    this.#shutDown('at-once');
    this.#options.onFailure(error);
  }

  #shutDown(how: 'in-order' | 'at-once'): void {
    this.#stopped = true;
    this.#shutdown?.cancel();
    this.#farewell?.cancel();
    this.#closeListeners();
    this.#strangers.stop();
    this.diskMonitor.stop();
    this.#door.logins.stop();
    this.#door.backups.stop();
    for (const { router, replica } of this.#groups.values()) {
      router.stop();
      replica.stop();
    }
    this.#peers.close(how);
    for (const connection of this.#connections) {
      const { handler } = connection;
      if (how === 'at-once') connection.destroy();
      else if (handler instanceof PeerAcceptor) handler.close();
      else if (handler instanceof Session) handler.leave();
      else connection.close();
    }
    if (how === 'at-once') for (const { store } of this.#groups.values()) store.close();
  }
}
