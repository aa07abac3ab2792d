/**
 * Runs the commands of a round in a shard, on keys that its coordinator has locked. The lock keeps them from changing, so
 * any replica that has applied the lock can do this, on a fork and without the log. The coordinator logs the effects afterwards.
 * Ticks still change the records of indexes, so from its first command of an index on, the fork lies over a pinned state.
 *
 * | action    | effect                                                                    |
 * | `call`    | executes a command of the current script                                  |
 * | `undo`    | takes back the last write: another shard's part of that command has failed |
 * | `keep`    | ends the script. Later ones see its writes, which are the result          |
 * | `discard` | ends the script, and undoes its writes                                    |
 * | `lane`    | answers a list of the lane's answer or refusal, if any, or `NEW_SESSION`  |
 */

import { assert } from '../../base/assert.ts';
import type { SlotRange } from '../../codec/slots.ts';
import { SLOTS } from '../../codec/slots.ts';
import { Draft } from '../drafts/draft.ts';
import { LOCKED_PAUSE_MS } from '../expiry/sweep.ts';
import { isWrite, usesIndexes } from '../operations/operation.ts';
import { lastIdKey, pack } from '../records/collections.ts';
import { expiryKey, parseExpiryKey } from '../records/key_space.ts';
import type { PinnedView, StoreView } from '../records/key_value_store.ts';
import type { Intent } from '../records/shard_state.ts';
import { fromWallMs } from '../records/wall_time.ts';
import { OK } from '../requests/answers.ts';
import type { RequestOf, Script, ScriptLane, Step } from '../requests/request.ts';
import { failure, type Result } from '../requests/result.ts';
import { PinnedStore } from '../shard/pinned_store.ts';
import { isWork, recordCost } from '../slices.ts';
import type { StateMachine } from '../state_machine.ts';
import type { EffectsEntry } from '../transactions/script_effects.ts';
import type { ScriptLimits } from '../transactions/script_limits.ts';
import { cancel, type Work } from '../work.ts';
import { Workspace, type WorkspaceOptions } from './workspace.ts';

export type Action = Omit<RequestOf<'txn-run'>, 'type' | 'txn' | 'sequence'>;
export type Outcome = { readonly result: Result } | { readonly effects: EffectsEntry | null };

/** The script is to run, and is its session's first write in this shard. */
export const NEW_SESSION: Result = { type: 'nothing' };

/** The transaction was aborted, or this replica can no longer show the locked state. */
export class LockLost extends Error {}

export interface LockedReplica {
  readonly stateMachine: StateMachine;
  /** False while its store must not be read. */
  readonly isReadable: () => boolean;
}

/** Writes of other keys go on, and take the next collection ids. The fork takes its own from here, or it would see their members. */
const FORK_IDS = pack([2 ** 40]).slice();

export class LockedShard {
  /** The number of actions so far. */
  sequence = 0;
  readonly #replica: LockedReplica;
  readonly #isValid: () => boolean;
  #options: WorkspaceOptions;
  /** The state after the scripts that were kept, and their writes. */
  #machine: StateMachine;
  readonly #draft: Draft;
  #pinned: PinnedView | null = null;
  #isClosed = false;
  #workspace: Workspace | null = null;
  /** The current script's writes. */
  #writes: Exclude<Step, Script>[] = [];

  /** Null unless the replica has applied the lock, and still holds it. */
  static open(replica: LockedReplica, txn: string, limits: ScriptLimits): LockedShard | null {
    const { stateMachine } = replica;
    const intent = stateMachine.shard?.intents.get(txn);
    if (intent === undefined || !replica.isReadable()) return null;
    return new LockedShard(replica, intent, limits, () => stateMachine.shard?.intents.get(txn) === intent);
  }

  /** For a guess at what commands would do. It takes any key, and is valid until the replica applies an entry. */
  static withoutLock(replica: LockedReplica, wallMs: number, limits: ScriptLimits): LockedShard {
    const { stateMachine } = replica;
    const { appliedIndex, state } = stateMachine;
    const all = { first: 0, end: SLOTS };
    return new LockedShard(
      replica,
      { revision: appliedIndex + 1, timeMs: fromWallMs(state, wallMs), wallOffsetMs: state.wallOffsetMs },
      limits,
      () => stateMachine.appliedIndex === appliedIndex,
      all,
    );
  }

  private constructor(
    replica: LockedReplica,
    { revision: index, timeMs, wallOffsetMs }: Pick<Intent, 'revision' | 'timeMs' | 'wallOffsetMs'>,
    limits: ScriptLimits,
    isValid: () => boolean,
    slots?: SlotRange,
  ) {
    const { stateMachine } = replica;
    const shard = stateMachine.shard && {
      ...stateMachine.shard,
      ...slots,
      intents: new Map(),
      isInRound: true as const,
    };
    this.#replica = replica;
    this.#isValid = isValid;
    this.#options = { index, timeMs, limits, isPart: true };
    const draft = stateMachine.draft();
    this.#draft = draft;
    draft.put(lastIdKey, FORK_IDS);
    // The writes will take effect as of the lock's time, whatever ticks have followed it.
    this.#machine = stateMachine.fork({ nowMs: timeMs, wallOffsetMs, shard }, draft);
  }

