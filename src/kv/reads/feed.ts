/**
 * The change feed: which keys of a bucket have changed since a revision, and their current values.
 *
 * A reader that always continues where the last answer ended sees every changed key with its newest value, so its copy
 * converges. Values that were replaced in between are skipped. A page reports nothing newer than its end: a key that changed
 * again later is left to a later page. So a key's changes never arrive out of order.
 */

import { utf8 } from '../../codec/bytes.ts';
import { hasKey } from '../../codec/slots.ts';
import type { Index } from '../../log/entry.ts';
import { type Change, ChangeKind, type Journal } from '../changes/journal.ts';
import { readableString } from '../records/chunked_strings.ts';
import { nameOf } from '../records/key_name.ts';
import { bucketPrefix } from '../records/key_space.ts';
import { kindOfValue } from '../records/kind.ts';
import type { LiveKeys } from '../records/live_keys.ts';
import { NO_VALUE } from '../requests/answers.ts';
import { ANSWER_BYTES_MAX, ITEM_BYTES, type LongRead } from '../requests/request.ts';
import { errorResult, hasReason, type Result, refusalResult } from '../requests/result.ts';
import { readChangePage } from './change_pages.ts';
import { Visibility } from './visibility.ts';

const DROP: Result = { type: 'value', value: utf8('drop') };
const SET: Result = { type: 'value', value: utf8('set') };
const DELETE: Result = { type: 'value', value: utf8('delete') };
/** A page may exceed this by the changes of one entry, so it is well below the largest answer. */
const PAGE_BYTES = ANSWER_BYTES_MAX / 4;

type FeedRead = Extract<LongRead, { type: 'feed' }>;

interface FeedChange {
  readonly revision: Index;
  readonly kind: ChangeKind;
  readonly key: Uint8Array;
  /** True if this is known to be the key's latest change. */
  isLast: boolean;
}

/**
 * Answers the revision up to which the page is complete, and the changes. Each change is a list: revision, `set`, `delete` or
 * `drop`, key, value, and on request the value's type. Only a string has a value. A page has all changes of an entry or
 * none. A page below both its limit and `PAGE_BYTES` is the last.
 *
 * @param appliedIndex The last entry that the store holds.
 */
export function readFeed(keys: LiveKeys, keyJournal: Journal, appliedIndex: Index, read: FeedRead): Result {
  const journal = read.of === 'events' ? keyJournal.events : keyJournal;
  const { bucket, prefix, limit } = read;
  const since = read.since ?? appliedIndex;
  // A partly applied entry may have moved the journal's start past `appliedIndex`.
  if (since < Math.min(journal.start, appliedIndex)) {
    return refusalResult(
      'feed-expired',
      `changes after revision ${since} are not kept any more, only those after ${journal.start}: read the keys anew and feed from there`,
    );
  }
  if (since > appliedIndex) {
    return errorResult('invalid', `revision ${since} is in the future: the last is ${appliedIndex}`);
  }
  if (read.of !== undefined) return readChangePage(journal, keys.state.shard, since, appliedIndex, read);
  if (since === appliedIndex) return answer(keys, read, [], since);
  const visibility = new Visibility(read.visible);
  const start = bucketPrefix(bucket);
  /** The latest change of each key, oldest first. */
  const changes = new Map<string, FeedChange>();
  let through = appliedIndex;
  let last = since;
  journal.since(since, (change) => {
    if (change.revision > appliedIndex) return 'end';
    if (change.revision > last && changes.size >= limit) {
      deferRewrittenKeys(keys, bucket, changes);
      if (changes.size >= limit) {
        through = last;
        return 'end';
      }
    }
    last = change.revision;
    const key = keyOf(change, start, prefix);
    if (key === null) return 'more';
    if (change.kind !== ChangeKind.Drop && !(visibility.shows(key) && hasKey(keys.state.shard, key)))
      return 'more';
    const name = change.kind === ChangeKind.Drop ? '' : `k${nameOf(key)}`;
    changes.delete(name);
    changes.set(name, { revision: change.revision, kind: change.kind, key, isLast: false });
    return 'more';
  });
  return answer(keys, read, [...changes.values()], through);
}

/** Whether the result says that the changes after a feed's position are gone. */
export function isFeedExpired(result: Result): boolean {
  return hasReason(result, 'feed-expired');
}

/** Removes the keys that were written again after the scanned part of the journal. A later page reports them. */
function deferRewrittenKeys(keys: LiveKeys, bucket: string, changes: Map<string, FeedChange>): void {
  for (const [name, change] of changes) {
    if (change.isLast || change.kind === ChangeKind.Drop) continue;
    const found = keys.find(bucket, change.key);
    if (found !== null && found.revision > change.revision) changes.delete(name);
    else change.isLast = true;
  }
}

function answer(keys: LiveKeys, read: FeedRead, changes: readonly FeedChange[], whole: Index): Result {
  const { bucket, withTypes } = read;
  const items: Result[] = [];
  let bytes = 0;
  let through = whole;
  for (const [at, { revision, kind, key }] of changes.entries()) {
    const before = changes[at - 1];
    if (bytes > PAGE_BYTES && before !== undefined && before.revision < revision) {
      through = before.revision;
      break;
    }
    const found = kind === ChangeKind.Drop ? null : keys.find(bucket, key);
    const string = found && readableString(keys, found);
    bytes += (withTypes ? 5 : 4) * ITEM_BYTES + key.length + ((string ?? found)?.length ?? 0);
    if (bytes > ANSWER_BYTES_MAX) {
      return errorResult(
        'invalid',
        `the changes of revision ${revision} are longer than ${ANSWER_BYTES_MAX} bytes (max answer bytes)`,
      );
    }
    const word = kind === ChangeKind.Drop ? DROP : found === null ? DELETE : SET;
    // A key keeps its revision when fields expire, and the reader may have had that one.
    const reported =
      kind === ChangeKind.Sweep ? Math.max(revision, found?.revision ?? 0) : (found?.revision ?? revision);
    const parts: Result[] = [
      { type: 'count', count: reported },
      word,
      kind === ChangeKind.Drop ? NO_VALUE : { type: 'value', value: key },
      string === null ? NO_VALUE : { type: 'value', value: string.copy() },
    ];
    if (withTypes)
      parts.push(found === null ? NO_VALUE : { type: 'value', value: utf8(kindOfValue(found).name) });
    items.push({ type: 'list', items: parts });
  }
  return {
    type: 'list',
    items: [
      { type: 'count', count: through },
      { type: 'list', items },
    ],
  };
}

/** A copy of the user's key, or null if the change is outside the bucket or the prefix. A drop has the empty key. */
function keyOf(change: Change, start: Uint8Array, prefix: Uint8Array): Uint8Array | null {
  const { key, kind } = change;
  if (kind === ChangeKind.Drop) return startsWith(start, 0, key) ? new Uint8Array(0) : null;
  if (!startsWith(key, 0, start)) return null;
  return startsWith(key, start.length, prefix) ? key.slice(start.length) : null;
}

function startsWith(bytes: Uint8Array, offset: number, prefix: Uint8Array): boolean {
  if (bytes.length < offset + prefix.length) return false;
  for (let at = 0; at < prefix.length; at++) if (bytes[offset + at] !== prefix[at]) return false;
  return true;
}
