/**
 * The id of an event is `history:shard:index:command:key:piece`. The shard is empty before the first split. The last three count
 * the commands of the log entry from 1, the keys that the command has written, and the events of that key. A snapshot is the
 * command 0. Keys that a filter leaves out count too.
 */

import type { ChangePosition, StreamEvent } from './event.ts';

const NUMBERS = 4;

/** How the id of an entry's first event ends. */
export const FIRST_EVENT = ':1:0:0';

/** What the ids of one log entry begin with. */
export function entryId({ history, shard, index }: ChangePosition): string {
  return `${history}:${shard ?? ''}:${index}`;
}

/** For two events of one shard: below 0 if the first comes earlier, and 0 if they are the same. */
export function compareIds(one: string, other: string): number {
  const [first, second] = [one, other].map((id) => id.split(':').slice(-NUMBERS).map(Number));
  for (let at = 0; at < NUMBERS; at++) if (first[at] !== second[at]) return first[at] - second[at];
  return 0;
}

/** Whether other shards may have parts of the event's transaction. Any other is named after its entry. */
export function isAcrossShards({ id, transaction }: StreamEvent): boolean {
  return !id.startsWith(`${transaction}:`);
}

/** The position that an id names, without its shard. */
export function placeOf(id: string): Pick<ChangePosition, 'history' | 'index'> {
  const parts = id.split(':');
  return { history: parts[0], index: Number(parts.at(-NUMBERS)) };
}
