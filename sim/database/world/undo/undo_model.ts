/** What each key of the accident's bucket must be, by the rule of `docs/undo.md`. A value is the text of a read of the whole key. */

export type Value = readonly string[];

/** The prefix of the copies of conflicts. */
export const COPY = 'old:';

/** A value that an undo may write. */
interface Due {
  readonly value: Value;
  /** It must, before it ends. */
  readonly isSure: boolean;
}

export class UndoModel {
  readonly conflicts: 'keep' | 'overwrite' | 'copy';
  /** What the accident has taken. */
  readonly lost = new Map<string, Value>();
  /** An undo may have written keys from now on. */
  hasUndoBegun = false;
  /** Without an end of the window, a later flush may take a conflict's place. */
  hasEnd = true;
  /** A missing key has no words. */
  readonly #now = new Map<string, Value>();
  readonly #due = new Map<string, Due>();

  constructor(conflicts: UndoModel['conflicts']) {
    this.conflicts = conflicts;
  }

  valueOf(key: string): Value {
    return this.#now.get(key) ?? [];
  }

  onLost(key: string, value: Value): void {
    this.lost.set(key, value);
    this.#due.set(key, { value, isSure: true });
  }

  /** The write makes a conflict, even if it has deleted a missing key. */
  onWritten(key: string, value: Value): void {
    const due = this.#due.get(key);
    this.#now.set(key, value);
    if (due === undefined) return;
    // An undo that has begun may have restored the key already.
    const isSure = due.isSure && due.value.length > 0 && this.hasEnd && !this.hasUndoBegun;
    if (this.conflicts === 'overwrite' || key.startsWith(COPY)) this.#due.set(key, { ...due, isSure });
    else {
      this.#due.delete(key);
      if (this.conflicts === 'copy') this.#due.set(COPY + key, { ...due, isSure });
    }
  }

  /** Returns what is wrong with a read of the key, or null. @param undo `ended`: one has run to its end. */
  onRead(key: string, found: Value, undo: 'may run' | 'ended'): string | null {
    const [now, due] = [this.valueOf(key), this.hasUndoBegun ? this.#due.get(key) : undefined];
    const allowed =
      due === undefined ? [now] : undo === 'ended' && due.isSure ? [due.value] : [now, due.value];
    if (!allowed.some((value) => value.join() === found.join()))
      return `${key} is [${found}], and must be ${allowed.map((value) => `[${value}]`).join(' or ')}`;
    if (found.join() === now.join()) return null;
    this.#now.set(key, found);
    if (this.conflicts !== 'overwrite' && !key.startsWith(COPY)) this.#due.delete(key);
    return null;
  }
}
