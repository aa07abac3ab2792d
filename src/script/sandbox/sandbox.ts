/**
 * Runs scripts in Lua 5.1, one at a time. A compiled script is an image of the whole interpreter, and every run starts by
 * restoring it, which takes a few microseconds. So no script leaves anything for the next, however it ends. And a run does
 * not depend on earlier ones: its addresses, its garbage collections and its steps are the same each time.
 *
 * A script runs as a coroutine. `redis.call` is a plain call, and yields only if the command is long or a pause is due. Lua 5.1
 * cannot yield inside `pcall`, a metamethod or a callback, so there even a long command is executed at once.
 * After a long reply, a hook also makes the script yield between commands. Such a script tends to loop over the reply and then
 * run a command for each item, which would be much slower on a thread.
 */

import { assert } from '../../base/assert.ts';
import { size } from '../../base/sizes.ts';
import { isWork } from '../../kv/slices.ts';
import { cancel, type Work } from '../../kv/work.ts';
import { Budget } from '../budget.ts';
import { LIBRARIES, VIEWED_ARGUMENTS } from '../libraries/all.ts';
import { changedVariablesError, command, watchVariables, wordsOf } from '../libraries/redis.ts';
import { libraryOfScript } from '../library_source.ts';
import type { Call, Native, ReplyOrWork, RunningScript } from '../running_script.ts';
import { LuaError, type Value } from '../values.ts';
import { FUNCTION, STATE_AT, STRING } from './layout.ts';
import { type Api, type Image, Machine } from './machine.ts';
import { PRELUDE } from './prelude.ts';
import { isLongReply, Replies } from './replies.ts';
import { Stack } from './stack.ts';
import { VariableWatch } from './variable_watch.ts';

/** A script that is ready to run, in any sandbox of this thread. */
export interface Compiled {
  readonly source: string;
  readonly image: Image;
  /** The state that holds the script's function. */
  readonly coroutine: number;
  /** The cost of compiling it. */
  readonly steps: number;
}

interface Pause {
  /** What the run yields. */
  readonly cost: number | 'wait';
  /** The rest of the command that the script waits for, if there is one. */
  readonly command: ReplyOrWork | null;
}

const [GLOBALS_INDEX, FIRST_UPVALUE_INDEX, YIELDED, COLLECT_GARBAGE] = [-10_002, -10_003, 1, 2];
const REGISTRY_INDEX = -10_000;
/** The stack position of the prelude's result, which stays at the bottom of the main state's stack. */
const GLOBALS = 1;
/** A script's stack starts with this much room, so that few runs have to move it. */
const STACK_SLOTS = 160;
/** An image has about 90 KiB, plus the script. */
const CACHE_BYTES = size('compiled-script-bytes', 8 * 1024 * 1024, 200 * 1024);

/** Oldest first. Compiling an evicted script again costs less than keeping an order of use. */
const cache = new Map<string, Compiled>();
let cachedBytes = 0;

export class Sandbox {
  readonly budget = new Budget();
  readonly #machine: Machine;
  readonly #api: Api;
  readonly #stack: Stack;
  readonly #replies: Replies;
  readonly #main: number;
  /** The upvalue of a host function is its position here. */
  readonly #functions: ((state: number) => number)[] = [];
  /** The interpreter after the prelude. */
  readonly #empty: Image;
  #script: RunningScript | null = null;
  /** Set while a function of a library runs. */
  #watch: { readonly library: string; readonly variables: VariableWatch } | null = null;
  /** The script's state, and what its last resume has returned. */
  #coroutine = 0;
  #status = 0;
  /** Null if the script may not yield for commands. */
  #call: Call<ReplyOrWork> | null = null;
  /** Why the coroutine has yielded. Null if the script did so itself. */
  #pause: Pause | null = null;

