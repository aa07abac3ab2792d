/** Where a way may depart from the plain answer. The manual states each case, and a test looks for the quoted words. */
import { tipsOf } from '../../src/protocol/command_traits.ts';
import type { Failure } from './lines.ts';
import type { Parsed } from './parsed.ts';
import type { Way } from './ways.ts';

export interface Exception {
  readonly way: RegExp;
  /** Null: the command is not refused, but has another answer. */
  readonly error: RegExp | null;
  readonly applies: (input: Parsed) => boolean;
  readonly page: string;
  readonly quote: string;
}

const named =
  (verbs: RegExp) =>
  ({ row }: Parsed): boolean =>
    verbs.test(row.verb);
/** It is about a connection or a node, or is a node's own task. */
const isLocal = ({ row, command }: Parsed): boolean =>
  row.access === 'connection' || row.access === 'admin' || command.verb === 'task';
/** A node answers it without waiting for anything. */
const isImmediate = ({ command }: Parsed): boolean => command.verb === 'say' || command.verb === 'node';
const NOT_NESTED =
  /^(FEED|FLUSHALL|VINDEX|VSEARCH|READ|TXN|SESSION|WATCH|FUNCTION|FT.CURSOR|UNDO (BEGIN|RENEW|END))\b/;

export const REFUSALS: readonly Exception[] = [
  {
    way: /MULTI/,
    error: /is not allowed in a transaction|MULTI calls can not be nested/,
    applies: (input) => (isLocal(input) && !isImmediate(input)) || named(NOT_NESTED)(input),
    page: 'commands.md',
    quote: '`FLUSHALL`, `VINDEX`, `VSEARCH`',
  },
  {
    way: /script/,
    error: /not allowed from script/,
    applies: (input) =>
      (isLocal(input) && input.command.verb !== 'say') ||
      named(NOT_NESTED)(input) ||
      named(/^(EVAL|FCALL|OBJECT FREQ)/)(input),
    page: 'commands.md',
    quote: 'Scripts refuse `VINDEX` and `VSEARCH`',
  },
  {
    way: /script/,
    error: null,
    applies: ({ words }) => words.some((word) => word.startsWith('EXPAND')),
    page: 'types/json.md',
    quote: 'A script gets the arrays of an expanded object inlined',
  },
  {
    way: /driver/,
    error: /needs a connection of|FEED cannot wait here/,
    applies: (input) => isLocal(input) || named(/^(WATCH|SESSION|FEED)/)(input),
    page: 'drivers.md',
    quote: 'that holds no state in a connection',
  },
  {
    way: /proxy/,
    error: /does not work through the proxy/,
    applies: ({ command }) => command.verb === 'task' && command.isDirect === true,
    page: 'proxy.md',
    quote: '`BACKUP`, `MONITOR`',
  },
  {
    way: /proxy|shards/,
    error: null,
    applies: named(/^SENTINEL/),
    page: 'proxy.md',
    quote: '`SENTINEL` | concern this proxy',
  },
  {
    way: /shards/,
    error: null,
    applies: named(/^FEED$/),
    page: 'consistency.md',
    quote: '`FEED`, `REV`, `MINREV` | use opaque positions',
  },
  {
    way: /shards/,
    error: null,
    applies: named(/^FT.INFO$/),
    page: 'search.md',
    quote: '`FT.INFO` | estimates its sizes from 16 documents a shard',
  },
  {
    way: /standby/,
    error: null,
    applies: named(/^FEED$/),
    page: 'standby.md',
    quote: 'A plain read takes the latest moment, however old',
  },
  {
    way: /standby/,
    error: null,
    applies: named(/^HELLO$/),
    page: 'standby.md',
    quote: '`HELLO`, `INFO replication` | Show a replica',
  },
  {
    way: /shards/,
    error: null,
    applies: named(/^EXPORTS OPEN$/),
    page: 'reference.md',
    quote: 'READ node id shard piece',
  },
  {
    way: /shards/,
    error: /shards/,
    applies: named(/^SORT/),
    page: 'types/sort.md',
    quote: 'A cluster with shards refuses it',
  },
  {
    way: /standby/,
    error: /no undo of that name/,
    applies: named(/^UNDO/),
    page: 'undo.md',
    quote: 'A primary whose members',
  },
  {
    way: /standby/,
    error: /^READONLY|^EXECABORT/,
    applies: ({ row }) => row.access !== 'read',
    page: 'standby.md',
    quote:
      "`READONLY You can't write against a read only replica.`, also for users, functions, members and shards",
  },
  {
    way: /standby/,
    error: /a standby does not serve|cannot be promoted/,
    applies: named(/^(BACKUP|SENTINEL|WAIT|MERGE|FLUSH$|TRAFFIC|STANDBY)/),
    page: 'standby.md',
    quote:
      '| refused | `BACKUP`, `SENTINEL`, `WAIT`, `WAITAOF`, `MERGE`, `FLUSH`, `TRAFFIC BIGKEYS` and `TRAFFIC WALK`',
  },
  {
    way: /standby/,
    error: /a standby has only keyspace events/,
    applies: ({ row }) => row.categories.includes('pubsub'),
    page: 'standby.md',
    quote: '`PUBLISH` is refused, and so are subscriptions',
  },
  {
    way: /standby/,
    error: /no linearizable or lease reads|too stale/,
    applies: named(/^READ$/),
    page: 'standby.md',
    quote:
      'fails if the lag is greater, and needs at least 100 ms. `READ LINEARIZABLE` and `LEASE` are refused',
  },
];

export function isDocumented(way: Way, input: Parsed, { text }: Failure): boolean {
  return REFUSALS.some((one) => one.way.test(way.name) && one.error?.test(text) && one.applies(input));
}

/** An administrator's commands describe or change one node, and `COMMAND` names those whose answers are not determined. */
export function mayDiffer(way: Way, input: Parsed): boolean {
  if (input.row.access === 'admin' || tipsOf(input.row).includes('nondeterministic_output')) return true;
  return REFUSALS.some((one) => one.way.test(way.name) && one.error === null && one.applies(input));
}
