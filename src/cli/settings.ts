/** Declares and interprets the options that tune a node. Most are named after the field that they set. */

import { toError } from '../base/errors.ts';
import { OLDEST_PEER_REVISION, PEER_REVISION } from '../base/peer_revision.ts';
import { LOG_LEVELS } from '../io/logger.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import type { NodeDiskOptions } from '../io/node/disk.ts';
import { SETTLING_MS } from '../kv/expiry/steady_time.ts';
import { CACHE_BYTES_DEFAULT } from '../log/log.ts';
import { LIMITS } from '../lsm/option_limits.ts';
import { type CompactionStrategy, DEFAULTS } from '../lsm/store_options.ts';
import { DEFAULT_LIMITS } from '../protocol/command.ts';
import { DATABASES, DATABASES_MAX } from '../protocol/databases.ts';
import { SERVER_NAME } from '../protocol/redis_version.ts';
import { DEFAULT_SENTINEL_NAMES } from '../protocol/sentinel_command.ts';
import { DEFAULT_CLOCK_DRIFT_PPM_MAX, DEFAULT_TIMING } from '../raft/core.ts';
import { DEFAULT_FLOW } from '../raft/flow.ts';
import { DEFAULT_SNAPSHOT_LIMITS } from '../replica/transfer/snapshots.ts';
import { IDLE_SECONDS_MAX } from '../server/connection/idle_timeout.ts';
import { budgetWithin, leastBudget, MEMORY_BYTES, memoryPlan } from '../server/options/memory_plan.ts';
import {
  CONNECTIONS_MAX,
  DEFAULT_SLOW_LOG,
  DEFAULT_TIMEOUTS,
  type NodeOptions,
  SLOW_ENTRIES_MAX,
} from '../server/options/node_options.ts';
import { ThreadLuaRunner } from '../threads/thread_lua_runner.ts';
import { DEFAULT_VECTOR_THREADS, VectorThreads } from '../threads/vector_threads.ts';
import { THREADS_MAX } from '../vector/workspace.ts';
import { defaultsOf, UsageError, type Values } from './args.ts';
import { bytes, choiceOption, count, ms, type OptionSpec, port, textOption } from './options.ts';
import { SCRIPT_SETTINGS, scriptLimitsOf } from './script_settings.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
const GIB = 1024 * MIB;
const TIB = 1024 * GIB;
const HOUR_MS = 3_600_000;
const SEGMENT_BYTES_MAX = 16 * MIB;
/** The log is truncated in whole segments, so a full log has at least this many. */
const SEGMENTS = 8;
/** Minimum heartbeats per election timeout. With fewer, one late message causes an election. */
const HEARTBEATS_MIN = 4;

function choice(choices: readonly string[], description: string, usual = choices[0]): OptionSpec {
  return choiceOption('NAME', choices, description, usual);
}

/** Help for the store's numeric options. Their defaults and limits come from the store. */
const STORE = {
  memtableBytes: 'A memtable of this size is flushed',
  immutableMemtablesMax: 'Writes stall when this many memtables wait for their flush',
  blockBytes: 'Size of the blocks of a table',
  largeValueBytes: 'Values this long are kept apart from their keys',
  restartInterval: 'Records between restart points of a block',
  filterBitsPerKey: 'Size of Bloom filters; 0: none',
  tableBytes: 'Size of a table',
  mergeAtTables: 'Level 0 is merged at this many runs',
  levelBytes: 'Size of level 1',
  levelGrowth: 'Factor from one level to the next',
  slowAtRuns: 'Compaction speeds up at this many runs',
  stopAtRuns: 'Writes stall at this many runs',
  slowAtDebtBytes: 'Compaction speeds up at this backlog',
  stopAtDebtBytes: 'Writes stall at this compaction backlog',
  stepBytes: 'Background work is done in steps of this size',
  outOfSpaceRetryMs: 'Pause before a table is written again to a full disk',
  deadRunKeys: 'Scans remember runs of this many deleted keys',
};
const STORE_FIELDS = Object.keys(STORE) as (keyof typeof STORE)[];

