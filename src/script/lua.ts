/**
 * Runs a script's source and turns its outcome into a result. Commands are only words and replies here.
 *
 * Scripts run in Lua 5.1, as in Redis (`sandbox`). Each thread loads the interpreter for its first script.
 */

import { fractions } from '../base/fractions.ts';
import { type ScriptEnding, TooLongInPlace, withAllCost } from '../kv/evaluation/evaluation.ts';
import { answerBytes } from '../kv/operations/request_batch.ts';
import { answerTooLong, OK } from '../kv/requests/answers.ts';
import { ANSWER_BYTES_MAX } from '../kv/requests/request.ts';
import { errorResult, type Result } from '../kv/requests/result.ts';
import { isWork } from '../kv/slices.ts';
import { finish, type Work } from '../kv/work.ts';
import type { Reply } from '../protocol/reply.ts';
import { type Budget, type FixedSteps, type LuaLimits, OverBudget, type Share } from './budget.ts';
import { resultInSlices, resultOfValue, tagged } from './conversion.ts';
import { libraryOfScript } from './library_source.ts';
import type { Call, Purpose, ReplyOrWork, RunningScript } from './running_script.ts';
import { readBinary } from './sandbox/machine.ts';
import { cachedSource, Sandbox } from './sandbox/sandbox.ts';
import { LuaError, textOf } from './values.ts';

export interface LuaJob {
  /** `compile` only checks that the source is valid. */
  readonly action: 'run' | 'compile';
  readonly source: Uint8Array;
  readonly keys: readonly Uint8Array[];
  readonly args: readonly Uint8Array[];
  /** Seeds `math.random`. */
  readonly seed: number;
  readonly limits?: LuaLimits | undefined;
}

export interface LuaEnding extends ScriptEnding {
  /** Execution steps only, without those of compiling. */
  readonly steps: number;
}

/** How a script on the event loop executes commands, and how much it may do between two pauses. */
export interface Slicing {
  readonly share: Share;
  readonly call: Call<ReplyOrWork>;
  /** For commands where Lua cannot pause. It reports their cost to `onCost`. */
  callAtOnce(words: readonly Uint8Array[], purpose: Purpose, onCost: (steps: number) => void): Reply;
}

const ERROR_CHARACTERS_MAX = 4096;
/** SCRIPT KILL cannot end the compiling for SCRIPT LOAD, so it must stay short. */
const COMPILING_STEPS: FixedSteps = { stepsMax: 3_000_000, where: 'to compile' };
const RECENT_SOURCES = 8;
/** Comparing a source of up to this length again costs less than remembering its array. */
const COMPARED_SOURCE_BYTES = 2048;
const SHEBANG = /^#!lua\b.*/;
const NO_WEB_ASSEMBLY =
  'scripts need WebAssembly, which this node cannot run: start Node without --jitless, and without a limit on its address space (ulimit -v)';

/** The sandbox for the next script. A paused script keeps its own, so another one may be needed meanwhile. */
let idle: Sandbox | null = null;
let droppedBytes = 0;
/** Cached, because V8 runs several full collections before it refuses a WebAssembly memory. */
let webAssembly: 'untried' | 'works' | 'lacking' = 'WebAssembly' in globalThis ? 'untried' : 'lacking';
/** The latest sources, newest first, each with the arrays that are known to hold it. */
const recentSources: {
  readonly bytes: Uint8Array;
  readonly text: string;
  readonly holders: WeakSet<Uint8Array>;
}[] = [];

/** Loads Lua in two turns of some tens of milliseconds each. It yields twice even if already loaded. */
export function* loadLua(): Work<void> {
  for (const load of [readBinary, () => (idle ??= newSandbox())]) {
    try {
      load();
    } catch {
      // The script that follows tries again, and reports the failure.
    }
    yield 'wait';
  }
}

/** @throws LuaError if this process cannot run WebAssembly. */
function newSandbox(): Sandbox {
  if (webAssembly !== 'lacking') {
    try {
      const sandbox = new Sandbox();
      webAssembly = 'works';
      return sandbox;
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      // If an earlier sandbox had room, the collector may free its address space.
      if (webAssembly === 'untried') webAssembly = 'lacking';
    }
  }
  throw new LuaError(NO_WEB_ASSEMBLY);
}

/** The memory of the last sandbox that was dropped. It stays in use until a garbage collection. */
export function lastDroppedBytes(): number {
  return droppedBytes;
}

/** Runs a script to its end. Errors thrown by `call` propagate. */
export function runLua(job: LuaJob, call: Call<Reply>): LuaEnding {
  const started = new Attempt(job, call, null).start();
  return isWork(started) ? finish(started) : started;
}

/**
 * Runs a script, pausing at its commands. Their errors propagate. Work that it returns has begun, so the caller must take its
 * first step at once.
 * @throws TooLongInPlace if the script cannot pause in time.
 */
export function startLua(job: LuaJob, slicing: Slicing): LuaEnding | Work<LuaEnding> {
  return new Attempt(job, slicing.callAtOnce, slicing).start();
}

/** Like `startLua`, as work that yields all of its cost. */
export function runLuaInSlices(job: LuaJob, slicing: Slicing): Work<LuaEnding> {
  return withAllCost(() => startLua(job, slicing));
}

/** One run of one job. */
class Attempt {
  readonly #job: LuaJob;
  readonly #callAtOnce: Slicing['callAtOnce'];
  readonly #slicing: Slicing | null;
  #sandbox: Sandbox | null = null;
  /** Null until the script is compiled. */
  #script: RunningScript | null = null;
  /** Whether a command has begun and not returned. An error then, such as corruption, is not the script's fault. */
  #isInCommand = false;

