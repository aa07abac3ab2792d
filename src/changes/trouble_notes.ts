/** Keeps the failure that some work is retrying, and reports one that lasts: once a minute, and when it is over. */

/** An election is over sooner. */
const FIRST_AFTER_MS = 2000;
const REMINDER_MS = 60_000;

export class TroubleNotes {
  readonly #work: string;
  readonly #say: (line: string) => void;
  #trouble: Readonly<{ error: Error; sinceMs: number; saidAtMs: number | null }> | null = null;

  /** @param work Such as `reading the changes`. */
  constructor(work: string, say: (line: string) => void) {
    this.#work = work;
    this.#say = say;
  }

  /** Null while all is well. */
  get text(): string | null {
    return this.#trouble && `${this.#work} fails, and is tried again: ${this.#trouble.error.message}`;
  }

  /** 0 while all is well. */
  get forMs(): number {
    return this.#trouble === null ? 0 : performance.now() - this.#trouble.sinceMs;
  }

  /** @param error Null after a success. */
  note(error: Error | null): void {
    if (error === null) {
      if (this.#trouble?.saidAtMs) this.#say(`${this.#work} works again`);
      this.#trouble = null;
      return;
    }
    const nowMs = performance.now();
    const { sinceMs = nowMs, saidAtMs = null } = this.#trouble ?? {};
    const isDue = nowMs >= (saidAtMs === null ? sinceMs + FIRST_AFTER_MS : saidAtMs + REMINDER_MS);
    this.#trouble = { error, sinceMs, saidAtMs: isDue ? nowMs : saidAtMs };
    if (isDue) this.#say(`${this.text}`);
  }
}
