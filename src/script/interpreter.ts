/**
 * Runs a script. It starts on the main thread ("in place"), in slices, because a worker thread triples the cost of
 * `redis.call`. It pauses at its commands, and after a long reply also between them, but never inside `pcall`, a metamethod or
 * a callback. A script that exceeds its share between two pauses is aborted, and restarts through `lua_runner.ts`.
 */

import { maybe } from '../base/rare.ts';
import {
  type Interpreter,
  type ScriptStore,
  TooLongInPlace,
  whenEnded,
} from '../kv/evaluation/evaluation.ts';
import { isWork } from '../kv/slices.ts';
import { cancel, finish, type Work } from '../kv/work.ts';
import type { Reply } from '../protocol/reply.ts';
import type { Share } from './budget.ts';
import { type LuaEnding, type LuaJob, loadLua, runLuaInSlices, type Slicing, startLua } from './lua.ts';
import { type LuaRunner, SAME_THREAD } from './lua_runner.ts';
import type { Call, ReplyOrWork } from './running_script.ts';
import { ScriptCalls, type ScriptEnvironment } from './script_calls.ts';
import { textOf } from './values.ts';

export interface InterpreterOptions extends ScriptEnvironment {
  readonly runner?: LuaRunner | undefined;
  /** For `math.random`; below 2^32. */
  readonly drawSeed: () => number;
}

/** The longest script that runs on the main thread. BullMQ's have up to 40 KiB. Compiling is cached, and limited by `IN_PLACE`. */
export const IN_PLACE_SOURCE_BYTES = 64 * 1024;
/** Some 10 to 30 ms of work. */
export const IN_PLACE: Share = { steps: 30_000, bytes: 8 * 1024 * 1024 };
/** A command that yields more often than this is also timed, because step counts ignore the size of scanned values. */
const UNTIMED_PARTS = 3;
const COMMAND_MS = 25;
/** The overhead, in bytes, charged for copying each element of KEYS or ARGV. */
const WORD_BYTES = 512;
const READ_ONLY = /^#!lua\b.*no-writes/;

export function luaInterpreter(options: InterpreterOptions): Interpreter {
  const { runner = SAME_THREAD, drawSeed } = options;
  let isLoaded = false;
  function* loadAndRun(job: LuaJob, slicing: Slicing): Work<LuaEnding> {
    yield* loadLua();
    isLoaded = true;
    return yield* runLuaInSlices(job, slicing);
  }
  return function interpret(script, store, place) {
    const { source, keys, args } = script;
    const job: LuaJob = { action: 'run', source, keys, args, seed: drawSeed(), limits: store.limits };
    const mode = source[0] === 0x23 && READ_ONLY.test(textOf(source)) ? 'read' : script.mode;
    const calls = new ScriptCalls(
      mode === script.mode ? script : { ...script, mode },
      store,
      options,
      job.seed,
    );
    const call: Call<ReplyOrWork> = (words, purpose) => calls.call(words, purpose);
    let started: LuaEnding | Work<LuaEnding>;
    if (place === 'thread') started = runner.run(job, inSlices(call));
    else {
      if (!fitsInPlace(job) || maybe('slow-script')) throw new TooLongInPlace();
      const slicing: Slicing = {
        share: IN_PLACE,
        call,
        callAtOnce: (words, purpose, onCost) => callInPlace(call(words, purpose), store, onCost),
      };
      started = isLoaded ? startLua(job, slicing) : loadAndRun(job, slicing);
    }
    return whenEnded(started, ({ end, result, steps, cost }) => {
      store.spend(steps + source.length / 8);
      return { end, result: calls.cursors.attachTo(result), cost };
    });
  };
}

function fitsInPlace({ source, keys, args }: LuaJob): boolean {
  let bytes = (keys.length + args.length) * WORD_BYTES;
  for (const key of keys) bytes += key.length;
  for (const arg of args) bytes += arg.length;
  return source.length <= IN_PLACE_SOURCE_BYTES && bytes <= IN_PLACE.bytes;
}

function inSlices(call: Call<ReplyOrWork>): Call<Work<Reply>> {
  return function* (words, purpose) {
    const started = call(words, purpose);
    return isWork(started) ? yield* started : started;
  };
}

/** @throws TooLongInPlace */
function callInPlace(call: ReplyOrWork, { clock }: ScriptStore, onCost: (steps: number) => void): Reply {
  if (!isWork(call)) return call;
  let parts = 0;
  let untilMs = 0;
  return finish(withoutWaits(call), (steps) => {
    onCost(steps);
    if (++parts === UNTIMED_PARTS) untilMs = clock.monotonicMs() + COMMAND_MS;
    else if (parts > UNTIMED_PARTS && clock.monotonicMs() > untilMs) throw new TooLongInPlace();
  });
}

/** A command waits if its shard is on another node. @throws TooLongInPlace */
function* withoutWaits(call: Work<Reply>): Work<Reply> {
  try {
    for (let next = call.next(); ; next = call.next()) {
      if (next.done === true) return next.value;
      if (next.value === 'wait') throw new TooLongInPlace();
      yield next.value;
    }
  } finally {
    cancel(call);
  }
}
