/** Moves values between JavaScript and the stack of a Lua 5.1 state. Every value is charged to the budget. */
import { WORDS_BYTES_MAX } from '../../codec/bytes.ts';
import { slabCopy, slabCopyOfWords } from '../../codec/slab.ts';
import type { Work } from '../../kv/work.ts';
import { type Budget, BYTES_PER_STEP } from '../budget.ts';
import { StringView } from '../string_view.ts';
import { DEPTH_MAX, JSON_NULL, LuaError, OPAQUE, type Table, type Value } from '../values.ts';
import type { Api, Machine } from './machine.ts';

const [NIL, BOOLEAN, LIGHT_USERDATA, NUMBER, STRING, TABLE] = [0, 1, 2, 3, 4, 5];
const TABLE_STEPS = 4;
/** Lists that are nested deeper are read without a pause, since each pause passes through all levels. */
const PAUSING_DEPTH_MAX = 4;
const ITEMS_PER_PAUSE = 256;
/** Strings up to this length pass through the scratch area, and are copied by a loop. */
const SCRATCH_BYTES = 64;
/** Strings up to this length are read by a loop. V8 makes no ropes of them. */
const WORD_BYTES = 12;

export class Stack {
  readonly #machine: Machine;
  readonly #api: Api;
  readonly #budget: Budget;
  readonly #scratch: number;

  constructor(machine: Machine, budget: Budget) {
    this.#machine = machine;
    this.#api = machine.api;
    this.#budget = budget;
    this.#scratch = machine.allocate(SCRATCH_BYTES);
  }

  /** @throws LuaError if the stack has no room. */
  reserve(state: number, slots: number): void {
    if (this.#api.lua_checkstack(state, slots) === 0) throw new LuaError('stack overflow');
  }

  push(state: number, value: Value): void {
    const api = this.#api;
    if (typeof value === 'string') this.pushString(state, value);
    else if (typeof value === 'number') api.lua_pushnumber(state, value);
    else if (typeof value === 'boolean') api.lua_pushboolean(state, Number(value));
    else if (value === JSON_NULL) api.lua_pushlightuserdata(state, 0);
    else if (value instanceof Map) this.#pushTable(state, value);
    else api.lua_pushnil(state);
  }

  pushString(state: number, text: string | Uint8Array): void {
    const machine = this.#machine;
    const { length } = text;
    this.#budget.spend(1 + length / BYTES_PER_STEP);
    const address = length <= SCRATCH_BYTES ? this.#scratch : machine.allocate(length);
    const { bytes } = machine;
    if (typeof text !== 'string') bytes.set(text, address);
    else if (length > SCRATCH_BYTES) bytes.write(text, address, 'latin1');
    else for (let at = 0; at < length; at++) bytes[address + at] = text.charCodeAt(at);
    this.#api.lua_pushlstring(state, address, length);
    if (address !== this.#scratch) machine.free(address);
  }

  #pushTable(state: number, table: Table): void {
    const api = this.#api;
    this.#budget.spend(TABLE_STEPS + table.size);
    this.reserve(state, 3);
    // The table grows item by item, as in Redis, so that `pairs` gives the same order.
    api.lua_createtable(state, 0, 0);
    for (const [key, item] of table) {
      this.push(state, key);
      this.push(state, item);
      api.lua_rawset(state, -3);
    }
  }

  /** @param viewed The position of a string that is not copied, if it is long. */
  readAll(state: number, viewed = 0): Value[] {
    const values: Value[] = [];
    for (let at = 1, top = this.#api.lua_gettop(state); at <= top; at++)
      values.push(at === viewed ? this.#view(state, at) : this.read(state, at));
    return values;
  }

  /** Like `readAll`, for the arguments of a command. A string becomes bytes, without being a JavaScript string first. */
  readWords(state: number): (Value | Uint8Array)[] {
    const api = this.#api;
    const words: (Value | Uint8Array)[] = [];
    for (let at = 1, top = api.lua_gettop(state); at <= top; at++) {
      if (api.lua_type(state, at) !== STRING) {
        words.push(this.read(state, at));
        continue;
      }
      const length = api.lua_objlen(state, at);
      this.#budget.allocate(length);
      const address = api.lua_tolstring(state, at, 0);
      const { bytes, view } = this.#machine;
      words.push(
        length <= WORDS_BYTES_MAX
          ? slabCopyOfWords(view, address, address + length)
          : slabCopy(bytes.subarray(address, address + length)),
      );
    }
    return words;
  }

  #view(state: number, at: number): Value {
    const api = this.#api;
    const length = api.lua_type(state, at) === STRING ? api.lua_objlen(state, at) : 0;
    if (length <= BYTES_PER_STEP) return this.read(state, at);
    const address = api.lua_tolstring(state, at, 0);
    return new StringView(this.#machine.bytes.subarray(address, address + length), this.#budget);
  }

  /** @param at A positive position. */
  read(state: number, at: number, depth = 0): Value {
    const api = this.#api;
    switch (api.lua_type(state, at)) {
      case BOOLEAN:
        return api.lua_toboolean(state, at) !== 0;
      case NUMBER:
        return api.lua_tonumber(state, at);
      case LIGHT_USERDATA:
        return JSON_NULL;
      case STRING: {
        const length = api.lua_objlen(state, at);
        this.#budget.allocate(length);
        const address = api.lua_tolstring(state, at, 0);
        const { bytes } = this.#machine;
        if (length > WORD_BYTES) return bytes.toString('latin1', address, address + length);
        let text = '';
        for (let next = 0; next < length; next++) text += String.fromCharCode(bytes[address + next]);
        return text;
      }
      case TABLE:
        return this.#readTable(state, at, depth);
      case NIL:
        return null;
      default:
        return OPAQUE;
    }
  }

  isList(state: number, at: number): boolean {
    return this.#api.lua_type(state, at) === TABLE && this.#api.lua_objlen(state, at) > 0;
  }

  /** Like `read`, with pauses. */
  *readList(state: number, at: number, depth = 0): Work<Table> {
    const api = this.#api;
    const table = this.#beginTable(state, depth);
    const key = api.lua_gettop(state) + 1;
    for (api.lua_pushnil(state); api.lua_next(state, at) !== 0; api.lua_settop(state, key)) {
      this.#budget.spend(3);
      const mayPause = depth < PAUSING_DEPTH_MAX && this.isList(state, key + 1);
      const item = mayPause
        ? yield* this.readList(state, key + 1, depth + 1)
        : this.read(state, key + 1, depth + 1);
      table.set(this.read(state, key, depth + 1), item);
      if (table.size % ITEMS_PER_PAUSE === 0) yield this.#budget.pause();
    }
    return table;
  }

  #beginTable(state: number, depth: number): Table {
    this.#budget.spend(2 * TABLE_STEPS);
    if (depth > DEPTH_MAX) throw new LuaError('tables are nested too deeply');
    this.reserve(state, 3);
    return new Map();
  }

  #readTable(state: number, at: number, depth: number): Table {
    const api = this.#api;
    const table = this.#beginTable(state, depth);
    const key = api.lua_gettop(state) + 1;
    for (api.lua_pushnil(state); api.lua_next(state, at) !== 0; api.lua_settop(state, key)) {
      this.#budget.spend(3);
      table.set(this.read(state, key, depth + 1), this.read(state, key + 1, depth + 1));
    }
    return table;
  }
}
