/** Gives a talk a new connection and a bucket that nothing else has used, and checks tables of commands there. */

import type { Expected, Reply } from '../../model/reply.ts';
import type { Words } from '../../model/syntax.ts';
import { settingsOf } from '../run/settings.ts';
import { INTERRUPTED, type Talk, type TalkRow } from './talk.ts';

/** The keys `b`, `c` and `a` lie in these three shards, in that order. */
export const THREE_SHARDS = [5000, 12_000];

/** In a text, spaces separate words, and semicolons the commands of a pipeline. */
export type Commands = string | readonly Words[];
/** The expected answer is that of the last command. */
export type Case = readonly [Commands, Expected];

const bucketCount = (): { value: number } => ({ value: 0 });

export function inOwnBucket(check: TalkRow['check']): TalkRow['check'] {
  return (first) => {
    const t = first.as(`owner@${first.line.entrance.node || 'proxy'}`);
    const bucket = `own${++t.harness.once(bucketCount).value}`;
    try {
      t.expect('OK', ['USE', bucket]);
      check(t);
      t.expect('OK', ['DROP', 'BUCKET', bucket]);
    } finally {
      t.line.leave();
    }
  };
}

/** Like `inOwnBucket`, but only without faults and other work. Every error is then an answer. */
export function undisturbed(check: TalkRow['check']): TalkRow['check'] {
  return (t) => {
    const { isDisturbed, isArmed, setup } = t.state;
    const hasActors = settingsOf(setup).some(({ actor }) => actor);
    if (!isDisturbed && !isArmed && !hasActors && t.harness.isIdle) inOwnBucket(check)(t);
  };
}

export function pipelineOf(commands: Commands): readonly Words[] {
  return typeof commands === 'string' ? commands.split('; ').map((one) => one.split(' ')) : commands;
}

/** Unlike `Talk.ask`, it also returns the errors that faults could cause. */
export function lastAnswer({ line }: Talk, commands: Commands): Reply {
  const reply = line.ask(pipelineOf(commands))?.at(-1);
  if (reply === undefined) throw INTERRUPTED;
  return reply;
}

export function expectCases(t: Talk, ...cases: readonly Case[]): void {
  for (const [commands, expected] of cases)
    t.compare(lastAnswer(t, commands), expected, pipelineOf(commands).flat().slice(0, 20));
}

export function transactionOf(commands: Commands): Words[] {
  return [['MULTI'], ...pipelineOf(commands), ['EXEC']];
}

/** A script that declares the key `b`. In its source, `call` is `redis.call`. */
export function scriptOf(source: string): Words {
  return ['EVAL', `local call = redis.call ${source}`, '1', 'b'];
}

/** The commands as statements of such a script. */
export function callsOf(commands: Commands): string {
  return pipelineOf(commands)
    .map((words) => `call('${words.join("', '")}')`)
    .join(' ');
}

export function times<T>(length: number, make: (at: number) => T): T[] {
  return Array.from({ length }, (_none, at) => make(at));
}
