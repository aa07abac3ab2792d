/** Pushes the replies of commands onto the stack of a Lua 5.1 state. Lists and strings need no JavaScript values on the way. */
import type { Work } from '../../kv/work.ts';
import {
  eachOf,
  itemsInScript,
  LazyList,
  type ListReply,
  lengthOf,
  type Reply,
} from '../../protocol/reply.ts';
import { valueOfReply } from '../conversion.ts';
import type { RunningScript } from '../running_script.ts';
import type { Machine } from './machine.ts';
import type { Stack } from './stack.ts';

/** A script pauses after this many items of a reply. */
const ITEMS_PER_PAUSE = 1024;
/** Lua's mask for a hook that is called after a number of instructions, and that number. */
const [COUNT_HOOK, HOOK_INSTRUCTIONS] = [8, 2000];

export function isLongReply(reply: Reply): boolean {
  return countItems(reply) >= ITEMS_PER_PAUSE;
}

/** Counts those of nested lists too, but stops once the reply is long. */
function countItems(reply: Reply): number {
  if (reply.type !== 'array') return 0;
  if (reply instanceof LazyList) return ITEMS_PER_PAUSE;
  const { items } = reply;
  let count = items.length;
  for (let at = 0; at < items.length && count < ITEMS_PER_PAUSE; at++) count += countItems(items[at]);
  return count;
}

export class Replies {
  readonly #machine: Machine;
  readonly #stack: Stack;

  constructor(machine: Machine, stack: Stack) {
    this.#machine = machine;
    this.#stack = stack;
  }

  push(state: number, reply: Reply, script: RunningScript): void {
    if (reply.type === 'bulk' && reply.value !== null) this.#stack.pushString(state, reply.value);
    else if (reply.type === 'array') this.#pushItems(state, reply, lengthOf(reply), script);
    else if (reply.type === 'by-protocol') this.push(state, reply[script.protocol], script);
    else if (reply.type !== 'map' && reply.type !== 'flat-map')
      this.#stack.push(state, valueOfReply(reply, script));
    else if (script.protocol === 3) this.#pushMap(state, reply, script);
    else if (reply instanceof LazyList) this.#pushItems(state, reply, 0, script);
    else this.#pushItems(state, { type: 'array', items: itemsInScript(reply) }, 0, script);
  }

  /**
   * Like `push`, with pauses. After a long reply, the machine's hook is called between the script's instructions.
   * @param pushed The items since the last pause. Returns that number afterwards.
   */
  *pushInSlices(state: number, reply: Reply, script: RunningScript, pushed = 0): Work<number> {
    if (reply.type !== 'array') {
      this.push(state, reply, script);
      return pushed;
    }
    const { api, hostHook } = this.#machine;
    this.#beginList(state, lengthOf(reply));
    let [at, count] = [0, pushed];
    for (const item of eachOf(reply)) {
      if (item.type === 'array') count = yield* this.pushInSlices(state, item, script, count);
      else this.push(state, item, script);
      api.lua_rawseti(state, -2, ++at);
      if (++count < ITEMS_PER_PAUSE) continue;
      count = 0;
      api.lua_sethook(state, hostHook, COUNT_HOOK, HOOK_INSTRUCTIONS);
      yield ITEMS_PER_PAUSE + script.budget.pause();
    }
    return count;
  }

  /** @param capacity It decides the length that Lua finds once a script has removed items. */
  #pushItems(state: number, list: ListReply, capacity: number, script: RunningScript): void {
    script.budget.spendShare(lengthOf(list));
    this.#beginList(state, capacity);
    let at = 0;
    for (const item of eachOf(list)) {
      this.push(state, item, script);
      this.#machine.api.lua_rawseti(state, -2, ++at);
    }
  }

  /** Pushes `{map = {...}}`. */
  #pushMap(state: number, map: ListReply, script: RunningScript): void {
    const { api } = this.#machine;
    script.budget.spendShare(lengthOf(map));
    this.#beginList(state, 0);
    this.#stack.pushString(state, 'map');
    this.#stack.reserve(state, 3);
    api.lua_createtable(state, 0, 0);
    let count = 0;
    for (const item of eachOf(map)) {
      this.push(state, item, script);
      if (++count % 2 === 0) api.lua_rawset(state, -3);
    }
    api.lua_rawset(state, -3);
  }

  #beginList(state: number, capacity: number): void {
    this.#stack.reserve(state, 2);
    this.#machine.api.lua_createtable(state, capacity, 0);
  }
}