  get isHeld(): boolean {
    return !this.#isClosed && this.#isValid() && this.#replica.isReadable();
  }

  /** Call it when the lock is no longer held. */
  close(): void {
    this.#isClosed = true;
    this.#pinned?.release();
  }

  /** @throws LockLost, TooLarge, CorruptionError, DiskError */
  *run(action: Action): Work<Outcome> {
    const work = this.#act(action);
    this.sequence++;
    try {
      // The fork reads through to the store. Once the lock is gone, it would see a mix of two states.
      while (this.isHeld) {
        const next = work.next();
        if (next.done === true) return next.value;
        yield next.value;
      }
    } finally {
      cancel(work);
    }
    throw new LockLost();
  }

  *#act({ action, step, once }: Action): Work<Outcome> {
    switch (action) {
      case 'call':
        assert(step !== undefined && step.type !== 'script', 'a call has a command');
        return { result: yield* this.#call(step) };
      case 'undo':
        for (const write of this.#end().slice(0, -1)) yield* this.#call(write);
        return { result: OK };
      case 'keep':
        return { effects: yield* this.#keep() };
      case 'discard':
        this.#end();
        return { result: OK };
      case 'lane':
        assert(once !== undefined, 'the action names a lane');
        return { result: this.#askLane(once) };
    }
  }

  /** The script's effects are applied even if its lane then refuses the record. So the session is checked here, before it runs. */
  #askLane(once: ScriptLane): Result {
    const answer = this.#machine.answerInLane(once);
    if (answer !== null) return { type: 'list', items: [answer] };
    if (this.#machine.session(once.session) !== null) return { type: 'list', items: [] };
    // The lock does not keep the shard from forgetting sessions, so the fork's index may be outdated.
    const isProven = once.openIndex >= (this.#replica.stateMachine.shard?.sessionsIndex ?? 0);
    return isProven ? NEW_SESSION : { type: 'list', items: [failure('session-unproven')] };
  }

  *#call(step: Exclude<Step, Script>): Work<Result> {
    if (this.#pinned === null && usesIndexes(step)) yield* this.#pin();
    this.#workspace ??= new Workspace(this.#machine, this.#options);
    const started = this.#workspace.call(step);
    const result = isWork(started) ? yield* started : started;
    yield this.#workspace.takeSteps();
    if (isWrite(step) && result.type !== 'error') this.#writes.push(step);
    return result;
  }

  *#keep(): Work<EffectsEntry | null> {
    if (this.#workspace?.hasFailedWrite === true) for (const write of this.#end()) yield* this.#call(write);
    const workspace = this.#workspace;
    this.#end();
    if (workspace === null) return null;
    // Applying an entry would also update indexes, whose records the lock does not cover.
    yield* workspace.commitToFork();
    this.#options = { ...this.#options, indexing: workspace.indexing };
    return workspace.toEntry();
  }

  /** Moves the fork and the current script's writes onto the replica's present state. */
  *#pin(): Work<void> {
    const { stateMachine } = this.#replica;
    const { view, keys } = stateMachine.reading();
    const store = new PinnedStore(view, stateMachine.appliedIndex);
    this.#pinned = store.pin();
    const { nowMs, wallOffsetMs, shard } = this.#machine.state;
    const draft = Draft.fork(store);
    this.#machine = stateMachine.fork({ nowMs, wallOffsetMs, shard }, draft);
    yield* this.#draft.commit(draft);
    // Ticks have taken out of the indexes what has expired since the lock's time, and have put off its sweep.
    const latestMs = keys.state.nowMs;
    const expired = latestMs > nowMs ? yield* keysDueIn(store, nowMs + 1, latestMs + LOCKED_PAUSE_MS) : [];
    const written = expired.concat(this.#options.indexing?.written ?? []);
    this.#options = { ...this.#options, indexing: { catalogue: keys.state.catalogue, written } };
    for (const write of this.#end()) yield* this.#call(write);
  }

  /** Drops the current script's workspace, and returns its writes. */
  #end(): Exclude<Step, Script>[] {
    this.#workspace = null;
    return this.#writes.splice(0);
  }
}

/** The store keys that the expiry index has from one time through another. */
function* keysDueIn(store: StoreView, fromMs: number, throughMs: number): Work<Uint8Array[]> {
  const keys: Uint8Array[] = [];
  const none = new Uint8Array(0);
  using entries = store.iterator({ gte: expiryKey(fromMs, none), lt: expiryKey(throughMs + 1, none) });
  while (entries.next()) {
    keys.push(parseExpiryKey(entries.key()).key.slice());
    yield recordCost(0, 0);
  }
  return keys;
}
