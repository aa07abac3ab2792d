/** All talks. */

import { isDeepStrictEqual } from 'node:util';
import { Refusal } from '../../model/reply.ts';
import { type Arguments, Syntax, type Words } from '../../model/syntax.ts';
import type { Harness } from '../run/harness.ts';
import { entranceOf, type Setup } from '../short_scenario.ts';
import { ADMINISTRATION } from './clients/administration.ts';
import { CONNECTIONS } from './clients/connections.ts';
import { DRIVER_CALLS } from './clients/driver_calls.ts';
import { DRIVER_STREAMS } from './clients/driver_streams.ts';
import { FUNCTIONS } from './clients/functions.ts';
import { HOLDINGS } from './clients/holdings.ts';
import { LISTENERS } from './clients/listeners.ts';
import { PROXY_PIPELINES } from './clients/proxy_pipelines.ts';
import { SESSION_WINDOWS } from './clients/session_windows.ts';
import { SUBSCRIPTIONS } from './clients/subscriptions.ts';
import { TRACKING } from './clients/tracking.ts';
import { USERS } from './clients/users.ts';
import { WAITS } from './clients/waits.ts';
import { COPIES } from './exchange/copies.ts';
import { MOVED_VALUES } from './exchange/moved_values.ts';
import { RDB_FILES } from './exchange/rdb_files.ts';
import { ATOMICITY } from './keys/atomicity.ts';
import { FOLLOWERS } from './keys/followers.ts';
import { JSON_TEXTS } from './keys/json_texts.ts';
import { KEY_PAGES } from './keys/key_pages.ts';
import { KEY_SPACE } from './keys/key_space.ts';
import { OWN_KEYS } from './keys/own_keys.ts';
import { SALVAGED_COLLECTIONS } from './keys/salvaged_collections.ts';
import { SWEEPS } from './keys/sweeps.ts';
import { TYPE_EDGES } from './keys/type_edges.ts';
import { FREEING_WRITES } from './operations/freeing_writes.ts';
import { GRACEFUL_STOPS } from './operations/graceful_stops.ts';
import { NODE_DISKS } from './operations/node_disks.ts';
import { NODE_PORTS } from './operations/node_ports.ts';
import { PEER_PROBLEMS } from './operations/peer_problems.ts';
import { PLACEMENT } from './operations/placement.ts';
import { PROMISES } from './operations/promises.ts';
import { UPGRADES } from './operations/upgrades.ts';
import { FAILOVERS } from './replication/failovers.ts';
import { PEER_FORMATS } from './replication/peer_formats.ts';
import { PENDING_ENTRIES } from './replication/pending_entries.ts';
import { RECOVERIES } from './replication/recoveries.ts';
import { CLUSTER_REPORTS } from './reports/cluster_reports.ts';
import { EXACT_REPORTS } from './reports/exact_reports.ts';
import { NODE_REPORTS } from './reports/node_reports.ts';
import { doubtedTopics, INTERRUPTED, Talk, type Topic } from './talk.ts';
import { VECTOR_COMMANDS } from './vectors/vector_commands.ts';
import { VECTOR_SEARCHES } from './vectors/vector_searches.ts';
import { VECTOR_UPKEEP } from './vectors/vector_upkeep.ts';

export const TOPICS: readonly Topic[] = [
  CONNECTIONS,
  SUBSCRIPTIONS,
  TRACKING,
  USERS,
  FUNCTIONS,
  NODE_REPORTS,
  CLUSTER_REPORTS,
  FOLLOWERS,
  COPIES,
  OWN_KEYS,
  PROMISES,
];

/** Their talks are long, and most need a cluster in which nothing else happens. So random steps seldom draw them. */
export const LONG_TOPICS: readonly Topic[] = [
  ADMINISTRATION,
  ATOMICITY,
  DRIVER_CALLS,
  DRIVER_STREAMS,
  EXACT_REPORTS,
  FAILOVERS,
  FREEING_WRITES,
  GRACEFUL_STOPS,
  HOLDINGS,
  JSON_TEXTS,
  KEY_PAGES,
  KEY_SPACE,
  LISTENERS,
  MOVED_VALUES,
  NODE_DISKS,
  NODE_PORTS,
  PEER_FORMATS,
  PEER_PROBLEMS,
  PENDING_ENTRIES,
  PLACEMENT,
  PROXY_PIPELINES,
  RDB_FILES,
  RECOVERIES,
  SALVAGED_COLLECTIONS,
  SESSION_WINDOWS,
  SWEEPS,
  TYPE_EDGES,
  UPGRADES,
  VECTOR_COMMANDS,
  VECTOR_SEARCHES,
  VECTOR_UPKEEP,
  WAITS,
];

export const TALKS = [...TOPICS, ...LONG_TOPICS].flatMap((topic) =>
  topic.rows.map((row) => ({ ...row, topic, grammar: new Syntax(row.syntax) })),
);

export type ListedTalk = (typeof TALKS)[number];

const WHILE_LISTENING = /^([PS]?(UN)?SUBSCRIBE|PING|QUIT|RESET)$/;

/** @throws Error if no row has these words. */
export function parseTalk(words: Words): { readonly row: ListedTalk; readonly args: Arguments } {
  for (const row of TALKS) {
    const args = row.grammar.literals.has(words[0]) ? row.grammar.parse(words) : null;
    if (args !== null) return { row, args };
  }
  throw new Error(`there is no talk ${JSON.stringify(words)}`);
}

/** Does nothing while the client waits for an answer, or has a user with drawn rights. */
export function say(harness: Harness, client: string, words: Words): void {
  const { row, args } = parseTalk(words);
  const doubted = harness.once(doubtedTopics);
  if (!row.ways.includes(entranceOf(client).way) || doubted.has(row.topic)) return;
  // Earlier revisions lack some of these commands, and promise subscribers less.
  if (harness.state.oracle.isBeforeUpgrade && row.prefers?.revision === undefined) return;
  const line = harness.lineOf(client);
  if (line.pending.length > 0 || line.isStalled || line.rules !== undefined) return;
  const talk = new Talk(harness, line, words, args);
  try {
    if (line.isListening && !WHILE_LISTENING.test(words[0]))
      talk.expect(new Refusal('allowed in this context'), ['ROLE']);
    else {
      const isExact = !harness.state.isDisturbed && (TOPICS.includes(row.topic) || isPreferred(harness, row));
      row.check(talk);
      if (isExact) harness.onTalked(words);
    }
  } catch (error) {
    if (error !== INTERRUPTED) throw error;
    if (row.topic.isShared) doubted.add(row.topic);
  }
  for (const { cache } of harness.lines)
    if (cache?.tracking.target.hearsInvalidations === false) cache.invalidate(null);
}

export function preferredSetupOf({ prefers }: ListedTalk): Setup {
  return { nodes: 1, ...prefers };
}

function isPreferred({ state, isIdle }: Harness, row: ListedTalk): boolean {
  return isIdle && !state.isArmed && isDeepStrictEqual(state.setup, preferredSetupOf(row));
}
