/** All talks. */

import { Refusal } from '../../model/reply.ts';
import { type Arguments, Syntax, type Words } from '../../model/syntax.ts';
import type { Harness } from '../run/harness.ts';
import { entranceOf, type Setup } from '../short_scenario.ts';
import { CONNECTIONS } from './clients/connections.ts';
import { FUNCTIONS } from './clients/functions.ts';
import { LUA_LIBRARIES } from './clients/lua_libraries.ts';
import { SUBSCRIPTIONS } from './clients/subscriptions.ts';
import { TRACKING } from './clients/tracking.ts';
import { USERS } from './clients/users.ts';
import { COPIES } from './exchange/copies.ts';
import { FOLLOWERS } from './keys/followers.ts';
import { OWN_KEYS } from './keys/own_keys.ts';
import { ROW_CURSORS } from './keys/row_cursors.ts';
import { PROMISES } from './operations/promises.ts';
import { SESSIONS } from './operations/sessions.ts';
import { CLUSTER_REPORTS } from './reports/cluster_reports.ts';
import { COMMAND_REPORTS } from './reports/command_reports.ts';
import { NODE_REPORTS } from './reports/node_reports.ts';
import { doubtedTopics, INTERRUPTED, Talk, type Topic } from './talk.ts';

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
  SESSIONS,
  LUA_LIBRARIES,
  COMMAND_REPORTS,
  ROW_CURSORS,
];

export const TALKS = TOPICS.flatMap((topic) =>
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
  const line = harness.lineOf(client);
  if (line.pending.length > 0 || line.isStalled || line.rules !== undefined) return;
  const talk = new Talk(harness, line, words, args);
  try {
    if (line.isListening && !WHILE_LISTENING.test(words[0]))
      talk.expect(new Refusal('allowed in this context'), ['ROLE']);
    else {
      const isExact = !harness.state.isDisturbed;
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
