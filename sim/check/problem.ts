/** Prepares one partition's operations for the search: numbers them and works out which can affect which. */
import { addTo } from '../../src/base/add_to.ts';
import type { Machine } from './machine.ts';
import { type Call, isInRange, isObserver, keysOf, type Op } from './model.ts';
import { Needs } from './needs.ts';
import type { KeyValues } from './state_table.ts';

/**
 * The order required besides real time. `program`: one process's operations take effect in the order of their calls, even if
 * they overlap in a pipeline. This is checked only within each partition (`partition.ts`), because it is not a local
 * property.
 */
export type Order = 'real-time' | 'program';

/** An operation that has returned. */
export interface Step {
  readonly id: number;
  readonly call: number;
  readonly return: number;
  readonly action: number;
  /** The index of the step that must precede this one in program order, or -1. */
  readonly after: number;
  readonly isObserver: boolean;
  /** The classes of identical operations of unknown outcome that can affect this step. */
  readonly heeds: readonly number[];
  /** The key-value pairs that this step's answer requires, and those that the step may write (see `needs.ts`). */
  readonly needed: readonly number[];
  readonly reached: readonly number[];
}

/** A class of identical operations of unknown outcome. */
export interface UnknownClass {
  /** Identical operations have the same name. */
  readonly name: string;
  readonly action: number;
  readonly ids: readonly number[];
  /** The call times of the operations in `ids`, in the same order, which is ascending. */
  readonly calls: readonly number[];
  readonly reached: readonly number[];
}

export interface Problem {
  readonly machine: Machine;
  /** In the order of their calls. */
  readonly steps: readonly Step[];
  readonly classes: readonly UnknownClass[];
  readonly unknownCount: number;
  readonly needs: Needs;
}

/** @param calls The partition's calls, without refused ones. The machine must have the partition's keys. */
export function buildProblem(calls: readonly Call[], machine: Machine, order: Order): Problem {
  const sorted = [...calls].sort((a, b) => a.call - b.call || a.id - b.id);
  const unknown = groupUnknown(sorted.filter(isUnknown), machine);
  const lastOf = new Map<number, number>();
  const relevance = new Relevance(unknown, machine);
  const needs = new Needs(
    machine.keys,
    sorted.filter((call) => !isUnknown(call)),
  );
  const steps: Step[] = [];
  for (const call of sorted) {
    if (call.return === null) continue;
    const after = order === 'program' ? (lastOf.get(call.process) ?? -1) : -1;
    lastOf.set(call.process, steps.length);
    steps.push({
      id: call.id,
      call: call.call,
      return: call.return,
      action: machine.action(call.op, call.result),
      after,
      isObserver: isObserver(call.op, call.result),
      heeds: relevance.of(call),
      needed: needs.neededBy(call.op, call.result),
      reached: needs.reachedBy(call.op, call.result),
    });
  }
  const classes = unknown.map(({ name, op, calls: members, action }) => ({
    name,
    action,
    ids: members.map(({ id }) => id),
    calls: members.map(({ call }) => call),
    reached: needs.reachedBy(op, { type: 'unknown' }),
  }));
  const unknownCount = classes.reduce((sum, { ids }) => sum + ids.length, 0);
  return { machine, steps, classes, unknownCount, needs };
}

function isUnknown(call: Call): boolean {
  return call.return === null;
}

/** The values of an empty store. */
export function nothing(machine: Machine): KeyValues {
  return machine.keys.map(() => null);
}

interface UnknownGroup {
  readonly name: string;
  readonly op: Op;
  readonly action: number;
  readonly calls: Call[];
  readonly keys: readonly string[];
}

function groupUnknown(calls: readonly Call[], machine: Machine): UnknownGroup[] {
  const groups = new Map<string, UnknownGroup>();
  for (const call of calls) {
    // A read of unknown outcome constrains nothing.
    if (isObserver(call.op, call.result)) continue;
    const op = machine.simplified(call.op);
    const name = JSON.stringify(op);
    const group = groups.get(name);
    if (group !== undefined) group.calls.push(call);
    else {
      const action = machine.action(op, call.result);
      groups.set(name, { name, op, action, calls: [call], keys: keysTouched(op, machine) });
    }
  }
  return [...groups.values()];
}

/** Finds the unknown operations that can affect an operation: those that share a key with it, directly or through others. */
class Relevance {
  readonly #groups: readonly UnknownGroup[];
  readonly #machine: Machine;
  /** For each key, the groups that touch it. */
  readonly #touching = new Map<string, number[]>();
  readonly #known = new Map<string, readonly number[]>();

  constructor(groups: readonly UnknownGroup[], machine: Machine) {
    this.#groups = groups;
    this.#machine = machine;
    for (const [at, { keys }] of groups.entries()) for (const key of keys) addTo(this.#touching, key, at);
  }

  of({ op, result }: Call): readonly number[] {
    if (this.#groups.length === 0) return [];
    const keys = keysTouched(op, this.#machine);
    const isBlind =
      op.type === 'write' || (op.type === 'delete' && result.type === 'ok' && result.value === undefined);
    const name = `${isBlind ? 'blind' : 'seeing'} ${JSON.stringify(keys)}`;
    let relevant = this.#known.get(name);
    if (relevant === undefined) {
      relevant = this.#find(keys);
      // A blind write hides earlier writes to its key, unless they also changed other keys.
      if (isBlind && relevant.every((at) => this.#groups[at].keys.length === 1)) relevant = [];
      this.#known.set(name, relevant);
    }
    return relevant;
  }

  #find(keys: readonly string[]): readonly number[] {
    const touched = new Set(keys);
    const relevant = new Set<number>();
    // The loop also visits the keys that it adds.
    for (const key of touched) {
      for (const at of this.#touching.get(key) ?? []) {
        relevant.add(at);
        for (const other of this.#groups[at].keys) touched.add(other);
      }
    }
    return [...relevant].sort((a, b) => a - b);
  }
}

function keysTouched(op: Op, machine: Machine): readonly string[] {
  if (op.type === 'scan') return machine.keys.filter((key) => isInRange(op, key));
  return [...new Set(keysOf(op))];
}
