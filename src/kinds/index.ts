/**
 * The list of kinds, and the table of their commands. Loading this module installs the kinds and their operations into `kv`, so
 * every program that applies, encodes or routes requests must import it. One that does not fails at its first request.
 *
 * To add a kind, give it a folder and add it to `BUILT_IN`. `test/kinds/tally.ts` is a small example.
 */

import { CORE_OPERATIONS } from '../kv/core_operations.ts';
import { installOperation } from '../kv/operations/operation.ts';
import { installFollower, installValueKind } from '../kv/records/kind.ts';
import { RETIRE } from '../kv/retire.ts';
import { CHECKED_READ } from '../kv/shard/checked_read.ts';
import { INTENT_OPERATIONS } from '../kv/shard/intents.ts';
import { LANE_WRITE } from '../kv/shard/lane_writes.ts';
import { SCAN_CHECK, SEARCH_PIN_OPERATIONS } from '../kv/shard/scan_check.ts';
import { SHARD_SESSION_OPERATIONS } from '../kv/shard/shard_sessions.ts';
import { SPLIT_OPERATIONS } from '../kv/shard/split.ts';
import { READINESS } from '../kv/transactions/readiness.ts';
import { WATCH } from '../kv/transactions/watch.ts';
import { WRITE_SEQUENCE } from '../kv/transactions/write_sequence.ts';
import { CommandTable } from '../protocol/command_table.ts';
import type { Kind } from '../protocol/definition.ts';
import { FEED_COMMAND } from '../protocol/feed_command.ts';
import { MEMBER_COMMAND } from '../protocol/member_commands.ts';
import { READ_COMMANDS } from '../protocol/read_level.ts';
import { SCRIPT_COMMANDS } from '../protocol/script_commands.ts';
import { SESSION_COMMAND } from '../protocol/session_commands.ts';
import { STAMP } from '../protocol/stamp.ts';
import { TRANSACTION_COMMANDS } from '../protocol/transaction_commands.ts';
import { BLOOM } from './bloom/index.ts';
import { ACROSS_SHARDS } from './collection/across_shards.ts';
import { COUNT_MIN } from './count_min/index.ts';
import { CUCKOO } from './cuckoo/index.ts';
import { GEO } from './geo/index.ts';
import { HASH, TIMED_HASH } from './hash/index.ts';
import { JSON_DOCUMENT, JSON_PATHS } from './json/index.ts';
import { BUCKETS } from './keyspace/buckets.ts';
import { EXPIRY } from './keyspace/expiry.ts';
import { exportCommand } from './keyspace/export_key.ts';
import { exportKeys } from './keyspace/export_keys.ts';
import { KEY_SIZES } from './keyspace/key_sizes.ts';
import { KEYS } from './keyspace/keys.ts';
import { NOTIFICATIONS } from './keyspace/notifications.ts';
import { SCANS } from './keyspace/scans.ts';
import { UNDO_COMMANDS } from './keyspace/undo_commands.ts';
import { LIST } from './list/index.ts';
import { dumpCommand } from './rdb/dump.ts';
import { installModuleFormat } from './rdb/module_format.ts';
import { RESTORE } from './rdb/restore.ts';
import { restorePacked } from './rdb/restore_packed.ts';
import { RESTORE_PENDING } from './rdb/restored_pending.ts';
import { DELETE_LOT } from './search/drop_documents.ts';
import { SEARCH, VECTOR_INDEX } from './search/index.ts';
import { SET } from './set/index.ts';
import { SORT } from './sort/index.ts';
import { SORTED_SET } from './sorted_set/index.ts';
import { STREAM } from './stream/index.ts';
import { CHUNKED_STRING, STRING } from './string/index.ts';
import { STRING_VIEWS } from './string_views/index.ts';
import { SUGGESTIONS } from './suggestions/index.ts';
import { T_DIGEST } from './t_digest/index.ts';
import { TIME_SERIES } from './time_series/index.ts';
import { SERIES_LABELS } from './time_series/labels/index.ts';
import { TOP_K } from './top_k/index.ts';
import { VECTOR_SET } from './vector_set/index.ts';

const BUILT_IN = [
  STRING,
  { definitions: [...KEYS, ...SCANS, FEED_COMMAND, ...EXPIRY] },
  JSON_DOCUMENT,
  VECTOR_SET,
  VECTOR_INDEX,
  { definitions: [...BUCKETS, TRANSACTION_COMMANDS, SESSION_COMMAND, SCRIPT_COMMANDS] },
  { definitions: [READ_COMMANDS, MEMBER_COMMAND, STAMP] },
] satisfies Kind[];

/** Redis' data types. The simulator has a separate model of them. */
export const DATA_TYPES: readonly Kind[] = [
  HASH,
  LIST,
  SET,
  SORTED_SET,
  STREAM,
  SORT,
  STRING_VIEWS,
  CHUNKED_STRING,
  JSON_PATHS,
  GEO,
  TIMED_HASH,
];

const DUMP = dumpCommand(() => ({ kinds: KINDS, commands: DATA_COMMANDS }));
const EXPORT = exportCommand(() => ({ kinds: KINDS, commands: DATA_COMMANDS }));
const EXPORT_KEYS = exportKeys(() => ({ kinds: KINDS, commands: DATA_COMMANDS }));
const RESTORE_PACKED = restorePacked(() => DATA_COMMANDS);
const ALL: readonly Kind[] = [
  ...BUILT_IN,
  ...DATA_TYPES,
  {
    definitions: [
      ...ACROSS_SHARDS,
      ...NOTIFICATIONS,
      DUMP,
      EXPORT,
      EXPORT_KEYS,
      RESTORE,
      RESTORE_PACKED,
      RESTORE_PENDING,
      KEY_SIZES,
      ...UNDO_COMMANDS,
    ],
  },
  SEARCH,
  SUGGESTIONS,
  BLOOM,
  CUCKOO,
  COUNT_MIN,
  TOP_K,
  T_DIGEST,
  TIME_SERIES,
  SERIES_LABELS,
];

/** The commands that make requests, without those of a connection or a feature. `server/features/command_table.ts` has them all. */
export const DATA_COMMANDS: CommandTable = new CommandTable({});

export const KINDS: Kind[] = [];

for (const core of [
  ...CORE_OPERATIONS,
  ...SPLIT_OPERATIONS,
  ...INTENT_OPERATIONS,
  ...SHARD_SESSION_OPERATIONS,
  CHECKED_READ,
  SCAN_CHECK,
  ...SEARCH_PIN_OPERATIONS,
  WRITE_SEQUENCE,
  DELETE_LOT,
  LANE_WRITE,
  RETIRE,
  READINESS,
  WATCH,
])
  installOperation(core);
for (const kind of ALL) addKind(kind);

/** Call it before the first store is opened. A node knows the commands of a later kind only through `NodeOptions.commands`. */
export function addKind(kind: Kind): void {
  for (const [verb, command] of kind.definitions.flatMap(({ commands }) => commands))
    DATA_COMMANDS.add(verb, command);
  if (kind.value !== undefined) installValueKind(kind.value);
  if (kind.follow !== undefined) installFollower(kind.follow);
  for (const { operation } of kind.definitions) if (operation !== null) installOperation(operation);
  installModuleFormat(kind);
  KINDS.push(kind);
}
