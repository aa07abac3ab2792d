/**
 * The node as one of Redis' sentinels. Every node accepts every command, but clients ask several sentinels and take any
 * disagreement for a failover. So all name the leader of the first group, which exists with or without shards and which no
 * balancer moves. A retired cluster names its successor instead.
 *
 * Each node announces a new leader to its own subscribers, as each sentinel does (`sentinel_events.ts`). That bypasses
 * `pubsub/delivery.ts`, because the addresses in the message depend on the connection.
 */

import type { Address } from '../../../base/address.ts';
import { Queue } from '../../../base/queue.ts';
import { type Retirement, retiredMessage } from '../../../base/retirement.ts';
import { utf8 } from '../../../codec/bytes.ts';
import type { Timer } from '../../../io/clock.ts';
import type { Connection } from '../../../io/network.ts';
import { Slices } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import { printable } from '../../../protocol/arguments.ts';
import { errorReply, failureReply, type Reply, replyOf } from '../../../protocol/reply.ts';
import { writeReply } from '../../../protocol/reply_writer.ts';
import { DEFAULT_SENTINEL_NAMES, sentinelReply } from '../../../protocol/sentinel_command.ts';
import { type Member, memberOf } from '../../../raft/configuration.ts';
import type { NodeId } from '../../../raft/message.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import { memberAddress } from '../../connection/member_address.ts';
import type { Subscriber } from '../../connection/subscriber.ts';
import type { NodeOptions } from '../../options/node_options.ts';
import type { Bus } from '../../peers/bus.ts';
import { Subscriptions, type Topic } from '../pubsub/subscriptions.ts';
import { eventOfReturn, eventsOfFailover, type SentinelEvent } from './sentinel_events.ts';
import { SentinelPeers } from './sentinel_peers.ts';

const NO_PAYLOAD = utf8('');
/** In microseconds. */
const MESSAGE_COST = 20;

interface SentinelNode {
  readonly options: NodeOptions;
  readonly first: HostedGroup;
  readonly bus: Bus;
  readonly port: () => number;
  readonly retirement: () => Retirement | null;
}

export class Sentinel {
  readonly peers: SentinelPeers;
  /** Those of the sentinel port. They need no login, so they are kept apart from the messages of clients. */
  readonly subscriptions = new Subscriptions();
  /** The open sessions of the sentinel port. */
  portConnections = 0;
  readonly #node: SentinelNode;
  readonly #clientSubscriptions: Subscriptions;
  /** The last known leader. */
  #master: Member | null = null;
  /** The master that a connection was told of, until it subscribes. */
  readonly #told = new WeakMap<Connection, Member>();
  /** The members that were announced as down. */
  readonly #down = new Set<NodeId>();
  readonly #announcements = new Queue<Slices<void>>();
  #timer: Timer | null = null;

  constructor(node: SentinelNode, clientSubscriptions: Subscriptions) {
    this.peers = new SentinelPeers(node.options, node.bus);
    this.#node = node;
    this.#clientSubscriptions = clientSubscriptions;
  }

  get names(): readonly string[] {
    return this.#node.options.sentinelNames ?? DEFAULT_SENTINEL_NAMES;
  }

  /** A question should wait for a leader, or its client would be sent to a node that has just died. */
  get expectsElection(): boolean {
    const { first, bus } = this.#node;
    const { leader, isLeader } = first.replica;
    return leader === null ? !first.router.isLongLeaderless : !isLeader && !bus.isUp(leader);
  }

