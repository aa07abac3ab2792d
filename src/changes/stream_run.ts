/** Runs a change stream into a target until it is stopped or fails. */

import type { FollowerEvent } from '../backup/follower/follower.ts';
import type { Source } from '../backup/follower/source.ts';
import type { ReplayOptions } from '../backup/restore/replay.ts';
import { onAbort } from '../base/abort.ts';
import { counted } from '../base/counted.ts';
import { toError } from '../base/errors.ts';
import { resultOf, runSteps, type Steps, type Wait } from '../io/steps.ts';
import { DEFAULTS } from '../lsm/store_options.ts';
import { ChangeStream, type Sink, type StreamStep, type Switch } from './stream/change_stream.ts';
import type { ChangeFilter, Included } from './stream/event.ts';
import type { StreamDirectory } from './stream_directory.ts';
import type { Target } from './target.ts';

/** An idle stream notices a stop within this time. */
const WAIT_MS = 250;

/** Without a `runBuilder` in `tuning`, this thread writes the tables. */
export interface RunOptions
  extends Pick<ReplayOptions, 'clock' | 'compressions' | 'memtableBytes' | 'tuning'> {
  readonly source: Source;
  readonly directory: StreamDirectory;
  readonly target: Target;
  readonly filter: ChangeFilter;
  readonly included?: readonly Included[];
  readonly start: 'snapshot' | 'changes';
  /** Ends the run at once, with the signal's reason. The events since the last checkpoint come again in the next. */
  readonly signal: AbortSignal;
  readonly onEvent: (event: FollowerEvent) => void;
  /** The stores get a quarter of it for their memtables. Default: as for a restore. */
  readonly memoryBytes?: number;
  /** Asked before each step. The run ends when it says so. */
  readonly isDone?: (stream: ChangeStream) => boolean;
  readonly onSwitch: (done: Switch) => void;
  /** Called after each step. */
  readonly onStep?: (step: StreamStep, stream: ChangeStream) => void;
}

export function describeSwitch({ history, keys, isFromOrigin }: Switch): string {
  const repaired = `${counted(keys, 'key')} differed there, and got ${keys === 1 ? 'an event' : 'events'} with the cause 'switch'`;
  const merged = isFromOrigin ? '' : '. Its first writes may be among these';
  return `the stream goes on with the promoted standby, of history ${history}${keys === 0 ? '' : `: ${repaired}${merged}`}`;
}

export class StreamRun {
  /** Null until it is open. */
  stream: ChangeStream | null = null;
  readonly #options: RunOptions;
  #isStopped = false;
  /** While a base is taken, no event is written, and a stop need not wait for the step. */
  #isStoppedEarly = false;
  /** Ends the wait that the target is in. */
  #endWait: ((error: Error | null) => void) | null = null;

  constructor(options: RunOptions) {
    this.#options = options;
  }

  /** Returns when it is done, or after `stop`. The caller closes the target, the source and the directory. */
  *run(): Steps<void> {
    const { directory, target, signal, onStep, memoryBytes, isDone, tuning, ...shared } = this.#options;
    const { source, clock } = shared;
    const whyStop = (): Error | null =>
      signal.aborted || this.#isStoppedEarly ? new Error('stopped') : null;
    const run = <Value>(steps: Steps<Value>): Steps<Value> =>
      resultOf(
        (done) => runSteps(steps, clock, whyStop, done),
        () => {},
      );
    const onMoment = target.onMoment?.bind(target);
    const sink: Sink = {
      encoder: target.encoder,
      showsState: target.showsState,
      write: (events) => this.#untilAborted(target.write(events)),
      ...(onMoment && { onMoment: (view) => this.#untilAborted(onMoment(view)) }),
      confirm: () => this.#untilAborted(target.confirm()),
    };
    signal.throwIfAborted();
    const stopListening = onAbort(signal, () => {
      source.interrupt();
      clock.later(() => this.#endWait?.(toError(signal.reason)));
    });
    try {
      const stream = yield* run(
        ChangeStream.open({
          ...shared,
          disk: directory.disk,
          directory: directory.path,
          // A replay by itself never reclaims dead bytes, since a restore is soon over.
          tuning: { reclaimAfterMs: DEFAULTS.reclaimAfterMs, keepsFlushed: true, ...tuning },
          ...(memoryBytes && { memtablesBytes: memoryBytes / 4 }),
          sink,
        }),
      );
      this.stream = stream;
      while (!this.#isStopped && !isDone?.(stream)) {
        signal.throwIfAborted();
        const step = yield* run(stream.next(WAIT_MS));
        onStep?.(step, stream);
      }
      yield* run(stream.checkpoint());
    } catch (error) {
      signal.throwIfAborted();
      if (!this.#isStoppedEarly) throw error;
    } finally {
      stopListening();
      const { stream } = this;
      if (stream !== null) yield (done) => stream.close(() => done(null));
    }
  }

  /** Ends the run after its current step, with a checkpoint, so that the next run repeats nothing. */
  stop(): void {
    this.#isStopped = true;
    this.#isStoppedEarly ||= this.stream?.isTakingBase ?? true;
    if (this.#isStoppedEarly) this.#options.source.interrupt();
  }

  /** Runs a call of the target. The signal ends its waits, since a reader or a server may never answer. */
  *#untilAborted(call: Steps<void>): Steps<void> {
    this.#options.signal.throwIfAborted();
    for (let next = call.next(); next.done !== true;) {
      try {
        yield next.value && this.#abortable(next.value);
      } catch (error) {
        next = call.throw(error);
        continue;
      }
      next = call.next();
    }
  }

  #abortable(wait: Wait): Wait {
    return (done) => {
      this.#options.signal.throwIfAborted();
      const end = (error: Error | null): void => {
        if (this.#endWait !== end) return;
        this.#endWait = null;
        done(error);
      };
      this.#endWait = end;
      try {
        wait(end);
      } catch (error) {
        end(toError(error));
      }
    };
  }
}
