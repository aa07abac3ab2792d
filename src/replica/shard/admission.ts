/**
 * Decides whether a shard's leader may propose a write. The state machine would refuse a write of a foreign or locked key
 * anyway, but it would then apply the later writes of the same pipeline. So the leader also counts the locks and splits that
 * are in its log and not applied yet, and proposes nothing that they would refuse.
 */

import {
  footprintOf,
  LOCKED,
  lockNamesOf,
  shardRefusal,
  WRONG_SHARD,
} from '../../kv/operations/footprint.ts';
import type { Intent } from '../../kv/records/shard_state.ts';
import type { Write } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import type { Index, Term } from '../../log/entry.ts';
import { isJoint } from '../../raft/configuration.ts';
import type { Raft } from '../../raft/raft.ts';
import type { ReplicaOptions } from '../replica_options.ts';

const CHANGING = errorResult('invalid', 'a change of membership is in progress: split when it is done');

export class ShardAdmission {
  readonly #options: Pick<ReplicaOptions, 'log' | 'stateMachine' | 'shard'>;
  readonly #raft: Pick<Raft, 'term' | 'configuration'>;
  #term: Term = 0;
  /** The entries up to here may lock or give away any key: they are of earlier terms, or the last one is a split. */
  #unknownThrough: Index = 0;
  /** The proposed entries that take or release locks, in log order. Some may be applied by now. */
  #changes: { readonly index: Index; readonly txn: string; readonly locks: Pick<Intent, 'names'> | null }[] =
    [];

  constructor(
    options: Pick<ReplicaOptions, 'log' | 'stateMachine' | 'shard'>,
    raft: Pick<Raft, 'term' | 'configuration'>,
  ) {
    this.#options = options;
    this.#raft = raft;
  }

  refusalOf(write: Write): Result | null {
    const { log, stateMachine, shard } = this.#options;
    if (write.type === 'shard-split' && isJoint(this.#raft.configuration)) return CHANGING;
    // The first group gives all its keys away at once, so its state machine cannot refuse a pipeline in part.
    if (shard === undefined) return null;
    if (this.#term !== this.#raft.term) {
      [this.#term, this.#unknownThrough, this.#changes] = [this.#raft.term, log.lastIndex, []];
    }
    const { appliedIndex } = stateMachine;
    if (appliedIndex < this.#unknownThrough) return footprintOf(write).length === 0 ? null : LOCKED;
    const state = stateMachine.shard;
    if (state === null) return WRONG_SHARD;
    if (this.#changes.length === 0) return shardRefusal(state, write);
    this.#changes = this.#changes.filter(({ index }) => index > appliedIndex);
    const intents = new Map<string, Pick<Intent, 'names'>>(state.intents);
    for (const { txn, locks } of this.#changes) {
      if (locks === null) intents.delete(txn);
      else intents.set(txn, locks);
    }
    return shardRefusal({ ...state, intents }, write);
  }

  /**
   * Whether a write may reach a key that the shard will not hold when it applies the write. Such a write is rehearsed first. A rule
   * that is not applied yet has its keys here, unless a split or a transaction over shards is pending too.
   */
  mayBeOutOfReach(): boolean {
    const { stateMachine, shard } = this.#options;
    if (shard === undefined) return false;
    const { appliedIndex } = stateMachine;
    const isPending = appliedIndex < Math.max(this.#unknownThrough, this.#changes.at(-1)?.index ?? 0);
    return isPending || this.#term !== this.#raft.term || stateMachine.hasLinkedKeys;
  }

  onProposed(write: Write, index: Index): void {
    if (write.type === 'txn-prepare')
      this.#changes.push({ index, txn: write.txn, locks: { names: lockNamesOf(write) } });
    else if (write.type === 'txn-commit' || write.type === 'txn-finish')
      this.#changes.push({ index, txn: write.txn, locks: null });
    else if (write.type === 'shard-split') this.#unknownThrough = index;
  }
}
