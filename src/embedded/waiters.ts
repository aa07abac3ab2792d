/**
 * The calls that wait for an element of a collection. A waiter makes an attempt, and sleeps if that finds nothing. After a
 * write to its key, a trial on a draft (`readiness.ts`) tells which sleepers would get an answer, and only those try again.
 *
 * A timeout or an abort ends only a sleep, never an attempt, so an element that was taken always reaches its caller.
 */
import { onAbort } from '../base/abort.ts';
import type { Signal } from '../base/node_types.ts';
import type { Clock } from '../io/clock.ts';
import { nameOf } from '../kv/records/key_name.ts';
import { lentStoreKey } from '../kv/records/key_space.ts';
import type { OfKey, Point } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import { itemsOf } from '../kv/shard/division.ts';
import { isWork } from '../kv/slices.ts';
import type { StateMachine } from '../kv/state_machine.ts';
import { isEmptyAnswer } from '../kv/transactions/readiness.ts';
import { finish } from '../kv/work.ts';

export interface Wait extends OfKey {
  readonly request: Point;
  /** May be Infinity. */
  readonly waitMs: number;
  readonly signal: Signal | undefined;
  /** Executes the request. */
  attempt(): Promise<Result>;
}

interface Waiter {
  readonly request: Point;
  /** Null during an attempt. */
  wake: (() => void) | null;
}

/** The waiters of one key, oldest first. */
interface KeyQueue extends OfKey {
  readonly waiters: Set<Waiter>;
  isTrialDue: boolean;
}

/** A timer must be finite. This one outlasts any process. */
const WAIT_MS_MAX = 2 ** 42;
const IGNORE = (): void => {};

export class Waiters {
  readonly #machine: StateMachine;
  readonly #clock: Clock;
  readonly #timeMs: () => number;
  /** By the name of the store key. */
  readonly #queues = new Map<string, KeyQueue>();
  /** Why no element can arrive any more, or null. */
  #ending: Error | null = null;

  constructor(machine: StateMachine, clock: Clock, timeMs: () => number) {
    this.#machine = machine;
    this.#clock = clock;
    this.#timeMs = timeMs;
  }

  /** Returns the first answer that is not empty, or the empty one once the time has passed. */
  async wait({ bucket, key, request, waitMs, signal, attempt }: Wait): Promise<Result> {
    signal?.throwIfAborted();
    const name = nameOf(lentStoreKey(bucket, key, 0, key.length));
    const queue = this.#queues.get(name) ?? { bucket, key, waiters: new Set(), isTrialDue: false };
    const waiter: Waiter = { request, wake: null };
    let isOver = waitMs === 0;
    const end = (): void => {
      isOver = true;
      waiter.wake?.();
    };
    const timer = this.#clock.after(Math.min(waitMs, WAIT_MS_MAX), end);
    const stopListening = signal && onAbort(signal, end);
    queue.waiters.add(waiter);
    this.#queues.set(name, queue);
    this.#machine.onKeyWritten = this.#onKeyWritten;
    try {
      for (;;) {
        const result = await attempt();
        if (!isEmptyAnswer(result)) return result;
        if (!isOver && this.#ending === null) await this.#sleep(queue, waiter);
        signal?.throwIfAborted();
        if (this.#ending !== null) throw this.#ending;
        if (isOver) return result;
      }
    } finally {
      timer.cancel();
      stopListening?.();
      queue.waiters.delete(waiter);
      // This waiter may have been woken for an element that it has not taken.
      if (queue.waiters.size > 0) this.#planTrial(queue);
      else this.#queues.delete(name);
      // Writes pay nothing while nobody waits.
      if (this.#queues.size === 0) this.#machine.onKeyWritten = IGNORE;
    }
  }

  /** Fails all waits, and later ones, unless an attempt finds something. */
  end(error: Error): void {
    this.#ending ??= error;
    for (const { waiters } of this.#queues.values()) for (const { wake } of waiters) wake?.();
  }

  #sleep(queue: KeyQueue, waiter: Waiter): Promise<void> {
    // An element may have arrived while the attempt waited for its sync.
    this.#planTrial(queue);
    return new Promise((resolve) => {
      waiter.wake = () => {
        waiter.wake = null;
        resolve();
      };
    });
  }

  readonly #onKeyWritten = (storeKey: Uint8Array): void => {
    const queue = this.#queues.get(nameOf(storeKey));
    if (queue !== undefined) this.#planTrial(queue);
  };

  #planTrial(queue: KeyQueue): void {
    if (queue.isTrialDue) return;
    queue.isTrialDue = true;
    this.#clock.later(() => {
      queue.isTrialDue = false;
      const sleepers = [...queue.waiters].filter(({ wake }) => wake !== null);
      if (sleepers.length > 0) for (const { wake } of this.#readyAmong(queue, sleepers)) wake?.();
    });
  }

  #readyAmong({ bucket, key }: OfKey, sleepers: readonly Waiter[]): readonly Waiter[] {
    const points = sleepers.map(({ request }) => request);
    const machine = this.#machine;
    try {
      const started = machine
        .fork()
        .attempt(machine.appliedIndex, this.#timeMs(), { type: 'readiness', bucket, key, points });
      const result = isWork(started) ? finish(started) : started;
      if (result.type === 'error') return sleepers;
      return itemsOf(result).flatMap((flag, at) => (flag.type === 'flag' && flag.value ? sleepers[at] : []));
    } catch {
      // A record is unreadable. The attempts that need it report that to their callers.
      return sleepers;
    }
  }
}
