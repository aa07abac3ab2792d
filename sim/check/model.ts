/**
 * The sequential model of the linearizability checker: one store that executes one operation at a time.
 *
 * A key holds a string or nothing. Each operation is deterministic; `search.ts` deals with concurrency. The checker also
 * reads histories of other systems, so it has some operations that EnvelopeDB lacks.
 */
import { unreachable } from '../../src/base/assert.ts';

/** An operation on one key. */
export type KeyOp =
  | { readonly type: 'read'; readonly key: string }
  | { readonly type: 'write'; readonly key: string; readonly value: string }
  /** Writes if the key holds `expected` (null: nothing); else it fails and changes nothing. */
  | { readonly type: 'cas'; readonly key: string; readonly expected: string | null; readonly value: string }
  /** Appends to the value. A missing key counts as the empty string. */
  | { readonly type: 'append'; readonly key: string; readonly value: string }
  | { readonly type: 'delete'; readonly key: string }
  | { readonly type: 'exists'; readonly key: string }
  /** A missing key counts as 0. Fails if the value is not an integer, or the sum is beyond +-(2^53 - 1). */
  | { readonly type: 'increment'; readonly key: string; readonly by: number }
  /** Writes, and returns the previous value. */
  | { readonly type: 'getset'; readonly key: string; readonly value: string }
  /** Writes if the key holds nothing (`absent`) or something (`present`); else it fails. */
  | {
      readonly type: 'set-if';
      readonly key: string;
      readonly value: string;
      readonly when: 'absent' | 'present';
    };

/** A condition of a transaction: the key holds `expected`, or nothing if that is null. */
export interface Guard {
  readonly key: string;
  readonly expected: string | null;
}

export type Op =
  | KeyOp
  | { readonly type: 'mget'; readonly keys: readonly string[] }
  /** The keys with `prefix` from `from` (inclusive) to `to` (exclusive), in code point order. */
  | {
      readonly type: 'scan';
      readonly prefix: string;
      readonly from: string | null;
      readonly to: string | null;
      readonly limit: number | null;
    }
  /** Runs all steps atomically, or none if a guard fails. A failed step does not stop the others. */
  | { readonly type: 'transaction'; readonly guards: readonly Guard[]; readonly steps: readonly KeyOp[] };

/** An answer: text or null (read, getset), a boolean (exists, delete), a sum (increment), or a list (several keys). */
export type Value =
  | string
  | null
  | boolean
  | number
  | readonly (string | null)[]
  | readonly (readonly [key: string, value: string])[]
  | readonly Result[];

export type Result =
  /** An `ok` result without a value says only that the operation took effect. */
  { readonly type: 'ok'; readonly value?: Value } | { readonly type: 'fail' } | { readonly type: 'unknown' };

/** One operation as it was seen from outside. */
export interface Call {
  /** Unique in its history. */
  readonly id: number;
  readonly process: number;
  /** Time of the call, of any unit. */
  readonly call: number;
  /** The time by which the call took effect. Null if it may take effect at any time after its call, or never. */
  readonly return: number | null;
  readonly op: Op;
  /** `unknown` with a return time means that the call took effect, but its answer is unknown. */
  readonly result: Result;
  /** What messages show, if `process` stands for a name, or if the times only keep their order. */
  readonly written?: {
    readonly process: number | string;
    readonly call: string;
    readonly return: string | null;
  };
}

/** The store that operations run against. */
export interface Store {
  get(key: string): string | null;
  /** A null value deletes the key. */
  set(key: string, value: string | null): void;
  /** Every key that may hold something, in order of code points. */
  keys(): Iterable<string>;
}

const OK: Result = { type: 'ok' };
const FAIL: Result = { type: 'fail' };

/** Executes the operation and returns its answer. */
export function perform(op: Op, store: Store): Result {
  switch (op.type) {
    case 'read':
      return { type: 'ok', value: store.get(op.key) };
    case 'write':
      store.set(op.key, op.value);
      return OK;
    case 'cas':
      return writeIf(store.get(op.key) === op.expected ? 'holds' : 'fails', op, store);
    case 'append':
      store.set(op.key, (store.get(op.key) ?? '') + op.value);
      return OK;
    case 'delete': {
      const existed = store.get(op.key) !== null;
      if (existed) store.set(op.key, null);
      return { type: 'ok', value: existed };
    }
    case 'exists':
      return { type: 'ok', value: store.get(op.key) !== null };
    case 'increment':
      return increment(op.key, op.by, store);
    case 'getset': {
      const value = store.get(op.key);
      store.set(op.key, op.value);
      return { type: 'ok', value };
    }
    case 'set-if':
      return writeIf((store.get(op.key) === null) === (op.when === 'absent') ? 'holds' : 'fails', op, store);
    case 'mget':
      return { type: 'ok', value: op.keys.map((key) => store.get(key)) };
    case 'scan':
      return { type: 'ok', value: scan(op, store) };
    case 'transaction': {
      if (op.guards.some(({ key, expected }) => store.get(key) !== expected)) return FAIL;
      return { type: 'ok', value: op.steps.map((step) => perform(step, store)) };
    }
    default:
      return unreachable(op);
  }
}

function writeIf(
  condition: 'holds' | 'fails',
  { key, value }: { key: string; value: string },
  store: Store,
): Result {
  if (condition === 'fails') return FAIL;
  store.set(key, value);
  return OK;
}

/** The integers that `increment` accepts, which exclude `01` and `-0`. */
const NUMBER = /^(0|-?[1-9]\d{0,15})$/;

