/** The damaged entries of one group. A sorted array is fast enough: the entries are either few or added in order. */
import type { EntryKind, Index } from './entry.ts';

export class DamagedEntries {
  readonly #indices: Index[] = [];
  /** Each entry's kind, or null if its header is lost. */
  readonly #kinds: (EntryKind | null)[] = [];

  get count(): number {
    return this.#indices.length;
  }

  get first(): Index {
    return this.#indices.length === 0 ? Number.POSITIVE_INFINITY : this.#indices[0];
  }

  has(index: Index): boolean {
    return this.#indices.length > 0 && this.#indices[this.#rank(index)] === index;
  }

  /** The lowest damaged index at or after `index`, or Infinity. O(log n). */
  nextFrom(index: Index): Index {
    const at = this.#rank(index);
    return at === this.#indices.length ? Number.POSITIVE_INFINITY : this.#indices[at];
  }

  kindOf(index: Index): EntryKind | null | undefined {
    const at = this.#rank(index);
    return this.#indices[at] === index ? this.#kinds[at] : undefined;
  }

  add(index: Index, kind: EntryKind | null): void {
    const at = this.#rank(index);
    if (this.#indices[at] === index) {
      this.#kinds[at] = kind;
      return;
    }
    this.#indices.splice(at, 0, index);
    this.#kinds.splice(at, 0, kind);
  }

  remove(index: Index): void {
    const at = this.#rank(index);
    if (this.#indices[at] !== index) return;
    this.#indices.splice(at, 1);
    this.#kinds.splice(at, 1);
  }

  /** Forgets the entries from `index` on. */
  dropFrom(index: Index): void {
    if (this.#indices.length === 0) return;
    const at = this.#rank(index);
    this.#indices.length = at;
    this.#kinds.length = at;
  }

  /** Forgets the entries up to `index`. */
  dropTo(index: Index): void {
    if (this.#indices.length === 0) return;
    const at = this.#rank(index + 1);
    this.#indices.splice(0, at);
    this.#kinds.splice(0, at);
  }

  /** The number of damaged entries before `index`. */
  #rank(index: Index): number {
    let low = 0;
    let high = this.#indices.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#indices[middle] < index) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
