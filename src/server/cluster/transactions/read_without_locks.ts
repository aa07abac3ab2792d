/**
 * Spares a member that only reads its round: reads keys of several shards at one moment, with no lock and no log entry.
 *
 * The node first notes for each shard an index that it knows to be committed. That is the read's moment. It then sends each shard
 * a linearizable read, which fails if one of its keys has changed after that index (`kv/shard/checked_read.ts`). So each value was
 * committed before the moment, and was still current after it. A transaction that had committed by then, but not finished in some
 * shard, shows there as a lock or as a change.
 */

import { sometimes } from '../../../base/rare.ts';
import { witness } from '../../../base/witness.ts';
import { isWrite, keysOf } from '../../../kv/operations/operation.ts';
import { answerBytes } from '../../../kv/operations/request_batch.ts';
import { countOf } from '../../../kv/requests/division.ts';
import type { Read, Request } from '../../../kv/requests/request.ts';
import { ANSWER_BYTES_MAX, bytesOfFields } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { hasReason } from '../../../kv/requests/result.ts';
import { mayReach } from '../../../kv/transactions/reach.ts';
import type { Index } from '../../../log/entry.ts';
import type { Requester } from '../routing/router_job.ts';
import type { Shard } from '../shards/shard.ts';
import type { Call, Task } from '../shards/shard_calls.ts';
import type { ShardMap } from '../shards/shard_map.ts';
import { commandOf } from './round_request.ts';
import { TransactionPlan } from './transaction_plan.ts';
import { READS_PARALLEL_MAX } from './two_phase_commit.ts';

/** The first attempt may fail only because this node's indices are old. */
const ATTEMPTS = 2;
/** A larger request would hardly be read in one slice, as the check needs. */
const REQUEST_BYTES_MAX = 1024 * 1024;
const NO_KEYS: readonly Uint8Array[] = [];

/** Whether the request only reads keys that it names. */
export function onlyReads(request: Request): boolean {
  const command = commandOf(request);
  if (command.type !== 'transaction') return !isWrite(command);
  return (
    request.type !== 'shard-session-write' && command.guards.length === 0 && !command.success.some(isWrite)
  );
}

/** Returns the results of a prefix, or null if the requests must take locks after all. */
export function* readWithoutLocks(
  map: ShardMap,
  requests: readonly Request[],
  requester: Requester,
): Task<readonly Result[] | null> {
  if (bytesOfFields(requests) > REQUEST_BYTES_MAX || requests.some(mayReach)) return null;
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const outcome = yield* tryToRead(map, requests.map(commandOf), attempt === 0 ? requester : null);
    if (outcome !== 'changed') return outcome;
    sometimes('a read across shards meets a change');
  }
  return null;
}

function* tryToRead(
  map: ShardMap,
  reads: readonly Request[],
  requester: Requester | null,
): Task<readonly Result[] | 'changed' | null> {
  const plan = new TransactionPlan(reads, (key) => map.ofKey(key));
  const { points } = plan;
  const indices = new Map<Shard, Index>();
  for (const point of points)
    for (const { key } of keysOf(point)) {
      const shard = map.ofKey(key);
      if (!indices.has(shard)) indices.set(shard, shard.committedIndex);
    }
  const times: { first: number; nowMs: number }[] = [];
  const readLevel = reads.length === 1 ? (reads[0] as Read).readLevel : undefined;
  for (let bytes = 0; !plan.isDone;) {
    // The commands of a transaction must see one time in each shard.
    if (times.length > 0 && points.length > 1) return null;
    const calls: (Call & { readonly target: Shard })[] = [];
    for (const [target, own] of plan.nextStep()) {
      const read = {
        type: 'txn-read',
        bucket: own[0].bucket,
        keys: NO_KEYS,
        since: indices.get(target) ?? 0,
        points: own,
      } as const;
      calls.push({ target, batch: [readLevel === undefined ? read : { readLevel, ...read }], requester });
    }
    const results = new Map<Shard, { readonly results: readonly Result[] }>();
    for (let from = 0; from < calls.length; from += READS_PARALLEL_MAX.value) {
      for (const [at, [result]] of (yield calls.slice(from, from + READS_PARALLEL_MAX.value)).entries()) {
        if (hasReason(result, 'locked')) return null;
        // The first of several reads may not need the shard that has failed.
        if (result.type !== 'transaction') return reads.length === 1 ? [result] : [];
        const { target } = calls[from + at];
        target.onCommitted(countOf(result.results[0]));
        times.push({ first: target.first, nowMs: countOf(result.results[1]) });
        if (result.branch === 'success') results.set(target, { results: result.results.slice(2) });
        bytes += answerBytes(result);
      }
      if (bytes > ANSWER_BYTES_MAX) return null;
    }
    if (results.size < calls.length) return 'changed';
    plan.take(results);
  }
  for (const read of reads) witness?.onReadAcross(read, times);
  return plan.answers();
}
