/** A map with bounded memory: it keeps two generations of entries, and forgets the older one when a new one begins. */
export class RecentMap<Value> {
  #newer = new Map<string, Value>();
  #older = new Map<string, Value>();
  #agedAtMs = Number.NEGATIVE_INFINITY;
  readonly #keepMs: number;
  readonly #entriesMax: number;

  /** An entry is kept for at least `keepMs`, unless more than `entriesMax` newer ones come first. */
  constructor(keepMs: number, entriesMax: number) {
    this.#keepMs = keepMs;
    this.#entriesMax = entriesMax;
  }

  get(key: string): Value | undefined {
    return this.#newer.get(key) ?? this.#older.get(key);
  }

  set(key: string, value: Value, nowMs: number): void {
    if (this.#newer.size >= this.#entriesMax || nowMs >= this.#agedAtMs + this.#keepMs) {
      this.#older = this.#newer;
      this.#newer = new Map();
      this.#agedAtMs = nowMs;
    }
    this.#newer.set(key, value);
  }

  /** Returns whether it had the key. */
  delete(key: string): boolean {
    return this.#newer.delete(key) || this.#older.delete(key);
  }
}
