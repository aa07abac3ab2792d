/**
 * Moves values between JavaScript and the stack of a Lua 5.1 state. Every value is charged to the budget. Values are pushed
 * through the C API, and read from memory (`layout.ts`). A slot is the position of a value in the machine's `words`.
 */

import { WORDS_BYTES_MAX } from '../../codec/bytes.ts';
import { slabCopy, slabCopyOfWords } from '../../codec/slab.ts';
import type { Work } from '../../kv/work.ts';
import { type Budget, BYTES_PER_STEP } from '../budget.ts';
import { StringView } from '../string_view.ts';
import { DEPTH_MAX, JSON_NULL, LuaError, OPAQUE, type Table, type Value } from '../values.ts';
import {
  BOOLEAN,
  COUNT_BYTE,
  LIGHT_USERDATA,
  NIL,
  NUMBER,
  STATE_AT,
  STRING,
  STRING_AT,
  TABLE,
  TABLE_AT,
  VALUE,
} from './layout.ts';
import type { Api, Machine } from './machine.ts';

const TABLE_STEPS = 4;
/** A table may have many empty slots. */
const SLOTS_PER_STEP = 64;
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
    const top = this.#follow(state / 4 + STATE_AT.top);
    for (let slot = this.#slotOf(state, 1); slot < top; slot += VALUE.words)
      values.push(values.length + 1 === viewed ? this.#view(slot) : this.#read(slot, 0));
    return values;
  }

  /** Like `readAll`, for the arguments of a command. A string becomes bytes, without being a JavaScript string first. */
  readWords(state: number): (Value | Uint8Array)[] {
    const { bytes, view, words } = this.#machine;
    const values = new Array<Value | Uint8Array>(this.count(state));
    for (let at = 0, slot = this.#slotOf(state, 1); at < values.length; at++, slot += VALUE.words) {
      if (words[slot + VALUE.type] !== STRING) {
        values[at] = this.#read(slot, 0);
        continue;
      }
      const length = this.#lengthOf(slot);
      const address = this.#addressOf(slot);
      this.#budget.allocate(length);
      values[at] =
        length <= WORDS_BYTES_MAX
          ? slabCopyOfWords(view, address, address + length)
          : slabCopy(bytes.subarray(address, address + length));
    }
    return values;
  }

  /** @param at A position from 1 to the top of the stack, as in the next two methods. */
  read(state: number, at: number): Value {
    return this.#read(this.#slotOf(state, at), 0);
  }

  /** The number of values on the stack. */
  count(state: number): number {
    return (this.#follow(state / 4 + STATE_AT.top) - this.#slotOf(state, 1)) / VALUE.words;
  }

  /** Whether `readList` might pause. */
  isLongList(state: number, at: number): boolean {
    const slot = this.#slotOf(state, at);
    return this.#isList(slot) && this.#placesLeft(slot, ITEMS_PER_PAUSE) <= 0;
  }

  /** Like `read`, with pauses. */
  readList(state: number, at: number): Work<Table> {
    return this.#readList(this.#slotOf(state, at), 0);
  }

  #follow(pointerAt: number): number {
    return this.#machine.words[pointerAt] >>> 2;
  }

  #slotOf(state: number, at: number): number {
    return this.#follow(state / 4 + STATE_AT.base) + (at - 1) * VALUE.words;
  }

  #typeOf(slot: number): number {
    return this.#machine.words[slot + VALUE.type];
  }

  #lengthOf(stringSlot: number): number {
    return this.#machine.words[this.#follow(stringSlot) + STRING_AT.length];
  }

  #addressOf(stringSlot: number): number {
    return 4 * (this.#follow(stringSlot) + STRING_AT.text);
  }

  #view(slot: number): Value {
    const length = this.#typeOf(slot) === STRING ? this.#lengthOf(slot) : 0;
    if (length <= BYTES_PER_STEP) return this.#read(slot, 0);
    const address = this.#addressOf(slot);
    return new StringView(this.#machine.bytes.subarray(address, address + length), this.#budget);
  }

  #read(slot: number, depth: number): Value {
    switch (this.#typeOf(slot)) {
      case STRING:
        return this.#readString(this.#addressOf(slot), this.#lengthOf(slot));
      case NUMBER:
        return this.#machine.view.getFloat64(4 * slot, true);
      case BOOLEAN:
        return this.#machine.words[slot] !== 0;
      case LIGHT_USERDATA:
        return JSON_NULL;
      case TABLE:
        return this.#readTable(slot, depth);
      case NIL:
        return null;
      default:
        return OPAQUE;
    }
  }

  #readString(address: number, length: number): string {
    const { bytes } = this.#machine;
    this.#budget.allocate(length);
    if (length > WORD_BYTES) return bytes.toString('latin1', address, address + length);
    let text = '';
    for (let next = 0; next < length; next++) text += String.fromCharCode(bytes[address + next]);
    return text;
  }

  #isList(slot: number): boolean {
    if (this.#typeOf(slot) !== TABLE) return false;
    const at = this.#follow(slot);
    return this.#machine.words[at + TABLE_AT.arrayLength] > 0 && this.#typeOf(this.#itemOf(at, 0)) !== NIL;
  }

  /** Subtracts the places of a table, and of those in it, until none are left. */
  #placesLeft(slot: number, before: number): number {
    const at = this.#follow(slot);
    const places = this.#placesOf(at);
    let left = before - places;
    for (let place = 0; place < places && left > 0; place++) {
      const item = this.#itemOf(at, place);
      if (this.#typeOf(item) === TABLE) left = this.#placesLeft(item, left);
    }
    return left;
  }

  *#readList(slot: number, depth: number): Work<Table> {
    const at = this.#follow(slot);
    const table: Table = new Map();
    for (let place = 0, places = this.#enterTable(at, depth); place < places; place++) {
      const item = this.#itemOf(at, place);
      if (this.#typeOf(item) === NIL) continue;
      const mayPause = depth < PAUSING_DEPTH_MAX && this.#isList(item);
      table.set(
        this.#readKey(at, place, depth + 1),
        mayPause ? yield* this.#readList(item, depth + 1) : this.#read(item, depth + 1),
      );
      if (table.size % ITEMS_PER_PAUSE === 0) yield this.#budget.pause();
    }
    return table;
  }

  #readTable(slot: number, depth: number): Table {
    const at = this.#follow(slot);
    const table: Table = new Map();
    for (let place = 0, places = this.#enterTable(at, depth); place < places; place++) {
      const item = this.#itemOf(at, place);
      if (this.#typeOf(item) !== NIL)
        table.set(this.#readKey(at, place, depth + 1), this.#read(item, depth + 1));
    }
    return table;
  }

  /** A table's places are those of its array, then its nodes. That is the order of `pairs`. */
  #placesOf(at: number): number {
    const { bytes, words } = this.#machine;
    return words[at + TABLE_AT.arrayLength] + (1 << bytes[4 * at + COUNT_BYTE]);
  }

  /** Returns the number of the table's places. */
  #enterTable(at: number, depth: number): number {
    const places = this.#placesOf(at);
    this.#budget.spend(2 * TABLE_STEPS + places / SLOTS_PER_STEP);
    if (depth > DEPTH_MAX) throw new LuaError('tables are nested too deeply');
    return places;
  }

  #itemOf(at: number, place: number): number {
    const node = place - this.#machine.words[at + TABLE_AT.arrayLength];
    return node < 0
      ? this.#follow(at + TABLE_AT.array) + place * VALUE.words
      : this.#follow(at + TABLE_AT.nodes) + node * 2 * VALUE.words;
  }

  #readKey(at: number, place: number, depth: number): Value {
    this.#budget.spend(3);
    const isInArray = place < this.#machine.words[at + TABLE_AT.arrayLength];
    return isInArray ? place + 1 : this.#read(this.#itemOf(at, place) + VALUE.words, depth);
  }
}