  constructor() {
    const machine: Machine = new Machine(
      this.budget,
      (state) => this.#functions[api.lua_tonumber(state, FIRST_UPVALUE_INDEX)](state),
      (state) => this.#onHook(state),
    );
    const { api } = machine;
    const stack = new Stack(machine, this.budget);
    const main = api.luaL_newstate();
    this.#machine = machine;
    this.#api = api;
    this.#stack = stack;
    this.#replies = new Replies(machine, stack);
    this.#main = main;
    for (const open of [api.luaopen_base, api.luaopen_table, api.luaopen_string, api.luaopen_math])
      open(main);
    api.lua_settop(main, 0);
    this.#addLibraries();
    assert(this.#load(main, PRELUDE, '=library'), 'the prelude compiles');
    assert(api.lua_pcall(main, 0, 1, 0) === 0, 'the prelude runs');
    api.lua_gc(main, COLLECT_GARBAGE, 0);
    this.#empty = machine.save();
  }

  /** The memory of a WebAssembly instance never shrinks, so a sandbox that has grown should be dropped. */
  get hasGrown(): boolean {
    return this.#machine.hasGrown;
  }

  get memoryBytes(): number {
    return this.#machine.bytes.length;
  }

  /** Charges the same whether or not the script is cached. Returns Lua's message if it does not compile. */
  compile(source: string): Compiled | string {
    const known = cache.get(source);
    if (known !== undefined) {
      this.budget.spend(known.steps);
      return known;
    }
    const [api, main] = [this.#api, this.#main];
    this.#machine.restore(this.#empty);
    const before = this.budget.steps;
    const coroutine = api.lua_newthread(main);
    if (!this.#load(coroutine, source, libraryOfScript(source) === null ? '@user_script' : '@user_function'))
      return String(this.#stack.read(coroutine, this.#stack.count(coroutine)));
    // Otherwise every run would continue the collection that compiling has begun.
    api.lua_gc(main, COLLECT_GARBAGE, 0);
    this.#stack.reserve(coroutine, STACK_SLOTS);
    const image = this.#machine.save();
    return remember({ source, image, coroutine, steps: this.budget.steps - before });
  }

  /**
   * Runs the script until it pauses or ends. `takeResult` must follow if it has `ended`, otherwise `finish`, and then `end`.
   * @param call Executes commands with pauses. Without it the script never pauses.
   * @throws the errors of the budget and of commands, as do the next two methods.
   */
  start(
    { image, coroutine }: Compiled,
    script: RunningScript,
    call: Call<ReplyOrWork> | null,
  ): 'ended' | 'unfinished' {
    this.#machine.restore(image);
    this.#script = script;
    this.#coroutine = coroutine;
    this.#call = call;
    this.#setList('KEYS', script.keys);
    this.#setList('ARGV', script.args);
    this.#status = this.#api.lua_resume(coroutine, 0);
    return this.#status === YIELDED || this.#hasLongResult() ? 'unfinished' : 'ended';
  }

  /** @throws LuaError if the script has failed. */
  takeResult(): Value {
    this.#checkEnding();
    return this.#stack.count(this.#coroutine) === 0 ? null : this.#stack.read(this.#coroutine, 1);
  }

  /** Runs the rest of the script, and reads its result, both with pauses. @throws LuaError if the script fails. */
  *finish(script: RunningScript): Work<Value> {
    const coroutine = this.#coroutine;
    while (this.#status === YIELDED)
      this.#status = this.#api.lua_resume(coroutine, yield* this.#takePause(coroutine, script));
    if (!this.#hasLongResult()) return this.takeResult();
    this.#checkEnding();
    return yield* this.#stack.readList(coroutine, 1);
  }

  /** Forgets the script, however far it has come. */
  end(): void {
    const unfinished = this.#pause?.command ?? null;
    this.#script = null;
    this.#watch = null;
    this.#call = null;
    this.#pause = null;
    if (isWork(unfinished)) cancel(unfinished);
  }

  #hasLongResult(): boolean {
    const coroutine = this.#coroutine;
    return this.#status === 0 && this.#stack.count(coroutine) > 0 && this.#stack.isLongList(coroutine, 1);
  }

  #checkEnding(): void {
    const stack = this.#stack;
    if (this.#status === 0 && this.#watch !== null) {
      const names = this.#watch.variables.changedNames();
      if (names.length > 0) throw changedVariablesError(this.#watch.library, names);
    }
    this.budget.beginTransfer();
    if (this.#status !== 0) throw new LuaError(stack.read(this.#coroutine, stack.count(this.#coroutine)));
  }

  /** Returns the number of values that the coroutine resumes with. */
  *#takePause(coroutine: number, script: RunningScript): Work<number> {
    if (this.#pause === null) throw new LuaError('attempt to yield across metamethod/C-call boundary');
    const { cost, command } = this.#pause;
    yield cost;
    const reply = isWork(command) ? yield* command : command;
    this.#pause = null;
    if (reply === null) return 0;
    if (this.budget.isPauseDue) yield this.budget.pause();
    yield* this.#replies.pushInSlices(coroutine, reply, script);
    this.#api.lua_pushboolean(coroutine, Number(reply.type === 'error'));
    return 2;
  }

  #onHook(state: number): void {
    if (this.budget.isPauseDue && this.#mayYield(state)) this.#yield(state, this.budget.pause(), null);
  }

  /** Executes `redis.call`. Its results are the reply, and whether that is an error. */
  #onCommand(state: number): number {
    const { budget } = this;
    const script = this.#script;
    assert(script !== null, 'commands are called by a running script');
    const pausing = this.#call !== null && this.#mayYield(state) ? this.#call : null;
    budget.beginTransfer();
    const words = wordsOf(script, this.#stack.readWords(state));
    budget.endTransfer();
    let reply = Array.isArray(words) ? (pausing ?? script.call)(words, 'run') : words;
    if (isWork(reply)) {
      const first = reply.next();
      if (first.done !== true) return this.#yield(state, first.value, reply);
      reply = first.value;
    }
    if (pausing !== null && (budget.isPauseDue || isLongReply(reply)))
      return this.#yield(state, budget.pause(), reply);
    this.#api.lua_settop(state, 0);
    this.#replies.push(state, reply, script);
    this.#api.lua_pushboolean(state, reply.type === 'error' ? 1 : 0);
    return 2;
  }

  #yield(state: number, cost: Pause['cost'], command: Pause['command']): number {
    this.#pause = { cost, command };
    return this.#api.lua_yield(state, 0);
  }

  #setList(name: string, words: readonly Uint8Array[]): void {
    const api = this.#api;
    const stack = this.#stack;
    const main = this.#main;
    stack.pushString(main, name);
    api.lua_createtable(main, words.length, 0);
    for (let at = 0; at < words.length; at++) {
      stack.pushString(main, words[at]);
      api.lua_rawseti(main, -2, at + 1);
    }
    api.lua_rawset(main, GLOBALS);
  }

  /** Pushes the function, or an error and returns false. */
  #load(state: number, source: string, name: string): boolean {
    const machine = this.#machine;
    // Lua takes a text that starts with this byte for bytecode. After a space it is a syntax error.
    const text = source.startsWith('\x1b') ? ` ${source}` : source;
    const address = machine.allocate(text.length + name.length + 1);
    machine.bytes.write(`${text}${name}\0`, address, 'latin1');
    const status = this.#api.luaL_loadbuffer(state, address, text.length, address + text.length);
    machine.free(address);
    return status === 0;
  }

  #addLibraries(): void {
    const [api, stack, main] = [this.#api, this.#stack, this.#main];
    for (const [name, library] of Object.entries(LIBRARIES)) {
      stack.push(main, name);
      api.lua_createtable(main, 0, 0);
      for (const [field, value] of Object.entries(library)) {
        stack.push(main, field);
        if (typeof value !== 'function') stack.push(main, value);
        else if (value === command) this.#pushFunction((state) => this.#onCommand(state));
        else this.#pushFunction((state) => this.#onCall(state, value));
        api.lua_rawset(main, -3);
      }
      api.lua_rawset(main, GLOBALS_INDEX);
    }
  }

  #pushFunction(onCall: (state: number) => number): void {
    this.#api.lua_pushnumber(this.#main, this.#functions.push(onCall) - 1);
    this.#api.lua_pushcclosure(this.#main, this.#machine.hostFunction, 1);
  }

  /** Calls a library function that is written in TypeScript. */
  #onCall(state: number, native: Native): number {
    const api = this.#api;
    const stack = this.#stack;
    const script = this.#script;
    assert(script !== null, 'libraries are called by a running script');
    if (native === watchVariables) return this.#watchVariables(state);

    try {
      this.budget.beginTransfer();
      this.budget.spend(1);
      const result = native(script, stack.readAll(state, VIEWED_ARGUMENTS.get(native)));
      const values: Value[] = Array.isArray(result) ? result : [result];
      api.lua_settop(state, 0);
      stack.reserve(state, values.length);
      for (const value of values) stack.push(state, value);
      return values.length;
    } catch (error) {
      if (!(error instanceof LuaError)) throw error;
      api.lua_settop(state, 0);
      const isText = typeof error.value === 'string';
      if (isText) api.luaL_where(state, 1);
      stack.push(state, error.value);
      if (isText) api.lua_concat(state, 2);
      return api.lua_error(state);
    } finally {
      this.budget.endTransfer();
    }
  }

  /** Any script can call this, so it checks the arguments. */
  #watchVariables(state: number): number {
    const api = this.#api;
    if (api.lua_type(state, 1) !== STRING || api.lua_type(state, 2) !== FUNCTION) return 0;
    const library = /^\w{0,64}/.exec(String(this.#stack.read(state, 1)))?.[0] ?? '';
    const variables = new VariableWatch(
      this.#machine,
      this.budget,
      api.lua_topointer(state, 2),
      [3, 4, 5].map((at) => api.lua_topointer(state, at)),
    );
    this.#watch = { library, variables };
    // After a tail call, nothing else would keep the function from the collector.
    api.lua_settop(state, 2);
    api.lua_rawseti(state, REGISTRY_INDEX, 1);
    return 0;
  }

  /** Lua can yield unless a C function lies between the last resume and the current function. */
  #mayYield(state: number): boolean {
    const counts = this.#machine.words[state / 4 + STATE_AT.cCalls];
    return state === this.#coroutine && this.#call !== null && (counts & 0xffff) === counts >>> 16;
  }
}

/** The cache's own string for this source, if it has one. Looking that up compares no characters. */
export function cachedSource(source: string): string {
  return cache.get(source)?.source ?? source;
}

function remember(compiled: Compiled): Compiled {
  const bytesOf = ({ source, image }: Compiled): number =>
    source.length + image.statics.length + image.heap.length;
  cache.set(compiled.source, compiled);
  cachedBytes += bytesOf(compiled);
  for (const [oldest, evicted] of cache) {
    if (cachedBytes <= CACHE_BYTES.value) break;
    cache.delete(oldest);
    cachedBytes -= bytesOf(evicted);
  }
  return compiled;
}
