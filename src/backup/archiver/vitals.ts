/** Tells a supervisor whether a continuous backup does its work, and whether it has been stuck for so long that a restart is due. */
import type { Clock } from '../../io/clock.ts';

/** An idle cluster gets a log object every 30 s. */
const LATE_MS = 60_000;
/** A restart forgets the moments that wait for the store, so it must not follow every outage. */
const STUCK_MS = 10 * 60_000;
/** One attempt at a base may take hours, so time alone does not show that the attempts lead nowhere. */
const BASE_FAILURES_MAX = 10;

export type Task = 'cut' | 'log' | 'base';

export const WORK = { cut: 'reading the cluster', log: 'storing the log', base: 'storing a base' } as const;

interface Trouble {
  readonly sinceMs: number;
  readonly failures: number;
  readonly error: Error;
}

export class Vitals {
  readonly #clock: Clock;
  /** Or when the listing at the start last went on. */
  #startedAtMs: number;
  #storedAtMs: number | null = null;
  readonly #troubles = new Map<Task, Trouble>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startedAtMs = clock.monotonicMs();
  }

  /** Null while the log is being stored and bases do not keep failing. The first base may still be on its way. */
  get whyNotReady(): string | null {
    return this.#storedAtMs === null ? this.#explained('no log has been stored yet') : this.#problem(LATE_MS);
  }

  get whyStuck(): string | null {
    return this.#problem(STUCK_MS);
  }

  /** Listing a long history takes long, and a restart would only begin it again. */
  onListed(): void {
    if (this.#troubles.size === 0) this.#startedAtMs = this.#clock.monotonicMs();
  }

  onLogStored(): void {
    this.#storedAtMs = this.#clock.monotonicMs();
  }

  onFailure(task: Task, error: Error): void {
    const { sinceMs = this.#clock.monotonicMs(), failures = 0 } = this.#troubles.get(task) ?? {};
    this.#troubles.set(task, { sinceMs, failures: failures + 1, error });
  }

  onSuccess(task: Task): void {
    this.#troubles.delete(task);
  }

  #problem(limitMs: number): string | null {
    const nowMs = this.#clock.monotonicMs();
    const secondsSince = (ms: number): number => Math.round((nowMs - ms) / 1000);
    const storedAtMs = this.#storedAtMs ?? this.#startedAtMs;
    if (nowMs > storedAtMs + limitMs)
      return this.#explained(`no log has been stored for ${secondsSince(storedAtMs)} s`);
    const base = this.#troubles.get('base');
    if (base === undefined || base.failures < BASE_FAILURES_MAX || nowMs <= base.sinceMs + limitMs)
      return null;
    return this.#explained(`no base has succeeded for ${secondsSince(base.sinceMs)} s`);
  }

  #explained(text: string): string {
    const causes = [...this.#troubles].map(([task, { error }]) => `${WORK[task]} fails: ${error.message}`);
    return [text, ...causes].join('; ');
  }
}
