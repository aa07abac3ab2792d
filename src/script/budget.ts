/** What the running script may still spend. Counted, not timed: a script ends the same way on every machine and in the simulator. */

import { STEPS_MAX, TooLongInPlace } from '../kv/evaluation.ts';

/** All strings that a script makes, whether or not it keeps them. Tables are bounded by steps. */
const BYTES_MAX = 128 * 1024 * 1024;

/** What a script may use between two pauses. */
export interface Share {
  /** From here on it pauses at its next instruction, unless a library function has called it. */
  readonly pauseSteps: number;
  /** Beyond these it is given up, to be run elsewhere. */
  readonly steps: number;
  readonly bytes: number;
}

const ENDLESS = Number.POSITIVE_INFINITY;
export const WHOLE: Share = { pauseSteps: ENDLESS, steps: ENDLESS, bytes: ENDLESS };

export class OverBudget extends Error {}

export class Budget {
  #steps = 0;
  #bytes = 0;
  #share = WHOLE;
  /** Since the last pause; the steps include what commands have cost. */
  #shareSteps = 0;
  #shareBytes = 0;
  /** Why the script must end. It is thrown again at each step, so `pcall` does not help. */
  #end: unknown = null;

  get steps(): number {
    return this.#steps;
  }

  get isPauseDue(): boolean {
    return this.#shareSteps >= this.#share.pauseSteps || this.#shareBytes >= this.#share.bytes / 4;
  }

  /** Returns the steps since the last pause. */
  pause(): number {
    const steps = this.#shareSteps;
    this.#shareSteps = 0;
    this.#shareBytes = 0;
    return steps;
  }

  renew(share = WHOLE): void {
    this.pause();
    this.#steps = 0;
    this.#bytes = 0;
    this.#share = share;
    this.#end = null;
  }

  spend(steps: number): void {
    this.#steps += steps;
    if (this.#steps > STEPS_MAX)
      this.#end ??= new OverBudget(`the script takes more than ${STEPS_MAX} steps (max script steps)`);
    this.spendShare(steps);
  }

  /** For work that takes time, and does not count towards the limit. */
  spendShare(steps: number): void {
    this.#shareSteps += steps;
    if (this.#shareSteps > this.#share.steps) this.#end ??= new TooLongInPlace();
    if (this.#end !== null) throw this.#end;
  }

  allocate(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes > BYTES_MAX)
      this.#end ??= new OverBudget(
        `the script makes more than ${BYTES_MAX} bytes of strings (max script memory)`,
      );
    this.#shareBytes += bytes;
    if (this.#shareBytes > this.#share.bytes) this.#end ??= new TooLongInPlace();
    this.spend(1);
  }

  abort(why: unknown): never {
    this.#end ??= why;
    throw this.#end;
  }
}
