/**
 * The step and memory budget of the running script. Steps are counted, not timed, so a script ends the same way on every
 * machine. A step is about 50 instructions of Lua 5.1 (`lua51/machine.ts`), or as much work in a library.
 */

import { STEPS_MAX, TooLongInPlace } from '../kv/evaluation.ts';

/**
 * Limit on the total size of the strings that are copied out of the interpreter: arguments of commands and libraries, and the
 * result. The deprecated interpreter has no other memory limit, so there every new string counts too.
 */
const BYTES_MAX = 128 * 1024 * 1024;
/** Copying this many bytes costs one step. */
export const BYTES_PER_STEP = 1024;
/** A script reports its steps at the first command after this many. */
const PAUSE_STEPS = 256;

/** The work that a script may do between two pauses. A script that exceeds it is aborted and rerun on a thread. */
export interface Share {
  readonly steps: number;
  readonly bytes: number;
}

const ENDLESS = Number.POSITIVE_INFINITY;
export const WHOLE: Share = { steps: ENDLESS, bytes: ENDLESS };

export class OverBudget extends Error {}

export class Budget {
  readonly #stepsMax: number;
  #steps = 0;
  #bytes = 0;
  #share = WHOLE;
  /** Usage since the last pause. The steps include the cost of commands. */
  #shareSteps = 0;
  #shareBytes = 0;
  /** Why the script must end. It is thrown again at each step, so `pcall` does not help. */
  #end: unknown = null;

  constructor(stepsMax = STEPS_MAX) {
    this.#stepsMax = stepsMax;
  }

  get steps(): number {
    return this.#steps;
  }

  get isPauseDue(): boolean {
    return this.#shareSteps >= PAUSE_STEPS;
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
    if (this.#steps > this.#stepsMax)
      this.#end ??= new OverBudget(`the script takes more than ${this.#stepsMax} steps (max script steps)`);
    this.spendShare(steps);
  }

  /** Counts steps against the limit between two pauses, but not against the script's total limit. */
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
    this.spend(1 + bytes / BYTES_PER_STEP);
  }

  abort(why: unknown): never {
    this.#end ??= why;
    throw this.#end;
  }
}
