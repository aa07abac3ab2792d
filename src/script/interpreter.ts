/**
 * Runs the script of an evaluation. Most scripts are short, and run in place: a thread would cost them more than they take. One that
 * uses up its share of the turn is given up there, and its evaluation begins again with `lua_runner.ts`.
 */
import { maybe } from '../base/rare.ts';
import { type Interpreter, type ScriptStore, TooLongInPlace } from '../kv/evaluation.ts';
import { finish, type Work } from '../kv/work.ts';
import type { Share } from './budget.ts';
import { type LuaEnding, type LuaJob, loadLua, runLua } from './lua.ts';
import { type LuaRunner, SAME_THREAD } from './lua_runner.ts';
import { ScriptCalls, type ScriptSetting } from './script_calls.ts';
import { textOf } from './values.ts';

export interface InterpreterOptions extends ScriptSetting {
  readonly runner?: LuaRunner | undefined;
  /** For `math.random`; below 2^32. */
  readonly drawSeed: () => number;
}

/** Compiling this much takes a few milliseconds. */
export const IN_PLACE_SOURCE_BYTES = 8 * 1024;
/** Some 130 calls of `redis.call`. Its commands may cost as many steps again. */
const IN_PLACE: Share = { steps: 10_000, bytes: 4 * 1024 * 1024 };
/** Steps do not show a slow disk, or code that has not been optimized yet. */
const IN_PLACE_MS = 25;
/** Copying a word of KEYS or ARGV counts as this many bytes more. */
const WORD_BYTES = 1024;
const READ_ONLY = /^#!lua\b.*no-writes/;

export function luaInterpreter(options: InterpreterOptions): Interpreter {
  const { runner = SAME_THREAD, drawSeed } = options;
  let isLoaded = false;
  return function* interpret(script, store, place) {
    const { source, keys, args } = script;
    const job: LuaJob = { action: 'run', source, keys, args, seed: drawSeed() };
    const mode = source[0] === 0x23 && READ_ONLY.test(textOf(source)) ? 'read' : script.mode;
    const calls = new ScriptCalls({ ...script, mode }, store, options, job.seed);
    let ending: LuaEnding;
    if (place === 'thread') ending = yield* runner.run(job, (words) => calls.call(words));
    else {
      if (!fitsInPlace(job) || maybe('slow-script')) throw new TooLongInPlace();
      if (!isLoaded) yield* loadLua();
      isLoaded = true;
      ending = yield* runInPlace(job, calls, store);
    }
    store.spend(ending.steps + source.length / 8);
    return { end: ending.end, result: calls.cursors.attachTo(ending.result) };
  };
}

function fitsInPlace({ source, keys, args }: LuaJob): boolean {
  let bytes = (keys.length + args.length) * WORD_BYTES;
  for (const words of [keys, args]) for (const word of words) bytes += word.length;
  return source.length <= IN_PLACE_SOURCE_BYTES && bytes <= IN_PLACE.bytes;
}

/** @throws TooLongInPlace */
function* runInPlace(job: LuaJob, calls: ScriptCalls, { clock }: ScriptStore): Work<LuaEnding> {
  const untilMs = clock.monotonicMs() + IN_PLACE_MS;
  let commandSteps = 0;
  const onCost = (steps: number): void => {
    commandSteps += steps;
    if (commandSteps > IN_PLACE.steps || clock.monotonicMs() > untilMs) throw new TooLongInPlace();
  };
  const ending = runLua(job, (words) => finish(calls.call(words), onCost), IN_PLACE);
  yield ending.steps + commandSteps;
  return ending;
}
