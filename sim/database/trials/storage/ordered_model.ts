/**
 * The model of the storage and embedded trials: an ordered map with expiry, and the history of the writes that built it.
 * Keys and values are strings with one character per byte, so string order is byte order.
 */
import { isDeepStrictEqual } from 'node:util';

export const NEVER = Number.POSITIVE_INFINITY;

export type Pair = readonly [key: string, value: string];
/** Values by key. */
export type Contents = Map<string, string>;

export interface Stored {
  readonly value: string;
  readonly expiresAtMs: number;
}

export type Change =
  | ({ readonly type: 'put'; readonly key: string } & Stored)
  | { readonly type: 'delete'; readonly key: string }
  | { readonly type: 'delete-range'; readonly range: KeyRange };

export interface KeyRange {
  readonly gt?: string;
  readonly gte?: string;
  readonly lt?: string;
  readonly lte?: string;
  readonly prefix?: string;
  readonly reverse?: boolean;
  readonly limit?: number;
}

export function put(key: string, value: string, expiresAtMs = NEVER): Change {
  return { type: 'put', key, value, expiresAtMs };
}

export function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
}

export function bytesOf(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'latin1'));
}

/** @throws Error unless the two are deeply equal. */
export function expectEqual(what: string, found: unknown, expected: unknown): void {
  if (found === expected || isDeepStrictEqual(found, expected)) return;
  if (Array.isArray(found) && Array.isArray(expected)) {
    for (let at = 0; at < Math.max(found.length, expected.length); at++)
      expectEqual(`${what}, item ${at}`, found[at], expected[at]);
  }
  const [left, right] = [found, expected].map((value) => JSON.stringify(value)?.slice(0, 400));
  throw new Error(`${what}: found ${left}, expected ${right}`);
}

export function isInRange(key: string, { gt, gte, lt, lte, prefix = '' }: KeyRange): boolean {
  const isAbove = (gt === undefined || key > gt) && (gte === undefined || key >= gte);
  const isBelow = (lt === undefined || key < lt) && (lte === undefined || key <= lte);
  return isAbove && isBelow && key.startsWith(prefix);
}

export class OrderedModel {
  /** Includes expired values. */
  readonly entries: Map<string, Stored>;

  /** @param original A model to copy. */
  constructor(original?: OrderedModel) {
    this.entries = new Map(original?.entries);
  }

  /** Returns the keys that it wrote or deleted. */
  apply(changes: readonly Change[]): string[] {
    return changes.flatMap((change) => {
      if (change.type === 'put') {
        this.entries.set(change.key, { value: change.value, expiresAtMs: change.expiresAtMs });
        return [change.key];
      }
      const keys = change.type === 'delete' ? [change.key] : this.#keysIn(change.range);
      for (const key of keys) this.entries.delete(key);
      return keys;
    });
  }

  find(key: string, nowMs: number): Stored | undefined {
    const stored = this.entries.get(key);
    return stored !== undefined && stored.expiresAtMs > nowMs ? stored : undefined;
  }

  /** The pairs that a scan of the range must return. */
  scan(range: KeyRange, nowMs: number): Pair[] {
    const pairs: Pair[] = [];
    for (const key of this.#keysIn(range).sort()) {
      const stored = this.find(key, nowMs);
      if (stored !== undefined) pairs.push([key, stored.value]);
    }
    return (range.reverse === true ? pairs.reverse() : pairs).slice(0, range.limit);
  }

  #keysIn(range: KeyRange): string[] {
    return [...this.entries.keys()].filter((key) => isInRange(key, range));
  }
}

/** Atomic writes in order, numbered from 1. A crash must leave a prefix of them that includes every durable write. */
export class WriteHistory {
  readonly writes: (readonly Change[])[] = [];
  /** The state after all writes. */
  current = new OrderedModel();
  #durable = 0;

  /** Returns the number of the new write. */
  append(changes: readonly Change[]): number {
    this.current.apply(changes);
    return this.writes.push(changes);
  }

  /** Sets the changes of a write whose effect was unknown when it was appended. */
  amend(number: number, changes: readonly Change[]): void {
    this.current.apply(changes);
    this.writes[number - 1] = changes;
  }

  markDurable(number: number): void {
    this.#durable = Math.max(this.#durable, number);
  }

  stateAfter(number: number): OrderedModel {
    const state = new OrderedModel();
    for (const changes of this.writes.slice(0, number)) state.apply(changes);
    return state;
  }

  /**
   * The length of the longest prefix that includes every durable write and yields the state `found`.
   * @throws Error if there is none.
   */
  match(found: ReadonlyMap<string, Stored>, nowMs: number): number {
    const state = this.stateAfter(this.#durable);
    const differing = new Set<string>();
    const compare = (key: string): void => {
      const [a, b] = [found.get(key), state.find(key, nowMs)];
      if (a?.value === b?.value && a?.expiresAtMs === b?.expiresAtMs) differing.delete(key);
      else differing.add(key);
    };
    for (const key of [...found.keys(), ...state.entries.keys()]) compare(key);
    let longest = differing.size === 0 ? this.#durable : null;
    for (let number = this.#durable + 1; number <= this.writes.length; number++) {
      for (const key of state.apply(this.writes[number - 1])) compare(key);
      if (differing.size === 0) longest = number;
    }
    if (longest !== null) return longest;
    const keys = JSON.stringify([...differing].slice(0, 5));
    throw new Error(
      `the store matches no state from write ${this.#durable} to ${this.writes.length}; the last differs in ${keys}`,
    );
  }

  /** Checks the state found after a restart, and drops the writes that the crash lost. */
  recover(found: ReadonlyMap<string, Stored>, nowMs: number): void {
    this.#durable = this.match(found, nowMs);
    this.writes.length = this.#durable;
    this.current = this.stateAfter(this.#durable);
  }
}
