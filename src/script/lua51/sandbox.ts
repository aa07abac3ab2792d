/**
 * Runs scripts in Lua 5.1, one at a time. A compiled script is an image of the whole interpreter, and every run starts by
 * restoring it, which takes a few microseconds. So no script leaves anything for the next, however it ends. And a run does
 * not depend on earlier ones: its addresses, its garbage collections and its steps are the same each time.
 *
 * A script runs as a coroutine, which yields for each `redis.call`. Lua 5.1 cannot yield inside `pcall`, a metamethod or a
 * callback, so there the command is executed at once. After a long reply, a hook also makes the script yield between commands.
 * Such a script tends to loop over the reply and then run a command for each item, which would be much slower on a thread.
 */

import { assert } from '../../base/assert.ts';
import { size } from '../../base/sizes.ts';
import type { Work } from '../../kv/work.ts';
import type { Reply } from '../../protocol/reply.ts';
import { Budget } from '../budget.ts';
import { valueOfReply } from '../conversion.ts';
import { codeOf, hasIndexMetamethods, needsLua53, withDecimalEscapes } from '../dialect.ts';
import { LIBRARIES, VIEWED_ARGUMENTS } from '../libraries/all.ts';
import { command, watchVariables, wordsOf } from '../libraries/redis.ts';
import type { Call, Native, RunningScript } from '../running_script.ts';
import { LuaError, type Value } from '../values.ts';
import { type Api, type Image, Machine } from './machine.ts';
import { PATTERN_FUNCTIONS, Patterns } from './patterns.ts';
import { PRELUDE } from './prelude.ts';
import { Stack } from './stack.ts';
import { VariableWatch } from './variable_watch.ts';

/** A script that is ready to run, in any sandbox of this thread. */
export interface Compiled {
  readonly image: Image;
  /** The state that holds the script's function. */
  readonly coroutine: number;
  /** The cost of compiling it. */
  readonly steps: number;
  /** Lua 5.3 would read the source differently. */
  readonly needsLua53: boolean;
}

const [GLOBALS_INDEX, FIRST_UPVALUE_INDEX, YIELDED, COLLECT_GARBAGE] = [-10_002, -10_003, 1, 2];
const [REGISTRY_INDEX, STRING, FUNCTION] = [-10_000, 4, 6];
/** Stack positions of the prelude's results, which stay at the bottom of the main state's stack. */
const [GLOBALS, EXTEND_TABLES] = [1, 2];
/** The offset in `lua_State` of two 16-bit counts: nested C calls now, and at the last resume. Lua can yield if they are equal. */
const C_CALLS_OFFSET = 52;
/** A script pauses after this many items of a reply. */
const ITEMS_PER_PAUSE = 1024;
/** Lua's mask for a hook that is called after a number of instructions, and that number. */
const [COUNT_HOOK, HOOK_INSTRUCTIONS] = [8, 2000];
/** An image has about 90 KiB, plus the script. */
const CACHE_BYTES = size('compiled-script-bytes', 8 * 1024 * 1024, 200 * 1024);

/** Oldest first. Compiling an evicted script again costs less than keeping an order of use. */
const cache = new Map<string, Compiled>();
let cachedBytes = 0;

export class Lua51Sandbox {
  readonly budget = new Budget();
  readonly #machine: Machine;
  readonly #api: Api;
  readonly #stack: Stack;
  readonly #main: number;
  /** The upvalue of a host function is its position here. */
  readonly #functions: ((state: number) => number)[] = [];
  /** The interpreter after the prelude. */
  readonly #empty: Image;
  #script: RunningScript | null = null;
  /** Set while a function of a library runs. */
  #watch: { readonly library: string; readonly variables: VariableWatch } | null = null;
  /** The coroutine that may yield for commands, or 0. */
  #pausable = 0;
  /** Why the coroutine has yielded. Null if the script did so itself. */
  #yieldedFor: 'command' | 'pause' | null = null;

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
    this.#main = main;
    for (const open of [api.luaopen_base, api.luaopen_table, api.luaopen_string, api.luaopen_math])
      open(main);
    api.lua_settop(main, 0);
    this.#addLibraries();
    this.#wrapPatternFunctions();
    assert(this.#load(main, PRELUDE, '=library'), 'the prelude compiles');
    assert(api.lua_pcall(main, 0, EXTEND_TABLES, 0) === 0, 'the prelude runs');
    api.lua_gc(main, COLLECT_GARBAGE, 0);
    this.#empty = machine.save();
  }

