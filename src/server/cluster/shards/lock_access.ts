/**
 * The way from a coordinator to a shard that it has locked (`kv/evaluation/locked_shard.ts`). It uses its own node's replica if that has
 * the lock. Otherwise each action is a `txn-run` request to the shard's leader, whose `LockServer` answers it.
 */

import { containDefect } from '../../../base/defects.ts';
import { CorruptionError, DiskError, toError } from '../../../base/errors.ts';
import { sometimes } from '../../../base/rare.ts';
import type { LockedReplica } from '../../../kv/evaluation/locked_shard.ts';
import { type Action, LockedShard, LockLost, type Outcome } from '../../../kv/evaluation/locked_shard.ts';
import { decodeWrite, encodeWrite } from '../../../kv/operations/write_codec.ts';
import { DEFECT } from '../../../kv/requests/defect.ts';
import { bytesOf, itemsOf } from '../../../kv/requests/division.ts';
import type { RequestOf } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { Slices } from '../../../kv/slices.ts';
import type { EffectsEntry } from '../../../kv/transactions/script_effects.ts';
import { DEFAULT_SCRIPT_LIMITS, TooLarge } from '../../../kv/transactions/script_limits.ts';
import type { Work } from '../../../kv/work.ts';
import type { NodeOptions } from '../../options/node_options.ts';
import type { HostedGroup } from '../groups/hosted_group.ts';
import type { Router } from '../routing/router.ts';

/** @throws LockLost, TooLarge, DefectInShard */
export type LockAccess = (action: Action) => Work<Outcome>;

/** An action has met a defect at another node, which has reported it. */
export class DefectInShard {}

const LOST: Result = { type: 'nothing' };

/** See `LockedShard.withoutLock`. */
export function accessWithoutLock(
  hosted: HostedGroup,
  timeMs: number,
  { scriptLimits }: NodeOptions,
): LockAccess {
  let fork: LockedShard | undefined;
  return (action) => {
    fork ??= LockedShard.withoutLock(replicaOf(hosted), timeMs, scriptLimits ?? DEFAULT_SCRIPT_LIMITS);
    return runOn(hosted, fork, action);
  };
}

/** @param wake Called when an answer has arrived, so that the work need not wait any longer. */
export function remoteAccess(router: Router, txn: string, wake: () => void): LockAccess {
  let sequence = 0;
  return function* ask(action) {
    sometimes('a script calls a shard on another node');
    const answers: Result[] = [];
    router.route([{ type: 'txn-run', txn, sequence: sequence++, ...action }], (results) => {
      answers.push(...results);
      wake();
    });
    while (answers.length === 0) yield 'wait';
    return outcomeOf(action, answers[0]);
  };
}

export class LockServer {
  readonly #hosted: HostedGroup;
  readonly #options: NodeOptions;
  readonly #onFailure: (error: Error) => void;
  /** The forks of other nodes' rounds, by transaction. */
  readonly #locked = new Map<string, LockedShard>();
  /** Those and the forks of this node's rounds. */
  readonly #open = new Map<LockedShard, string>();

  constructor(hosted: HostedGroup, options: NodeOptions, onFailure: (error: Error) => void) {
    this.#hosted = hosted;
    this.#options = options;
    this.#onFailure = onFailure;
  }

  /** Frees each fork once its lock is gone. */
  review(): void {
    if (this.#open.size === 0) return;
    for (const [locked, txn] of this.#open) {
      if (locked.isHeld) continue;
      locked.close();
      this.#open.delete(locked);
      if (this.#locked.get(txn) === locked) this.#locked.delete(txn);
    }
  }

  /** For a round of this node. Null if the replica has not applied the lock. */
  localAccess(txn: string): LockAccess | null {
    const locked = this.#fork(txn);
    return locked && ((action) => runOn(this.#hosted, locked, action));
  }

  #fork(txn: string): LockedShard | null {
    const { scriptLimits = DEFAULT_SCRIPT_LIMITS } = this.#options;
    const locked = LockedShard.open(replicaOf(this.#hosted), txn, scriptLimits);
    if (locked !== null) this.#open.set(locked, txn);
    return locked;
  }

  run(request: RequestOf<'txn-run'>, done: (result: Result) => void): void {
    const { txn, sequence } = request;
    const opened = sequence === 0 ? this.#fork(txn) : null;
    if (opened !== null) this.#locked.set(txn, opened);
    const locked = this.#locked.get(txn);
    // Another leader may have had the earlier actions.
    if (locked?.sequence !== sequence) done(LOST);
    else this.#continue(new Slices(runOn(this.#hosted, locked, request)), done);
  }

  #continue(slices: Slices<Outcome>, done: (result: Result) => void): void {
    let outcome: Outcome | 'unfinished';
    try {
      outcome = slices.next();
    } catch (error) {
      if (error instanceof TooLarge) done(errorResult('aborted', error.message));
      else if (error instanceof LockLost) done(LOST);
      else if (containDefect(error, 'shards')) done(DEFECT);
      else this.#onFailure(toError(error));
      return;
    }
    if (outcome === 'unfinished') this.#options.clock.later(() => this.#continue(slices, done));
    else if ('result' in outcome) done({ type: 'list', items: [outcome.result] });
    else
      done({
        type: 'list',
        items: [{ type: 'value', value: outcome.effects && encodeWrite(outcome.effects, 0) }],
      });
  }
}

/** The reverse of what `LockServer` answers. */
function outcomeOf({ action }: Action, answer: Result): Outcome {
  if (answer.type === 'error' && answer.code === 'aborted') throw new TooLarge(answer.message);
  if (answer.type === 'error' && answer.code === 'internal') throw new DefectInShard();
  const [result] = itemsOf(answer);
  if (result === undefined) throw new LockLost();
  if (action !== 'keep') return { result };
  const bytes = bytesOf(result);
  return { effects: bytes && (decodeWrite(bytes).write as EffectsEntry) };
}

function replicaOf({ stateMachine, replica }: HostedGroup): LockedReplica {
  const isReadable = (): boolean =>
    !replica.isStopped && !replica.isInstalling && replica.maintenance.refusal === null;
  return { stateMachine, isReadable };
}

/** A later attempt may find the damage repaired, or ask another replica. */
function* runOn({ store }: HostedGroup, locked: LockedShard, action: Action): Work<Outcome> {
  try {
    return yield* locked.run(action);
  } catch (error) {
    if (error instanceof CorruptionError) store.noteDamage(error);
    throw error instanceof CorruptionError || error instanceof DiskError ? new LockLost() : error;
  }
}
