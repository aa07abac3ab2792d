/** A **case** is a command with its expected reply. A table of cases travels as one pipeline. */

import {
  type Command,
  commandsOf,
  type Pipeline,
  wordsOf,
} from '../../../sim/database/explore/talks/helpers/commands.ts';
import { satisfying, type Talk } from '../../../sim/database/explore/talks/talk.ts';
import { ErrorReply, type Expected, Refusal, type Reply } from '../../../sim/database/model/reply.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';

export type Case = readonly [command: Command, expected: Expected];

export const ANYTHING = satisfying('anything', () => true);
export const ANY_LIST = satisfying('a list', Array.isArray);
export const NO_ERROR = satisfying('no error', (reply) => !(reply instanceof ErrorReply));

/** @param askAll Sends the pipeline. By default it uses the scene's connection. */
export function expectAll(
  t: Talk,
  cases: readonly Case[],
  askAll = (commands: readonly Words[]): Reply[] => t.askAll(commands),
): Reply[] {
  const commands = cases.map(([command]) => wordsOf(command));
  const replies = askAll(commands);
  for (const [at, [, expected]] of cases.entries()) t.compare(replies[at], expected, commands[at]);
  return replies;
}

/** Like `expectAll`, but it also compares the errors that a fault could cause. */
export function expectStrictly(t: Talk, cases: readonly Case[]): Reply[] {
  return expectAll(
    t,
    cases,
    (commands) => t.line.ask(commands) ?? t.fail(`got no answer to ${commands[0][0]}`),
  );
}

/** One case for `expectStrictly`. */
export function query(t: Talk, command: Command, expected: Expected = ANYTHING): Reply {
  return expectStrictly(t, [[command, expected]])[0];
}

export function refused(phrase: string, ...commands: readonly Command[]): Case[] {
  return commands.map((command) => [command, new Refusal(phrase)]);
}

/** The expected answer is that of the last command. */
export type PipelineCase = readonly [Pipeline, Expected];

/** Unlike `Talk.ask`, it also returns the errors that faults could cause. */
export function lastReply(t: Talk, commands: Pipeline): Reply {
  const reply = t.line.ask(commandsOf(commands))?.at(-1);
  return reply === undefined ? t.fail(`got no answer to ${commandsOf(commands).at(-1)?.[0]}`) : reply;
}

/** Sends the pipelines one after another. */
export function expectLast(t: Talk, ...cases: readonly PipelineCase[]): void {
  for (const [commands, expected] of cases)
    t.compare(lastReply(t, commands), expected, commandsOf(commands).flat().slice(0, 20));
}
