/** Turns the engine's callbacks into promises. All time and randomness above the engine comes through here, from the seams. */
import { onAbort } from '../../base/abort.ts';
import { CLOSED, errorOf } from './driver_error.ts';
import type { CallTerms } from './engine/call.ts';
import type { Engine } from './engine/engine.ts';
import type { Answer, Body, Kind } from './engine/requests.ts';
import type { DriverSeams } from './engine/seams.ts';
import { type CallOptions, consistencyOf, NO_OPTIONS, type ReadOptions } from './options.ts';

export class Caller {
  readonly engine: Engine;
  readonly seams: DriverSeams;
  /** The client's default. */
  readonly timeoutMs: number;
  /** Tasks that stop the timers of locks and pauses when the client closes. */
  readonly onClose = new Set<() => void>();
  readonly #defaultTerms: CallTerms;
  #closing: Promise<void> | null = null;

  constructor(engine: Engine, seams: DriverSeams, timeoutMs: number) {
    this.engine = engine;
    this.seams = seams;
    this.timeoutMs = timeoutMs;
    this.#defaultTerms = { timeoutMs, consistency: undefined };
  }

  get isClosed(): boolean {
    return this.#closing !== null;
  }

  get nowMs(): number {
    return this.seams.clock.monotonicMs();
  }

  /** @throws DriverError `CLOSED`, or the signal's reason */
  checkUsable({ signal }: CallOptions): void {
    if (this.isClosed) throw errorOf(CLOSED);
    signal?.throwIfAborted();
  }

  termsOf(options: ReadOptions): CallTerms {
    if (options === NO_OPTIONS) return this.#defaultTerms;
    return { timeoutMs: options.timeoutMs ?? this.timeoutMs, consistency: consistencyOf(options) };
  }

  call<K extends Kind>(body: Body<K>, options: ReadOptions, given?: CallTerms): Promise<Answer<K>> {
    return new Promise((resolve, reject) => {
      const { signal } = options;
      signal?.throwIfAborted();
      const terms = given ?? this.termsOf(options);
      const stopListening =
        signal &&
        onAbort(signal, () => {
          stopListening?.();
          call.cancel();
          reject(signal.reason);
        });
      const call = this.engine.call<K>(body, terms, (outcome) => {
        stopListening?.();
        if (outcome.ok) resolve(outcome.value);
        else reject(outcome.error);
      });
    });
  }

  /** Ends early if the client closes or the signal aborts, so that the next call reports it. */
  pause(ms: number, { signal }: CallOptions): Promise<void> {
    return new Promise((resolve) => {
      this.checkUsable({ signal });
      const end = (): void => {
        timer.cancel();
        stopListening?.();
        this.onClose.delete(end);
        resolve();
      };
      const timer = this.seams.clock.after(ms, end);
      const stopListening = signal && onAbort(signal, end);
      this.onClose.add(end);
    });
  }

  close(): Promise<void> {
    if (this.#closing !== null) return this.#closing;
    this.#closing = new Promise((resolve) => this.engine.close(resolve));
    for (const task of this.onClose) task();
    return this.#closing;
  }
}
