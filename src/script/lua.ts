/**
 * Lua with the libraries that Redis gives to scripts. Commands are only words and replies here.
 *
 * Each thread has one sandbox, loaded for its first script. It holds one script at a time: a paused script is aborted if
 * another one runs or compiles meanwhile.
 */

import { createHash } from 'node:crypto';
import { assert } from '../base/assert.ts';
import { toError } from '../base/errors.ts';
import { fractions } from '../base/fractions.ts';
import { answerTooLong } from '../kv/answers.ts';
import { type ScriptEnding, TooLongInPlace } from '../kv/evaluation.ts';
import { ANSWER_BYTES_MAX } from '../kv/request.ts';
import { errorResult, type Result } from '../kv/result.ts';
import { answerBytes } from '../kv/run.ts';
import { finish, type Work } from '../kv/work.ts';
import type { Reply } from '../protocol/reply.ts';
import { BIT } from './bit.ts';
import { Budget, OverBudget, type Share } from './budget.ts';
import { cjsonLibrary } from './cjson.ts';
import { resultOfValue, tagged, valueOfReply } from './conversion.ts';
import { type Fengari, loadFengari } from './fengari.ts';
import { format } from './format.ts';
import { Sandbox } from './sandbox.ts';
import { bytesOf, type Library, LuaError, listOf, numberIn, stringIn, textOf, type Value } from './values.ts';

export interface LuaJob {
  /** `compile` only checks that the source is valid. */
  readonly action: 'run' | 'compile';
  readonly source: Uint8Array;
  readonly keys: readonly Uint8Array[];
  readonly args: readonly Uint8Array[];
  /** Seeds `math.random`. */
  readonly seed: number;
}

export interface LuaEnding extends ScriptEnding {
  /** Execution steps only. Compilation is excluded, so the count does not depend on the cache. */
  readonly steps: number;
}

type Call = (words: readonly Uint8Array[]) => Reply;

interface Running {
  readonly call: Call;
  /** The generator behind `math.random`. `math.randomseed` replaces it. */
  random: () => number;
  /** An error thrown by `call`, such as corruption. It is not the script's fault. */
  callError: unknown;
}

const CALL_STEPS = 40;
const ARGUMENT_STEPS = 10;
const WORD_BYTES_MAX = 256 * 1024;
const WORD_BYTES_PER_STEP = 16;
const ERROR_CHARACTERS_MAX = 4096;
const SHEBANG = /^#!lua\b.*/;
const INEXACT_CURSOR = 'ERR the cursor is too large for a number of Lua: pass it as a string';

const budget = new Budget();
let fengari: Fengari | null = null;
let sandbox: Sandbox | null = null;
/** The script that owns the sandbox. */
let running: Running | null = null;

/** The name of a script for EVALSHA. */
export function digestOf(source: Uint8Array): string {
  return createHash('sha1').update(source).digest('hex');
}

/** Loads the interpreter in two turns of some tens of milliseconds each. It yields twice even if already loaded. */
export function* loadLua(): Work<void> {
  fengari ??= loadFengari(budget);
  yield 'wait';
  if (sandbox === null) enter();
  yield 'wait';
}

/** Runs a script to its end. Errors thrown by `call` propagate. */
export function runLua(job: LuaJob, call: Call): LuaEnding {
  return finish(runJob(job, call, null));
}

/**
 * Runs a script, pausing each time it has used the steps that `share` allows. `call` reports each command's cost to
 * `onCost`; its errors propagate.
 * @throws TooLongInPlace if the script cannot pause in time.
 */
export function* runLuaInSlices(
  job: LuaJob,
  call: (words: readonly Uint8Array[], onCost: (steps: number) => void) => Reply,
  share: Share,
): Work<LuaEnding> {
  const ending = yield* runJob(job, (words) => call(words, spendShare), share);
  yield budget.pause();
  return ending;
}

function spendShare(steps: number): void {
  budget.spendShare(steps);
}

function* runJob(job: LuaJob, call: Call, share: Share | null): Work<LuaEnding> {
  const script: Running = { call, random: fractions(job.seed), callError: null };
  let hasBegun = false;
  running = script;
  try {
    const entered = enter();
    const compiled = entered.compile(textOf(job.source).replace(SHEBANG, ''));
    if (job.action === 'compile') return { end: 'returned', result: { type: 'ok' }, steps: 0 };
    budget.renew(share ?? undefined);
    hasBegun = true;
    const [keys, args] = [job.keys, job.args].map((words) => listOf(words.map(textOf)));
    const result = resultOfValue(
      share === null
        ? entered.run(compiled, keys, args)
        : yield* whileOwningSandbox(script, entered.runInSlices(compiled, keys, args)),
    );
    return answerBytes(result) > ANSWER_BYTES_MAX
      ? { end: 'failed', result: answerTooLong(), steps: budget.steps }
      : { end: 'returned', result, steps: budget.steps };
  } catch (error) {
    if (error instanceof TooLongInPlace) throw error;
    const result = failureOf(error);
    if (error === script.callError) throw error;
    return { end: 'failed', result, steps: hasBegun ? budget.steps : 0 };
  } finally {
    if (running === script) running = null;
  }
}

