/** The node's status, for INFO, /status and /readyz. */

import { describeStored } from '../../base/address.ts';
import { formatStandbyNodes } from '../../base/standby_nodes.ts';
import { memberOf } from '../../raft/configuration.ts';
import type { DiskStatus } from '../../replica/disk_status.ts';
import { describeRefetch } from '../../replica/repair/log_damage.ts';
import { SERVING_LAG_MAX } from '../../replica/replica.ts';
import type { Clients } from '../clients/clients.ts';
import type { DiskMonitor } from '../cluster/disk/disk_monitor.ts';
import type { HostedGroup } from '../cluster/groups/hosted_group.ts';
import { hostedGroups, shardInfo } from '../cluster/placement/shard_status.ts';
import type { Shards } from '../cluster/shards.ts';
import { shownIdOf, standbyMembersOf } from '../cluster/standby/members.ts';
import { versionFields } from '../peers/member_versions.ts';
import { describeProblem, type LoggedProblem } from '../peers/ongoing_problems.ts';

type Status = Record<string, string | number>;

export const NOT_READY = [
  'stopping',
  'retired',
  'locked out',
  'no leader',
  'not a member',
  'catching up',
  'rebuilding',
  'disk full',
  'disk slow',
  'disk hung',
] as const;
export type NotReady = (typeof NOT_READY)[number];

/** Such a node stays ready: it serves reads, and clients must reach it to delete data. */
export const ONLY_RESERVE = 'only the reserve is left';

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

function sum<Item>(items: readonly Item[], figure: (item: Item) => number): number {
  return items.reduce((total, item) => total + figure(item), 0);
}

export function nodeStatus(
  shards: Shards,
  { connections, memory }: Clients,
  disk: DiskMonitor,
  notReady: readonly NotReady[],
): Status {
  const { first, options, peers } = shards;
  const { replica, log, store } = first;
  const { raft } = replica;
  const groups = hostedGroups(shards);
  const stores = shards.standby?.stores ?? groups.map((group) => group.store);
  const statistics = stores.map((one) => one.statistics());
  // All groups share the resident set.
  const { residentBytes, residentBytesMax, residentEvictions } = store.statistics();
  const maintenances = groups.map((group) => group.replica.maintenance);
  const tableRepairs = maintenances.map(({ tableRepair }) => tableRepair);
  // Fields that cannot be summed describe the first group that has the problem.
  const { comparison } =
    maintenances.find((one) => (one.comparison?.divergedIndex ?? 0) > 0) ?? replica.maintenance;
  const damaged = groups.find((group) => group.log.damagedCount > 0) ?? first;
  const outOfSpace = groups
    .map((group) => group.log.outOfSpace ?? group.store.outOfSpace)
    .find((error) => error !== null);
  const { configuration } = raft;
  const leader = raft.leader === null ? undefined : memberOf(configuration, raft.leader);
  const space = options.diskSpace?.();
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
    unflushed_bytes: sum(stores, ({ unflushedBytes }) => unflushedBytes),
    out_of_space: outOfSpace?.message ?? (disk.reserve.level === 'short' ? ONLY_RESERVE : 'no'),
    disk: disk.status.state,
    disk_wait_ms: Math.round(disk.waitMs),
    table_bytes: sum(statistics, ({ tableBytes }) => tableBytes),
    damaged_tables: sum(stores, ({ quarantined }) => quarantined.length),
    mending: tableRepairs.find(({ phase }) => phase !== 'idle')?.phase ?? 'idle',
    mending_bytes: sum(tableRepairs, ({ fetchedBytes }) => fetchedBytes),
    mended_tables: sum(tableRepairs, ({ repaired }) => repaired),
    rebuilt: sum(tableRepairs, ({ rebuilt }) => rebuilt),
    scrubbed_bytes: sum(statistics, ({ scrubbedBytes }) => scrubbedBytes),
    scrubs: Math.min(...statistics.map(({ scrubs }) => scrubs)),
    compared_index: comparison?.comparedIndex ?? 0,
    diverged_index: comparison?.divergedIndex ?? 0,
    diverged_with: comparison?.divergedWith.join(' ') || 'none',
    odd_one_out: maintenances.find(({ repair }) => repair.phase !== 'none')?.repair.phase ?? 'none',
    clock_ahead_ms: replica.clockAheadMs,
    connections: connections.size,
    ...withProblem(peers.watch.status(), disk.problem),
    ...describeRefetch(damaged.replica.raft.refetchStatus, damaged.log),
    addresses: configuration.members.map(({ id, address }) => `${id}=${describeStored(address)}`).join(' '),
    ready: notReady.join(', ') || 'yes',
    ...(space && {
      disk_free_bytes: space.freeBytes,
      disk_total_bytes: space.totalBytes,
      disk_reserve_bytes: disk.reserve.reserveBytes,
    }),
    client_memory_bytes: memory.bytes,
    client_memory_bytes_max: memory.bytesMax,
    resident_bytes: residentBytes,
    resident_bytes_max: residentBytesMax,
    resident_evictions: residentEvictions,
    peer_revision: peers.revision,
    common_peer_revision: peers.commonRevision(),
    held_peer_revision: peers.upgrade.hold,
    ...versionFields(peers.memberVersions(), peers.upgradeStage),
    ...shardInfo(shards),
    ...standbyStatus(shards),
  };
}

/** Replaces what describes the group of a standby's sessions. */
function standbyStatus(shards: Shards): Status {
  const members = standbyMembersOf(shards);
  if (members === null) return {};
  const unreachable = members.flatMap(({ id, state }) => (state === 'unreachable' ? id : []));
  return {
    node: shownIdOf(shards),
    nodes: members.length,
    voters: '',
    role: 'standby',
    leader: 'none',
    leader_address: 'none',
    unreachable: unreachable.join(' ') || 'none',
    addresses: members.map(({ id, address }) => `${id}=${describeStored(address)}`).join(' '),
    standby_nodes: formatStandbyNodes(members),
  };
}
