/**
 * A client's connections, at most one to each node, and the map of shards that routes keys to them.
 *
 * The pool dials only on demand: a leader when a key needs it, and every address when a call is retried or waits for any connection.
 * While no member answers, it also dials the standbys, one of which may have been promoted (`known_cluster.ts`).
 */
import { type Address, formatAddress, isSameAddress, parseAddresses } from '../../../base/address.ts';
import { successorIn } from '../../../base/retirement.ts';
import { slotOf } from '../../../codec/slots.ts';
import type { Timer } from '../../../io/clock.ts';
import type { Shard, ShardMap } from '../../../wire/envelopedb_pb.ts';
import { CLOSED, type Failure } from '../driver_error.ts';
import type { Channel, ChannelFailure, ChannelOwner, Dial } from './channel.ts';
import type { KnownCluster } from './known_cluster.ts';
import { type Backoff, type DriverSeams, pauseMsOf } from './seams.ts';

const REDIAL: Backoff = { firstMs: 50, lastMs: 1000 };
/** The cluster counts as silent once no connection has been open at so many ticks in a row. */
const SILENT_TICKS = 3;
const MOVED: ChannelFailure = { code: 'CONNECTION', message: 'the cluster has moved', isRefusal: false };
const DUPLICATE: ChannelFailure = {
  code: 'CONNECTION',
  message: 'another address leads to the same node',
  isRefusal: false,
};

/** Waits for any open connection. Exactly one of the methods is called, unless it stops waiting first. */
export interface Waiter {
  onConnected(): void;
  onRefused(failure: Failure): void;
}

interface Endpoint {
  readonly address: Address;
  readonly source: 'url' | 'map' | 'standby';
  /** The node that the address leads to, by its `Welcome` or else by the map. 0 if unknown. */
  nodeId: number;
  /** What the map says that the node's `Welcome` has, or 0. */
  identity: bigint;
  /** Opening or open. */
  channel: Channel | null;
  /** Runs after a connection has ended, and forbids dialling. */
  pause: Timer | null;
  /** Failures since the last `Welcome`, and the latest of them. */
  failures: number;
  failure: ChannelFailure | null;
}

export interface PoolOptions {
  readonly addresses: readonly Address[];
  readonly dial: Dial;
  /** Calls wait for nodes that were never reached, as in a failover. */
  readonly isPatient: boolean;
  /** With it, the pool follows the cluster to its successor. */
  readonly cluster?: KnownCluster | undefined;
}

export class Pool {
  /** Why the latest connection failed. */
  lastFailure: Failure | null = null;
  /** The nodes of the latest map. */
  nodeIds: readonly number[] = [];
  readonly #options: PoolOptions;
  readonly #seams: DriverSeams;
  /** By formatted address. */
  readonly #endpoints = new Map<string, Endpoint>();
  /** Likewise. They are only dialled: one that proves to be the successor replaces all endpoints. */
  readonly #standbys = new Map<string, Endpoint>();
  /** By node id. */
  readonly #open = new Map<number, Channel>();
  readonly #waiters = new Set<Waiter>();
  #shards: readonly Shard[] = [];
  #cluster: KnownCluster | undefined;
  #lonelyTicks = 0;
  #state: 'new' | 'running' | 'closed' = 'new';

  constructor(options: PoolOptions, seams: DriverSeams) {
    this.#options = options;
    this.#seams = seams;
    this.#cluster = options.cluster;
    this.#cluster?.followers.add(this.#onMove);
    for (const address of options.addresses)
      this.#endpoints.set(formatAddress(address), endpointOf(address, 'url'));
  }

