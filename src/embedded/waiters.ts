/**
 * The calls that wait for an element of a collection. A waiter makes an attempt, and sleeps if that finds nothing. After a
 * write to its key, a trial on a draft (`readiness.ts`) tells which sleepers would get an answer, and only those try again.
 *
 * Waiters for the same elements stand in one line. If the oldest gets nothing, so do the others, and a trial needs only the
 * head of the line. Each waiter that leaves or falls asleep plans the next trial.
 *
 * A timeout or an abort ends only a sleep, never an attempt, so an element that was taken always reaches its caller.
 */
import { onAbort } from '../base/abort.ts';
import type { Signal } from '../base/node_types.ts';
import { isWithin } from '../codec/range.ts';
import type { Clock, Timer } from '../io/clock.ts';
import { isPointWrite } from '../kv/operations/operation.ts';
import { nameOf } from '../kv/records/key_name.ts';
import { storeKey } from '../kv/records/key_space.ts';
import { LiveKeys } from '../kv/records/live_keys.ts';
import { NEVER } from '../kv/records/stored_value.ts';
import { itemsOf } from '../kv/requests/division.ts';
import type { OfKey, Point, Write } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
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

/** Waiters for the same elements of one key, oldest first. */
interface Line extends OfKey {
  readonly waiters: Set<Waiter>;
  /** Plans a trial for the time at which the key expires. */
  expiry: Timer | null;
}

/** A timer must be finite. This one outlasts any process. */
const WAIT_MS_MAX = 2 ** 42;
/** A trial takes at most this many waiters, and a turn of the event loop begins no trial after this many. */
const TRIED_WAITERS = 64;
const IGNORE = (): void => {};

export class Waiters {
  readonly #machine: StateMachine;
  readonly #clock: Clock;
  readonly #timeMs: () => number;
  /** By the name of the store key, then by `lineNameOf`. */
  readonly #lines = new Map<string, Map<string, Line>>();
  /** The lines that await a trial. While there are any, a turn is planned. */
  readonly #due = new Set<Line>();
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
    const [keyName, lineName] = [nameOf(storeKey(bucket, key)), lineNameOf(request)];
    const lines = this.#lines.get(keyName) ?? new Map<string, Line>();
    const line = lines.get(lineName) ?? { bucket, key, waiters: new Set(), expiry: null };
    const waiter: Waiter = { request, wake: null };
    let isOver = waitMs === 0;
    const end = (): void => {
      isOver = true;
      waiter.wake?.();
    };
    const sleep = async (): Promise<void> => {
      if (!isOver && this.#ending === null) await this.#sleep(line, waiter);
      signal?.throwIfAborted();
      if (this.#ending !== null) throw this.#ending;
    };
    const timer = this.#clock.after(Math.min(waitMs, WAIT_MS_MAX), end);
    const stopListening = signal && onAbort(signal, end);
    line.waiters.add(waiter);
    this.#lines.set(keyName, lines.set(lineName, line));
    this.#machine.onKeyWritten = this.#onKeyWritten;
    try {
      // An attempt now could take an older waiter's element. If the time ends first, one attempt is still made.
      if (line.waiters.size > 1 && isPointWrite(request) && !isOver) await sleep();
      for (;;) {
        const result = await attempt();
        if (!isEmptyAnswer(result)) return result;
        await sleep();
        if (isOver) return result;
      }
    } finally {
      timer.cancel();
      stopListening?.();
      line.waiters.delete(waiter);
      if (line.waiters.size > 0) this.#planTrial(line);
      else {
        line.expiry?.cancel();
        lines.delete(lineName);
        if (lines.size === 0) this.#lines.delete(keyName);
      }
      // Writes look up no waiters while nobody waits.
      if (this.#lines.size === 0) this.#machine.onKeyWritten = IGNORE;
    }
  }

  /** Notices the write whose keys the state machine does not report. */
  onApplied(write: Write): void {
    if (write.type !== 'delete-range') return;
    for (const line of this.#allLines())
      if (line.bucket === write.bucket && isWithin(write, line.key)) this.#planTrial(line);
  }

  /** Fails all waits, and later ones, unless an attempt finds something. */
  end(error: Error): void {
    this.#ending ??= error;
    for (const { waiters } of this.#allLines()) for (const { wake } of waiters) wake?.();
  }

  *#allLines(): Generator<Line> {
    for (const lines of this.#lines.values()) yield* lines.values();
  }

  #sleep(line: Line, waiter: Waiter): Promise<void> {
    // An element may be there already, or have arrived while the attempt waited for its sync.
    this.#planTrial(line);
    return new Promise((resolve) => {
      waiter.wake = () => {
        waiter.wake = null;
        resolve();
      };
    });
  }

  readonly #onKeyWritten = (key: Uint8Array): void => {
    const lines = this.#lines.get(nameOf(key));
    if (lines !== undefined) for (const line of lines.values()) this.#planTrial(line);
  };

  #planTrial(line: Line): void {
    if (this.#due.size === 0) this.#clock.later(this.#runTrials);
    this.#due.add(line);
  }

  readonly #runTrials = (): void => {
    let tried = 0;
    for (const line of this.#due) {
      this.#due.delete(line);
      // An attempt in flight may have found nothing, so the waiters behind it stay asleep until it ends.
      const head: Waiter[] = [];
      for (const waiter of line.waiters)
        if (waiter.wake === null || head.push(waiter) === TRIED_WAITERS) break;
      if (head.length === 0) continue;
      for (const { wake } of this.#readyAmong(line, head)) wake?.();
      tried += head.length;
      if (tried >= TRIED_WAITERS) break;
    }
    if (this.#due.size > 0) this.#clock.later(this.#runTrials);
  };

  #readyAmong(line: Line, waiters: readonly Waiter[]): readonly Waiter[] {
    const { bucket, key } = line;
    const points = waiters.map(({ request }) => request);
    const index = this.#machine.appliedIndex;
    try {
      const fork = this.#machine.fork();
      const started = fork.attempt(index, this.#timeMs(), { type: 'readiness', bucket, key, points });
      const result = isWork(started) ? finish(started) : started;
      if (result.type === 'error') return waiters;
      this.#watchExpiry(line, fork);
      return itemsOf(result).flatMap((flag, at) => (flag.type === 'flag' && flag.value ? waiters[at] : []));
    } catch {
      // A record is unreadable. The attempts that need it report that to their callers.
      return waiters;
    }
  }

  /** A stream in a server's converted directory may expire, which no write reports. */
  #watchExpiry(line: Line, fork: StateMachine): void {
    const { state } = fork;
    const atMs = new LiveKeys(fork.draft(), { ...state }).find(line.bucket, line.key)?.expiresAtMs ?? NEVER;
    const delayMs = Math.min(atMs - state.nowMs, WAIT_MS_MAX);
    line.expiry?.cancel();
    line.expiry = atMs === NEVER ? null : this.#clock.after(delayMs, () => this.#planTrial(line));
  }
}

/** Readers of a stream wait for the same entries if they share a group or an id. All pops of a key share one line. */
function lineNameOf(request: Point): string {
  if ('consumer' in request && 'group' in request) return `group ${nameOf(request.group)}`;
  if (request.type !== 'stream-read') return 'pop';
  return `after ${request.after.join()} ${request.fromLast?.join()}`;
}
