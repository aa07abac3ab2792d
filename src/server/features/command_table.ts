/** All commands: those of the kinds, of a connection and of the features. Nodes, the proxy and the tools parse by this table. */
import { assert } from '../../base/assert.ts';
import { KINDS } from '../../kinds/index.ts';
import type { Help } from '../../protocol/command.ts';
import { CommandTable } from '../../protocol/command_table.ts';
import { CONNECTION_COMMANDS } from '../../protocol/connection_commands.ts';
import type { Documented } from '../../protocol/definition.ts';
import { FEATURES } from './running_features.ts';

/** The order of the commands of a connection and of the features in COMMAND and HELP. They come after MEMBER, and others follow. */
const NODE_VERBS = `
  SCRIPT FUNCTION ERRORS PING ECHO HELLO AUTH CLIENT RESET QUIT CLUSTER SHARD SENTINEL WAIT WAITAOF READONLY
  READWRITE ASKING INFO ROLE SLOWLOG MONITOR LATENCY TRAFFIC CONFIG ACL MODULE MERGE FLUSH BACKUP TIME COMMAND PUBLISH
  SUBSCRIBE UNSUBSCRIBE PSUBSCRIBE PUNSUBSCRIBE SPUBLISH SSUBSCRIBE SUNSUBSCRIBE PUBSUB`
  .trim()
  .split(/\s+/);

type Row = readonly [verb: string, command: Documented];

const ofKinds: Row[] = KINDS.flatMap((kind) => kind.definitions.flatMap(({ commands }) => commands));
const ofNode: Row[] = [CONNECTION_COMMANDS, ...FEATURES.map(({ commands = {} }) => commands)].flatMap(
  (rows) => Object.entries(rows),
);
const described = ofKinds.flatMap((row) =>
  row[0] === 'MEMBER' ? [row, ...beginningWith(NODE_VERBS, ofNode)] : [row],
);

export const COMMANDS: Readonly<Record<string, Documented>> = Object.fromEntries(described);
assert(Object.keys(COMMANDS).length === described.length, 'each verb has one definition');

export const COMMAND_TABLE: CommandTable = new CommandTable(COMMANDS);

/** The usage and summary of each command: by verb, and by group and verb. */
export const HELP: Record<string, Help> = {};
export const HELP_GROUPS: Record<string, Record<string, Help>> = {};
for (const [verb, { group, help }] of described) {
  HELP[verb] = help;
  HELP_GROUPS[group] = { ...HELP_GROUPS[group], [verb]: help };
}

function beginningWith(verbs: readonly string[], rows: readonly Row[]): Row[] {
  const ranks = new Map(verbs.map((verb, rank) => [verb, rank]));
  const rankOf = ([verb]: Row): number => ranks.get(verb) ?? verbs.length;
  return rows.toSorted((one, other) => rankOf(one) - rankOf(other));
}