  /**
   * Returns the connection to the key's leader, or else any, or null if none is open.
   * @param avoidedId A node that has just failed the call, or 0.
   */
  route(key: Uint8Array | null, avoidedId: number): Channel | null {
    // The nodes that it is connected to may all be cut off from the majority.
    if (avoidedId !== 0) this.dialAll();
    const leaderId = key === null ? 0 : (this.shardOf(key)?.leader ?? 0);
    const leader = leaderId === 0 || leaderId === avoidedId ? null : this.channelTo(leaderId);
    if (leader !== null && !leader.isSuspect) return leader;
    const open = [...this.#open.values()].filter(({ nodeId }) => nodeId !== avoidedId);
    const others = this.hasResponsiveNode ? open.filter(({ isSuspect }) => !isSuspect) : open;
    if (others.length > 0) return others[this.#seams.random.below(others.length)];
    return this.#open.get(avoidedId) ?? null;
  }

  /** Returns the open connection to a node. If there is none, it dials the node and returns null. */
  channelTo(nodeId: number): Channel | null {
    const channel = this.#open.get(nodeId);
    if (channel !== undefined) return channel;
    for (const endpoint of this.#endpoints.values()) if (endpoint.nodeId === nodeId) this.#dial(endpoint);
    return null;
  }

  isDialling(nodeId: number): boolean {
    return [...this.#endpoints.values()].some((one) => one.nodeId === nodeId && one.channel !== null);
  }

  /** Call it only while no connection is open. */
  wait(waiter: Waiter): void {
    this.#waiters.add(waiter);
    this.dialAll();
  }

  stopWaiting(waiter: Waiter): void {
    this.#waiters.delete(waiter);
  }

  onTick(): void {
    for (const { channel } of this.#all) channel?.onTick();
    this.#lonelyTicks = this.#open.size > 0 ? 0 : this.#lonelyTicks + 1;
    if (this.#cluster === undefined || this.#lonelyTicks < SILENT_TICKS || this.isLoginRefused) return;
    this.#cluster.isSilent = true;
    if (this.#waiters.size > 0) this.#dialStandbys();
  }

  close(): void {
    this.#state = 'closed';
    this.#cluster?.followers.delete(this.#onMove);
    for (const { channel, pause } of this.#all) {
      pause?.cancel();
      channel?.close({ ...CLOSED, isRefusal: false });
    }
    for (const waiter of this.#takeWaiters()) waiter.onRefused(CLOSED);
  }

  /** The addresses at which nodes have welcomed this client. */
  get reachedAddresses(): Address[] {
    const reached = [...this.#endpoints.values()].filter(
      ({ channel }) => channel !== null && channel.nodeId !== 0,
    );
    return reached.map(({ address }) => address);
  }

  /** It is another object after each move. */
  get cluster(): KnownCluster | undefined {
    return this.#cluster;
  }

  get reachedIds(): number[] {
    return [...this.#open.keys()];
  }

  /** Whether the key has a leader other than that node, and a connection to it is open. */
  hasOtherLeader(key: Uint8Array, nodeId: number): boolean {
    const leader = this.shardOf(key)?.leader ?? nodeId;
    return leader !== nodeId && this.#open.get(leader)?.isSuspect === false;
  }

  get hasResponsiveNode(): boolean {
    return [...this.#open.values()].some(({ isSuspect }) => !isSuspect);
  }

  /** No connection is open, and a node has refused the login. Further attempts would only fill that node's `ACL LOG`. */
  get isLoginRefused(): boolean {
    return (
      this.#open.size === 0 &&
      [...this.#endpoints.values()].some(({ failure }) => failure?.code === 'UNAUTHENTICATED')
    );
  }

  get isSplit(): boolean {
    return this.#shards.length > 1;
  }

  /** Undefined before the first map. */
  shardOf(key: Uint8Array): Shard | undefined {
    const shards = this.#shards;
    if (shards.length <= 1) return shards[0];
    const slot = slotOf(key);
    let low = 0;
    for (let high = shards.length - 1; low < high;) {
      const middle = (low + high + 1) >> 1;
      if (shards[middle].firstSlot <= slot) low = middle;
      else high = middle - 1;
    }
    return shards[low];
  }

  dialAll(): void {
    for (const endpoint of this.#endpoints.values())
      if (!this.#open.has(endpoint.nodeId)) this.#dial(endpoint);
    if (this.#open.size === 0 && this.#cluster?.isSilent) this.#dialStandbys();
  }

  get #all(): Endpoint[] {
    return [...this.#endpoints.values(), ...this.#standbys.values()];
  }

  #dialStandbys(): void {
    for (const address of this.#cluster?.standbys ?? []) {
      const name = formatAddress(address);
      const endpoint = this.#standbys.get(name) ?? endpointOf(address, 'standby');
      this.#standbys.set(name, endpoint);
      this.#dial(endpoint);
    }
  }

  #dial(endpoint: Endpoint): void {
    if (endpoint.channel !== null || endpoint.pause !== null || this.#state === 'closed') return;
    const channel: Channel = this.#options.dial(endpoint.address, {
      onWelcome: (welcome) => this.#onWelcome(endpoint, channel, welcome),
      onShardMap: (map) => this.#onShardMap(map),
      onClosed: (failure) => this.#onClosed(endpoint, channel, failure),
    });
    endpoint.channel = channel;
  }

  #onWelcome(
    endpoint: Endpoint,
    channel: Channel,
    { nodeId, shardMap, identity }: Parameters<ChannelOwner['onWelcome']>[0],
  ): void {
    const { address, source } = endpoint;
    const cluster = this.#cluster;
    if (shardMap?.lineage !== undefined && cluster?.isSucceededBy(shardMap.lineage)) {
      const successor = cluster.successorAt([address]);
      successor.learn(shardMap.lineage);
      cluster.moveTo(successor);
      if (this.#state !== 'closed') this.#onShardMap(shardMap);
      return;
    }
    // Behind a forwarded port, an address from the map may reach another cluster, so check the node's identity.
    // Addresses from the URL are not checked, because the user chose them.
    const isOther = source === 'map' && endpoint.identity !== 0n && endpoint.identity !== identity;
    const problem =
      cluster?.objectionTo(shardMap?.lineage) ??
      (source === 'standby' ? 'is not the successor' : isOther ? 'is not the node that the map names' : null);
    if (problem !== null) {
      channel.close({
        code: 'CONNECTION',
        message: `${formatAddress(address)} ${problem}`,
        isRefusal: false,
      });
      return;
    }
    if (cluster !== undefined) cluster.isSilent = false;
    this.#state = 'running';
    if (shardMap !== undefined) this.#onShardMap(shardMap);
    endpoint.nodeId = nodeId;
    if (this.#open.has(nodeId)) {
      channel.close(DUPLICATE);
      return;
    }
    endpoint.failures = 0;
    endpoint.failure = null;
    this.#open.set(nodeId, channel);
    for (const waiter of this.#takeWaiters()) waiter.onConnected();
  }

  #onShardMap({ nodes, shards, lineage }: ShardMap): void {
    if (lineage !== undefined) this.#cluster?.learn(lineage);
    // A node that is cut off knows no leaders. Its map must not erase what the others have said.
    const known = new Map(this.#shards.map((shard) => [shard.firstSlot, shard]));
    this.#shards = shards.map((shard) =>
      shard.leader === 0 ? (known.get(shard.firstSlot) ?? shard) : shard,
    );
    this.nodeIds = nodes.map(({ id }) => id);
    const listed = new Set<Endpoint>();
    for (const { id, host, port, identity } of nodes) {
      const name = formatAddress({ host, port });
      const endpoint = this.#endpoints.get(name) ?? endpointOf({ host, port }, 'map');
      // A new node may have taken over the address of a removed one.
      if (!this.nodeIds.includes(endpoint.nodeId)) endpoint.nodeId = id;
      endpoint.identity = identity;
      this.#endpoints.set(name, endpoint);
      listed.add(endpoint);
    }
    for (const [name, endpoint] of this.#endpoints) {
      if (endpoint.source === 'url' || endpoint.channel !== null || listed.has(endpoint)) continue;
      endpoint.pause?.cancel();
      this.#endpoints.delete(name);
    }
  }

  #onClosed(endpoint: Endpoint, channel: Channel, failure: ChannelFailure): void {
    endpoint.channel = null;
    if (this.#open.get(channel.nodeId) === channel) this.#open.delete(channel.nodeId);
    if (this.#state === 'closed' || !this.#all.includes(endpoint)) return;
    // Whatever is at a standby's address has no say in where the client goes, or in whether its calls fail.
    const isMember = endpoint.source !== 'standby';
    endpoint.failure = failure;
    if (isMember) this.lastFailure = failure;
    if (isMember && this.#followMove(endpoint, failure)) return;
    const pauseMs = pauseMsOf(REDIAL, endpoint.failures++, this.#seams.random);
    endpoint.pause = this.#seams.clock.after(pauseMs, () => {
      endpoint.pause = null;
      if (this.#waiters.size > 0) this.#dial(endpoint);
    });
    const refusal = isMember ? this.#refusal() : null;
    if (refusal !== null) for (const waiter of this.#takeWaiters()) waiter.onRefused(refusal);
  }

  /** Moves if the failure names a successor. */
  #followMove({ address: from }: Endpoint, failure: ChannelFailure): boolean {
    const cluster = this.#cluster;
    const successor = parseAddresses(successorIn(failure.message) ?? '');
    if (cluster === undefined || !successor.ok) return false;
    // The successor's name still leads to the retired cluster, so it is dialled again after a pause.
    if (successor.value.some((one) => isSameAddress(one, from))) return false;
    cluster.moveTo(cluster.successorAt(successor.value));
    return true;
  }

  /** Leaves all nodes. The successor has the lane of each write that it has, so calls are simply repeated there. */
  readonly #onMove = (successor: KnownCluster): void => {
    const left = this.#all;
    this.#cluster = successor;
    successor.followers.add(this.#onMove);
    this.#endpoints.clear();
    this.#standbys.clear();
    this.#shards = [];
    this.nodeIds = [];
    this.#lonelyTicks = 0;
    for (const address of successor.seeds)
      this.#endpoints.set(formatAddress(address), endpointOf(address, 'url'));
    for (const { channel, pause } of left) {
      pause?.cancel();
      channel?.close(MOVED);
    }
    this.dialAll();
  };

  /** Why waiting is pointless, or null. Before the first connection any failure counts, and later only refusals. */
  #refusal(): Failure | null {
    const failures: ChannelFailure[] = [];
    for (const { address, failure, failures: dials } of this.#endpoints.values()) {
      if (failure === null) return null;
      // A name's first address may accept the connection and then stay silent.
      const hasOtherAddress = dials < (this.#seams.network.addressCount?.(address) ?? 1);
      if (!failure.isRefusal && (this.#state === 'running' || hasOtherAddress)) return null;
      failures.push(failure);
    }
    const refused = failures.find(({ isRefusal }) => isRefusal);
    if (refused === undefined && this.#options.isPatient) return null;
    const { code } = refused ?? failures[0];
    return { code, message: `cannot connect: ${failures.map(({ message }) => message).join('; ')}` };
  }

  #takeWaiters(): Waiter[] {
    const waiters = [...this.#waiters];
    this.#waiters.clear();
    return waiters;
  }
}

function endpointOf(address: Address, source: Endpoint['source']): Endpoint {
  return {
    address,
    source,
    nodeId: 0,
    identity: 0n,
    channel: null,
    pause: null,
    failures: 0,
    failure: null,
  };
}
