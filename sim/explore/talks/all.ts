/** All talks. */

import { isDeepStrictEqual } from 'node:util';
import { Refusal } from '../../model/reply.ts';
import { type Arguments, Syntax, type Words } from '../../model/syntax.ts';
import type { Harness } from '../run/harness.ts';
import { entranceOf, type Setup } from '../short_scenario.ts';
import { ADMINISTRATION } from './administration.ts';
import { ATOMICITY } from './atomicity.ts';
import { CLUSTER_REPORTS } from './cluster_reports.ts';
import { CONNECTIONS } from './connections.ts';
import { COPIES } from './copies.ts';
import { DRIVER_CALLS } from './driver_calls.ts';
import { DRIVER_STREAMS } from './driver_streams.ts';
import { EXACT_REPORTS } from './exact_reports.ts';
import { FAILOVERS } from './failovers.ts';
import { FOLLOWERS } from './followers.ts';
import { FREEING_WRITES } from './freeing_writes.ts';
import { FUNCTIONS } from './functions.ts';
import { GRACEFUL_STOPS } from './graceful_stops.ts';
import { HOLDINGS } from './holdings.ts';
import { JSON_TEXTS } from './json_texts.ts';
import { KEY_PAGES } from './key_pages.ts';
import { KEY_SPACE } from './key_space.ts';
import { LISTENERS } from './listeners.ts';
import { MOVED_VALUES } from './moved_values.ts';
import { NODE_DISKS } from './node_disks.ts';
import { NODE_PORTS } from './node_ports.ts';
import { NODE_REPORTS } from './node_reports.ts';
import { OWN_KEYS } from './own_keys.ts';
import { PEER_FORMATS } from './peer_formats.ts';
import { PEER_PROBLEMS } from './peer_problems.ts';
import { PENDING_ENTRIES } from './pending_entries.ts';
import { PLACEMENT } from './placement.ts';
import { PROMISES } from './promises.ts';
import { PROXY_PIPELINES } from './proxy_pipelines.ts';
import { RDB_FILES } from './rdb_files.ts';
import { RECOVERIES } from './recoveries.ts';
import { SALVAGED_COLLECTIONS } from './salvaged_collections.ts';
import { SESSION_WINDOWS } from './session_windows.ts';
import { SUBSCRIPTIONS } from './subscriptions.ts';
import { SWEEPS } from './sweeps.ts';
import { doubtedTopics, INTERRUPTED, Talk, type Topic } from './talk.ts';
import { TRACKING } from './tracking.ts';
import { TYPE_EDGES } from './type_edges.ts';
import { UPGRADES } from './upgrades.ts';
import { USERS } from './users.ts';
import { VECTOR_COMMANDS } from './vector_commands.ts';
import { VECTOR_SEARCHES } from './vector_searches.ts';
import { VECTOR_UPKEEP } from './vector_upkeep.ts';
import { WAITS } from './waits.ts';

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
