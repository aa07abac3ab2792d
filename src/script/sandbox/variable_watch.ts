/**
 * Finds the variables of a library that one call of a function has changed. It takes a digest of each variable, table, function and
 * coroutine that the called function can reach, and compares them after the call.
 *
 * It reads Lua's objects from memory (`layout.ts`). The C API would take a call for each value,
 * and charge it to the script. Offsets and addresses here count words of four bytes.
 */

import type { Budget } from '../budget.ts';
import {
  CALL,
  CLOSURE_AT,
  COUNT_BYTE,
  FUNCTION,
  IS_C_BYTE,
  NIL,
  NUMBER,
  PROTOTYPE_NAMES_AT,
  STATE_AT,
  STATUS_BYTE,
  STRING,
  STRING_AT,
  TABLE,
  TABLE_AT,
  THREAD,
  UPVALUE_VALUE_AT,
  VALUE,
} from './layout.ts';
import type { Machine } from './machine.ts';

const NAME_BYTES_MAX = 64;
const NAMES_MAX = 16;
const VALUES_PER_STEP = 32;

type Kind = 'variable' | 'table' | 'function' | 'coroutine';

interface Watched {
  readonly kind: Kind;
  readonly at: number;
  /** The address of the name of the nearest variable on the way to it. */
  readonly name: number;
  readonly parent: Watched | null;
  digest: number;
  /** It or an object on the way to it has changed. */
  isChanged: boolean;
}

export class VariableWatch {
  readonly #machine: Machine;
  readonly #budget: Budget;
  /** By address, each after its parent. */
  readonly #watched = new Map<number, Watched>();
  /** The object whose references are being added. Null once all are known. */
  #parent: Watched | null = null;
  readonly #ignored: readonly number[];

  /**
   * @param closure A pointer to the function, which must stay alive until `changedNames`.
   * @param ignored Pointers to tables that are not the library's own.
   */
  constructor(machine: Machine, budget: Budget, closure: number, ignored: readonly number[]) {
    this.#machine = machine;
    this.#budget = budget;
    this.#ignored = ignored.map((pointer) => pointer >>> 2);
    this.#add('function', closure >>> 2, 0);
    for (const object of this.#watched.values()) {
      budget.spend(1);
      this.#parent = object;
      object.digest = this.#digestOf(object);
    }
    this.#parent = null;
  }

  changedNames(): string[] {
    const { bytes, words } = this.#machine;
    const names = new Set<number>();
    for (const object of this.#watched.values()) {
      // What a changed object referred to may have been freed.
      const isCutOff = object.parent?.isChanged === true;
      object.isChanged = isCutOff || this.#digestOf(object) !== object.digest;
      if (object.isChanged && !isCutOff && names.size < NAMES_MAX) names.add(object.name);
    }
    return [...names].map((at) => {
      const start = 4 * (at + STRING_AT.text);
      return bytes.toString('latin1', start, start + Math.min(words[at + STRING_AT.length], NAME_BYTES_MAX));
    });
  }

  #add(kind: Kind, at: number, name: number): void {
    if (this.#ignored.includes(at) || this.#watched.has(at)) return;
    this.#watched.set(at, { kind, at, name, parent: this.#parent, digest: 0, isChanged: false });
  }

  #digestOf({ kind, at }: Watched): number {
    if (kind === 'variable') return this.#digestOfValue(this.#follow(at + UPVALUE_VALUE_AT));
    if (kind === 'coroutine') return this.#digestOfCoroutine(at);
    return kind === 'table' ? this.#digestOfTable(at) : this.#digestOfFunction(at);
  }

  #digestOfFunction(at: number): number {
    const { bytes } = this.#machine;
    // The results of `coroutine.wrap` and `string.gmatch` keep their state in these values.
    if (bytes[4 * at + IS_C_BYTE] !== 0)
      return this.#digestOfValues(at + CLOSURE_AT.valuesOfC, bytes[4 * at + COUNT_BYTE]);
    const names = this.#follow(this.#follow(at + CLOSURE_AT.prototype) + PROTOTYPE_NAMES_AT);
    let digest = 0;
    for (let next = 0; next < bytes[4 * at + COUNT_BYTE]; next++) {
      const upvalue = this.#follow(at + CLOSURE_AT.upvalues + next);
      if (this.#parent !== null) this.#add('variable', upvalue, this.#follow(names + next));
      digest = mix(digest, upvalue);
    }
    return digest;
  }

  /** Its local variables, and the places at which its calls continue. */
  #digestOfCoroutine(at: number): number {
    const { bytes, words } = this.#machine;
    const stack = this.#follow(at + STATE_AT.stack);
    const count = (this.#follow(at + STATE_AT.top) - stack) / VALUE.words;
    if (this.#parent !== null) this.#budget.spend(count / VALUES_PER_STEP);
    let digest = mix(bytes[4 * at + STATUS_BYTE], this.#digestOfValues(stack, count));
    const current = this.#follow(at + STATE_AT.call);
    for (let call = this.#follow(at + STATE_AT.firstCall) + CALL.words; call < current; call += CALL.words)
      digest = mix(digest, words[call + CALL.nextInstruction]);
    return digest;
  }

  #digestOfValues(at: number, count: number): number {
    let digest = count;
    for (let next = 0; next < count; next++)
      digest = mix(digest, this.#digestOfValue(at + next * VALUE.words));
    return digest;
  }

  /** A sum, so that it stays the same when Lua moves the items, also between the array and the nodes. */
  #digestOfTable(at: number): number {
    const { bytes, words } = this.#machine;
    const metatable = this.#follow(at + TABLE_AT.metatable);
    const [items, nodes] = [words[at + TABLE_AT.arrayLength], 1 << bytes[4 * at + COUNT_BYTE]];
    if (this.#parent !== null) {
      this.#budget.spend((items + nodes) / VALUES_PER_STEP);
      if (metatable !== 0) this.#add('table', metatable, this.#parent.name);
    }
    let digest = metatable;
    for (let key = 1, item = this.#follow(at + TABLE_AT.array); key <= items; key++, item += VALUE.words)
      if (words[item + VALUE.type] !== NIL)
        digest = (digest + mix(mix(NUMBER, key), this.#digestOfValue(item))) | 0;
    for (
      let left = nodes, item = this.#follow(at + TABLE_AT.nodes);
      left > 0;
      left--, item += 2 * VALUE.words
    )
      if (words[item + VALUE.type] !== NIL)
        digest = (digest + mix(this.#digestOfValue(item + VALUE.words), this.#digestOfValue(item))) | 0;
    return digest;
  }

  #digestOfValue(at: number): number {
    const { words, view } = this.#machine;
    const type = words[at + VALUE.type];
    if (type === NIL) return 0;
    if (type === NUMBER) {
      const number = view.getFloat64(4 * at, true);
      return (number | 0) === number ? mix(NUMBER, number) : mix(words[at], words[at + 1]);
    }
    if (type === STRING) return mix(words[at], words[this.#follow(at) + STRING_AT.hash]);
    if (this.#parent !== null && (type === TABLE || type === FUNCTION))
      this.#add(type === TABLE ? 'table' : 'function', this.#follow(at), this.#parent.name);
    else if (this.#parent !== null && type === THREAD)
      this.#add('coroutine', this.#follow(at), this.#parent.name);
    return mix(type, words[at]);
  }

  #follow(pointerAt: number): number {
    return this.#machine.words[pointerAt] >>> 2;
  }
}

function mix(one: number, other: number): number {
  const mixed = Math.imul(Math.imul(one, 0x9e3779b1) ^ other, 0x85ebca6b);
  return mixed ^ (mixed >>> 15);
}
