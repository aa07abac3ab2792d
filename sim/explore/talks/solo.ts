/**
 * A **solo** is a talk that has the cluster to itself, so that every count and every time is exact. It runs only in the cluster
 * that it prefers and before any fault. All other clients leave first, and it gets an empty database.
 */

import { type Expected, matches, type Reply } from '../../model/reply.ts';
import type { Words } from '../../model/syntax.ts';
import type { FaultAction } from '../../world/faults/faults.ts';
import type { Setup } from '../short_scenario.ts';
import { isAlone } from './node_reports.ts';
import { preferring, satisfying, type Talk, type TalkRow, talk } from './talk.ts';

/** Spaces separate the words of a string. */
type Command = string | Words;
export type Dialogue = readonly (readonly [Command, Expected])[];

export const SOLO_DATABASE = 13;
export const SOLO_BUCKET = `db${SOLO_DATABASE}`;
export const ANYTHING = satisfying('anything', () => true);
/** Enough for a command to arrive and be answered. */
export const MOMENT_MS = 30;
/** The user that `logInGuest` makes. It is deleted after the solo. */
export const GUEST = 'soloist';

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
  pass(first, MOMENT_MS);
  // A driver or an operator may still be connected.
  if (
    state.world.leader() !== 1 ||
    state.world.machines.some(({ node }) => node?.internals.door.clients.size !== 0)
  )
    return;
  const t = connect(first);
  play(t, [
    ['FLUSHDB', 'OK'],
    ['CONFIG SET latency-monitor-threshold 0', 'OK'],
  ]);
  check(t);
  for (const line of harness.lines) line.leave();
  const sweeper = connect(first);
  sweeper.askAll([['FLUSHDB'], ['ACL', 'DELUSER', GUEST]]);
  sweeper.line.leave();
}

export function connect(t: Talk, node = 1): Talk {
  const other = t.as(`solo${t.harness.once(connectionsOfRun).count++}@${node}`);
  other.expect('OK', ['SELECT', `${SOLO_DATABASE}`]);
  // The solo itself says which connections must last.
  other.line.mayClose = true;
  return other;
}

export function logInGuest(t: Talk, rules: string, node = 1): Talk {
  const guest = connect(t, node);
  play(guest, [
    [`ACL SETUSER ${GUEST} on nopass +@all ${rules}`, 'OK'],
    [`AUTH ${GUEST} any`, 'OK'],
  ]);
  return guest;
}

function wordsOf(command: Command): Words {
  return typeof command === 'string' ? command.split(' ') : command;
}

/** Sends one pipeline and checks each reply. Unlike `askAll`, it excuses no failure of the cluster. */
export function play(t: Talk, dialogue: Dialogue): Reply[] {
  const commands = dialogue.map(([command]) => wordsOf(command));
  const replies = t.line.ask(commands) ?? t.fail(`got no answer to ${commands[0][0]}`);
  for (const [at, [, expected]] of dialogue.entries()) t.compare(replies[at], expected, commands[at]);
  return replies;
}

export function query(t: Talk, command: Command, expected: Expected = ANYTHING): Reply {
  return play(t, [[command, expected]])[0];
}

/** Sends a pipeline, and waits only for a moment. The result grows as the replies arrive. */
export function begin(t: Talk, ...commands: readonly Command[]): Reply[] {
  const replies = send(t, ...commands);
  pass(t, MOMENT_MS);
  return replies;
}

/** Like `begin`, but no time passes. */
export function send({ line }: Talk, ...commands: readonly Command[]): Reply[] {
  const replies: Reply[] = [];
  for (const command of commands)
    line.add({ commands: [wordsOf(command)], onReplies: ([reply]) => replies.push(reply) });
  line.flush();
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
  pass(t, MOMENT_MS);
  for (const { line } of open) if (line.isClosed) t.fail(`${line.label} was closed`);
  for (const { line } of closed) if (!line.isClosed) t.fail(`${line.label} is still open`);
}

export function pass({ state }: Talk, ms: number): void {
  state.world.advance(ms);
}

export function inject({ state }: Talk, fault: FaultAction): void {
  state.onFault(fault.kind);
  state.world.inject(fault);
}

/** It counts as a fault, because the sessions of other clients may expire meanwhile. */
export function passLong(t: Talk, ms: number): void {
  t.state.onFault('setup');
  pass(t, ms);
}

export function wallMsOf({ state }: Talk): number {
  return state.world.machine(1).clock.wallMs();
}

export function times<T>(count: number, make: (at: number) => T): T[] {
  return Array.from({ length: count }, (_none, at) => make(at));
}
