/** Validates the calls of a list-append history, and indexes their appends and reads by key. */
import { showValue } from '../canonical.ts';
import { expectCall } from '../own_model.ts';
import { ModelError } from '../own_model_types.ts';
import type { ListCall } from './types.ts';

export interface Transaction {
  /** The position by time of call. */
  readonly index: number;
  readonly name: string;
  readonly call: ListCall;
  readonly outcome: 'ok' | 'fail' | 'unknown';
  /** Reads are here only if the outcome is `ok`. */
  readonly steps: (Append | Read)[];
}

export interface Append {
  readonly type: 'append';
  readonly by: Transaction;
  readonly key: Key;
  readonly element: string;
  /** The same transaction's next append to this key. */
  next: Append | null;
  /** Its place in the key's `order`. Infinite if it is not there. */
  position: number;
}

export interface Read {
  readonly type: 'read';
  readonly by: Transaction;
  readonly key: Key;
  readonly list: readonly string[];
}

export interface Key {
  readonly name: string;
  /** By element. */
  readonly appends: Map<string, Append>;
  readonly reads: Read[];
  /** The appends of the longest read. Null until `orderAppends` has run, and if the reads fit no order. */
  order: Append[] | null;
}

export interface ListHistory {
  /** By time of call. */
  readonly transactions: readonly Transaction[];
  readonly keys: readonly Key[];
}

/** @throws ModelError */
export function indexHistory(calls: readonly ListCall[]): ListHistory {
  calls.forEach(expectCall);
  const keys = new Map<string, Key>();
  const transactions = calls
    .toSorted((a, b) => a.call - b.call)
    .map((call, index) => {
      const by: Transaction = { index, name: `T${index + 1}`, call, outcome: call.result.type, steps: [] };
      addSteps(by, keys);
      return by;
    });
  return { transactions, keys: [...keys.values()] };
}

function addSteps(by: Transaction, keys: Map<string, Key>): void {
  const { op, result } = by.call;
  if (!Array.isArray(op)) refuse(by, 'is not a list of steps');
  const answers = result.type === 'ok' ? result.value : undefined;
  const lastAppends = new Map<Key, Append>();
  for (const [at, step] of op.entries()) {
    const [type, name, value]: unknown[] = Array.isArray(step) ? step : [];
    if (!isScalar(name) || !(type === 'read' || (type === 'append' && isScalar(value))))
      refuse(by, `has the step ${showValue(step)}: write ['append', key, element] or ['read', key]`);
    const key = keys.getOrInsertComputed(String(name), newKey);
    if (type === 'append') {
      const element = String(value);
      if (key.appends.has(element))
        refuse(by, `appends ${element} to ${key.name} a second time: the elements of a key must be unique`);
      const append: Append = { type, by, key, element, next: null, position: Number.POSITIVE_INFINITY };
      const last = lastAppends.get(key);
      if (last !== undefined) last.next = append;
      lastAppends.set(key, append);
      key.appends.set(element, append);
      by.steps.push(append);
    } else if (by.outcome === 'ok') {
      if (!Array.isArray(answers) || answers.length !== op.length)
        refuse(by, `was answered ${showValue(answers)}: return an array with one answer for each step`);
      const list: unknown = answers[at] ?? [];
      if (!Array.isArray(list) || !list.every(isScalar))
        refuse(by, `read ${showValue(list)} in ${key.name}: answer a read with an array of elements`);
      const read: Read = { type: 'read', by, key, list: list.map(String) };
      key.reads.push(read);
      by.steps.push(read);
    }
  }
}

function newKey(name: string): Key {
  return { name, appends: new Map(), reads: [], order: null };
}

function isScalar(value: unknown): boolean {
  return typeof value === 'string' || typeof value === 'number' || typeof value === 'bigint';
}

function refuse({ call }: Transaction, problem: string): never {
  throw new ModelError(`the transaction ${showValue(call.op)} ${problem}`);
}
