/**
 * A shard's side of a read across shards (`server/cluster/transactions/read_without_locks.ts`). It executes reads, unless one of
 * their keys may have changed after a given index. Like any read, it first waits until they are not locked.
 */

import { journaledOf } from '../changes/recorder.ts';
import type { Operation } from '../operations/operation.ts';
import { highestPeerRevision, isPoint, isWrite, keysOf, operation } from '../operations/operation.ts';
import { nested } from '../operations/request_codec.ts';
import { storeKey } from '../records/key_space.ts';
import { memberTimesOf, TIMED_TAG } from '../records/member_times.ts';
import { decodeStored, NEVER, type StoredValue } from '../records/stored_value.ts';
import * as field from '../requests/field_codecs.ts';
import type { Point } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';
import { recordCost } from '../slices.ts';
import { runPoints } from '../transactions/transaction.ts';
import type { Work } from '../work.ts';

declare module '../requests/request.ts' {
  interface PointReads {
    /**
     * Answers a transaction's result: the applied index and the time, and on success the points' results up to the first error.
     * Its own `keys` are empty.
     */
    'txn-read': OfKeys & { readonly since: number; readonly points: readonly Point[] };
  }
}

export const CHECKED_READ: Operation = operation('txn-read', {
  is: 'point-read',
  fields: {
    ...field.ofKeys,
    since: field.number,
    points: field.list(nested((point): point is Point => isPoint(point) && !isWrite(point), 'a read')),
  },
  keys: ({ points }) => points.flatMap(keysOf),
  peerRevision: ({ points }) => highestPeerRevision(points),
  answersValues: true,
  *run(keys, { since, points }): Work<Result> {
    // A long read runs on a pinned state, which has no journal.
    const live = journaledOf(keys);
    const index = live?.appliedIndex ?? keys.revision;
    const head: Result[] = [
      { type: 'count', count: index },
      { type: 'count', count: Math.floor(Math.max(keys.asOfMs, keys.state.nowMs)) },
    ];
    const changed: Result = { type: 'transaction', branch: 'failure', results: head };
    if (index !== since) {
      if (live === null) return changed;
      const names = points.flatMap(keysOf).map(({ bucket, key }) => storeKey(bucket, key));
      if (live.journal.mayHaveChanged(names, since)) return changed;
      for (const name of names) {
        const record = keys.cells.peek(name);
        if (record !== null && awaitsSweep(decodeStored(record), keys.state.nowMs)) return changed;
        yield recordCost(name.length, record?.length ?? 0);
      }
    }
    return { type: 'transaction', branch: 'success', results: head.concat(yield* runPoints(keys, points)) };
  },
});

/** Whether the key or one of its fields has expired. The journal shows that only after the sweep. */
function awaitsSweep(found: StoredValue, nowMs: number): boolean {
  if (found.expiresAtMs !== NEVER && found.expiresAtMs <= nowMs) return true;
  return found.tag === TIMED_TAG && memberTimesOf(found).dueAtMs <= nowMs;
}
