/** The INFO command: sections with Redis' field names for Redis tools, and one with this node's own fields. */

import { utf8 } from '../../../codec/bytes.ts';
import { joinInSlab } from '../../../codec/slab.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { printable } from '../../../protocol/arguments.ts';
import { databaseOfBucket } from '../../../protocol/databases.ts';
import { MODULES, REDIS_VERSION } from '../../../protocol/redis_version.ts';
import { errorReply } from '../../../protocol/reply.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { modeOf } from '../../clients/client_state.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import { hostedGroups } from '../../cluster/placement/shard_status.ts';
import { isReplica, ROLE } from '../../connection/hello.ts';
import type { Handler, Services } from '../feature.ts';
import { type Fields, formatFields, hexId } from '../fields.ts';
import type { CommandLines } from './command_lines.ts';
import type { ErrorCounts } from './error_counts.ts';
import { askingOf, type Counts, type KeyCounts } from './key_counts.ts';
import type { RateMeter } from './rate_meter.ts';
import { asksForSearch, type SearchSections } from './search_sections.ts';

interface InfoParts
  extends Pick<Services, 'options' | 'clock' | 'shards' | 'clients' | 'limits' | 'status' | 'reports'> {
  readonly keyCounts: KeyCounts;
  readonly searchSections: SearchSections;
  readonly errorCounts: ErrorCounts;
  readonly commandRate: RateMeter;
  readonly commandLines: CommandLines;
  readonly startedAtMs: number;
  readonly startedAtWallMs: number;
}

const NO_COUNTS: Counts = new Map();
const NOT_COUNTED = errorReply('the keys cannot be counted at once: send INFO keyspace outside MULTI');

export const info: Handler<InfoParts> = (args, client, parts) => {
  const asked = new Set(args.map((word) => printable(word).toLowerCase()));
  const isAll = asked.size === 0 || ['all', 'default', 'everything'].some((word) => asked.has(word));
  const asking = askingOf(args);
  const counts = asking === 'not' || !client.rights?.seesAll ? NO_COUNTS : parts.keyCounts.countsFor(client);
  if (asking === 'by-name' && !(counts instanceof Map))
    return counts === null ? NOT_COUNTED : plainAnswer(counts);
  client.hasAskedInfo = true;
  // Our section and the Replication section both define `role`. A reply contains only one of the two.
  const hasRedisRole = !asked.has('envelopedb') && (isAll || asked.has('replication'));
  // Libraries send a plain INFO whenever they connect. As in Redis, it leaves out the line for each command.
  const isImplied = (name: string): boolean =>
    name === 'Commandstats' ? asked.has('all') || asked.has('everything') : isAll;
  const sections = redisSections(client, parts, (name) => isImplied(name) || asked.has(name.toLowerCase()));
  if (counts instanceof Map && asking !== 'not') sections.set('Keyspace', keyspace(counts, parts));
  if (hasRedisRole)
    sections.set('Replication', {
      role: isReplica(parts.shards) ? 'slave' : ROLE,
      ...sections.get('Replication'),
    });
  const all: [string, Layout][] = [...sections];
  if (asksForSearch(args)) all.push(...Object.entries(parts.searchSections.sectionsFor(client)));
  if (isAll || asked.has('envelopedb')) {
    const own = parts.status();
    // Some clients take the first field of this reply for the role.
    if (hasRedisRole) all.push(['EnvelopeDB', { ...own, role: null, raft_role: own.role }]);
    else all.unshift(['EnvelopeDB', own]);
  }
  const pieces: Uint8Array[] = [];
  let text = '';
  for (const [at, [name, fields]] of all.entries()) {
    text += `${at === 0 ? '' : '\r\n'}# ${name}\r\n${formatFields(fields)}`;
    if (name === 'Modules') for (const one of MODULES) text += `module:name=${one.name},ver=${one.ver}\r\n`;
    if (name !== 'Commandstats') continue;
    pieces.push(utf8(text), ...parts.commandLines.lines());
    text = '';
  }
  return { type: 'verbatim', text: pieces.length === 0 ? text : joinInSlab([...pieces, utf8(text)]) };
};

/** Null keeps a place for a feature's field. Other fields of features follow, and so do new sections. */
type Layout = Readonly<Record<string, string | number | null>>;

function redisSections(
  client: ClientState,
  parts: InfoParts,
  isAsked: (name: string) => boolean,
): Map<string, Layout> {
  const sections = new Map<string, Layout>();
  for (const [name, fieldsOf] of Object.entries(layoutsOf(client, parts)))
    if (isAsked(name)) sections.set(name, fieldsOf());
  for (const added of parts.reports.info(client))
    for (const name in added)
      if (isAsked(name)) sections.set(name, { ...sections.get(name), ...added[name] });
  return sections;
}

