/**
 * The model of one partition's keys, prepared for the search. States and operations are small integers. Transitions are
 * cached, because the search repeats the same ones many times.
 */
import { assert } from '../../src/base/assert.ts';
import type { AliveValues } from './alive.ts';
import { agrees, compareKeys, type Op, perform, type Result, type Store } from './model.ts';
import { type KeyValues, StateTable } from './state_table.ts';

/** The result of a step whose recorded answer is wrong in the given state. */
export const IMPOSSIBLE = -1;

interface Action {
  readonly op: Op;
  readonly result: Result;
}

export class Machine {
  /** In order of code points. */
  readonly keys: readonly string[];
  readonly #alive: AliveValues | null;
  readonly states: StateTable;
  readonly #actions: Action[] = [];
  /** The transition cache: `#next[action][state]` is the next state, or undefined if it is not computed yet. */
  readonly #next: (number | undefined)[][] = [];
  #computed = 0;
  readonly #scratch: ScratchStore;

  /** @param alive Merges the values that cannot affect any answer. Null keeps all values distinct. */
  constructor(keys: readonly string[], alive: AliveValues | null) {
    this.keys = [...keys].sort(compareKeys);
    this.#alive = alive;
    this.states = new StateTable(keys.length);
    this.#scratch = new ScratchStore(this.keys, this.states);
  }

  /** The number of the state in which the keys hold these values. */
  state(values: KeyValues): number {
    assert(values.length === this.keys.length, 'a state has a value for each key');
    return this.states.of(values.map((value, slot) => this.#standFor(slot, value)));
  }

  /** The size of the cached states and transitions, in cells of about 20 bytes. */
  get cells(): number {
    return this.states.cells + this.#computed;
  }

  valuesOf(state: number): KeyValues {
    return this.states.valuesOf(state);
  }

  /** The id of an operation together with its answer. */
  action(op: Op, result: Result): number {
    this.#actions.push({ op, result });
    this.#next.push([]);
    return this.#actions.length - 1;
  }

  /** An equivalent operation in which values that cannot affect any answer are replaced by one stand-in. */
  simplified(op: Op): Op {
    const alive = this.#alive;
    if (alive === null) return op;
    switch (op.type) {
      case 'write':
      case 'getset':
      case 'cas':
      case 'set-if':
        return { ...op, value: alive.standFor(op.key, op.value) };
      case 'append':
        if (alive.isPartOfAny(op.key, op.value)) return op;
        return { type: 'write', key: op.key, value: alive.dead };
      default:
        return op;
    }
  }

  /** The state that an action leads to, or IMPOSSIBLE. */
  step(state: number, action: number): number {
    const known = this.#next[action][state];
    return known === undefined ? this.#compute(state, action) : known;
  }

  #compute(state: number, action: number): number {
    const { op, result } = this.#actions[action];
    this.#scratch.load(state);
    const given = perform(op, this.#scratch);
    let next = IMPOSSIBLE;
    if (agrees(given, result)) {
      next = state;
      for (const [slot, value] of this.#scratch.written)
        next = this.states.with(next, slot, this.#standFor(slot, value));
    }
    this.#next[action][state] = next;
    this.#computed++;
    return next;
  }

  #standFor(slot: number, value: string | null): string | null {
    return value === null || this.#alive === null ? value : this.#alive.standFor(this.keys[slot], value);
  }
}

/** A state, and the writes of one operation to it. */
class ScratchStore implements Store {
  /** By slot. */
  readonly written = new Map<number, string | null>();
  readonly #keys: readonly string[];
  readonly #slots: ReadonlyMap<string, number>;
  readonly #states: StateTable;
  #state = 0;

  constructor(keys: readonly string[], states: StateTable) {
    this.#keys = keys;
    this.#slots = new Map(keys.map((key, slot) => [key, slot]));
    this.#states = states;
  }

  load(state: number): void {
    this.#state = state;
    if (this.written.size > 0) this.written.clear();
  }

  get(key: string): string | null {
    const slot = this.#slot(key);
    const value = this.written.get(slot);
    return value === undefined ? this.#states.get(this.#state, slot) : value;
  }

  set(key: string, value: string | null): void {
    this.written.set(this.#slot(key), value);
  }

  keys(): Iterable<string> {
    return this.#keys;
  }

  #slot(key: string): number {
    const slot = this.#slots.get(key);
    assert(slot !== undefined, 'an operation touches keys of its partition only', { key });
    return slot;
  }
}
