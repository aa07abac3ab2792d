/** What the running script may still spend. Counted, not timed: a script ends the same way on every machine and in the simulator. */

import { STEPS_MAX, TooLongInPlace } from '../kv/evaluation.ts';

/** All strings that a script makes, whether or not it keeps them. Tables are bounded by steps. */
const BYTES_MAX = 128 * 1024 * 1024;

/** A script that needs more than this is not failed, but run again elsewhere. */
export interface Share {
  readonly steps: number;
  readonly bytes: number;
}

export const WHOLE: Share = { steps: Number.POSITIVE_INFINITY, bytes: Number.POSITIVE_INFINITY };

export class OverBudget extends Error {}

export class Budget {
  #steps = 0;
  #bytes = 0;
  #share = WHOLE;
  /** Why the script must end. It is thrown again at each step, so `pcall` does not help. */
  #end: unknown = null;

  get steps(): number {
    return this.#steps;
  }

  renew(share = WHOLE): void {
    this.#steps = 0;
    this.#bytes = 0;
    this.#share = share;
    this.#end = null;
  }

  spend(steps: number): void {
    this.#steps += steps;
    if (this.#steps > STEPS_MAX)
      this.#end ??= new OverBudget(`the script takes more than ${STEPS_MAX} steps (max script steps)`);
    if (this.#steps > this.#share.steps) this.#end ??= new TooLongInPlace();
    if (this.#end !== null) throw this.#end;
  }

  allocate(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes > BYTES_MAX)
      this.#end ??= new OverBudget(
        `the script makes more than ${BYTES_MAX} bytes of strings (max script memory)`,
      );
    if (this.#bytes > this.#share.bytes) this.#end ??= new TooLongInPlace();
    this.spend(1);
  }

  abort(why: unknown): never {
    this.#end ??= why;
    throw this.#end;
  }
}
