/** Runs a change stream into a target, on this machine's disk and clock, until it is stopped or fails. */
import { ChangeStream } from '../backup/changes/change_stream.ts';
import type { ChangeFilter, Sink } from '../backup/changes/event.ts';
import type { FollowerEvent } from '../backup/follower/follower.ts';
import type { Source } from '../backup/follower/source.ts';
import { EnvelopeError, toError } from '../base/errors.ts';
import { NodeClock } from '../io/node/clock.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { runToEnd } from '../io/node/run_to_end.ts';
import type { Steps } from '../io/steps.ts';
import type { RunBuilder } from '../lsm/run_builder.ts';
import { DEFAULTS } from '../lsm/store_options.ts';
import type { StreamDirectory } from './stream_directory.ts';
import type { Target } from './target.ts';

/** An idle stream notices a stop within this time. */
const WAIT_MS = 250;

export interface RunOptions {
  readonly source: Source;
  readonly directory: StreamDirectory;
  readonly target: Target;
  readonly filter: ChangeFilter;
  readonly start: 'snapshot' | 'changes';
  /** Ends the run at once, with the signal's reason. The events since the last checkpoint come again in the next. */
  readonly signal: AbortSignal;
  readonly onEvent: (event: FollowerEvent) => void;
  /** Without one, this thread writes the tables. */
  readonly runBuilder?: RunBuilder;
  /** Asked before each step. The run ends when it says so. */
  readonly isDone?: (stream: ChangeStream) => boolean;
  /**
   * If set, a run that is done also writes the rest of its half-written transactions. This is called first, and must make sure
   * that no later run follows the source.
   */
  readonly endForGood?: () => Promise<void>;
  /** Called after each step. */
  readonly onStep?: (step: 'moment' | 'snapshot' | 'none', stream: ChangeStream) => void;
}

export class StreamRun {
  /** Null until it is open. */
  stream: ChangeStream | null = null;
  readonly #options: RunOptions;
  #isStopped = false;
  /** Before the first base is complete, no event has been written, and a stop need not wait for the step. */
  #isStoppedEarly = false;

  constructor(options: RunOptions) {
    this.#options = options;
  }

  /** Returns when it is done, or after `stop`. The caller closes the target, the source and the directory. */
  async run(): Promise<void> {
    const {
      source,
      directory,
      target,
      filter,
      start,
      signal,
      onEvent,
      onStep,
      runBuilder,
      isDone,
      endForGood,
    } = this.#options;
    const run = <Value>(steps: Steps<Value>): Promise<Value> =>
      runToEnd(steps, () => (signal.aborted || this.#isStoppedEarly ? new Error('stopped') : null));
    const sink: Sink = {
      write: (events) => awaiting(() => target.write(events), signal),
      confirm: () => awaiting(() => target.confirm(), signal),
    };
    // A replay by itself never reclaims dead bytes, since a restore is soon over.
    const tuning = { reclaimAfterMs: DEFAULTS.reclaimAfterMs, ...(runBuilder && { runBuilder }) };
    const seams = { tuning, disk: directory.disk, clock: new NodeClock(), compressions: nodeCompressions };
    const onAbort = (): void => source.interrupt();
    signal.addEventListener('abort', onAbort);
    try {
      const stream = await run(
        ChangeStream.open({ ...seams, directory: directory.path, source, sink, filter, start, onEvent }),
      );
      this.stream = stream;
      while (!this.#isStopped && !isDone?.(stream)) {
        signal.throwIfAborted();
        const step = await run(stream.next(WAIT_MS));
        if (step !== 'none') await run(awaiting(async () => target.flush?.(), signal));
        onStep?.(step, stream);
        const successor = stream.isInSnapshot || isDone !== undefined ? null : successorOf(stream);
        if (successor === null) continue;
        await run(stream.checkpoint());
        throw new EnvelopeError(
          'RETIRED',
          `the cluster has retired in favour of ${successor}, and the stream has all its changes: begin a new stream there, in an empty directory`,
        );
      }
      await run(stream.checkpoint());
      if (this.#isStopped || endForGood === undefined) return;
      await endForGood();
      await run(stream.endTransactions());
    } catch (error) {
      signal.throwIfAborted();
      if (!this.#isStoppedEarly) throw error;
    } finally {
      signal.removeEventListener('abort', onAbort);
      await new Promise<void>((resolve) => (this.stream ? this.stream.close(resolve) : resolve()));
    }
  }

  /** Ends the run after its current step, with a checkpoint, so that the next run repeats nothing. */
  stop(): void {
    this.#isStopped = true;
    this.#isStoppedEarly ||= !this.stream?.follower.moment;
    if (this.#isStoppedEarly) this.#options.source.interrupt();
  }
}

/** Null while the cluster may still change a key. A stream from a retired one would look idle, while the writes go elsewhere. */
function successorOf({ follower }: ChangeStream): string | null {
  const machines = [...(follower.replay?.groups.values() ?? [])].map(({ machine }) => machine);
  const isOver = machines.every(({ state, shard }) => state.retirement !== undefined && !shard?.intents.size);
  return (isOver && machines[0]?.state.retirement?.successor.join()) || null;
}

/** Waits for the call, but no longer than until the signal. */
function* awaiting(call: () => Promise<void>, signal: AbortSignal): Steps<void> {
  yield (done) => {
    signal.throwIfAborted();
    let onAbort = (): void => {};
    new Promise<void>((resolve, reject) => {
      onAbort = () => reject(signal.reason);
      signal.addEventListener('abort', onAbort);
      call().then(resolve, reject);
    })
      .finally(() => signal.removeEventListener('abort', onAbort))
      .then(
        () => done(null),
        (error: unknown) => done(toError(error)),
      );
  };
}