function layoutsOf(client: ClientState, parts: InfoParts): Record<string, () => Layout> {
  const { options, clients } = parts;
  const { counts } = clients;
  const seconds = Math.floor((parts.clock.monotonicMs() - parts.startedAtMs) / 1000);
  const counted = countedGroups(client, parts);
  const usage = options.processUsage?.();
  const peakBytes = Math.max(usage?.peakBytes ?? 0, usage?.memoryBytes ?? 0);
  return {
    Server: () => ({
      redis_version: REDIS_VERSION,
      redis_mode: modeOf(client),
      ...(options.version && { envelopedb_version: options.version }),
      ...(usage && { os: usage.os, process_id: usage.id }),
      arch_bits: 64,
      run_id: hexId(options.id, parts.startedAtWallMs),
      tcp_port: clients.portOf(client),
      server_time_usec: Math.floor(1000 * parts.clock.wallMs()),
      uptime_in_seconds: seconds,
      uptime_in_days: Math.floor(seconds / 86_400),
    }),
    Clients: () => ({
      connected_clients: clients.listed.length + clients.silent.size,
      maxclients: clients.connections.limit,
      blocked_clients: null,
      tracking_clients: null,
      pubsub_clients: null,
    }),
    Memory: () => ({
      ...(usage && {
        used_memory: usage.memoryBytes,
        used_memory_human: humanSize(usage.memoryBytes),
        used_memory_rss: usage.memoryBytes,
        used_memory_rss_human: humanSize(usage.memoryBytes),
        used_memory_peak: peakBytes,
        used_memory_peak_human: humanSize(peakBytes),
        total_system_memory: usage.machineBytes,
        total_system_memory_human: humanSize(usage.machineBytes),
        mem_fragmentation_ratio: '1.00',
      }),
      number_of_cached_scripts: null,
      maxmemory: 0,
      maxmemory_human: humanSize(0),
      maxmemory_policy: 'noeviction',
    }),
    Persistence: () => ({}),
    Stats: () => ({
      total_connections_received: counts.clients,
      total_commands_processed: counts.commands,
      instantaneous_ops_per_sec: parts.commandRate.measure(counts.commands),
      total_net_input_bytes: counts.bytesIn,
      total_net_output_bytes: counts.bytesOut,
      total_error_replies: counts.errors,
      rejected_connections: counts.rejected,
      request_latency_ms: parts.commandLines.requestLatency(),
      evicted_clients: clients.memory.evicted,
      expired_keys: counted.reduce((sum, { stateMachine }) => sum + stateMachine.expiredKeys, 0),
      evicted_keys: 0,
      keyspace_hits: counts.hits,
      keyspace_misses: counts.misses,
      pubsub_channels: null,
      pubsub_patterns: null,
      pubsubshard_channels: null,
    }),
    Replication: () => ({}),
    CPU: () => ({ ...(usage && { used_cpu_sys: usage.systemSeconds, used_cpu_user: usage.userSeconds }) }),
    Modules: () => ({}),
    Commandstats: () => ({}),
    Errorstats: () => parts.errorCounts.fields(),
    Cluster: () => ({}),
  };
}

/** As Redis prints a size for people: `1.50M`. */
function humanSize(bytes: number): string {
  const power = Math.floor(Math.log2(Math.max(1, bytes)) / 10);
  return power === 0 ? `${bytes}B` : `${(bytes / 1024 ** power).toFixed(2)}${'KMGTP'[power - 1]}`;
}

/** The replicas whose expired keys INFO counts. Cluster clients add up the masters' counts, so a master counts only what it leads. */
function countedGroups({ share }: ClientState, { shards }: InfoParts): HostedGroup[] {
  const isMaster = share !== null && shards.map.isSplit;
  return hostedGroups(shards).filter(({ replica }) => !isMaster || replica.isLeader);
}

function keyspace(counts: Counts, { limits }: InfoParts): Fields {
  const databases = [...counts].flatMap(([bucket, { keys, expiring }]) => {
    const number = databaseOfBucket(bucket, limits.databases);
    return number === null ? [] : { number, keys, expiring };
  });
  return Object.fromEntries(
    databases
      .sort((one, other) => one.number - other.number)
      .map(({ number, keys, expiring }) => [`db${number}`, `keys=${keys},expires=${expiring},avg_ttl=0`]),
  );
}
