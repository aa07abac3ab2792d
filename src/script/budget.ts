/**
 * The step and memory budget of the running script. Steps are counted, not timed, so a script ends the same way on every
 * machine. A step is about 50 instructions of Lua 5.1 (`sandbox/machine.ts`), or as much work in a library.
 */

import { TooLongInPlace } from '../kv/evaluation/evaluation.ts';
import { DEFAULT_SCRIPT_LIMITS, overLimit, type ScriptLimits } from '../kv/transactions/script_limits.ts';

export type LuaLimits = Pick<ScriptLimits, 'stepsMax' | 'memoryBytesMax'>;

/** Steps that no setting raises, and the words of the refusal. */
export interface FixedSteps {
  readonly stepsMax: number;
  readonly where: string;
}

/** The strings that are copied out of the interpreter may take this part of its memory limit. */
const STRING_SHARE = 2 / 3;
/** A step of converting values keeps up to about this much JavaScript memory. */
const HELD_BYTES_PER_STEP = 64;
/** Copying this many bytes costs one step. */
export const BYTES_PER_STEP = 1024;
/** A script reports its steps at the first command after this many. */
const PAUSE_STEPS = 1024;

/** The work that a script may do between two pauses. A script that exceeds it is aborted and rerun on a thread. */
export interface Share {
  readonly steps: number;
  readonly bytes: number;
}

const ENDLESS = Number.POSITIVE_INFINITY;
export const WHOLE: Share = { steps: ENDLESS, bytes: ENDLESS };

export class OverBudget extends Error {}

export class Budget {
  #limits: LuaLimits = DEFAULT_SCRIPT_LIMITS;
  #fixed: FixedSteps | null = null;
  /** The lower of the two step limits. */
  #stepsMax = DEFAULT_SCRIPT_LIMITS.stepsMax;
  /** The step count that ends the script. During a transfer it may be below `#stepsMax`. */
  #lastStep = this.#stepsMax;
  #steps = 0;
  #bytes = 0;
  #share = WHOLE;
  /** Usage since the last pause. The steps include the cost of commands. */
  #shareSteps = 0;
  #shareBytes = 0;
  /** Why the script must end. It is thrown again at each step, so `pcall` does not help. */
  #end: unknown = null;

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

  renew(share = WHOLE, limits: LuaLimits = DEFAULT_SCRIPT_LIMITS, fixed: FixedSteps | null = null): void {
    this.pause();
    this.#limits = limits;
    this.#fixed = fixed;
    this.#stepsMax = Math.min(limits.stepsMax, fixed?.stepsMax ?? ENDLESS);
    this.#lastStep = this.#stepsMax;
    this.#steps = 0;
    this.#bytes = 0;
    this.#share = share;
    this.#end = null;
  }

  /**
   * Values begin to leave Lua: the arguments of a command or library, or the result. Their copies lie outside its memory, so
   * each transfer has a limit of its own.
   */
  beginTransfer(): void {
    this.#bytes = 0;
    this.#lastStep = Math.min(
      this.#stepsMax,
      this.#steps + this.#limits.memoryBytesMax / HELD_BYTES_PER_STEP,
    );
  }

  endTransfer(): void {
    this.#lastStep = this.#stepsMax;
  }

  get memoryBytesMax(): number {
    return this.#limits.memoryBytesMax;
  }

  outOfMemory(): OverBudget {
    return new OverBudget(
      overLimit('memoryBytesMax', `the script needs more than ${this.memoryBytesMax} bytes`),
    );
  }

  #outOfSteps(): OverBudget {
    const what = `the script takes more than ${this.#stepsMax} steps`;
    const isFixed = this.#stepsMax === this.#fixed?.stepsMax;
    return new OverBudget(
      isFixed ? `${what} ${this.#fixed?.where} (max script steps)` : overLimit('stepsMax', what),
    );
  }

  spend(steps: number): void {
    this.#steps += steps;
    if (this.#steps > this.#lastStep)
      this.#end ??= this.#steps > this.#stepsMax ? this.#outOfSteps() : this.outOfMemory();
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
    if (this.#bytes > STRING_SHARE * this.#limits.memoryBytesMax) this.#end ??= this.outOfMemory();
    this.#shareBytes += bytes;
    if (this.#shareBytes > this.#share.bytes) this.#end ??= new TooLongInPlace();
    this.spend(1 + bytes / BYTES_PER_STEP);
  }

  abort(why: unknown): never {
    this.#end ??= why;
    throw this.#end;
  }
}
