/** A follower alone. At each of its moments, its copy must have the model's keys. It takes checkpoints and new bases at any time. */

import { Follower } from '../../../../../src/backup/follower/follower.ts';
import type { Replay } from '../../../../../src/backup/restore/replay.ts';
import { Waits } from '../../../../../src/backup/waits.ts';
import { toError } from '../../../../../src/base/errors.ts';
import { sometimes } from '../../../../../src/base/rare.ts';
import type { Steps } from '../../../../../src/io/steps.ts';
import { finishOf } from '../../../../../src/kv/shard/intents.ts';
import type { Stored } from '../../../model/database.ts';
import type { Actor } from '../../profiles/profile.ts';
import type { Audited } from '../audited.ts';
import type { ContinuousBackup } from '../history/continuous_backup.ts';
import { differencesIn, type Group } from '../history/restored_keys.ts';
import { DIRECTORY, describe, drawTuning, Following } from './following.ts';
import type { Life } from './outside_machine.ts';

const WAIT_MS = 50;

export class PlainCopy implements Actor {
  readonly #audit: Audited;
  readonly #following: Following;
  #follower: Follower | null = null;
  /** The records whose contents have been compared since the copy was last opened. */
  #compared = new WeakSet<Stored>();
  /** It has applied the moments that it had stored before its restart. */
  #isServing = false;

  constructor(audit: Audited, history: ContinuousBackup | null) {
    this.#audit = audit;
    this.#following = new Following('copy', {
      audit,
      history,
      program: (life) => this.#follow(life),
      status: () => this.#follower?.status(),
    });
  }

  get features(): string[] {
    return this.#following.features;
  }

  onCalm(): void {
    this.#following.onCalm();
  }

  finish(): void {
    this.#following.catchUp();
    this.#following.shutDown();
  }

  *#follow(life: Life): Steps<void> {
    const [{ disk, clock, random }, following] = [life, this.#following];
    const follower = yield* Follower.open({
      disk,
      clock,
      compressions: [],
      directory: DIRECTORY,
      source: following.sourceOf(life),
      ...drawTuning(random),
    });
    this.#follower = follower;
    life.onStop = () => follower.close();
    if (life.isStopping) life.onStop();
    try {
      this.#compared = new WeakSet();
      this.#isServing = false;
      if (!life.isStopping) this.#check(follower);
      while (!life.isStopping) {
        try {
          yield* this.#applyMoments(follower, life);
        } catch (error) {
          // A call may be repeated after an error.
          if (life.isStopping || follower.isBroken || random.chance(500)) throw error;
          following.machine.checkError(toError(error));
          yield* new Waits(clock).pause(WAIT_MS);
        }
      }
    } finally {
      yield (done) => follower.close(() => done(null));
    }
  }

  *#applyMoments(follower: Follower, life: Life): Steps<void> {
    const [{ random }, following] = [life, this.#following];
    const [checkpointPermille, basePermille] = [random.pick([0, 50, 500]), random.pick([0, 0, 30])];
    for (let needsBase = follower.moment === null; !life.isStopping;) {
      const isStored = follower.hasStoredMoments;
      if (needsBase || (!isStored && !following.isCalm && random.chance(basePermille))) {
        yield* follower.takeBase();
        this.#compared = new WeakSet();
        needsBase = false;
      } else {
        const outcome = yield* follower.next(WAIT_MS);
        needsBase = typeof outcome === 'object';
        if (needsBase) following.onGap();
        if (outcome !== 'moment') continue;
      }
      if (life.isStopping) return;
      if (!isStored) following.onContact();
      this.#check(follower);
      if (follower.isCheckpointDue || random.chance(checkpointPermille))
        yield* random.chance(250) ? follower.checkpoint() : follower.beginCheckpoint();
    }
  }

  #check({ moment, replay, hasStoredMoments }: Follower): void {
    const following = this.#following;
    if (moment === null || replay === null) return;
    const { positions } = moment;
    following.onReached(positions);
    this.#isServing ||= !hasStoredMoments;
    if (this.#isServing) following.onShown(positions);
    if (!following.order.knows(positions)) return;
    const isNew = (stored: Stored): boolean => !this.#compared.has(stored) && !!this.#compared.add(stored);
    const records = following.order.recordsAt(positions);
    const differences = following.machine.look(() =>
      differencesIn(withTransactionsEnded(replay), this.#audit, records, isNew),
    );
    sometimes("a follower's moment is compared with the oracle");
    if (differences.length > 0) following.fail(`is at ${describe(positions)}, and ${differences.join('; ')}`);
  }
}

/** Forks of the groups, in which the open transactions that their homes have committed have taken effect, and the others are gone. */
function withTransactionsEnded(replay: Replay): Group[] {
  const machines = [...replay.groups.values()].map(({ machine }) => machine);
  const decisions = new Map(machines.flatMap(({ shard }) => [...(shard?.decisions ?? [])]));
  return machines.map((original) => {
    const store = original.draft();
    const machine = original.fork(undefined, store);
    const { intents = new Map(), first = 0 } = original.shard ?? {};
    for (const txn of intents.keys()) {
      sometimes("a follower's moment has an open transaction");
      const write = finishOf(txn, decisions.get(txn), first);
      machine.applyWrite(machine.appliedIndex + 1, { timeMs: 0, write }, 'not-wanted');
    }
    return { store, machine };
  });
}
