/** Short ways to write commands, pipelines, transactions and scripts. */

import type { Reply } from '../../../model/reply.ts';
import type { Words } from '../../../model/syntax.ts';
import type { Line } from '../../run/line.ts';

/** In a text, spaces separate the words. */
export type Command = string | Words;
/** In a text, `;` or a new line separates the commands, and `''` is the empty word. */
export type Pipeline = string | readonly Words[];

export function wordsOf(command: Command): Words {
  return typeof command === 'string' ? command.split(' ') : command;
}

export function commandsOf(pipeline: Pipeline): readonly Words[] {
  if (typeof pipeline !== 'string') return pipeline;
  return pipeline
    .trim()
    .split(/ *[;\n] */)
    .map((line) => wordsOf(line).map((word) => (word === "''" ? '' : word)));
}

/** Does not wait. The result grows as the replies arrive. */
export function send(line: Line, ...commands: readonly Command[]): Reply[] {
  const replies: Reply[] = [];
  for (const command of commands)
    line.add({ commands: [wordsOf(command)], onReplies: ([reply]) => replies.push(reply) });
  line.flush();
  return replies;
}

export function transactionOf(commands: Pipeline): Words[] {
  return [['MULTI'], ...commandsOf(commands), ['EXEC']];
}

/** A script that declares the key `b`. In its source, `call` is `redis.call`. */
export function scriptOf(source: string): Words {
  return ['EVAL', `local call = redis.call ${source}`, '1', 'b'];
}

/** The commands as statements of such a script. */
export function callsOf(commands: Pipeline): string {
  return commandsOf(commands)
    .map((words) => `call('${words.join("', '")}')`)
    .join(' ');
}