  constructor(job: LuaJob, callAtOnce: Slicing['callAtOnce'], slicing: Slicing | null) {
    this.#job = job;
    this.#callAtOnce = callAtOnce;
    this.#slicing = slicing;
  }

  start(): LuaEnding | Work<LuaEnding> {
    const slicing = this.#slicing;
    try {
      const sandbox = idle ?? newSandbox();
      idle = null;
      this.#sandbox = sandbox;
      sandbox.budget.renew(slicing?.share, this.#job.limits, COMPILING_STEPS);
      const source = sourceText(this.#job.source);
      const compiled = sandbox.compile(source);
      if (typeof compiled === 'string') throw new LuaError(compileError(source, compiled, this.#job));
      if (this.#job.action === 'compile') return this.#end('returned', OK);
      const script = this.#begin(sandbox.budget);
      const call = slicing && ((words: readonly Uint8Array[]) => this.#callInSlices(slicing, words));
      if (sandbox.start(compiled, script, call) === 'unfinished') return this.#finish(sandbox, script);
      return this.#onResult(resultOfValue(sandbox.takeResult(), script.protocol));
    } catch (error) {
      return this.#onError(error);
    }
  }

  *#finish(sandbox: Sandbox, script: RunningScript): Work<LuaEnding> {
    try {
      const value = yield* sandbox.finish(script);
      const { protocol } = script;
      return this.#onResult(
        value instanceof Map ? yield* resultInSlices(value, protocol) : resultOfValue(value, protocol),
      );
    } catch (error) {
      return this.#onError(error);
    } finally {
      this.#release();
    }
  }

  #onResult(result: Result): LuaEnding {
    return answerBytes(result) > ANSWER_BYTES_MAX
      ? this.#end('failed', answerTooLong())
      : this.#end('returned', result);
  }

  #onError(error: unknown): LuaEnding {
    const isOwn = !(error instanceof TooLongInPlace) && (!this.#isInCommand || isStackOverflow(error));
    const failure = isOwn ? failureOf(error) : null;
    if (failure !== null) return this.#end('failed', failure);
    this.#release();
    throw error;
  }

  #end(end: LuaEnding['end'], result: Result): LuaEnding {
    const steps = this.#script?.budget.steps ?? 0;
    // A script on a thread costs the event loop nothing.
    const cost = this.#slicing === null ? 0 : this.#sandbox?.budget.pause();
    this.#release();
    return { end, result, steps, cost };
  }

  #release(): void {
    const sandbox = this.#sandbox;
    if (sandbox === null) return;
    this.#sandbox = null;
    sandbox.end();
    if (sandbox.hasGrown) droppedBytes = sandbox.memoryBytes;
    else idle = sandbox;
  }

  #begin(budget: Budget): RunningScript {
    const { keys, args, seed, limits } = this.#job;
    const call: Call<Reply> = (words, purpose) => {
      this.#isInCommand = true;
      const reply = this.#callAtOnce(words, purpose, (steps) => budget.spendShare(steps));
      this.#isInCommand = false;
      return reply;
    };
    budget.renew(this.#slicing?.share, limits);
    this.#script = { keys, args, budget, call, random: fractions(seed), protocol: 2, jsonSettings: null };
    return this.#script;
  }

  #callInSlices(slicing: Slicing, words: readonly Uint8Array[]): ReplyOrWork {
    this.#isInCommand = true;
    const started = slicing.call(words, 'run');
    if (isWork(started)) return this.#finishCommand(started);
    this.#isInCommand = false;
    return started;
  }

  *#finishCommand(work: Work<Reply>): Work<Reply> {
    const reply = yield* work;
    this.#isInCommand = false;
    return reply;
  }
}

/** An application sends a few scripts again and again. The same string keeps its hash for the cache. */
function sourceText(source: Uint8Array): string {
  for (const { bytes, text, holders } of recentSources) {
    if (bytes.length !== source.length) continue;
    if (holders.has(source)) return text;
    if (Buffer.compare(source, bytes) !== 0) continue;
    if (source.length > COMPARED_SOURCE_BYTES) holders.add(source);
    return text;
  }
  const text = cachedSource(textOf(source).replace(SHEBANG, ''));
  recentSources.unshift({ bytes: new Uint8Array(source), text, holders: new WeakSet() });
  if (recentSources.length > RECENT_SOURCES) recentSources.pop();
  return text;
}

/** A library that fails at a call was stored without this check, so the caller must learn which one it is. */
function compileError(source: string, message: string, { args }: LuaJob): string {
  const library = libraryOfScript(source);
  if (library === null) return `Error compiling script (new function): ${message}`;
  const error = `Error compiling function: ${message}`;
  return args.length === 0
    ? error
    : `${error}. The library '${library}' is not valid Lua 5.1: correct it, and load it with FUNCTION LOAD REPLACE`;
}

/** Null for a defect of the interpreter, which the caller contains and reports. */
function failureOf(error: unknown): Result | null {
  if (error instanceof LuaError) {
    const { value } = error;
    const text = value instanceof Map ? value.get('err') : `ERR ${String(value)}`;
    return resultOfValue(
      tagged(
        'err',
        typeof text === 'string' ? text.slice(0, ERROR_CHARACTERS_MAX) : 'ERR the script has failed',
      ),
    );
  }
  if (error instanceof OverBudget) return errorResult('invalid', error.message);
  if (isStackOverflow(error)) return errorResult('invalid', 'stack overflow in the script');
  return null;
}

/** Lua 5.1 does not limit the recursion of a pattern match, so the thread's stack does. */
function isStackOverflow(error: unknown): boolean {
  return error instanceof RangeError && error.message.includes('call stack');
}
