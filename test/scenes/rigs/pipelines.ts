/** Short ways to send pipelines, and to write transactions and scripts. */

import type { Line } from '../../../sim/database/explore/run/line.ts';
import {
  type Command,
  commandsOf,
  type Pipeline,
  wordsOf,
} from '../../../sim/database/explore/talks/helpers/commands.ts';
import type { Reply } from '../../../sim/database/model/reply.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';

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
