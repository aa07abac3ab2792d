/**
 * The feeds that a node follows for its clients: the keyspace events of all buckets, or the names of all changed keys. They read
 * only the journal, so they need no moment without locks.
 */

import { size } from '../../base/sizes.ts';
import { fromUtf8 } from '../../codec/bytes.ts';
import { hasKey, SLOTS, slotOf } from '../../codec/slots.ts';
import type { Index } from '../../log/entry.ts';
import { type Change, ChangeKind, type Journal } from '../changes/journal.ts';
import { ADDED, decodeEvent, EARLY, OVERTAKEN } from '../changes/key_events.ts';
import { userKeyOf } from '../records/key_space.ts';
import type { ShardState } from '../records/shard_state.ts';
import { bytesOf, countOf, itemsOf } from '../requests/division.ts';
import { type RequestOf, SYSTEM_BUCKET } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';

/** An event, or a key that has changed. */
export interface FollowedChange {
  /** The same at every replica, also after a split. */
  readonly id: string;
  /** An event's name. In the feed of keys it is `write`, or `flush` for a whole bucket. */
  readonly name: string;
  readonly bucket: string;
  readonly key: Uint8Array;
  /** The `Channels` of an event. */
  readonly channels: number;
}

/** A page may exceed this by the changes of one entry, which the journal bounds. */
const PAGE_BYTES = size('followed-page-bytes', 1024 * 1024, 16);

/** Answers the revision up to which the page is complete, and the changes. A page has all changes of an entry or none. */
export function readChangePage(
  journal: Journal,
  shard: ShardState | null,
  since: Index,
  appliedIndex: Index,
  { of, limit }: RequestOf<'feed'>,
): Result {
  const items: Result[] = [];
  /** How many changes of the current entry each slot has had. */
  const counts = new Map<number, number>();
  let [last, through, bytes] = [since, appliedIndex, 0];
  /** The `EARLY` events that still lack their ids. */
  const unnumbered: { readonly id: { word: string }; readonly slot: number }[] = [];
  let hasOvertaken = false;
  /** The entry's index. The events of a marked finish have their intent's, which a standby knows before that entry. */
  let idStart = '';
  const nextId = (slot: number): string => {
    counts.set(slot, (counts.get(slot) ?? 0) + 1);
    return `${idStart}.${slot}.${counts.get(slot)}`;
  };
  const numberEarly = (): void => {
    for (const { id, slot } of unnumbered.splice(0)) id.word = nextId(slot);
  };
  const visit = (change: Change): 'more' | 'end' => {
    const { revision } = change;
    if (revision > appliedIndex) return 'end';
    if (revision > last && (items.length >= limit || bytes >= PAGE_BYTES.value)) {
      through = last;
      return 'end';
    }
    const isFinish = change.kind === ChangeKind.Finish;
    if (revision > last || isFinish) {
      numberEarly();
      counts.clear();
      idStart = isFinish ? fromUtf8(change.key) : String(revision);
    }
    last = revision;
    if (isFinish) return 'more';
    const isDrop = change.kind === ChangeKind.Drop;
    const event =
      of === 'events'
        ? decodeEvent(change.key)
        : { name: isDrop ? 'flush' : 'write', channels: 0, key: change.key };
    const order = event.channels & (EARLY | OVERTAKEN);
    if ((event.channels & ADDED) === 0) {
      if (order === 0 || (order === EARLY && hasOvertaken)) numberEarly();
      hasOvertaken = order === OVERTAKEN;
    }
    const { bucket, key } = userKeyOf(event.key);
    if (!isDrop && (bucket === SYSTEM_BUCKET || !hasKey(shard, key))) return 'more';
    const slot = slotOf(key) + (event.channels & ADDED ? SLOTS : 0);
    const id = { type: 'word' as const, word: order === EARLY ? '' : nextId(slot) };
    if (order === EARLY) unnumbered.push({ id, slot });
    bytes += key.length;
    const words = [event.name, bucket].map((word): Result => ({ type: 'word', word }));
    items.push({
      type: 'list',
      items: [
        id,
        ...words,
        { type: 'value', value: key.slice() },
        { type: 'count', count: event.channels & ~(ADDED | order) },
      ],
    });
    return 'more';
  };
  if (since < appliedIndex) journal.since(since, visit);
  numberEarly();
  return {
    type: 'list',
    items: [
      { type: 'count', count: through },
      { type: 'list', items },
    ],
  };
}

/** Whether a page of any number of shards has surely reached the end of each journal. */
export function isLastPage(changes: readonly FollowedChange[], limit: number): boolean {
  const bytes = changes.reduce((sum, { key }) => sum + key.length, 0);
  return changes.length < limit && bytes < PAGE_BYTES.value;
}

export function changeOf(item: Result): FollowedChange {
  const parts = itemsOf(item);
  const [id, name, bucket] = parts.map((part) => (part.type === 'word' ? part.word : ''));
  return { id, name, bucket, key: bytesOf(parts[3]) ?? new Uint8Array(0), channels: countOf(parts[4]) };
}
