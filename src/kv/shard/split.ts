/**
 * The entries of a split. The parent applies `shard-split` and keeps the slots below `at`. The child starts from a copy of
 * the parent's tables just before that entry, and has `shard-adopt` at the same index.
 *
 * Each half then holds the other's keys too. Reads skip them, and ticks delete them like any key. So collections, indexes
 * and digests need no special case, and all replicas of a shard hold the same records at the same index.
 */

import { assert } from '../../base/assert.ts';
import { sometimes } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import { hasKey, SLOTS } from '../../codec/slots.ts';
import { eraseBuckets } from '../expiry/erase.ts';
import { memberWeight } from '../expiry/sweep.ts';
import { type ApplyContext, type Operation, operation } from '../operations/operation.ts';
import { keyAfter } from '../records/collections.ts';
import { bucketRange, keyInStoreKey, Owner, rangeOf, userRange } from '../records/key_space.ts';
import type { LiveKeys } from '../records/live_keys.ts';
import { type ShardRecord, type ShardState, saveShardRecord } from '../records/shard_state.ts';
import { OK } from '../requests/answers.ts';
import * as field from '../requests/field_codecs.ts';
import { SYSTEM_BUCKET } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';

declare module '../requests/request.ts' {
  interface OtherWrites {
    /** Gives the slots from `at` on to a new shard. The first group splits only once, at 0, and keeps none. */
    'shard-split': { readonly at: number };
    /** The first entry of a new shard. */
    'shard-adopt': { readonly first: number };
  }
  interface KeyScans {
    /** Answers the group's last slot plus one, its applied index and its `rootIndex`. It checks the scan before it. */
    'shard-mark': unknown;
  }
}

/** One tick examines at most this many records for keys of other shards. */
const SWEPT_RECORDS = size('foreign-sweep-records', 1024, 4);

export const SPLIT_OPERATIONS: readonly Operation[] = [
  operation('shard-split', {
    is: 'other-write',
    fields: { at: field.number },
    apply: keepLowerSlots,
  }),
  operation('shard-adopt', {
    is: 'other-write',
    fields: { first: field.number },
    apply: keepUpperSlots,
  }),
  operation('shard-mark', {
    is: 'key-scan',
    fields: { visible: field.patterns },
    start({ store, state: { shard } }) {
      const counts = [shard?.end ?? SLOTS, store.appliedIndex, shard?.rootIndex ?? 0];
      const items = counts.map((count): Result => ({ type: 'count', count }));
      return { step: () => ({ type: 'list', items }), cancel: () => {} };
    },
  }),
];

/** Changes the shard's record, in memory and in the store. */
export function updateShard({ cells, state }: LiveKeys, change: Partial<ShardRecord>): void {
  assert(state.shard !== null, 'only a shard has a record');
  state.shard = { ...state.shard, ...change };
  saveShardRecord(cells, state.shard);
}

function keepLowerSlots({ keys, store }: ApplyContext, { at }: { readonly at: number }): Result {
  if (keys.state.shard === null) {
    assert(at === 0, 'the first split gives all slots away', { at });
    keys.state.shard = wholeState(keys.revision);
    eraseBuckets(store, keys, null);
    updateShard(keys, { end: 0 });
  } else updateShard(keys, { end: at, sweepFrom: userRange.gte });
  return OK;
}

function keepUpperSlots({ keys, store }: ApplyContext, { first }: { readonly first: number }): Result {
  const parent = keys.state.shard ?? wholeState(keys.revision);
  assert(parent.intents.size === 0, 'a shard splits without open intents');
  // The users stay in the first group, and decisions in the shard that made them.
  if (keys.state.shard === null) store.unwatched.deleteRange(...boundsOf(bucketRange(SYSTEM_BUCKET)));
  if (parent.decisions.size > 0) store.unwatched.deleteRange(...boundsOf(rangeOf(Owner.Decision)));
  keys.state.shard = { ...parent, decisions: new Map() };
  updateShard(keys, { first, sweepFrom: first === 0 ? null : userRange.gte });
  return OK;
}

function boundsOf({ gte, lt }: { gte: Uint8Array; lt: Uint8Array }): [Uint8Array, Uint8Array] {
  return [gte, lt];
}

function wholeState(rootIndex: number): ShardState {
  // The first group may have forgotten sessions up to here, and their answers with them.
  const record = { first: 0, end: SLOTS, rootIndex, sweepFrom: null, epoch: 0, sessionsIndex: rootIndex };
  return { ...record, intents: new Map(), decisions: new Map() };
}

/** Deletes some keys that belong to other shards. Each tick calls it. */
export function sweepForeignKeys({ keys, store }: ApplyContext): void {
  const { shard } = keys.state;
  if (shard === null || shard.sweepFrom === null) return;
  const foreign: Uint8Array[] = [];
  let last: Uint8Array | null = null;
  let seen = 0;
  const iterator = store.iterator({ gte: shard.sweepFrom, lt: userRange.lt });
  try {
    while (seen < SWEPT_RECORDS.value && iterator.next()) {
      last = iterator.key().slice();
      seen += 1 + (last.length >> 8);
      if (hasKey(shard, keyInStoreKey(last))) continue;
      foreign.push(last);
      seen += memberWeight(iterator.peek());
    }
  } finally {
    iterator.close();
  }
  if (foreign.length > 0) sometimes('a tick deletes keys of another shard');
  for (const key of foreign) store.delete(key);
  updateShard(keys, { sweepFrom: seen < SWEPT_RECORDS.value || last === null ? null : keyAfter(last) });
}
