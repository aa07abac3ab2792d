/**
 * A change stream as the command line runs it: the real run loop, directory and target, on a machine with the followers' faults. After a
 * gap the operator empties the directory and the target, as the error asks.
 */

import { hasCode } from '../../../../../src/backup/history/history_store.ts';
import { EnvelopeError } from '../../../../../src/base/errors.ts';
import type { ChangeStream, StreamStep } from '../../../../../src/changes/stream/change_stream.ts';
import { INCLUDED } from '../../../../../src/changes/stream/event.ts';
import { StreamDirectory } from '../../../../../src/changes/stream_directory.ts';
import { StreamRun } from '../../../../../src/changes/stream_run.ts';
import type { Target } from '../../../../../src/changes/target.ts';
import type { Timer } from '../../../../../src/io/clock.ts';
import type { Steps } from '../../../../../src/io/steps.ts';
import type { TargetSort } from '../../options.ts';
import type { Actor } from '../../profiles/profile.ts';
import type { Audited } from '../audited.ts';
import { DIRECTORY, drawTuning, Following } from '../follower/following.ts';
import type { Life } from '../follower/outside_machine.ts';
import type { ContinuousBackup } from '../history/continuous_backup.ts';
import type { End } from './end.ts';
import { FileEnd } from './file_end.ts';
import { GivenEvents } from './given_events.ts';
import { KafkaEnd } from './kafka_end.ts';
import { RedisEnd } from './redis_end.ts';

const ENDS = { redis: RedisEnd, kafka: KafkaEnd, file: FileEnd };
/** After a signal, the command line gives the target this long. A second signal ends the run at once. */
const STOP_MS = 8000;
const AIMED_STOP_PERMILLE = 400;

export class TargetStream implements Actor {
  readonly #following: Following;
  readonly #given: GivenEvents;
  readonly #end: End;
  #run: StreamRun | null = null;
  #hasGap = false;

  constructor(audit: Audited, history: ContinuousBackup | null, sort: TargetSort) {
    const following = new Following(`stream-to-${sort}`, {
      audit,
      history,
      program: (life) => this.#follow(life),
      status: () => this.#run?.stream?.follower.status(),
      explains: (error) => hasCode(error, 'GAP') || this.#end.explains?.(error) === true,
      prepare: () => this.#hasGap && this.#beginAnew(),
    });
    this.#following = following;
    this.#given = new GivenEvents((what) => following.fail(what));
    this.#end = new ENDS[sort]({ audit, following, given: this.#given });
  }

  get features(): string[] {
    return this.#following.features;
  }

  get operations(): number {
    return this.#given.confirmed.size;
  }

  onCalm(): void {
    this.#end.onCalm();
    this.#following.onCalm();
  }

  finish(): void {
    this.#following.catchUp();
    this.#following.shutDown();
    this.#end.check();
  }

  *#follow(life: Life): Steps<void> {
    const [{ disk, clock, random }, following, end] = [life, this.#following, this.#end];
    const ending = new AbortController();
    const { signal } = ending;
    const abort = (): void => ending.abort(new EnvelopeError('CLOSED', 'the stream is aborted'));
    if (life.isStopping) return;
    life.onStop = abort;
    disk.makeDirectory(DIRECTORY);
    const place = { disk, path: DIRECTORY, name: following.machine.name, target: 'one', release() {} };
    const directory = yield* StreamDirectory.open(place);
    let target: Target | null = null;
    let deadline = null as Timer | null;
    try {
      const warn = (text: string): void => end.onWarning?.(text);
      target = yield* end.open(life, {
        directory,
        clock,
        random,
        signal,
        warn,
        onTrouble() {},
        onProgress() {},
      });
      let wasStored = true;
      const run = new StreamRun({
        ...drawTuning(random),
        ...{ clock, directory, signal, compressions: [], onEvent() {}, onSwitch() {} },
        source: following.sourceOf(life),
        target: this.#given.watch(target),
        filter: end.filter,
        included: end.takesFurtherEvents ? INCLUDED : [],
        start: 'snapshot',
        onStep: (step, stream) => {
          if (step === 'moment' && !wasStored) following.onContact();
          wasStored = stream.follower.hasStoredMoments;
          this.#onStep(step, stream);
        },
      });
      this.#run = run;
      life.onStop = () => {
        run.stop();
        deadline = clock.after(following.isCalm ? STOP_MS : random.pick([0, 20, STOP_MS]), abort);
      };
      yield* run.run();
      this.#given.onStopInOrder();
    } catch (error) {
      this.#hasGap = hasCode(error, 'GAP');
      if (this.#hasGap) following.onGap();
      throw error;
    } finally {
      deadline?.cancel();
      target?.close();
    }
  }

  #onStep(step: StreamStep, { follower, isInSnapshot }: ChangeStream): void {
    if (step === 'snapshot' || isInSnapshot || follower.moment === null) return;
    const [following, { positions }] = [this.#following, follower.moment];
    // After a restart, the stream passes earlier moments again.
    following.forgetShown();
    following.onShown(positions);
    this.#end.onMoment?.(follower);
    // A restart is hardest where only some shards have executed a transaction, and chance seldom hits that.
    if (following.isCalm || step === 'none' || !following.order.dividesTransaction(positions)) return;
    if (following.random.chance(AIMED_STOP_PERMILLE)) this.#run?.stop();
  }

  #beginAnew(): void {
    this.#hasGap = false;
    this.#end.check();
    this.#following.machine.disk.wipe();
    this.#end.clear();
    this.#given.clear();
    this.#following.forgetShown();
  }
}