/** @throws TooLongInPlace when the script has lost the sandbox during a pause. */
function* whileOwningSandbox(script: Running, work: Work<Value>): Work<Value> {
  while (running === script) {
    const next = work.next();
    if (next.done === true) return next.value;
    yield next.value;
  }
  throw new TooLongInPlace();
}

/** Returns the sandbox and resets the budget. */
function enter(): Sandbox {
  budget.renew();
  fengari ??= loadFengari(budget);
  sandbox ??= new Sandbox(fengari, budget, {
    redis: REDIS,
    cjson: cjsonLibrary(budget),
    bit: BIT,
    host: HOST,
  });
  // Building the sandbox is not charged to the script that happens to come first.
  budget.renew();
  return sandbox;
}

/**
 * An interpreter bug fails only the script. If it crashed the node, a retrying client would crash one leader after another.
 */
function failureOf(error: unknown): Result {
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
  // The interpreter was interrupted at an arbitrary point, so discard it.
  sandbox = null;
  if (error instanceof OverBudget) return errorResult('invalid', error.message);
  return errorResult('internal', `the interpreter has failed: ${toError(error).message}`);
}

function current(): Running {
  assert(running !== null, 'libraries are called by a running script');
  return running;
}

function protectedCall(...words: Value[]): Value {
  budget.spend(CALL_STEPS);
  // Charge each argument by its length, up to a cap. Longer arguments are values, which are only copied.
  for (const word of words)
    budget.spend(ARGUMENT_STEPS + Math.min(String(word).length, WORD_BYTES_MAX) / WORD_BYTES_PER_STEP);
  if (words.length === 0 || words.some((word) => typeof word !== 'string' && typeof word !== 'number'))
    return tagged('err', 'ERR Lua redis lib command arguments must be strings or integers');
  // A cursor this large has lost digits, and would point to the wrong key.
  if (typeof words[1] === 'number' && words[1] > Number.MAX_SAFE_INTEGER && /^scan$/i.test(String(words[0])))
    return tagged('err', INEXACT_CURSOR);
  const script = current();
  const bytes = words.map((word) => bytesOf(Number.isFinite(word) ? String(word) : stringIn(word)));
  try {
    return valueOfReply(script.call(bytes));
  } catch (error) {
    script.callError = error;
    throw error;
  }
}

const REDIS: Library = {
  pcall: protectedCall,
  call: (...words) => {
    const value = protectedCall(...words);
    if (value instanceof Map && value.has('err')) throw new LuaError(value);
    return value;
  },
  // A single word would be mistaken for an error code, so it gets `ERR`.
  error_reply: (text) =>
    tagged(
      'err',
      stringIn(text)
        .replace(/^-/, '')
        .replace(/^[^ ]*$/, 'ERR $&'),
    ),
  status_reply: (text) => tagged('ok', stringIn(text)),
  sha1hex: (text) => {
    budget.spend(CALL_STEPS);
    return digestOf(bytesOf(stringIn(text)));
  },
  setresp: (version) => {
    if (version !== 2) throw new LuaError('scripts see the types of RESP2 only');
    return null;
  },
  // No-ops: effects are always replicated, and clients may not write to the node's log.
  replicate_commands: () => true,
  log: () => null,
  LOG_DEBUG: 0,
  LOG_VERBOSE: 1,
  LOG_NOTICE: 2,
  LOG_WARNING: 3,
};

/** Parts of the standard library that the sandbox replaces. */
const HOST: Library = {
  format: (template, ...values) => {
    for (const value of [template, ...values])
      budget.spend(ARGUMENT_STEPS + (typeof value === 'string' ? value.length / 4 : 0));
    return format(stringIn(template), values);
  },
  random: (...bounds) => {
    if (bounds.length === 0) return current().random();
    const [low, high] = (bounds.length === 1 ? [1, ...bounds] : bounds).map(numberIn).map(Math.trunc);
    if (low > high) throw new LuaError("bad argument to 'random' (interval is empty)");
    return low + Math.floor(current().random() * (high - low + 1));
  },
  min: (first, ...others) => Math.min(numberIn(first), ...others.map(numberIn)),
  max: (first, ...others) => Math.max(numberIn(first), ...others.map(numberIn)),
  log10: (value) => Math.log10(numberIn(value)),
  randomseed: (seed) => {
    current().random = fractions(numberIn(seed));
    return null;
  },
  parse: (value, base) => {
    const radix = numberIn(base);
    const text = stringIn(value)
      .trim()
      .replace(radix === 16 ? /^0x/i : /^/, '');
    budget.spend(text.length);
    const isNumber = text !== '' && [...text].every((digit) => Number.parseInt(digit, radix) >= 0);
    return isNumber ? Number.parseInt(text, radix) : null;
  },
};
