/** A **solo** is a scene whose counts and times are exact. Its clients use an empty database, and no other is connected. */

import type { Command } from '../../../sim/database/explore/talks/helpers/commands.ts';
import type { Talk } from '../../../sim/database/explore/talks/talk.ts';
import { type Expected, matches, type Reply } from '../../../sim/database/model/reply.ts';
import { expectStrictly } from './cases.ts';
import { send } from './pipelines.ts';
import { type Check, type Place, type Scene, scene } from './scene.ts';

export const SOLO_DATABASE = 13;
export const SOLO_BUCKET = `db${SOLO_DATABASE}`;
/** Enough for a command to arrive and be answered. */
export const MOMENT_MS = 30;
/** The user that `connectAsUser` makes. */
export const SOLO_USER = 'soloist';

const connectionsOfRun = (): { count: number } => ({ count: 0 });

/** The check gets a new connection to node 1, which leads. */
export function solo(title: string, check: Check, place?: Place): Scene {
  const perform = (first: Talk): void => {
    first.line.leave();
    advance(first, MOMENT_MS);
    const t = connect(first);
    expectStrictly(t, [['CONFIG SET latency-monitor-threshold 0', 'OK']]);
    check(t);
  };
  return scene(title, perform, place);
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
