/** A repeated request. At most one runs at a time, so a hanging node builds up no backlog. */
import { toError } from '../../../base/errors.ts';

export class Poll {
  /** Why the last run failed; empty if it succeeded. */
  error = '';
  readonly #work: () => Promise<void>;
  #startedMs: number | null = null;

  constructor(work: () => Promise<void>) {
    this.#work = work;
  }

  get waitingMs(): number {
    return this.#startedMs === null ? 0 : performance.now() - this.#startedMs;
  }

  async run(): Promise<void> {
    if (this.#startedMs !== null) return;
    this.#startedMs = performance.now();
    try {
      await this.#work();
      this.error = '';
    } catch (error) {
      this.error = toError(error).message;
    }
    this.#startedMs = null;
  }
}
