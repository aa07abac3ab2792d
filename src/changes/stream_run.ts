/** Runs a change stream into a target, on this machine's disk and clock, until it is stopped or fails. */

import type { FollowerEvent } from '../backup/follower/follower.ts';
import type { Source } from '../backup/follower/source.ts';
import { counted } from '../base/counted.ts';
import { toError } from '../base/errors.ts';
import { NodeClock } from '../io/node/clock.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { runToEnd } from '../io/node/run_to_end.ts';
import type { Steps } from '../io/steps.ts';
import type { RunBuilder } from '../lsm/run_builder.ts';
import { DEFAULTS } from '../lsm/store_options.ts';
import { ChangeStream, type Sink, type StreamStep, type Switch } from './stream/change_stream.ts';
import type { ChangeFilter, Included } from './stream/event.ts';
import type { StreamDirectory } from './stream_directory.ts';
import type { Target } from './target.ts';

/** An idle stream notices a stop within this time. */
const WAIT_MS = 250;

export interface RunOptions {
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
  /** Without one, this thread writes the tables. */
  readonly runBuilder?: RunBuilder;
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
      onSwitch,
      runBuilder,
      memoryBytes,
      isDone,
      included = [],
    } = this.#options;
    const run = <Value>(steps: Steps<Value>): Promise<Value> =>
      runToEnd(steps, () => (signal.aborted || this.#isStoppedEarly ? new Error('stopped') : null));
    const sink: Sink = {
      encoder: target.encoder,
      write: (events) => awaiting(() => target.write(events), signal),
      ...(target.onMoment && { onMoment: (view) => awaiting(async () => target.onMoment?.(view), signal) }),
      confirm: () => awaiting(() => target.confirm(), signal),
    };
    // A replay by itself never reclaims dead bytes, since a restore is soon over.
    const tuning = { reclaimAfterMs: DEFAULTS.reclaimAfterMs, ...(runBuilder && { runBuilder }) };
    const seams = { tuning, disk: directory.disk, clock: new NodeClock(), compressions: nodeCompressions };
    const onAbort = (): void => source.interrupt();
    signal.addEventListener('abort', onAbort);
    try {
      const stream = await run(
        ChangeStream.open({
          ...seams,
          directory: directory.path,
          ...(memoryBytes && { memtablesBytes: memoryBytes / 4 }),
          source,
          sink,
          filter,
          included,
          start,
          onEvent,
          onSwitch,
        }),
      );
      this.stream = stream;
      while (!this.#isStopped && !isDone?.(stream)) {
        signal.throwIfAborted();
        const step = await run(stream.next(WAIT_MS));
        onStep?.(step, stream);
      }
      await run(stream.checkpoint());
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
    this.#isStoppedEarly ||= this.stream?.isTakingBase ?? true;
    if (this.#isStoppedEarly) this.#options.source.interrupt();
  }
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
