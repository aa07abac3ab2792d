/**
 * A **solo** is a talk that has the cluster to itself, so that every count and every time is exact. It runs only in the cluster
 * that it prefers and before any fault. All other clients leave first, and it gets an empty database.
 */

import { type Expected, matches, type Reply } from '../../../model/reply.ts';
import type { Setup } from '../../short_scenario.ts';
import { preferring, type Talk, type TalkRow, talk } from '../talk.ts';
import { expectStrictly } from './cases.ts';
import { type Command, send } from './commands.ts';
import { isAlone } from './conditions.ts';

export const SOLO_DATABASE = 13;
export const SOLO_BUCKET = `db${SOLO_DATABASE}`;
/** Enough for a command to arrive and be answered. */
export const MOMENT_MS = 30;
/** The user that `connectAsUser` makes. It is deleted after the solo. */
export const SOLO_USER = 'soloist';

const connectionsOfRun = (): { count: number } => ({ count: 0 });

/** @param checks By their syntax. Each gets a new connection to node 1, which leads. */
export function solos(setup: Setup, checks: Readonly<Record<string, TalkRow['check']>>): TalkRow[] {
  const rows = Object.entries(checks).map(([syntax, check]) =>
    talk(syntax, (first) => perform(first, setup, check), ['node']),
  );
  return preferring({ settings: [], tiny: [], maybes: {}, ...setup }, ...rows);
}

function shapeOf({ nodes, spares = 0, splits, settings = [], tiny = [], maybes = {} }: Setup): string {
  return JSON.stringify([nodes, spares, splits, settings, tiny, maybes]);
}

function perform(first: Talk, setup: Setup, check: TalkRow['check']): void {
  const { harness, state } = first;
  if (!isAlone(first) || state.isRearranged || shapeOf(state.setup) !== shapeOf(setup)) return;
  for (const line of harness.lines) line.leave();
  advance(first, MOMENT_MS);
  // A driver or an operator may still be connected.
  if (
    state.world.leader() !== 1 ||
    state.world.machines.some(({ node }) => node?.internals.clients.sessions.size !== 0)
  )
    return;
  const t = connect(first);
  expectStrictly(t, [
    ['FLUSHDB', 'OK'],
    ['CONFIG SET latency-monitor-threshold 0', 'OK'],
  ]);
  check(t);
  for (const line of harness.lines) line.leave();
  const cleaner = connect(first);
  cleaner.askAll([['FLUSHDB'], ['ACL', 'DELUSER', SOLO_USER]]);
  cleaner.line.leave();
}

export function connect(t: Talk, node = 1): Talk {
  const other = t.as(`solo${t.harness.once(connectionsOfRun).count++}@${node}`);
  other.expect('OK', ['SELECT', `${SOLO_DATABASE}`]);
  // The solo itself says which connections must last.
  other.line.mayClose = true;
  return other;
}

export function connectAsUser(t: Talk, rules: string, node = 1): Talk {
  const user = connect(t, node);
  expectStrictly(user, [
    [`ACL SETUSER ${SOLO_USER} on nopass +@all ${rules}`, 'OK'],
    [`AUTH ${SOLO_USER} any`, 'OK'],
  ]);
  return user;
}

/** Sends a pipeline, and waits only for a moment. The result grows as the replies arrive. */
export function begin(t: Talk, ...commands: readonly Command[]): Reply[] {
  const replies = send(t.line, ...commands);
  advance(t, MOMENT_MS);
  return replies;
}

export function expectWithin(t: Talk, ms: number, replies: Reply, expected: Expected): void {
  t.state.runUntil(ms, () => matches(expected, replies));
  t.compare(replies, expected, [`a wait of ${ms} ms`]);
}

export function expectConnections(
  t: Talk,
  { open = [], closed = [] }: { open?: readonly Talk[]; closed?: readonly Talk[] },
): void {
  advance(t, MOMENT_MS);
  for (const { line } of open) if (line.isClosed) t.fail(`${line.label} was closed`);
  for (const { line } of closed) if (!line.isClosed) t.fail(`${line.label} is still open`);
}

export function advance({ state }: Talk, ms: number): void {
  state.world.advance(ms);
}

/** It counts as a fault, because the sessions of other clients may expire meanwhile. */
export function advanceLong(t: Talk, ms: number): void {
  t.state.onFault('setup');
  advance(t, ms);
}
