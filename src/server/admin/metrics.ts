/** The metrics that /metrics exposes. They are sums over the node's groups, so that no label grows with the shards. */

import { AggregatorRegistry } from 'prom-client';
import type { PageCache } from '../../io/node/page_cache.ts';
import type { NodeTls } from '../../io/node/tls.ts';
import type { Clients } from '../clients/clients.ts';
import { hostedGroups, SHARD_STATES, shardRows } from '../cluster/placement/shard_status.ts';
import { shownIdOf, standbyMembersOf } from '../cluster/standby/members.ts';
import type { CommandStatistics } from '../connection/command_statistics.ts';
import { CURSORS } from '../features/cursors/index.ts';
import { by, Families } from '../features/families.ts';
import { SCRIPTS } from '../features/scripts/index.ts';
import type { Node } from '../node/node.ts';
import { NOT_READY } from '../node/node_status.ts';
import { HEAP_GROWTH, memoryPlan } from '../options/memory_plan.ts';
import { versionFields } from '../peers/member_versions.ts';
import { GroupTotals } from './group_totals.ts';
import { ProcessMetrics } from './process_metrics.ts';

export interface MetricSources {
  readonly version: string;
  /** How often each log event has occurred. */
  readonly events: ReadonlyMap<string, number>;
  readonly pageCache: PageCache | null;
}

/** All these codes are exported, as 0, from a command's first call on. Prometheus misses an increase in a new series. */
const ERROR_CODES = ['rejected', 'unavailable', 'overloaded', 'unknown', 'corruption', 'internal'] as const;

export class Metrics {
  readonly #process = new ProcessMetrics();
  readonly #totals = new GroupTotals();
  readonly #sources: MetricSources;
  readonly #tls: NodeTls | undefined;

  constructor(sources: MetricSources, tls?: NodeTls) {
    this.#tls = tls;
    this.#sources = sources;
  }

