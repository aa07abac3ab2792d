/**
 * The search that shrinks a failing scenario, of the world or of a user's lab. It keeps each candidate in which the same check
 * still fails, until nothing more can go or the budget ends. Lists use delta debugging (Zeller and Hildebrandt, TSE 2002).
 *
 * Dropping an event shifts the latencies that a race may depend on. Each candidate therefore runs with several values of
 * `noise`, and keeps the one that fails.
 */
import type { RunResult } from './result.ts';

export interface ShrinkOptions<S> {
  /** The check that must keep failing. */
  readonly check: string;
  /** The limit on candidate runs. */
  readonly runsMax: number;
  /** How many runs to try per candidate, each with different random latencies. */
  readonly noises: number;
  /** Polled before each run but the first; true ends the shrinking. */
  readonly isOver: () => boolean;
  /** Called with each new best scenario. */
  readonly onProgress: (scenario: S, runs: number) => void;
  /** Awaited before each run, with the number of runs so far. */
  readonly beforeRun?: (runs: number) => Promise<void>;
}

/** What the search must know of one kind of scenario. */
export interface Reducible<S> {
  run(scenario: S): RunResult | Promise<RunResult>;
  eventCount(scenario: S): number;
  /** The search ends after a round that does not lower it. */
  size(scenario: S): number;
  /** Drops the events after the failure. */
  untilFailure?(scenario: S, result: RunResult): S;
}

export interface Shrunk<S> {
  readonly scenario: S;
  readonly result: RunResult;
  readonly runs: number;
}

/** The original scenario gets this many times as many tries to reproduce its failure as a candidate does. */
const FIRST_EFFORT = 10;
const LONG_EVENTS = 300;

/** Yields changes to the best scenario so far, and gets whether each has made a new best one. */
export type Changes<S> = Generator<Partial<S>, void, boolean>;

/** ddmin: leaves out ever smaller parts of a list, the later ones first. @param list That of the best scenario. */
export function* withoutParts<S, T>(
  list: () => readonly T[],
  keeping: (kept: readonly T[]) => Partial<S>,
): Changes<S> {
  for (let part = Math.ceil(list().length / 2); part >= 1; part = Math.ceil(part / 2)) {
    const before = list().length;
    for (let end = before; end > 0; end -= part) {
      const items = list();
      yield keeping([...items.slice(0, Math.max(0, end - part)), ...items.slice(end)]);
    }
    if (part === 1 && list().length === before) return;
  }
}

export class Reducer<S extends { readonly noise: number }> {
  /** The smallest failing scenario so far. */
  best: S;
  readonly #options: ShrinkOptions<S>;
  readonly #kind: Reducible<S>;
  #result: RunResult | null = null;
  #runs = 0;

  constructor(scenario: S, options: ShrinkOptions<S>, kind: Reducible<S>) {
    this.best = scenario;
    this.#options = options;
    this.#kind = kind;
  }

  /** Repeats `round` while it helps. Returns null if the original scenario fails with none of the noise values tried. */
  async run(round: () => Promise<void>): Promise<Shrunk<S> | null> {
    await this.#attempt(this.best, FIRST_EFFORT * this.#options.noises);
    if (this.#result === null) return null;
    for (let before = Number.POSITIVE_INFINITY; this.#kind.size(this.best) < before && !this.#isOver();) {
      before = this.#kind.size(this.best);
      await round();
    }
    return { scenario: this.best, result: this.#result, runs: this.#runs };
  }

  /** Tries the best scenario with these fields replaced. Returns whether that is the best one now. */
  async change(fields: Partial<S>): Promise<boolean> {
    const candidate = { ...this.best, ...fields };
    if (JSON.stringify(candidate) === JSON.stringify(this.best)) return true;
    const { noises } = this.#options;
    // Long schedules are slow and have many ways to fail, so they get fewer tries.
    const isLong = this.#kind.eventCount(candidate) > LONG_EVENTS;
    return await this.#attempt(candidate, isLong ? Math.ceil(noises / 2) : noises);
  }

  async minimize<T>(
    list: (scenario: S) => readonly T[],
    keeping: (kept: readonly T[]) => Partial<S>,
  ): Promise<void> {
    await this.follow(withoutParts(() => list(this.best), keeping));
  }

  /** Tries each of the changes. */
  async follow(changes: Changes<S>): Promise<void> {
    for (let next = changes.next(false); !next.done && !this.#isOver();)
      next = changes.next(await this.change(next.value));
  }

  #isOver(): boolean {
    return this.#runs >= this.#options.runsMax || this.#options.isOver();
  }

  async #attempt(candidate: S, noises: number): Promise<boolean> {
    for (let i = 0; i < noises && (this.#runs === 0 || !this.#isOver()); i++) {
      await this.#options.beforeRun?.(this.#runs);
      // The noise of the last failure comes first, because it is the likeliest to fail again.
      const tried = { ...candidate, noise: candidate.noise + i };
      this.#runs++;
      const result = await this.#kind.run(tried);
      if (result.failure?.check !== this.#options.check) continue;
      this.best = this.#kind.untilFailure?.(tried, result) ?? tried;
      this.#result = result;
      this.#options.onProgress(this.best, this.#runs);
      return true;
    }
    return false;
  }
}
