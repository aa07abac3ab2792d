/**
 * Compiles the scripts of SCRIPT LOAD, and runs the libraries of FUNCTION LOAD, in order of arrival: a few short ones per event loop turn, long ones on the Lua
 * thread.
 */

import { toError } from '../../../base/errors.ts';
import { Queue } from '../../../base/queue.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import { TooLongInPlace } from '../../../kv/evaluation/evaluation.ts';
import { defectResult } from '../../../kv/requests/defect.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Work } from '../../../kv/work.ts';
import { errorReply, type Reply } from '../../../protocol/reply.ts';
import { IN_PLACE } from '../../../script/interpreter.ts';
import { type LuaEnding, type LuaJob, loadLua, runLua, runLuaInSlices } from '../../../script/lua.ts';
import { type LuaRunner, SAME_THREAD } from '../../../script/lua_runner.ts';

export interface ScriptChecksOptions {
  readonly clock: Clock;
  readonly runner?: LuaRunner | undefined;
  readonly onFailure: (error: Error) => void;
}

/** Compiling this much takes a few milliseconds. */
const SHORT_SOURCE_BYTES = 8 * 1024;
/** How many bytes of script source are compiled per event-loop turn. Each script also counts as `OVERHEAD_BYTES`. */
const TURN_BYTES = 2 * SHORT_SOURCE_BYTES;
const OVERHEAD_BYTES = 128;
const WAIT_MS = 1;
const EVALUATING = { stepsMax: 1_000_000, memoryBytesMax: 32 * 1024 * 1024 };

export class ScriptChecks {
  readonly #options: ScriptChecksOptions;
  readonly #waiting = new Queue<Work<void>>();
  #timer: Timer | null = null;
  #turnBytes = 0;
  #isLoaded = false;

  constructor(options: ScriptChecksOptions) {
    this.#options = options;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Calls `done` later with the compile error, or with null. */
  check(source: Uint8Array, done: (error: Result | null) => void): void {
    this.#add(jobOf(source), (ending) => done(errorOf(ending)));
  }

  /** Calls `done` later with what a short script returns, or with its error. It can execute no command. */
  evaluate(source: Uint8Array, done: (result: Result) => void): void {
    this.#add({ ...jobOf(source), action: 'run', limits: EVALUATING }, ({ result }) => done(result));
  }

  #add(job: LuaJob, done: (ending: LuaEnding) => void): void {
    this.#waiting.push(this.#run(job, done));
    if (this.#waiting.size === 1) this.#options.clock.later(this.#proceed);
  }

  /** For transactions, which cannot wait. A script over this turn's budget is not checked, and fails only when it runs. */
  checkAtOnce(source: Uint8Array): Result | null {
    if (source.length > SHORT_SOURCE_BYTES || !this.#takeShare(source)) return null;
    return errorOf(runLua(jobOf(source), refuse));
  }

  *#run(job: LuaJob, done: (ending: LuaEnding) => void): Work<void> {
    const { runner = SAME_THREAD } = this.#options;
    let ending: LuaEnding | null;
    try {
      ending = job.source.length > SHORT_SOURCE_BYTES ? null : yield* this.#runInPlace(job);
      ending ??= yield* runner.run(job, refuseInSlices);
    } catch (error) {
      ending = { end: 'failed', steps: 0, result: defectResult(error, 'script') };
    }
    done(ending);
  }

  /** Returns null if the source needs the thread. */
  *#runInPlace(job: LuaJob): Work<LuaEnding | null> {
    if (!this.#isLoaded) yield* loadLua();
    this.#isLoaded = true;
    while (!this.#takeShare(job.source)) yield 'wait';
    try {
      return yield* runLuaInSlices(job, {
        share: IN_PLACE,
        call: refuseInSlices,
        callAtOnce: refuse,
      });
    } catch (error) {
      if (error instanceof TooLongInPlace) return null;
      throw error;
    }
  }

  /** Returns false if this turn's budget is used up. */
  #takeShare(source: Uint8Array): boolean {
    if (this.#turnBytes >= TURN_BYTES) return false;
    if (this.#turnBytes === 0) this.#options.clock.later(this.#renewShare);
    this.#turnBytes += source.length + OVERHEAD_BYTES;
    return true;
  }

  readonly #renewShare = (): void => {
    this.#turnBytes = 0;
  };

  readonly #proceed = (): void => {
    const { clock, onFailure } = this.#options;
    try {
      for (let work = this.#waiting.first; work !== null; work = this.#waiting.first) {
        const next = work.next();
        if (next.done === true) this.#waiting.shift();
        else if (next.value === 'wait') {
          this.#timer = clock.after(WAIT_MS, this.#proceed);
          return;
        }
      }
    } catch (error) {
      onFailure(toError(error));
    }
  };
}

function jobOf(source: Uint8Array): LuaJob {
  return { action: 'compile', source, keys: [], args: [], seed: 0 };
}

function errorOf({ end, result }: LuaEnding): Result | null {
  return end === 'failed' ? result : null;
}

function refuse(): Reply {
  return errorReply('a library cannot execute commands while it is loaded');
}

function* refuseInSlices(): Work<Reply> {
  yield 1;
  return refuse();
}
