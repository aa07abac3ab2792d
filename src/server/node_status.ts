/** What INFO, /status and /readyz say of a node. */
import { describeStored } from '../base/address.ts';
import { memberOf } from '../raft/configuration.ts';
import { describeMending } from '../replica/repair/log_damage.ts';
import { SERVING_LAG_MAX } from '../replica/replica.ts';
import { careStatus } from './care_status.ts';
import type { FrontDoor } from './front/front_door.ts';
import type { HostedGroup } from './hosted_group.ts';
import type { Peers } from './peers.ts';

export const NOT_READY = [
  'stopping',
  'no leader',
  'not a member',
  'catching up',
  'rebuilding',
  'disk full',
] as const;
export type NotReady = (typeof NOT_READY)[number];

/** Why clients are better served by another node. */
export function whyNotReady({ replica, log, store }: HostedGroup): NotReady[] {
  const { raft, mender } = replica;
  const reasons: Partial<Record<NotReady, boolean>> = {
    'no leader': raft.leader === null,
    'not a member': memberOf(raft.configuration, raft.id) === undefined,
    'catching up': replica.isFetchingSnapshot || replica.lag > SERVING_LAG_MAX,
    rebuilding: mender.mustRebuild || mender.isBlocked || log.damagedCount > 0,
    'disk full': (log.outOfSpace ?? store.outOfSpace) !== null,
  };
  return NOT_READY.filter((reason) => reasons[reason]);
}

export function nodeStatus(
  { node, memory }: FrontDoor,
  peers: Peers,
  notReady: readonly NotReady[],
): Record<string, string | number> {
  const { replica, log, store } = node.first;
  const { raft } = replica;
  const { configuration } = raft;
  const leader = raft.leader === null ? undefined : memberOf(configuration, raft.leader);
  const space = node.options.diskSpace?.();
  return {
    node: raft.id,
    nodes: configuration.members.length,
    voters: configuration.voters.join(' '),
    learners: configuration.learners.join(' '),
    cluster: peers.cluster,
    role: raft.role,
    leader: raft.leader ?? 'none',
    leader_address: leader === undefined ? 'none' : describeStored(leader.address),
    term: raft.term,
    commit_index: raft.commitIndex,
    applied_index: replica.appliedIndex,
    first_index: log.firstIndex,
    last_index: log.lastIndex,
    log_bytes: log.storedBytes,
    durable_index: log.durableIndex,
    flushed_index: store.flushedIndex,
    out_of_space: (log.outOfSpace ?? store.outOfSpace)?.message ?? 'no',
    ...careStatus(replica, store),
    clock_ahead_ms: replica.clockAheadMs,
    connections: node.connections.size,
    ...peers.watch.status(),
    ...describeMending(raft.mending, log),
    addresses: configuration.members.map(({ id, address }) => `${id}=${describeStored(address)}`).join(' '),
    ready: notReady.join(', ') || 'yes',
    ...(space && { disk_free_bytes: space.freeBytes, disk_total_bytes: space.totalBytes }),
    client_memory_bytes: memory.bytes,
    client_memory_bytes_max: memory.bytesMax,
  };
}
