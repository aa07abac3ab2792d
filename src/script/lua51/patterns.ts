/**
 * Makes the pattern functions of Lua 5.1 accept `%g` and zero bytes. A wrapper rewrites such a pattern on the stack, and then
 * calls Lua's own C function. It adds no Lua frame, so errors still name the script's line and function.
 */
import { type Budget, BYTES_PER_STEP } from '../budget.ts';
import { mayBePatternOf53, patternFor51 } from '../dialect.ts';
import type { Machine } from './machine.ts';
import type { Stack } from './stack.ts';

export const PATTERN_FUNCTIONS = ['find', 'match', 'gmatch', 'gsub'] as const;

/** The positions of arguments. Only `find` has `PLAIN`. */
const [PATTERN, PLAIN] = [2, 4];
const STRING_TYPE = 4;
const REWRITTEN_BYTES_PER_STEP = 4;
/** Without one of these, `find` searches for plain text. */
const SPECIAL = /[\^$*+?.([%-]/;

export class Patterns {
  readonly #machine: Machine;
  readonly #stack: Stack;
  readonly #budget: Budget;

  constructor(machine: Machine, stack: Stack, budget: Budget) {
    this.#machine = machine;
    this.#stack = stack;
    this.#budget = budget;
  }

  /** Rewrites the pattern among the arguments of the function `name`, if it needs that. */
  adapt(state: number, name: (typeof PATTERN_FUNCTIONS)[number]): void {
    const { api } = this.#machine;
    if (api.lua_type(state, PATTERN) !== STRING_TYPE) return;
    if (name === 'find' && api.lua_toboolean(state, PLAIN) !== 0) return;
    const [address, length] = [api.lua_tolstring(state, PATTERN, 0), api.lua_objlen(state, PATTERN)];
    this.#budget.spend((2 * length) / BYTES_PER_STEP);
    const { bytes } = this.#machine;
    if (!mayBePatternOf53(bytes, address, address + length)) return;
    this.#budget.spend(1 + length / REWRITTEN_BYTES_PER_STEP);
    const pattern = bytes.toString('latin1', address, address + length);
    if (name === 'find' && !SPECIAL.test(pattern)) return;
    this.#stack.pushString(state, patternFor51(pattern));
    api.lua_replace(state, PATTERN);
  }
}
