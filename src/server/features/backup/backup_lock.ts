/**
 * Locks all shards for a backup, as a transaction that writes nothing (see `shards/transactions/cross_shard.ts`). While it holds the
 * locks, no key changes and no other transaction is half done, so the shards' states form one moment.
 *
 * The locks are a lease: a shard that runs out of patience makes the home abort. Only a commit proves that this has not
 * happened, and so that all locks were held at the same time.
 */
import type { Random } from '../../../io/random.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { isUnknown } from '../../cluster/routing/router_job.ts';
import type { Shard } from '../../cluster/shards/shard.ts';
import { type Call, call, type Task } from '../../cluster/shards/shard_calls.ts';
import type { ShardContext } from '../../cluster/shards/shard_context.ts';
import { BACKUP_PREFIX, finish } from '../../cluster/transactions/cross_shard.ts';

export interface BackupLock {
  readonly txn: string;
  /** In slot order. The last is the home. */
  readonly shards: readonly Shard[];
}

const ATTEMPTS_MAX = 4;
const RAN_OUT = errorResult('unavailable', "the backup's lock ran out before all shards had been flushed");

/** The first attempt locks all shards at once and never waits. Later ones wait in slot order, so no deadlock arises. */
export function* lockShards(
  { map, calls, options }: ShardContext,
  leaseMs: number,
): Task<BackupLock | Result> {
  let why = '';
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const lock = { txn: drawName(options.random), shards: map.all };
    const prepares = preparesOf(lock, leaseMs, attempt === 0 ? 'at-once' : 'in-order');
    let asked = 0;
    let refusal: Result | undefined;
    for (const batch of attempt === 0 ? [prepares] : prepares.map((one) => [one])) {
      asked += batch.length;
      const results = (yield batch).map(([result]) => result);
      const last = results[results.length - 1];
      // Only the home answers a count: its epoch, if this node's is outdated.
      if (last.type === 'count') homeOf(lock).epoch = Math.max(homeOf(lock).epoch, last.count);
      refusal = results.find(({ type }) => type !== 'transaction');
      if (refusal !== undefined) break;
    }
    if (refusal === undefined) return lock;
    calls.start(finish(lock.txn, lock.shards.slice(0, asked), 'abort'));
    if (refusal.type === 'error') why = `: ${refusal.message}`;
    // A shard without a leader would only hold up the writes of the others again.
    if (refusal.type === 'error' && refusal.reason === undefined && !isUnknown(refusal)) break;
  }
  return errorResult('unavailable', `the shards could not be locked for a backup${why}`);
}

/** Releases the locks. Returns an error unless all were held until now. */
export function* unlockShards({ calls }: ShardContext, lock: BackupLock): Task<Result | null> {
  const { txn, shards } = lock;
  const decided = yield* call(homeOf(lock), { type: 'txn-commit', txn, others: null, result: null });
  calls.start(finish(txn, decided.type === 'error' ? shards : shards.slice(0, -1), 'abort'));
  if (decided.type === 'list') return null;
  return decided.type === 'error' ? errorResult('unavailable', decided.message) : RAN_OUT;
}

export function abandonLock({ calls }: ShardContext, { txn, shards }: BackupLock): void {
  calls.start(finish(txn, shards, 'abort'));
}

function preparesOf(lock: BackupLock, patienceMs: number, order: 'at-once' | 'in-order'): Call[] {
  const { first: home, epoch } = homeOf(lock);
  const common = { txn: lock.txn, home, epoch, patienceMs, waits: order === 'in-order' };
  return lock.shards.map((target) => ({
    target,
    batch: [{ type: 'txn-prepare', ...common, locks: null, end: target.end, guards: [], points: [] }],
  }));
}

function homeOf({ shards }: BackupLock): Shard {
  return shards[shards.length - 1];
}

function drawName(random: Random): string {
  return [BACKUP_PREFIX, ...[0, 1, 2].map(() => random.below(2 ** 32).toString(36))].join('.');
}
