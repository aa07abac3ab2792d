/** The node's status, for INFO, /status and /readyz. */

import { describeStored } from '../base/address.ts';
import { memberOf } from '../raft/configuration.ts';
import type { DiskStatus } from '../replica/disk_status.ts';
import { describeRefetch } from '../replica/repair/log_damage.ts';
import { SERVING_LAG_MAX } from '../replica/replica.ts';
import type { DiskMonitor } from './disk/disk_monitor.ts';
import type { FrontDoor } from './front/front_door.ts';
import type { HostedGroup } from './hosted_group.ts';
import { describeProblem, type LoggedProblem } from './peers/ongoing_problems.ts';
import type { Peers } from './peers/peers.ts';
import { shardInfo } from './shards/shard_status.ts';

type Status = Record<string, string | number>;

export const NOT_READY = [
  'stopping',
  'no leader',
  'not a member',
  'catching up',
  'rebuilding',
  'disk full',
  'disk slow',
  'disk hung',
] as const;
export type NotReady = (typeof NOT_READY)[number];

/** Lists the reasons why clients should use another node. */
export function whyNotReady({ replica, log, store }: HostedGroup, disk: DiskStatus): NotReady[] {
  const { raft } = replica;
  const { tableRepair } = replica.maintenance;
  const reasons: Partial<Record<NotReady, boolean>> = {
    'no leader': raft.leader === null,
    'not a member': memberOf(raft.configuration, raft.id) === undefined,
    'catching up': replica.maintenance.snapshots.isBusy || replica.lag > SERVING_LAG_MAX,
    rebuilding: tableRepair.mustRebuild || tableRepair.isBlocked || log.damagedCount > 0,
    'disk full': (log.outOfSpace ?? store.outOfSpace) !== null,
    'disk slow': disk.state === 'slow',
    'disk hung': disk.state === 'hung',
  };
  return NOT_READY.filter((reason) => reasons[reason]);
}

/** Appends a problem to those that the status lists. */
function withProblem(status: Status, problem: LoggedProblem | null): Status {
  if (problem === null) return status;
  const problems = Number(status.problems) + 1;
  return { ...status, problems, [`problem_${problems}`]: describeProblem(problem) };
}

export function nodeStatus(
  { node, memory }: FrontDoor,
  peers: Peers,
  disk: DiskMonitor,
  notReady: readonly NotReady[],
): Status {
  const { replica, log, store } = node.first;
  const { raft } = replica;
  const { tableRepair, comparison, repair } = replica.maintenance;
  const { tableBytes, scrubbedBytes, scrubs } = store.statistics();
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
    disk: disk.status.state,
    disk_wait_ms: Math.round(disk.waitMs),
    table_bytes: tableBytes,
    damaged_tables: store.quarantined.length,
    mending: tableRepair.phase,
    mending_bytes: tableRepair.fetchedBytes,
    mended_tables: tableRepair.repaired,
    rebuilt: tableRepair.rebuilt,
    scrubbed_bytes: scrubbedBytes,
    scrubs,
    compared_index: comparison?.comparedIndex ?? 0,
    diverged_index: comparison?.divergedIndex ?? 0,
    diverged_with: comparison?.divergedWith.join(' ') || 'none',
    odd_one_out: repair.phase,
    clock_ahead_ms: replica.clockAheadMs,
    connections: node.connections.size,
    ...withProblem(peers.watch.status(), disk.problem),
    ...describeRefetch(raft.refetchStatus, log),
    addresses: configuration.members.map(({ id, address }) => `${id}=${describeStored(address)}`).join(' '),
    ready: notReady.join(', ') || 'yes',
    ...(space && { disk_free_bytes: space.freeBytes, disk_total_bytes: space.totalBytes }),
    client_memory_bytes: memory.bytes,
    client_memory_bytes_max: memory.bytesMax,
    ...shardInfo(node.shards),
  };
}
