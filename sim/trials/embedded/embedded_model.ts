/** What an embedded trial's bucket holds, by a map in memory, and how much of it a crash may undo. */
import { compareBytes, utf8 } from '../../../src/codec/bytes.ts';
import type { Range } from '../../../src/embedded/range.ts';

export type Contents = ReadonlyMap<string, string>;

interface Held {
  readonly value: string;
  readonly expiresAtMs: number;
}

/** Undoes nothing: null deletes. */
interface Change {
  readonly key: string;
  readonly held: Held | null;
}

const NEVER = Number.POSITIVE_INFINITY;

export interface PutIf {
  /** Whether the key had to be there; null: it did not matter. */
  readonly wanted: boolean | null;
  readonly nowMs: number;
  readonly ttlMs: number;
  /** What was answered, and what the store says of the key then. */
  readonly count: number | null;
  readonly expiresAtMs: number | null;
}

export class EmbeddedModel {
  #values = new Map<string, Held>();
  /** What was durable when the others were not yet. */
  #durable = new Map<string, Held>();
  /** One list for each write since then. */
  #pending: (readonly Change[])[] = [];
  #durableCount = 0;

  /** Of writes that were carried out. */
  get count(): number {
    return this.#durableCount + this.#pending.length;
  }

  /** So many writes survive any crash. */
  onDurable(count: number): void {
    for (const changes of this.#pending.splice(0, Math.max(0, count - this.#durableCount))) {
      change(this.#durable, changes);
      this.#durableCount++;
    }
  }

  put(key: string, value: string): null {
    this.#carryOut([{ key, held: { value, expiresAtMs: NEVER } }]);
    return null;
  }

  /** The methods that follow return what is wrong with the answer, or null. */
  delete(key: string, nowMs: number, count: number | null): string | null {
    const expected = this.find(key, nowMs) === undefined ? 0 : 1;
    this.#carryOut([{ key, held: null }]);
    return count === expected ? null : `the deletion of ${key} is answered ${count}, and not ${expected}`;
  }

  deleteRange(from: string, to: string): null {
    const keys = [...this.#values.keys()].filter((key) => key >= from && key < to);
    this.#carryOut(keys.map((key) => ({ key, held: null })));
    return null;
  }

  putIf(key: string, value: string, { wanted, nowMs, ttlMs, count, expiresAtMs }: PutIf): string | null {
    const isThere = this.find(key, nowMs) !== undefined;
    const expected = wanted === null || wanted === isThere ? 1 : 0;
    if (count !== expected) return `a conditional write of ${key} is answered ${count}, and not ${expected}`;
    if (expected === 0) {
      this.#carryOut([]);
      return null;
    }
    if (expiresAtMs !== nowMs + ttlMs)
      return `${key} is written at ${nowMs} for ${ttlMs} ms, and expires at ${expiresAtMs}`;
    this.#carryOut([{ key, held: { value, expiresAtMs } }]);
    return null;
  }

  find(key: string, nowMs: number): string | undefined {
    const held = this.#values.get(key);
    return held === undefined || held.expiresAtMs <= nowMs ? undefined : held.value;
  }

  contentsAt(nowMs: number): Contents {
    const contents = new Map<string, string>();
    for (const [key, { value, expiresAtMs }] of this.#values)
      if (expiresAtMs > nowMs) contents.set(key, value);
    return contents;
  }

  /** Takes what a start has found for what is there. What is wrong with it, or null. */
  recover(found: Contents, nowMs: number): string | null {
    // Keys in which `found` differs from what was durable, then from that and one write more, and so on.
    const state = new Map(this.#durable);
    const differing = new Set<string>();
    const compare = (key: string): void => {
      const held = state.get(key);
      const value = held === undefined || held.expiresAtMs <= nowMs ? undefined : held.value;
      if (found.get(key) === value) differing.delete(key);
      else differing.add(key);
    };
    for (const key of new Set([...found.keys(), ...state.keys()])) compare(key);
    const [first] = differing;
    // The longest beginning that fits: what differs in nothing that can be seen is the same.
    let matching = differing.size === 0 ? 0 : -1;
    for (const [at, changes] of this.#pending.entries()) {
      change(state, changes);
      for (const { key } of changes) compare(key);
      if (differing.size === 0) matching = at + 1;
    }
    if (matching < 0) {
      const states = `${this.#pending.length} states since write ${this.#durableCount}`;
      return `a start finds none of the ${states}; ${first} has ${found.get(first)}`;
    }
    this.onDurable(this.#durableCount + matching);
    this.#pending = [];
    this.#values = new Map(this.#durable);
    return null;
  }

  #carryOut(changes: readonly Change[]): void {
    change(this.#values, changes);
    this.#pending.push(changes);
  }
}

function change(values: Map<string, Held>, changes: readonly Change[]): void {
  for (const { key, held } of changes) {
    if (held === null) values.delete(key);
    else values.set(key, held);
  }
}

/** The walk of a cursor over a sorted list. */
export class ModelCursor {
  readonly #entries: readonly (readonly [string, string])[];
  readonly #sign: 1 | -1;
  #left: number;
  #at = 0;

  constructor(contents: Contents, { gt, gte, lt, lte, limit = NEVER, reverse = false }: Range<string>) {
    this.#sign = reverse ? -1 : 1;
    this.#left = limit;
    this.#entries = [...contents]
      .filter(([key]) => (gt === undefined || key > gt) && (gte === undefined || key >= gte))
      .filter(([key]) => (lt === undefined || key < lt) && (lte === undefined || key <= lte))
      .sort(([a], [b]) => this.#sign * compareBytes(utf8(a), utf8(b)));
  }

  next(): string {
    const entry = this.#left > 0 ? this.#entries[this.#at] : undefined;
    if (entry === undefined) return 'the end';
    this.#at++;
    this.#left--;
    return `${entry[0]}=${entry[1]}`;
  }

  seek(target: string): void {
    const at = this.#entries.findIndex(
      ([key]) => this.#sign * (key < target ? -1 : key > target ? 1 : 0) >= 0,
    );
    this.#at = at < 0 ? this.#entries.length : at;
  }
}
