/**
 * ROLE, WAIT, WAITAOF and `INFO replication`, for clients that look for a master and its replicas.
 *
 * Every node accepts writes, and clients refuse to write to a replica, so every node calls itself the master. Every node
 * also serves reads, so it lists the other members as its replicas. Only a standby and a retired node call themselves replicas.
 */

import { type Address, parseAddress } from '../../../base/address.ts';
import { integerIn, NOT_AN_INTEGER } from '../../../protocol/arguments.ts';
import { errorReply, type Reply, replyOf } from '../../../protocol/reply.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { ROLE } from '../../connection/hello.ts';
import type { Handler } from '../feature.ts';
import { clusterNodesOf, type TopologyParts } from './cluster_nodes.ts';

/** In the words of ROLE. */
interface Master extends Address {
  readonly state: 'connect' | 'sync' | 'connected';
  readonly lagMs: number | null;
  readonly offset: bigint;
}

export const role: Handler<TopologyParts> = (_none, client, parts) => {
  const master = masterOf(parts.shards);
  if (master !== null) {
    const items = ['slave', master.host, master.port, master.state].map(replyOf);
    return { type: 'array', items: [...items, { type: 'integer', value: master.offset }] };
  }
  const offset = parts.shards.first.replica.appliedIndex;
  const replicas = replicasOf(client, parts).map(({ host, port }) => [host, String(port), String(offset)]);
  return replyOf([ROLE, offset, replicas]);
};

/** A write is acknowledged only after a majority has synced it, so WAIT returns at once. */
export const wait: Handler<TopologyParts> = (args, _client, parts) =>
  refuseWait(args) ?? replyOf(syncedFollowers(parts));

/** One node of that majority stands for Redis' master, whichever node the client is connected to. */
export const waitAof: Handler<TopologyParts> = ([local, ...args], _client, parts) => {
  if (integerIn(local, 0, 1) === null) return errorReply('value is out of range, value must between 0 and 1');
  return refuseWait(args) ?? replyOf([1, syncedFollowers(parts)]);
};

function refuseWait(args: readonly Uint8Array[]): Reply | null {
  const isBad = args.some((word) => integerIn(word, 0, Number.MAX_SAFE_INTEGER) === null);
  return isBad ? errorReply(NOT_AN_INTEGER.message) : null;
}

/** One less than the smallest majority. */
function syncedFollowers({ shards }: TopologyParts): number {
  const { map, first } = shards;
  const voters = map.isSplit
    ? map.all.map(({ report }) => report?.voters.length ?? 0)
    : [first.replica.raft.configuration.voters.length];
  return Math.floor(Math.min(...voters) / 2);
}

/** Reports this node's offset for every replica, since a read there sees every acknowledged write. */
export function replicationFields(
  client: ClientState,
  parts: TopologyParts,
): Record<string, string | number> {
  const master = masterOf(parts.shards);
  if (master !== null) return replicaFields(master);
  const offset = parts.shards.first.replica.appliedIndex;
  const replicas = replicasOf(client, parts).map(({ host, port }, at) => [
    `slave${at}`,
    `ip=${host},port=${port},state=online,offset=${offset},lag=0`,
  ]);
  return { connected_slaves: replicas.length, ...Object.fromEntries(replicas), master_repl_offset: offset };
}

function replicaFields({ host, port, state, lagMs, offset }: Master): Record<string, string | number> {
  return {
    master_host: host,
    master_port: port,
    master_link_status: state === 'connected' ? 'up' : 'down',
    master_last_io_seconds_ago: lagMs === null ? -1 : Math.floor(lagMs / 1000),
    master_sync_in_progress: Number(state === 'sync'),
    slave_repl_offset: String(offset),
    // Sentinels and clients never promote such a replica.
    slave_priority: 0,
    slave_read_only: 1,
    standby_lag_ms: lagMs === null ? -1 : Math.round(lagMs),
    connected_slaves: 0,
    master_repl_offset: String(offset),
  };
}

/** A standby's primary, or a retired node's successor. Null on any other node. A history has no port. */
function masterOf({ standby, retirement }: TopologyParts['shards']): Master | null {
  const place = (source: string): Address => {
    const address = parseAddress(source.split(',')[0].replace(/^(redis|envelopedb)s?:\/\//, ''));
    return address.ok ? address.value : { host: source, port: 0 };
  };
  if (standby === null)
    return (
      retirement && { ...place(retirement.successor[0] ?? ''), state: 'connect', lagMs: null, offset: 0n }
    );
  const { source, lagMs, trouble, progress } = standby.following.status();
  const state = trouble !== null ? 'connect' : progress !== null ? 'sync' : 'connected';
  return { ...place(source), state, lagMs, offset: standby.offset };
}

/** The other members that are reachable. */
function replicasOf(client: ClientState, parts: TopologyParts): Address[] {
  const { shards } = parts;
  // At the cluster port of a split cluster, the others are masters of other slots.
  if (client.share !== null)
    return shards.map.isSplit
      ? []
      : clusterNodesOf(client, parts).filter((one) => !one.isSelf && !one.isFailed);
  const { raft } = shards.first.replica;
  const unreachable = String(shards.peers.watch.status().unreachable).split(' ').map(Number);
  return raft.configuration.members.flatMap(({ id, address }) => {
    const parsed = parseAddress(address);
    return parsed.ok && id !== raft.id && !unreachable.includes(id) ? [parsed.value] : [];
  });
}
