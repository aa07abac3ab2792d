/**
 * Runs work that spans several shards. The work is a generator: it yields the batches to send in parallel, or a pause, and is
 * resumed with their results.
 */

import type { Stage } from '../../../base/defects.ts';
import { toError } from '../../../base/errors.ts';
import { memoryAlarms, outOfMemory } from '../../../base/memory_alarm.ts';
import { maybe } from '../../../base/rare.ts';
import { formatSlots } from '../../../codec/slots.ts';
import type { Clock } from '../../../io/clock.ts';
import type { RequestBatch } from '../../../kv/operations/request_batch.ts';
import { defectResult } from '../../../kv/requests/defect.ts';
import type { Request } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import type { Router } from '../routing/router.ts';
import { NO_LEADER, type Requester } from '../routing/router_job.ts';
import { Shard } from './shard.ts';

/** A shard, or the first group. */
export type Target = Shard | { readonly router: Router };

/** What takes a batch: a router, or what stands for one on a standby. */
export type Routing = Pick<Router, 'route'>;

export interface Call {
  readonly target: { readonly router: Routing };
  readonly batch: RequestBatch;
  readonly requester?: Requester | null;
  /** See `Router.route`. */
  readonly reader?: 'nearest' | 'leader';
  /** Sees each result as it arrives, and may replace it. */
  readonly admit?: ((result: Result) => Result) | undefined;
}

/** A call's results are those of its whole batch, or end with the first error. */
export type Task<T> = Generator<
  readonly Call[] | { readonly pauseMs: number; readonly alarm?: Alarm },
  T,
  readonly (readonly Result[])[]
>;

/** Ends a task's pause early. */
export class Alarm {
  /** Set during a pause. */
  onRing: (() => void) | null = null;

  readonly ring = (): void => this.onRing?.();
}

/** In the simulator, one of the calls of a step is sometimes this late. */
const LATE_CALL_MS = 700;
/** The parts of a search often lie this far apart, so that writes come between them. */
const LATE_SEARCH_MS = 30;

export class ShardCalls {
  readonly #clock: Clock;
  readonly #onFailure: (error: Error) => void;
  readonly #pauses = new Set<() => void>();
  isStopped = false;

  constructor(clock: Clock, onFailure: (error: Error) => void) {
    this.#clock = clock;
    this.#onFailure = onFailure;
  }

  /** `done` is called once, possibly before this returns. */
  start<T>(
    task: Task<T>,
    done: (value: T) => void = () => {},
    input: readonly (readonly Result[])[] = [],
  ): void {
    let next: ReturnType<Task<T>['next']>;
    try {
      next = task.next(input);
    } catch (error) {
      this.#onFailure(toError(error));
      return;
    }
    if (next.done === true) done(next.value);
    else if ('pauseMs' in next.value)
      this.pause(next.value.pauseMs, () => this.start(task, done), next.value.alarm);
    else this.#sendAll(next.value, (results) => this.start(task, done, results));
  }

  /** A pause of 0 lasts until the end of the turn. Once stopped, it resumes at once. The routers then refuse every batch, which ends the work. */
  pause(ms: number, resume: () => void, alarm?: Alarm): void {
    if (this.isStopped) {
      resume();
      return;
    }
    const timer = ms === 0 ? null : this.#clock.after(ms, () => end());
    const end = (): void => {
      if (!this.#pauses.delete(end)) return;
      timer?.cancel();
      if (alarm !== undefined) alarm.onRing = null;
      resume();
    };
    this.#pauses.add(end);
    if (ms === 0) this.#clock.later(end);
    // The alarm rings inside a router, which the task must not re-enter.
    if (alarm !== undefined) alarm.onRing = () => this.#clock.later(end);
  }

  /** Call it after the routers have stopped. */
  stop(): void {
    this.isStopped = true;
    for (const end of this.#pauses) end();
  }

  #sendAll(calls: readonly Call[], done: (results: Result[][]) => void): void {
    const all = calls.map((): Result[] => []);
    let left = calls.length;
    const send = (
      { target, batch, requester = null, reader = 'nearest', admit }: Call,
      results: Result[],
    ): void =>
      target.router.route(
        batch.slice(results.length),
        (more) => {
          for (const result of more) results.push(withShardName(target, admit?.(result) ?? result));
          const failed = results.findIndex(isError);
          if (failed >= 0) results.length = failed + 1;
          if (failed < 0 && results.length < batch.length)
            send({ target, batch, requester, reader, admit }, results);
          else if (--left === 0) done(all);
        },
        reader,
        requester,
      );
    if (left === 0) done(all);
    for (const [at, one] of calls.entries()) {
      const lateMs = calls.length > 1 ? simulatedDelayOf(one) : 0;
      if (lateMs > 0) this.pause(lateMs, () => send(one, all[at]));
      else send(one, all[at]);
    }
  }
}

function simulatedDelayOf({ batch: [{ type }] }: Call): number {
  if (maybe('late-call')) return LATE_CALL_MS;
  return (type === 'search-pin' || type === 'search-pinned') && maybe('slow-scan') ? LATE_SEARCH_MS : 0;
}

/**
 * Makes a defect the result of a task that stores nothing. A memory alarm ends the task in the same way, instead of its next step.
 * The task first gets the results of its last step, since they may name pins that only it can close.
 */
export function* orDefect<T>(task: Task<T>, stage: Stage = 'shards'): Task<T | Result> {
  const alarms = memoryAlarms;
  try {
    let next = task.next([]);
    while (next.done !== true) {
      let results: readonly (readonly Result[])[];
      try {
        if (memoryAlarms !== alarms) throw outOfMemory();
        results = yield next.value;
      } catch (alarm) {
        // The task must free what it holds. The alarm may also come from an outer call of this function.
        next = task.throw(alarm);
        continue;
      }
      next = task.next(results);
    }
    return next.value;
  } catch (error) {
    return defectResult(error, stage);
  }
}

/** Sends one request, and returns its result. */
export function* call(target: Target, request: Request): Task<Result> {
  return (yield [{ target, batch: [request] }])[0][0];
}

export function isError(result: Result): boolean {
  return result.type === 'error' || result.type === 'script-error';
}

/** Makes the error of a shard without a leader say which shard it is. */
export function withShardName(target: Call['target'], result: Result): Result {
  if (result !== NO_LEADER || !(target instanceof Shard)) return result;
  return errorResult('unavailable', `no leader in shard ${target.first} (slots ${formatSlots(target)})`);
}
