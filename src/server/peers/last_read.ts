/**
 * Tracks the last request that a node has read from a peer connection. At shutdown the node reports it in a `goodbye` frame
 * and stops reading. The peer then knows that later requests did not execute, and sends them to the next leader.
 *
 * One id per group is enough, because ids ascend on a connection and a connection has no gaps.
 */
import type { GroupId } from '../../log/entry.ts';

/** The id of the last request read, by group. Groups without any are absent. */
export type LastRead = ReadonlyMap<GroupId, number>;

/** Stands for "no request was read". It is lower than every request id. */
export const NONE_READ = -1;

export class ReadRequests {
  readonly #last = new Map<GroupId, number>();

  /** Records that a request was read. Returns false if its id is not above the previous one, which peers must ensure. */
  note(group: GroupId, id: number): boolean {
    if (id <= lastReadOf(this.#last, group)) return false;
    this.#last.set(group, id);
    return true;
  }

  get last(): LastRead {
    return this.#last;
  }
}

export function lastReadOf(last: LastRead, group: GroupId): number {
  return last.get(group) ?? NONE_READ;
}