  async render(node: Node): Promise<string> {
    const out = new Families('envelopedb_');
    const totals = this.#totals;
    totals.read(hostedGroups(node.internals.shards), node.standby?.stores);
    out.gauge('build_info', 'Always 1', [
      [{ version: this.#sources.version, node: shownIdOf(node.internals.shards) }, 1],
    ]);
    versions(out, node);
    clients(out, node.internals.clients);
    node.internals.features.metrics(out);
    consensus(out, node, totals, this.#sources);
    shards(out, node);
    health(out, node, totals, this.#sources);
    out.gauge(
      'tls_expires_in_seconds',
      'Until the certificate in use, or an authority that it depends on, expires; infinite without TLS',
      Math.floor(((this.#tls?.expiresAtMs ?? Number.POSITIVE_INFINITY) - Date.now()) / 1000),
    );
    tables(out, totals);
    memory(out, node, totals, this.#sources);
    totals.release();
    return await AggregatorRegistry.aggregate([out.all, this.#process.collect()]).metrics();
  }
}

/** The families that a proxy has too. */
export function requests(out: Families, { all }: CommandStatistics): void {
  out.counter(
    'requests_total',
    'Commands answered',
    all.map(({ name, durations }) => [{ command: name }, durations.count]),
  );
  out.counter(
    'request_errors_total',
    'Commands answered with an error; rejected: the command itself was wrong or forbidden',
    all.flatMap(({ name, errors }) =>
      ERROR_CODES.map((code) => [{ command: name, code }, errors.get(code) ?? 0] as const),
    ),
  );
  out.histogram(
    'request_duration_seconds',
    'From the start of a command to its reply',
    all.map(({ name, durations }) => [{ command: name }, durations]),
  );
}

function versions(out: Families, { internals: { peers } }: Node): void {
  out.gauge('peer_revision', 'The peer revision of this node', peers.revision);
  out.gauge('common_peer_revision', 'The peer revision that all members understand', peers.commonRevision());
  out.gauge(
    'upgrade_complete',
    'Whether all members are known to run the same version',
    Number(versionFields(peers.memberVersions(), peers.upgradeStage).upgrade === 'complete'),
  );
}

function clients(out: Families, { counts, connections, statistics, memory }: Clients): void {
  requests(out, statistics);
  out.counter(
    'keyspace_lookups_total',
    'Answers to GET',
    by('result', { hit: counts.hits, miss: counts.misses }),
  );
  out.counter(
    'client_bytes_total',
    'Traffic with clients',
    by('direction', { received: counts.bytesIn, sent: counts.bytesOut }),
  );
  out.gauge('connections', 'Open connections, those of other nodes included', connections.size);
  out.gauge('connections_max', 'Limit on open connections', connections.limit);
  out.counter('connections_accepted_total', 'Clients admitted', counts.clients);
  out.counter('connections_rejected_total', 'Connections past the limit', counts.rejected);
  out.counter('connections_evicted_total', 'Clients closed to free memory', memory.evicted);
}

export function consensus(
  out: Families,
  { replica, groupLog, internals }: Node,
  totals: GroupTotals,
  { events }: MetricSources,
): void {
  const { raft } = replica;
  const { voters, learners, members } = raft.configuration;
  const standbys = standbyMembersOf(internals.shards);
  const self = shownIdOf(internals.shards);
  out.gauge('has_leader', 'Whether this node knows a leader', standbys ? [] : Number(raft.leader !== null));
  out.gauge('is_leader', 'Whether this node leads', Number(standbys === null && replica.isLeader));
  out.gauge(
    'is_standby',
    'Whether this node is a standby, which serves only reads',
    Number(standbys !== null),
  );
  out.counter(
    'leader_changes_total',
    'Leader changes that this node has seen',
    events.get('leader-known') ?? 0,
  );
  out.gauge('term', 'The current term', raft.term);
  out.gauge(
    'members',
    'Members of the cluster',
    by('role', standbys ? { standby: standbys.length } : { voter: voters.length, learner: learners.length }),
  );
  out.gauge('commit_index', 'The last entry that is committed here', raft.commitIndex);
  out.gauge('applied_index', 'The last entry that is applied here', replica.appliedIndex);
  out.counter(
    'proposals_total',
    'Writes that this node has proposed as leader',
    totals.counter('proposals', (group) => group.replica.counts.proposals),
  );
  out.histogram(
    'commit_duration_seconds',
    'From proposing a write until it is committed and next to be applied',
    totals.histogram('commits', (group) => group.replica.counts.commits),
  );
  out.histogram(
    'apply_duration_seconds',
    'Applying one batch of entries',
    totals.histogram('applies', (group) => group.replica.counts.applies),
  );
  out.histogram(
    'log_sync_duration_seconds',
    'From writing a batch to the log until it is durable',
    internals.log.syncDurations,
  );
  out.gauge('log_bytes', 'Size of the log', groupLog.storedBytes);
  out.gauge(
    'follower_lag_entries',
    'Entries of the leader that a follower has not confirmed',
    followerLags(totals),
  );
  out.gauge(
    'peer_up',
    'Whether the connection to another member is up',
    (standbys ?? members)
      .filter(({ id }) => id !== self)
      .map((one) => [
        { peer: one.id },
        Number('state' in one ? one.state !== 'unreachable' : internals.peers.isUp(one.id)),
      ]),
  );
  out.counter(
    'snapshots_installed_total',
    'Snapshots fetched from other nodes',
    events.get('snapshot-installed') ?? 0,
  );
}

function followerLags({ groups }: GroupTotals): [{ peer: number }, number][] {
  const lags = new Map<number, number>();
  for (const { replica, log } of groups) {
    for (const [peer, { matchIndex }] of replica.raft.followers)
      lags.set(peer, (lags.get(peer) ?? 0) + log.lastIndex - matchIndex);
  }
  return [...lags].map(([peer, lag]) => [{ peer }, lag]);
}

function shards(out: Families, { internals }: Node): void {
  const rows = shardRows(internals.shards);
  out.gauge(
    'shards',
    'Shards of the whole cluster, as this node sees them',
    SHARD_STATES.map((state) => [{ state }, rows.filter((row) => row.state === state).length]),
  );
  out.gauge(
    'shards_hosted',
    'Shards with a replica on this node',
    rows.filter(({ shard }) => shard.hosted !== null).length,
  );
  out.gauge('shards_led', 'Shards that this node leads', rows.filter(({ shard }) => shard.isLeader).length);
  out.gauge(
    'shard_bytes_max',
    'Estimated size of the largest shard',
    Math.max(0, ...rows.map(({ bytes }) => bytes)),
  );
}

export function health(out: Families, node: Node, totals: GroupTotals, { events }: MetricSources): void {
  const { clockAheadMs } = node.replica;
  const reasons = node.whyNotReady();
  out.gauge(
    'not_ready',
    'The reasons that /readyz gives',
    NOT_READY.map((reason) => [{ reason }, Number(reasons.includes(reason))]),
  );
  out.gauge(
    'damaged_tables',
    'Tables that wait for repair',
    totals.storeSum((_statistics, { quarantined }) => quarantined.length),
  );
  out.gauge(
    'damaged_entries',
    'Log entries that wait for repair',
    totals.sum(({ log }) => log.damagedCount),
  );
  out.counter(
    'repairs_total',
    'Repairs from other nodes',
    by('kind', {
      table: totals.counter('repaired', ({ replica }) => replica.maintenance.tableRepair.repaired),
      state: totals.counter('rebuilt', ({ replica }) => replica.maintenance.tableRepair.rebuilt),
      log: events.get('log-whole') ?? 0,
    }),
  );
  out.gauge(
    'diverged',
    'Whether this replica has differed from another since its start',
    totals.any(({ replica }) => (replica.maintenance.comparison?.divergedIndex ?? 0) > 0),
  );
  out.gauge('clock_ahead_seconds', 'The wall clock minus the time by which keys expire', clockAheadMs / 1000);
  out.counter(
    'events_total',
    'Events of the log, whatever the log level',
    by('event', Object.fromEntries(events)),
  );
  out.gauge(
    'disk_wait_seconds',
    'How long the oldest pending sync has waited, or syncs usually take if that is longer',
    node.diskMonitor.waitMs / 1000,
  );
  const space = node.internals.options.diskSpace?.();
  out.gauge('disk_free_bytes', 'Space left for the data directory', space?.freeBytes ?? []);
  out.gauge('disk_size_bytes', 'Size of the file system of the data directory', space?.totalBytes ?? []);
  out.gauge(
    'disk_reserve_reached',
    'Whether only the space that is reserved for deletions is left',
    Number(node.diskMonitor.reserve.level === 'short'),
  );
}

function tables(out: Families, totals: GroupTotals): void {
  const levels = new Set(
    totals.stores.flatMap(([, statistics]) => statistics.levels.map(({ level }) => level)),
  );
  const byLevel = (field: 'tables' | 'bytes') =>
    [...levels].map(
      (level) =>
        [
          { level },
          totals.storeSum((statistics) => statistics.levels.find((one) => one.level === level)?.[field] ?? 0),
        ] as const,
    );
  out.gauge('level_tables', 'Tables in a level', byLevel('tables'));
  out.gauge('level_bytes', 'Size of a level', byLevel('bytes'));
  out.gauge(
    'value_tables',
    'Tables of large values, which belong to no level',
    totals.storeGauge('valueTables'),
  );
  out.gauge('value_table_bytes', 'Size of the tables of large values', totals.storeGauge('valueTableBytes'));
  out.counter('flushes_total', 'Memtables flushed', totals.storeCounter('flushes'));
  out.counter('compactions_total', 'Compactions that wrote tables', totals.storeCounter('merges'));
  out.counter(
    'applied_bytes_total',
    'Keys and values written to memtables',
    totals.storeCounter('writtenBytes'),
  );
  out.counter(
    'table_written_bytes_total',
    'Tables written',
    by('cause', {
      flush: totals.storeCounter('flushedBytes'),
      compaction: totals.storeCounter('mergedBytes'),
    }),
  );
  out.gauge(
    'compaction_debt_bytes',
    'Bytes by which levels exceed their target sizes',
    totals.storeGauge('debtBytes'),
  );
  out.gauge(
    'write_stalled',
    'Whether writes wait for a flush or a compaction',
    totals.any(({ store }) => !store.writable),
  );
  out.counter(
    'write_stalls_total',
    'Write stalls',
    totals.counter('stalls', ({ store }) => store.stalls),
  );
  out.counter(
    'filter_lookups_total',
    'Answers of Bloom filters',
    by('result', {
      negative: totals.storeCounter('filterNegatives'),
      true_positive: totals.storeCounter('filterTruePositives'),
      false_positive: totals.storeCounter('filterFalsePositives'),
    }),
  );
  out.counter('scrubbed_bytes_total', 'Table bytes checked for damage', totals.storeCounter('scrubbedBytes'));
}

function memory(out: Families, node: Node, totals: GroupTotals, { pageCache }: MetricSources): void {
  const { shards, clients, features, vectorMemory } = node.internals;
  const pages = pageCache?.statistics();
  const planned = memoryPlan(shards.options);
  const plan = {
    ...planned,
    clients: clients.memory.bytesMax,
    vectors: planned.clients - clients.memory.bytesMax,
  };
  // All groups share the resident set.
  const { residentBytes, residentEvictions } = shards.first.store.statistics();
  const used = {
    memtables: totals.storeGauge('memtableBytes'),
    block_cache: totals.storeGauge('blockCacheBytes'),
    cursors: features.stateOf(CURSORS).cursors.bytes,
    scripts: features.stateOf(SCRIPTS).scripts.bytes,
    resident_set: HEAP_GROWTH * residentBytes,
    clients: clients.memory.recount(),
    vectors: vectorMemory.bytes,
  };
  out.gauge(
    'memory_budget_bytes',
    'Shares of memory-bytes',
    by('budget', { ...plan, ...(pages && { page_cache: pages.budgetBytes }) }),
  );
  out.gauge('memory_used_bytes', 'Use of the shares whose size varies', by('budget', used));
  out.counter(
    'resident_evictions_total',
    'Records that left the resident set to make room',
    residentEvictions,
  );
  out.gauge(
    'vector_memory_bytes',
    'Vector indexes',
    totals.sum(({ replica }) => replica.maintenance.vectors.totals.memoryBytes),
  );
  out.gauge(
    'vector_pending_changes',
    'Changes that vector indexes have yet to build',
    totals.sum(({ replica }) => replica.maintenance.vectors.totals.pending),
  );
  out.gauge(
    'table_memory_bytes',
    'Indexes and filters of tables, which no budget bounds',
    totals.storeGauge('indexBytes') + totals.storeGauge('filterBytes'),
  );
  out.counter(
    'cache_hits_total',
    'Lookups that a cache answered',
    by('cache', { block: totals.storeCounter('blockCacheHits'), page: pages?.hits ?? 0 }),
  );
  out.counter(
    'cache_misses_total',
    'Lookups that a cache missed',
    by('cache', { block: totals.storeCounter('blockCacheMisses'), page: pages?.misses ?? 0 }),
  );
}