  /** Answers SENTINEL. A node that is cut off refuses, so that the client asks the next. */
  answer(args: readonly Uint8Array[], connection: Connection, port: 'client' | 'sentinel'): Reply {
    const { options, first, bus } = this.#node;
    const { members } = first.replica.raft.configuration;
    if (!members.some(({ id }) => id === options.id))
      return errorReply('this node is not a member of the cluster');
    // A joining node knows the leader before it knows the members.
    this.reviewMaster();
    const master = this.#master;
    const address = master && this.#addressOf(master, connection);
    const [retirement, successor] = [this.#node.retirement(), this.#successor];
    if (retirement?.isServing === false) return failureReply('unavailable', retiredMessage(retirement));
    if (master === null || address === null || (successor === null && first.router.isLongLeaderless))
      return failureReply('unavailable', 'no leader');
    const replicas = (successor ?? members.filter(({ id }) => id === options.id || bus.isUp(id)))
      .filter(({ id }) => id !== master.id)
      .flatMap((member) => this.#addressOf(member, connection) ?? []);
    const sentinels = (successor ?? members).flatMap((member) => {
      const other = member.id === options.id ? null : this.#addressOf(member, connection);
      const otherPort = port === 'client' ? other?.port : this.peers.portOf(member.id);
      return other && otherPort ? { host: other.host, port: otherPort } : [];
    });
    const reply = sentinelReply(args, { names: this.names, master: address, replicas, sentinels });
    if (reply.type === 'error') return reply;
    this.#told.set(connection, master);
    for (const name of args.length > 1 ? [printable(args[1])] : this.names) this.peers.onNameAsked(name);
    return reply;
  }

  /** Call it when the first group's leader may have changed. */
  reviewMaster(): void {
    const { leader, raft } = this.#node.first.replica;
    const before = this.#master;
    const own = leader === null ? undefined : memberOf(raft.configuration, leader);
    this.#master = this.#successor?.[0] ?? own ?? before;
    if (before !== null) this.#planAnnouncement(before, null);
  }

  /** Jedis asks, subscribes, and never asks again. It would stay with a master that was replaced between the two. */
  onSubscribed(connection: Connection): void {
    const told = this.#told.get(connection);
    this.#told.delete(connection);
    if (told !== undefined) this.#planAnnouncement(told, connection);
  }

  onLinkUp(peer: NodeId): void {
    this.peers.onLinkUp(peer);
    const member = memberOf(this.#node.first.replica.raft.configuration, peer);
    if (this.#down.delete(peer) && member && this.#master !== null)
      this.#plan([eventOfReturn(member, this.#master)], null);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Its nodes, once it serves. Their ids are no member's. */
  get #successor(): Member[] | null {
    const { isServing, successor = [] } = this.#node.retirement() ?? {};
    return isServing ? successor.map((address, at) => ({ id: -1 - at, address, identity: 0 })) : null;
  }

  #addressOf({ address }: Member, connection: Connection): Address | null {
    const ownPort = this.#node.port();
    const found = memberAddress(address, connection, ownPort);
    const { tlsPort } = this.#node.options.security ?? {};
    if (found === null || tlsPort === undefined || connection.tls === undefined) return found;
    // The others' ports for TLS probably keep the same distance.
    return { host: found.host, port: found.port + tlsPort - ownPort };
  }

  /** @param only Null: to all subscribers. */
  #planAnnouncement(from: Member, only: Connection | null): void {
    const to = this.#master;
    if (to === null || to.id === from.id) return;
    const { options, first, bus } = this.#node;
    const isDown = from.id !== options.id && !bus.isUp(from.id);
    if (isDown) this.#down.add(from.id);
    this.#plan(
      eventsOfFailover({
        from,
        to,
        isDown,
        members: this.#successor ?? first.replica.raft.configuration.members,
      }),
      only,
    );
  }

  #plan(events: readonly SentinelEvent[], only: Connection | null): void {
    if (this.subscriptions.subscribers + this.#clientSubscriptions.subscribers === 0) return;
    for (const event of events) this.#announcements.push(new Slices(this.#announce(event, only)));
    this.#timer ??= this.#node.options.clock.after(0, this.#runSlice);
  }

  readonly #runSlice = (): void => {
    if (this.#announcements.first?.next() !== 'unfinished') this.#announcements.shift();
    this.#timer = this.#announcements.size > 0 ? this.#node.options.clock.after(0, this.#runSlice) : null;
  };

  *#announce(event: SentinelEvent, only: Connection | null): Work<void> {
    const message = {
      type: 'publish',
      scope: 'channel',
      channel: utf8(event.channel),
      payload: NO_PAYLOAD,
    } as const;
    const { askedNames } = this.peers;
    const names = [...new Set([...this.names, ...askedNames])];
    // An application that subscribes to `*` expects only its own messages, unless it uses Sentinel.
    const ofClients = (yield* this.#clientSubscriptions.topicsOf(message)).filter(
      ({ scope }) => scope === 'channel' || askedNames.size > 0,
    );
    for (const topic of [...ofClients, ...(yield* this.subscriptions.topicsOf(message))]) {
      for (const subscriber of topic.subscribers.keys()) {
        // The master of a proxy's clients stays the proxy, and drivers have none.
        if (subscriber.outlet !== null || subscriber.sink !== null) continue;
        if (only !== null && only !== subscriber.client.connection) continue;
        this.#send(subscriber, topic, names, event);
        yield MESSAGE_COST * names.length;
      }
    }
  }

  #send(
    { client }: Subscriber,
    { scope, bytes }: Topic,
    names: readonly string[],
    { channel, text }: SentinelEvent,
  ): void {
    const { connection, protocol } = client;
    const addressOf = (member: Member): Address =>
      this.#addressOf(member, connection) ?? { host: '?', port: 0 };
    const head = scope === 'pattern' ? ['pmessage', bytes] : ['message'];
    const pushes = names.map((name) => [...head, channel, text(name, addressOf)].map(replyOf));
    connection.write(writeReply({ type: 'pushes', pushes }, protocol));
  }
}
