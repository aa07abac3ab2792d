/**
 * One Lua state, in which scripts run one after another. They see a fixed list of globals, all read-only, so no script leaves anything
 * for the next, and none reaches files, the process or other code.
 */

import { assert } from '../base/assert.ts';
import { size } from '../base/sizes.ts';
import { TooLongInPlace } from '../kv/evaluation.ts';
import type { Work } from '../kv/work.ts';
import type { Budget } from './budget.ts';
import type { Api, Fengari, State } from './fengari.ts';
import {
  bytesOf,
  DEPTH_MAX,
  JSON_NULL,
  type Library,
  LuaError,
  OPAQUE,
  type Table,
  textOf,
  type Value,
} from './values.ts';

/** This Lua code returns the scripts' environment, the table that holds KEYS and ARGV, and the table of compiled scripts. */
const PRELUDE = `
local function refuse() error('Attempt to modify a readonly table', 2) end
local function readonly(t) return setmetatable({}, {__index = t, __newindex = refuse, __metatable = false}) end
local function messages(ok, ...)
  local first = ...
  if not ok and type(first) == 'table' and type(rawget(first, 'err')) == 'string' then return ok, first.err end
  return ok, ...
end
string.dump, string.pack, string.packsize, string.unpack = nil
string.format, math.min, math.max = host.format, host.min, host.max
function table.maxn(t) local n = 0 for k in pairs(t) do if type(k) == 'number' and k > n then n = k end end return n end
getmetatable('').__metatable = false
function table.getn(t) return #t end
function math.pow(a, b) return a ^ b end
math.random, math.randomseed, math.log10, math.mod = host.random, host.randomseed, host.log10, math.fmod
local globals = {unpack = table.unpack, _VERSION = 'Lua 5.1'}
function globals.pcall(...) return messages(pcall(...)) end
function globals.tonumber(text, base) if base and base ~= 10 then return host.parse(text, base) end return tonumber(text) end
function globals.rawset(t, k, v) if getmetatable(t) == false then refuse() end return rawset(t, k, v) end
for name in ('assert error getmetatable ipairs next pairs rawequal rawget select setmetatable tostring type xpcall'):gmatch('%S+') do
  globals[name] = _G[name]
end
for name in ('string table math redis cjson bit'):gmatch('%S+') do globals[name] = readonly(_G[name]) end
globals._G = readonly(globals)
setmetatable(globals, {__index = function(_, name)
  error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
end})
return globals._G, globals, {}`;
/** Stack positions of the prelude's results, which stay at the bottom of the stack. */
const [ENVIRONMENT, GLOBALS, COMPILED] = [1, 2, 3];
/** The cache of compiled scripts is cleared when their sources exceed this size. */
const COMPILED_BYTES_MAX = size('compiled-script-bytes', 1024 * 1024, 300);
const SCRIPT_OVERHEAD_BYTES = 100;

export class Sandbox {
  readonly #fengari: Fengari;
  readonly #lua: Api;
  readonly #main: State;
  /** The state whose stack is in use: the main state, or a script's coroutine. */
  #state: State;
  readonly #budget: Budget;
  /** Maps a source to its index in the table `COMPILED`. */
  readonly #compiled = new Map<string, number>();
  #compiledBytes = 0;

