/** Limits how long short tasks may run in one event-loop turn. Tasks over the limit wait for a later turn, in order. */
import { Queue } from '../base/queue.ts';
import type { Clock } from './clock.ts';

const SHARE_MS = 0.75;

export class TurnShare {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'later'>;
  readonly #waiting = new Queue<() => void>();
  readonly #shareMs: number;
  #endsMs: number | null = null;

  constructor(clock: Pick<Clock, 'monotonicMs' | 'later'>, shareMs = SHARE_MS) {
    this.#shareMs = shareMs;
    this.#clock = clock;
  }

  /** Calls `step` now, or in a later turn. */
  run(step: () => void): void {
    if (this.#hasTime() && this.#waiting.size === 0) step();
    else this.#waiting.push(step);
  }

  #hasTime(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#endsMs === null) this.#clock.later(this.#renew);
    this.#endsMs ??= nowMs + this.#shareMs;
    return nowMs < this.#endsMs;
  }

  readonly #renew = (): void => {
    this.#endsMs = null;
    while (this.#waiting.size > 0 && this.#hasTime()) this.#waiting.shift()?.();
  };
}
