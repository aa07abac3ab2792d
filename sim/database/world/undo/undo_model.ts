/** What each key of the accident's bucket must be, by the rule of `docs/undo.md`. A value is the text of a read of the whole key. */

export type Value = readonly string[];

export class UndoModel {
  /** A missing key has no words. */
  readonly #now = new Map<string, Value>();
  /** The keys that an undo is still to restore, each with the value that it must get. */
  readonly #due = new Map<string, Value>();
  /** An undo may have written keys from now on. */
  hasUndoBegun = false;

  valueOf(key: string): Value {
    return this.#now.get(key) ?? [];
  }

  /** The accident has taken that value. */
  onLost(key: string, value: Value): void {
    this.#due.set(key, value);
  }

  /** The write decides for good, even if it has deleted a missing key. */
  onWritten(key: string, value: Value): void {
    this.#now.set(key, value);
    this.#due.delete(key);
  }

  /** Returns what is wrong with a read of the key, or null. @param undo `ended`: one has run to its end. */
  onRead(key: string, found: Value, undo: 'may run' | 'ended'): string | null {
    const [now, due] = [this.valueOf(key), this.#due.get(key)];
    const allowed = due === undefined || !this.hasUndoBegun ? [now] : undo === 'ended' ? [due] : [now, due];
    if (!allowed.some((value) => value.join() === found.join()))
      return `${key} is [${found}], and must be ${allowed.map((value) => `[${value}]`).join(' or ')}`;
    if (found.join() !== now.join()) this.onWritten(key, found);
    return null;
  }
}
