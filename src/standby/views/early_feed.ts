/**
 * A view shows a committed transaction also in the shards that have not finished it, whose journals lack those changes. So the page
 * of a feed that reaches the view's position ends with them. No position covers them, so they come again when the shard finishes.
 *
 * A page of keyspace events has them in a third list, also if it only asks for the position. `ChangeFollower` drops their repeats.
 */

import { fromUtf8 } from '../../codec/bytes.ts';
import { answerBytes } from '../../kv/operations/request_batch.ts';
import { bytesOf, itemsOf } from '../../kv/requests/division.ts';
import { indexIn, type Position, parsePosition } from '../../kv/requests/position.ts';
import { ANSWER_BYTES_MAX, type RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { isError } from '../../server/cluster/shards/shard_calls.ts';
import { BEHIND } from '../../server/cluster/standby/refusals.ts';
import type { ViewGroup } from './view_group.ts';

/** @param page What the shards' journals have answered. */
export function withEarlyChanges(
  shards: readonly ViewGroup[],
  read: RequestOf<'feed'>,
  page: Result,
): Result {
  const isOfEvents = read.of === 'events';
  if (isError(page) || (!isOfEvents && (read.of !== undefined || read.since === null))) return page;
  const isAtEnd = (place: Position | null = null): boolean =>
    shards.every((shard) => indexIn(place ?? [], shard) === shard.machine.appliedIndex);
  const [position, listed] = itemsOf(page);
  // A reader that was at the end has them already, and must be able to wait for more.
  if (isAtEnd(read.position) || !isAtEnd(parsePosition(fromUtf8(bytesOf(position) ?? new Uint8Array(0)))))
    return page;
  const changes = isOfEvents ? [] : [...itemsOf(listed)];
  let bytes = answerBytes(page);
  for (const shard of shards) {
    const early = shard.readEarly(read);
    if (early === null) continue;
    if (isError(early)) return early;
    bytes += answerBytes(early);
    // Once the shards have finished, the changes fit into several pages.
    if (bytes > ANSWER_BYTES_MAX && !isOfEvents) return BEHIND;
    for (const change of itemsOf(itemsOf(early)[1])) changes.push(change);
  }
  return {
    type: 'list',
    items: [position, ...(isOfEvents ? [listed] : []), { type: 'list', items: changes }],
  };
}