  /** The memory of a WebAssembly instance never shrinks, so a sandbox that has grown should be dropped. */
  get hasGrown(): boolean {
    return this.#machine.hasGrown;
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
    const text = withDecimalEscapes(source);
    const code = codeOf(source);
    if (hasIndexMetamethods(code)) {
      api.lua_pushvalue(main, EXTEND_TABLES);
      api.lua_call(main, 0, 0);
    }
    const coroutine = api.lua_newthread(main);
    if (!this.#load(coroutine, text, '@user_script'))
      return String(this.#stack.read(coroutine, api.lua_gettop(coroutine)));
    const image = this.#machine.save();
    return remember(source, {
      image,
      coroutine,
      steps: this.budget.steps - before,
      needsLua53: needsLua53(code),
    });
  }

  /**
   * @param call Executes commands with pauses. Without it the script never pauses.
   * @throws LuaError if the script fails. Errors of the budget and of commands propagate.
   */
  *run({ image, coroutine }: Compiled, script: RunningScript, call: Call<Work<Reply>> | null): Work<Value> {
    const [api, stack] = [this.#api, this.#stack];
    this.#machine.restore(image);
    this.#script = script;
    this.#pausable = call === null ? 0 : coroutine;
    this.#takeYield();
    try {
      this.#setList('KEYS', script.keys);
      this.#setList('ARGV', script.args);
      let status = api.lua_resume(coroutine, 0);
      while (status === YIELDED) {
        const reason = this.#takeYield();
        if (call === null || reason === null)
          throw new LuaError('attempt to yield across metamethod/C-call boundary');
        if (reason === 'pause') {
          yield this.budget.pause();
          status = api.lua_resume(coroutine, 0);
          continue;
        }
        this.budget.beginTransfer();
        const words = wordsOf(script, stack.readWords(coroutine));
        this.budget.endTransfer();
        api.lua_settop(coroutine, 0);
        if (this.budget.isPauseDue) yield this.budget.pause();
        const reply = Array.isArray(words) ? yield* call(words, 'run') : words;
        if (reply.type === 'array') yield* this.#pushItems(coroutine, reply.items, script);
        else this.#pushReply(coroutine, reply, script);
        api.lua_pushboolean(coroutine, Number(reply.type === 'error'));
        status = api.lua_resume(coroutine, 2);
      }
      if (this.#watch !== null) {
        const names = this.#watch.variables.changedNames();
        if (names.length > 0) script.lost = { library: this.#watch.library, names };
      }
      this.budget.beginTransfer();
      if (status !== 0) throw new LuaError(stack.read(coroutine, api.lua_gettop(coroutine)));
      if (api.lua_gettop(coroutine) === 0) return null;
      return stack.isList(coroutine, 1) ? yield* stack.readList(coroutine, 1) : stack.read(coroutine, 1);
    } finally {
      this.#script = null;
      this.#watch = null;
    }
  }

  #takeYield(): 'command' | 'pause' | null {
    const reason = this.#yieldedFor;
    this.#yieldedFor = null;
    return reason;
  }

  #onHook(state: number): void {
    if (!this.budget.isPauseDue || !this.#mayYield(state)) return;
    this.#yieldedFor = 'pause';
    this.#api.lua_yield(state, 0);
  }

  *#pushItems(state: number, items: readonly Reply[], script: RunningScript): Work<void> {
    const api = this.#api;
    if (items.length >= ITEMS_PER_PAUSE)
      api.lua_sethook(state, this.#machine.hostHook, COUNT_HOOK, HOOK_INSTRUCTIONS);
    api.lua_createtable(state, items.length, 0);
    for (let at = 0; at < items.length; at++) {
      const item = items[at];
      if (item.type === 'array') yield* this.#pushItems(state, item.items, script);
      else this.#pushReply(state, item, script);
      api.lua_rawseti(state, -2, at + 1);
      if (at % ITEMS_PER_PAUSE === ITEMS_PER_PAUSE - 1) yield this.budget.pause();
    }
  }

  #pushReply(state: number, reply: Reply, script: RunningScript): void {
    if (reply.type === 'bulk' && reply.value !== null) this.#stack.pushString(state, reply.value);
    else this.#stack.push(state, valueOfReply(reply, script));
  }

  #setList(name: string, words: readonly Uint8Array[]): void {
    const [api, stack, main] = [this.#api, this.#stack, this.#main];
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
        else this.#pushFunction((state) => this.#onCall(state, value));
        api.lua_rawset(main, -3);
      }
      api.lua_rawset(main, GLOBALS_INDEX);
    }
  }