  constructor(
    fengari: Fengari,
    budget: Budget,
    libraries: Readonly<Record<'redis' | 'cjson' | 'bit' | 'host', Library>>,
  ) {
    const { lua } = fengari;
    const state = fengari.newState();
    this.#fengari = fengari;
    this.#lua = lua;
    this.#main = state;
    this.#state = state;
    this.#budget = budget;
    for (const [name, library] of Object.entries(libraries)) {
      lua.lua_newtable(state);
      for (const [field, value] of Object.entries(library)) {
        if (typeof value === 'function')
          lua.lua_pushcfunction(state, (caller: State) => this.#call(caller, value));
        else this.#push(value);
        lua.lua_setfield(state, -2, field);
      }
      lua.lua_setglobal(state, name);
    }
    assert(fengari.compile(state, bytesOf(PRELUDE), '=library'), 'the prelude compiles');
    lua.lua_call(state, 0, COMPILED);
  }

  /** Returns the script's number. @throws LuaError when it does not compile. */
  compile(source: string): number {
    const [lua, state] = [this.#lua, this.#main];
    this.#state = state;
    const known = this.#compiled.get(source);
    if (known !== undefined) return known;
    if (this.#compiledBytes > COMPILED_BYTES_MAX.value) {
      this.#compiled.clear();
      this.#compiledBytes = 0;
      lua.lua_newtable(state);
      lua.lua_replace(state, COMPILED);
    }
    if (!this.#fengari.compile(state, bytesOf(source), '@user_script')) {
      const why = this.#read(lua.lua_gettop(state), 0);
      lua.lua_settop(state, COMPILED);
      throw new LuaError(`Error compiling script (new function): ${String(why)}`);
    }
    this.#compiled.set(source, this.#compiled.size + 1);
    this.#compiledBytes += source.length + SCRIPT_OVERHEAD_BYTES;
    lua.lua_rawseti(state, COMPILED, this.#compiled.size);
    return this.#compiled.size;
  }

  /**
   * A failed script leaves no state that the next script could see.
   * @throws LuaError if the script fails. Budget errors propagate.
   */
  run(script: number, keys: Table, args: Table): Value {
    const [lua, state] = [this.#lua, this.#main];
    try {
      this.#prepare(state, script, keys, args);
      const status = lua.lua_pcall(state, 0, 1, 0);
      this.#budget.spend(0);
      // A negative status means that fengari threw a JavaScript exception.
      if (status < 0) throw new LuaError('a library function was given an argument beyond its range');
      return this.#outcome(state, status);
    } finally {
      lua.lua_settop(state, COMPILED);
    }
  }

  /** Like `run`, but in a coroutine that pauses when the budget asks. Do not resume it after another use of the sandbox. */
  *runInSlices(script: number, keys: Table, args: Table): Work<Value> {
    const [lua, main] = [this.#lua, this.#main];
    const coroutine = lua.lua_newthread(main);
    try {
      this.#prepare(main, script, keys, args);
      lua.lua_xmove(main, coroutine, 1);
    } finally {
      lua.lua_settop(main, COMPILED);
    }
    let status = this.#resume(coroutine);
    for (; status === lua.LUA_YIELD; status = this.#resume(coroutine)) yield this.#budget.pause();
    if (status === lua.LUA_OK) lua.lua_settop(coroutine, 1);
    return this.#outcome(coroutine, status);
  }

  /** Pushes the script's function. */
  #prepare(state: State, script: number, keys: Table, args: Table): void {
    const lua = this.#lua;
    this.#state = state;
    for (const [name, value] of [
      ['KEYS', keys],
      ['ARGV', args],
    ] as const) {
      this.#push(value);
      lua.lua_setfield(state, GLOBALS, name);
    }
    lua.lua_rawgeti(state, COMPILED, script);
    // Reset the environment on every run, because a script can assign to `_ENV`.
    lua.lua_pushvalue(state, ENVIRONMENT);
    lua.lua_setupvalue(state, -2, 1);
  }

  /**
   * In a coroutine, `pcall` cannot catch a JavaScript exception. A script that hits one is rerun with `run`, where it can.
   */
  #resume(coroutine: State): number {
    let status: number | null = null;
    try {
      status = this.#lua.lua_resume(coroutine, null, 0);
    } catch {
      // fengari fails an assertion when the exception follows an error that was caught.
    }
    this.#budget.spend(0);
    if (status !== this.#lua.lua_status(coroutine)) throw new TooLongInPlace();
    return status;
  }

  /** The value on top of the stack is the result, or the error. */
  #outcome(state: State, status: number): Value {
    this.#state = state;
    const value = this.#read(this.#lua.lua_gettop(state), 0);
    if (status !== this.#lua.LUA_OK) throw new LuaError(value);
    return value;
  }

  #call(state: State, native: (...args: Value[]) => Value): number {
    const lua = this.#lua;
    this.#state = state;
    try {
      this.#push(
        native(...Array.from({ length: lua.lua_gettop(state) }, (_none, at) => this.#read(at + 1, 0))),
      );
      return 1;
    } catch (error) {
      if (!(error instanceof LuaError)) this.#budget.abort(error);
      lua.lua_settop(state, 0);
      this.#push(error.value);
      return lua.lua_error(state);
    }
  }

  #push(value: Value): void {
    const [lua, state] = [this.#lua, this.#state];
    this.#budget.spend(1);
    if (typeof value === 'string') lua.lua_pushstring(state, bytesOf(value));
    else if (typeof value === 'number') lua.lua_pushnumber(state, value);
    else if (typeof value === 'boolean') lua.lua_pushboolean(state, value);
    else if (value === JSON_NULL) lua.lua_pushlightuserdata(state, JSON);
    else if (value instanceof Map) {
      this.#enterTable(0);
      lua.lua_newtable(state);
      for (const [key, item] of value) {
        this.#push(key);
        this.#push(item);
        lua.lua_rawset(state, -3);
      }
    } else lua.lua_pushnil(state);
  }

  #read(at: number, depth: number): Value {
    const [lua, state] = [this.#lua, this.#state];
    this.#budget.spend(1);
    switch (lua.lua_type(state, at)) {
      case lua.LUA_TNIL:
        return null;
      case lua.LUA_TBOOLEAN:
        return lua.lua_toboolean(state, at);
      case lua.LUA_TNUMBER:
        return lua.lua_tonumber(state, at);
      case lua.LUA_TLIGHTUSERDATA:
        return JSON_NULL;
      case lua.LUA_TSTRING:
        this.#budget.allocate(lua.lua_rawlen(state, at));
        return textOf(lua.lua_tolstring(state, at));
      case lua.LUA_TTABLE: {
        this.#enterTable(depth);
        const table: Table = new Map();
        for (lua.lua_pushnil(state); lua.lua_next(state, at); lua.lua_pop(state, 1)) {
          const top = lua.lua_gettop(state);
          table.set(this.#read(top - 1, depth + 1), this.#read(top, depth + 1));
        }
        return table;
      }
      default:
        return OPAQUE;
    }
  }

  #enterTable(depth: number): void {
    this.#budget.spend(8);
    if (depth > DEPTH_MAX || !this.#lua.lua_checkstack(this.#state, 4))
      throw new LuaError('tables are nested too deeply');
  }
}
