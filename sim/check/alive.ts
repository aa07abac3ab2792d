/**
 * Decides which values can still affect an answer.
 *
 * A value is dead if no operation expects or reads it, and appends cannot turn it into such a value. All dead values behave
 * alike: they exist, no read or comparison matches them, increments fail, and appending leaves them dead. So the search
 * treats them as one value, and the order of unobserved writes stops mattering. This keeps searches over appends small.
 */
import { type Call, eachObserved, type Op } from './model.ts';

export class AliveValues {
  /** The one value that stands in for all dead values, which are those that can no longer affect any answer. */
  readonly dead: string;
  /** The values expected or read for each key, sorted. */
  readonly #observed = new Map<string, readonly string[]>();
  /** The keys that get incremented. Any number in them can affect an answer, as can text that may become a number. */
  readonly #counted = new Set<string>();

  constructor(calls: readonly Pick<Call, 'op' | 'result'>[]) {
    const sets = new Map<string, Set<string>>();
    let dead = '?';
    for (const { op, result } of calls) {
      noteCounted(op, this.#counted);
      eachObserved(op, result, (key, value) => {
        const values = sets.get(key) ?? new Set();
        sets.set(key, values.add(value));
      });
    }
    for (const [key, values] of sets) {
      this.#observed.set(key, [...values].sort(compareText));
      // The stand-in for dead values must not be a prefix of any value that was read or expected.
      for (const value of values) while (value.startsWith(dead)) dead += '?';
    }
    this.dead = dead;
  }

  /** Returns the value if it can still affect an answer, and otherwise the stand-in `dead`. */
  standFor(key: string, value: string): string {
    if (this.#counted.has(key) && /^-?\d*$/.test(value)) return value;
    const observed = this.#observed.get(key);
    return observed !== undefined && isPrefixOfAny(value, observed) ? value : this.dead;
  }

  /** Whether a value that ends in this text could affect an answer. */
  isPartOfAny(key: string, text: string): boolean {
    if (this.#counted.has(key) && /^-?\d*$/.test(text)) return true;
    return this.#observed.get(key)?.some((value) => value.includes(text)) ?? false;
  }
}

function noteCounted(op: Op, counted: Set<string>): void {
  if (op.type === 'increment') counted.add(op.key);
  else if (op.type === 'transaction') for (const step of op.steps) noteCounted(step, counted);
}

function compareText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/** In a sorted list, the strings with a given prefix are adjacent and start where the prefix would be inserted. */
function isPrefixOfAny(value: string, ascending: readonly string[]): boolean {
  let low = 0;
  let high = ascending.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((ascending[middle] ?? '') < value) low = middle + 1;
    else high = middle;
  }
  return ascending[low]?.startsWith(value) ?? false;
}