  #wrapPatternFunctions(): void {
    const [api, stack, main] = [this.#api, this.#stack, this.#main];
    const patterns = new Patterns(this.#machine, stack, this.budget);
    stack.push(main, 'string');
    api.lua_rawget(main, GLOBALS_INDEX);
    for (const name of PATTERN_FUNCTIONS) {
      stack.push(main, name);
      api.lua_rawget(main, 1);
      const original = this.#machine.functionAt(api.lua_tocfunction(main, -1));
      api.lua_settop(main, 1);
      stack.push(main, name);
      this.#pushFunction((state) => {
        patterns.adapt(state, name);
        return original(state);
      });
      api.lua_rawset(main, 1);
    }
    api.lua_settop(main, 0);
  }

  #pushFunction(onCall: (state: number) => number): void {
    this.#api.lua_pushnumber(this.#main, this.#functions.push(onCall) - 1);
    this.#api.lua_pushcclosure(this.#main, this.#machine.hostFunction, 1);
  }

  /** Calls a library function that is written in TypeScript. */
  #onCall(state: number, native: Native): number {
    const [api, stack, script] = [this.#api, this.#stack, this.#script];
    assert(script !== null, 'libraries are called by a running script');
    if (native === watchVariables) return this.#watchVariables(state);
    if (native === command && this.#mayYield(state)) {
      this.#yieldedFor = 'command';
      return api.lua_yield(state, api.lua_gettop(state));
    }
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

  /** Any script can call this, so it checks the arguments and lets no free text into the node's log. */
  #watchVariables(state: number): number {
    const api = this.#api;
    if (api.lua_type(state, 1) !== STRING || api.lua_type(state, 2) !== FUNCTION) return 0;
    const library = /^\w{0,64}/.exec(String(this.#stack.read(state, 1)))?.[0] ?? '';
    const variables = new VariableWatch(
      this.#machine,
      this.budget,
      api.lua_topointer(state, 2),
      api.lua_topointer(state, 3),
    );
    this.#watch = { library, variables };
    // After a tail call, nothing else would keep the function from the collector.
    api.lua_settop(state, 2);
    api.lua_rawseti(state, REGISTRY_INDEX, 1);
    return 0;
  }

  #mayYield(state: number): boolean {
    const counts = this.#machine.words[(state + C_CALLS_OFFSET) / 4];
    return state === this.#pausable && (counts & 0xffff) === counts >>> 16;
  }
}

function remember(source: string, compiled: Compiled): Compiled {
  const bytesOf = (text: string, { image }: Compiled): number =>
    text.length + image.statics.length + image.heap.length;
  cache.set(source, compiled);
  cachedBytes += bytesOf(source, compiled);
  for (const [oldest, evicted] of cache) {
    if (cachedBytes <= CACHE_BYTES.value) break;
    cache.delete(oldest);
    cachedBytes -= bytesOf(oldest, evicted);
  }
  return compiled;
}