function increment(key: string, by: number, store: Store): Result {
  const before = store.get(key) ?? '0';
  if (!NUMBER.test(before)) return FAIL;
  const value = Number(before) + by;
  if (!Number.isSafeInteger(Number(before)) || !Number.isSafeInteger(value)) return FAIL;
  store.set(key, String(value));
  return { type: 'ok', value };
}

type Scan = Extract<Op, { type: 'scan' }>;

function scan(op: Scan, store: Store): [string, string][] {
  const found: [string, string][] = [];
  for (const key of store.keys()) {
    if (op.limit !== null && found.length >= op.limit) break;
    const value = isInRange(op, key) ? store.get(key) : null;
    if (value !== null) found.push([key, value]);
  }
  return found;
}

export function isInRange({ prefix, from, to }: Scan, key: string): boolean {
  if (!key.startsWith(prefix)) return false;
  return (from === null || compareKeys(key, from) >= 0) && (to === null || compareKeys(key, to) < 0);
}

/** Compares by code point, like UTF-8 bytes. `<` on strings differs from that above U+FFFF. */
export function compareKeys(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  for (let at = 0; at < length; at++) {
    const left = a.charCodeAt(at);
    const right = b.charCodeAt(at);
    if (left === right) continue;
    // A surrogate is half of a code point above U+FFFF, so it sorts after every other code unit.
    const leftIsHalf = left >= 0xd800 && left < 0xe000;
    const rightIsHalf = right >= 0xd800 && right < 0xe000;
    return leftIsHalf === rightIsHalf ? left - right : leftIsHalf ? 1 : -1;
  }
  return a.length - b.length;
}

/** Whether the recorded answer matches the model's. A recorded answer without a value matches any value. */
export function agrees(given: Result, recorded: Result): boolean {
  if (recorded.type === 'unknown') return true;
  if (given.type !== recorded.type) return false;
  if (given.type !== 'ok' || recorded.type !== 'ok' || recorded.value === undefined) return true;
  return isSameValue(given.value, recorded.value);
}

function isSameValue(given: unknown, recorded: unknown): boolean {
  if (Array.isArray(given) && Array.isArray(recorded)) {
    return given.length === recorded.length && given.every((one, at) => isSameValue(one, recorded[at]));
  }
  if (isResult(given) && isResult(recorded)) return agrees(given, recorded);
  return given === recorded;
}

function isResult(value: unknown): value is Result {
  return typeof value === 'object' && value !== null && 'type' in value;
}

/** Whether the model can fail this operation. For any other, `fail` means that it was refused and had no effect. */
export function canFail({ type }: Op): boolean {
  return type === 'cas' || type === 'increment' || type === 'set-if' || type === 'transaction';
}

/** Whether the operation changes nothing in every state where it gives this answer. */
export function isObserver(op: Op, result: Result): boolean {
  if (isReading(op) || result.type === 'fail') return true;
  if (result.type !== 'ok') return false;
  if (op.type === 'delete') return result.value === false;
  if (op.type !== 'transaction') return false;
  const answers = Array.isArray(result.value) ? result.value : [];
  return op.steps.every((step, at) => {
    const answer: unknown = answers[at];
    return isObserver(step, isResult(answer) ? answer : OK);
  });
}

function isReading({ type }: Op): boolean {
  return type === 'read' || type === 'exists' || type === 'mget' || type === 'scan';
}

/** The keys that the operation names. A scan names none. */
export function keysOf(op: Op): readonly string[] {
  switch (op.type) {
    case 'mget':
      return op.keys;
    case 'scan':
      return [];
    case 'transaction':
      return [...op.guards.map(({ key }) => key), ...op.steps.map(({ key }) => key)];
    default:
      return [op.key];
  }
}

/** The keys in a scan's answer. */
export function keysAnswered(op: Op, result: Result): readonly string[] {
  if (op.type !== 'scan' || result.type !== 'ok' || !Array.isArray(result.value)) return [];
  return result.value.map((entry: unknown) => (Array.isArray(entry) ? String(entry[0]) : ''));
}

/** Calls `visit` for each exact value that the operation expected or read, with its key. */
export function eachObserved(op: Op, result: Result, visit: (key: string, value: string) => void): void {
  const value: unknown = result.type === 'ok' ? result.value : undefined;
  switch (op.type) {
    case 'read':
    case 'getset':
      if (typeof value === 'string') visit(op.key, value);
      return;
    case 'cas':
      if (op.expected !== null) visit(op.key, op.expected);
      return;
    case 'mget':
    case 'scan': {
      if (!Array.isArray(value)) return;
      for (const [at, one] of value.entries()) {
        const entry: unknown = one;
        if (op.type === 'mget' && typeof entry === 'string') visit(op.keys[at] ?? '', entry);
        else if (op.type === 'scan' && Array.isArray(entry)) visit(String(entry[0]), String(entry[1]));
      }
      return;
    }
    case 'transaction': {
      for (const { key, expected } of op.guards) if (expected !== null) visit(key, expected);
      for (const [at, step] of op.steps.entries()) {
        const answer: unknown = Array.isArray(value) ? value[at] : undefined;
        eachObserved(step, isResult(answer) ? answer : OK, visit);
      }
      return;
    }
    case 'increment':
    case 'write':
    case 'append':
    case 'delete':
    case 'exists':
    case 'set-if':
      return;
    default:
      unreachable(op);
  }
}