function flagOf(field: string): string {
  return field.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

function storeOption(field: keyof typeof STORE): [string, OptionSpec] {
  const [min, max] = LIMITS[field];
  const kind = field.endsWith('Bytes') ? bytes : field.endsWith('Ms') ? ms : count;
  // Sizes below 1 KiB are refused: the user has probably forgotten the unit.
  return [flagOf(field), kind(DEFAULTS[field], kind === bytes ? KIB : min, Math.min(max, TIB), STORE[field])];
}

export const CONSOLE_MODES = ['status', 'data', 'off'];

export const SETTINGS = {
  'admin-port': port(
    0,
    0,
    65_535,
    'HTTP port for the console, /livez, /readyz, /status and /metrics; 0: none',
  ),
  'admin-host': textOption('HOST', 'Where that port listens', '127.0.0.1'),
  'admin-console': choice(CONSOLE_MODES, 'What the console on that port shows; data adds keys and a prompt'),
  'admin-names': textOption('NAMES', 'Further host names of the console, separated by commas', ''),
  'log-level': choice(LOG_LEVELS, 'Least severe events that are written to standard error', 'info'),
  'log-format': choice(['text', 'json'], 'Format of log events'),
  'slowlog-ms': ms(DEFAULT_SLOW_LOG.slowMs, 0, HOUR_MS, 'Commands that take this long are kept for SLOWLOG'),
  'slowlog-entries': count(DEFAULT_SLOW_LOG.entriesMax, 0, SLOW_ENTRIES_MAX, 'Entries that SLOWLOG keeps'),
  'sentinel-port': port(0, 0, 65_535, 'A port that answers only as a sentinel, without a login; 0: none'),
  'sentinel-names': textOption(
    'NAMES',
    'The masters that SENTINEL MASTERS lists, separated by commas',
    DEFAULT_SENTINEL_NAMES.join(),
  ),
  databases: count(DATABASES, DATABASES, DATABASES_MAX, 'How many numbered databases SELECT can choose'),
  'server-name': textOption('NAME', 'What HELLO calls the server', SERVER_NAME),
  'hold-revision': count(
    0,
    0,
    PEER_REVISION,
    'Keeps an upgrade undoable: the cluster stays at this peer revision until member finish-upgrade; 0: no hold',
  ),

  'memory-bytes': bytes(
    0,
    0,
    TIB,
    "Private memory of the process; 0: three quarters of the container's limit, or 1GiB",
  ),
  'resident-bytes': bytes(
    0,
    ...LIMITS.residentBytes,
    'Hot collections and documents that stay decoded; 0: a 32nd of memory-bytes, up to 128MiB',
  ),
  'connections-max': count(CONNECTIONS_MAX, 1, 1_000_000, 'Connections at a time'),
  'idle-timeout-seconds': count(
    0,
    0,
    IDLE_SECONDS_MAX,
    'Closes a client that does nothing for this long; 0: never',
  ),
  'vector-threads': count(DEFAULT_VECTOR_THREADS, 1, THREADS_MAX, 'Threads for vector indexes'),
  'key-bytes-max': bytes(DEFAULT_LIMITS.keyBytes, KIB, DEFAULT_LIMITS.keyBytes, 'Longest key in a command'),
  'value-bytes-max': bytes(
    DEFAULT_LIMITS.valueBytes,
    KIB,
    DEFAULT_LIMITS.valueBytes,
    'Longest value in a command',
  ),
  'no-leader-timeout-ms': ms(
    DEFAULT_TIMEOUTS.noLeaderMs,
    100,
    HOUR_MS,
    'How long a command waits for a leader, from its arrival',
  ),
  'answer-timeout-ms': ms(DEFAULT_TIMEOUTS.answerMs, 100, HOUR_MS, 'How long a command waits for its answer'),
  ...SCRIPT_SETTINGS,

  'heartbeat-ms': ms(DEFAULT_TIMING.heartbeatMs, 10, 10_000, 'Interval between heartbeats of a leader'),
  'election-timeout-ms': ms(
    DEFAULT_TIMING.electionTimeoutMs,
    DEFAULT_TIMING.electionTimeoutMs,
    60_000,
    'A follower campaigns after this silence, or up to twice as much',
  ),
  'clock-drift-ppm-max': count(
    DEFAULT_CLOCK_DRIFT_PPM_MAX,
    0,
    500_000,
    'Bound on clock drift, in parts per million; 0: unknown, so no leases',
  ),
  'clock-settling-ms': ms(
    SETTLING_MS,
    0,
    24 * HOUR_MS,
    'For this long after a start, expiry follows a wall clock that is set ahead',
  ),
  'append-bytes-max': bytes(DEFAULT_FLOW.appendBytesMax, KIB, 8 * MIB, 'Size of one append to a follower'),
  'append-entries-max': count(DEFAULT_FLOW.appendEntriesMax, 1, 16_384, 'Entries in one append'),
  'appends-per-turn-max': count(
    DEFAULT_FLOW.appendsPerTurnMax,
    1,
    64,
    'Appends to a follower in one turn of the event loop',
  ),
  'in-flight-max': count(DEFAULT_FLOW.inFlightMax, 1, 4096, 'Unanswered appends to a follower'),
  'in-flight-bytes-max': bytes(
    DEFAULT_FLOW.inFlightBytesMax,
    KIB,
    64 * MIB,
    'Total size of unanswered appends to a follower',
  ),
  'uncommitted-bytes-max': bytes(
    DEFAULT_FLOW.uncommittedBytesMax,
    KIB,
    DEFAULT_FLOW.uncommittedBytesMax,
    'Writes that may wait for a majority',
  ),

  'disk-reserve-bytes': bytes(
    0,
    0,
    TIB,
    'Free space that only deletions may use; 0: an eighth of the disk, up to 512MiB',
  ),
  'log-bytes': bytes(
    DEFAULT_SNAPSHOT_LIMITS.logBytesMax,
    MIB,
    TIB,
    'How much of the log is kept: a node that lags further is sent a snapshot',
  ),
  'log-tail-entries': count(
    DEFAULT_SNAPSHOT_LIMITS.logTailEntries,
    0,
    10_000_000,
    'Entries that are kept for lagging nodes',
  ),
  'log-cache-bytes': bytes(CACHE_BYTES_DEFAULT, 64 * KIB, GIB, 'The end of the log that stays in memory'),
  'log-preallocate': choice(['ahead', 'never'], 'Whether files of the log are allocated before their use'),
  'snapshot-bytes-per-second': bytes(
    DEFAULT_SNAPSHOT_LIMITS.bytesPerSecondMax,
    MIB,
    TIB,
    'How fast snapshots and repairs are fetched; a large value may pass faster',
  ),
  'snapshot-chunk-bytes': bytes(
    DEFAULT_SNAPSHOT_LIMITS.chunkBytes,
    KIB,
    8 * MIB,
    'Size of a chunk of a snapshot or repair',
  ),

  'scrub-bytes-per-second': bytes(4 * MIB, 0, GIB, 'How fast tables are scrubbed for damage; 0: never'),
  'read-tables': choice(
    ['mapped', 'pieces'],
    'Map tables into memory if possible, or read them in pieces on a disk with bad sectors',
  ),
  'page-cache-bytes': bytes(
    0,
    0,
    3 * GIB,
    "Size of a page cache that bypasses the system's; 0: use the system's",
  ),
  'block-cache-bytes': bytes(0, 0, TIB, 'Cache of blocks; 0: none, or 32MiB with compression'),
  compression: choice(['none', ...nodeCompressions.map(({ name }) => name)], 'Compression of new tables'),
  compaction: choice(['levelled', 'size-tiered'], 'How tables are merged'),
  ...Object.fromEntries(STORE_FIELDS.map(storeOption)),
} satisfies Record<string, OptionSpec>;

export function diskOptionsOf(values: Values): NodeDiskOptions {
  const pageCacheBytes = Number(values['page-cache-bytes'] ?? 0);
  if (pageCacheBytes > 0) return { reads: 'direct', pageCacheBytes };
  return { reads: values['read-tables'] === 'pieces' ? 'pread' : 'auto' };
}

/** A zone appears in the lines of SHARD STATUS and in tables, so it is one word. */
function zoneOf(text: string): string {
  const zone = text.trim();
  if (/^[\w.:/-]{1,255}$/.test(zone)) return zone;
  throw new UsageError(`zone takes up to 255 letters, digits and the characters . : / - _, not '${zone}'`);
}

function holdOf(revision: number): number {
  if (revision === 0 || revision >= OLDEST_PEER_REVISION) return revision;
  throw new UsageError(
    `hold-revision must be at least ${OLDEST_PEER_REVISION}: only a backup leads back to an earlier version`,
  );
}

/**
 * @param limitBytes The memory that the node's container may use, if that is limited.
 * @throws UsageError if settings conflict.
 */
export function tuningOf(given: Values, limitBytes: number | null = null): Partial<NodeOptions> {
  const values = { ...defaultsOf(SETTINGS), ...given };
  const number = (name: keyof typeof SETTINGS): number => Number(values[name]);
  const numbers = (fields: readonly string[]): Record<string, number> =>
    Object.fromEntries(fields.map((field) => [field, Number(values[flagOf(field)])]));
  const [heartbeatMs, electionTimeoutMs] = [number('heartbeat-ms'), number('election-timeout-ms')];
  if (electionTimeoutMs < HEARTBEATS_MIN * heartbeatMs)
    throw new UsageError(
      `election-timeout-ms (${electionTimeoutMs}) must be at least ${HEARTBEATS_MIN} times heartbeat-ms (${heartbeatMs})`,
    );
  const [keyBytes, valueBytes] = [number('key-bytes-max'), number('value-bytes-max')];
  const tuning: Partial<NodeOptions> = {
    ...(values.zone ? { zone: zoneOf(String(values.zone)) } : {}),
    ...(Number(values['cluster-port']) > 0 && { clusterPort: Number(values['cluster-port']) }),
    // Nodes may have different election timeouts, but the default is the minimum for all of them.
    timing: { heartbeatMs, electionTimeoutMs, electionTimeoutMsMin: DEFAULT_TIMING.electionTimeoutMs },
    timeouts: { noLeaderMs: number('no-leader-timeout-ms'), answerMs: number('answer-timeout-ms') },
    clockDriftPpmMax: number('clock-drift-ppm-max') || null,
    clockSettlingMs: number('clock-settling-ms'),
    flow: numbers(Object.keys(DEFAULT_FLOW)),
    limits: { keyBytes, valueBytes, lineBytes: keyBytes + valueBytes, databases: number('databases') },
    connectionsMax: number('connections-max'),
    idleTimeoutSeconds: number('idle-timeout-seconds'),
    vectors: {
      workers: new VectorThreads(number('vector-threads'), 'background'),
    },
    scriptLimits: scriptLimitsOf(number),
    luaRunner: new ThreadLuaRunner(),
    // The disk owns the page cache, so the node's budget excludes it.
    memoryBytes: (number('memory-bytes') || MEMORY_BYTES) - number('page-cache-bytes'),
    diskReserveBytes: number('disk-reserve-bytes'),
    holdRevision: holdOf(number('hold-revision')),
    sentinelPort: number('sentinel-port'),
    sentinelNames: sentinelNamesOf(values),
    serverName: String(values['server-name'] || SERVER_NAME),
    slowLog: { slowMs: number('slowlog-ms'), entriesMax: number('slowlog-entries') },
    log: {
      segmentBytes: Math.min(SEGMENT_BYTES_MAX, Math.floor(number('log-bytes') / SEGMENTS)),
      cacheBytes: number('log-cache-bytes'),
      preallocate: values['log-preallocate'] as 'ahead' | 'never',
    },
    snapshots: {
      logBytesMax: number('log-bytes'),
      logTailEntries: number('log-tail-entries'),
      bytesPerSecondMax: number('snapshot-bytes-per-second'),
      chunkBytes: number('snapshot-chunk-bytes'),
    },
    store: {
      ...numbers([...STORE_FIELDS, 'scrubBytesPerSecond']),
      ...(number('block-cache-bytes') > 0 && { blockCacheBytes: number('block-cache-bytes') }),
      ...(number('resident-bytes') > 0 && { residentBytes: number('resident-bytes') }),
      compaction: values.compaction as CompactionStrategy,
      compression: values.compression === 'none' ? null : String(values.compression),
      compressions: nodeCompressions,
    },
  };
  if (limitBytes !== null && number('memory-bytes') === 0) {
    const memoryBytes = budgetWithin(limitBytes) - number('page-cache-bytes');
    return { ...tuning, memoryBytes: leastBudget({ ...tuning, memoryBytes }, 'starts') };
  }
  try {
    memoryPlan(tuning);
  } catch (error) {
    throw new UsageError(toError(error).message);
  }
  return tuning;
}

export function sentinelNamesOf(values: Values): string[] {
  return String(values['sentinel-names'] ?? DEFAULT_SENTINEL_NAMES.join())
    .split(',')
    .flatMap((name) => name.trim() || []);
}
