/** Tells the readers of feeds where they are, and when to read again. */

import { fromUtf8 } from '../../codec/bytes.ts';
import { bytesOf } from '../../kv/requests/division.ts';
import { parsePosition, UNREACHED } from '../../kv/requests/position.ts';
import type { LongRead } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { ShardMap } from './shards/shard_map.ts';
import type { Shards } from './shards.ts';

/** A waiting feed is read again at least this often, because a lagging or partitioned node sees no new entries. */
const REREAD_MS = 1000;

/** The same while some shard has no replica on this node. */
const REMOTE_REREAD_MS = 100;

export type Feed = Extract<LongRead, { type: 'feed' }>;

export type FeedPlace = Pick<Feed, 'since' | 'position'>;

/** Changes whenever this node applies an entry that a feed may show. */
export function progressOf({ map, first, standby }: Pick<Shards, 'map' | 'first' | 'standby'>): number {
  if (standby !== null) return standby.progress;
  // Only the low 32 bits count, since the whole indices of a restored cluster may add up to more than a double holds exactly.
  return map.all.reduce(
    (sum, { hosted }) => sum + ((hosted?.store.appliedIndex ?? 0) >>> 0),
    first.store.appliedIndex >>> 0,
  );
}

export function rereadMsOf(map: ShardMap): number {
  return map.all.every(({ hosted }) => hosted !== null) ? REREAD_MS : REMOTE_REREAD_MS;
}

/** The revision or position that a feed has reached, or null for an error. */
export function placeAfter(result: Result): FeedPlace | null {
  if (result.type !== 'list') return null;
  const [through] = result.items;
  if (through.type === 'count') return { since: through.count };
  const position = parsePosition(fromUtf8(bytesOf(through) ?? new Uint8Array(0)));
  return position && { since: UNREACHED, position };
}
