/**
 * Logs problems that persist: first after `GRACE_MS`, then at growing intervals, and once more when they end. Problems with
 * the same cause that are due together share one line.
 */
import type { Clock, Timer } from '../../io/clock.ts';
import type { Logger } from '../../io/logger.ts';
import type { NodeId } from '../../raft/message.ts';

export interface Problem {
  /** The log events for the problem and for its end. A null `endEvent` logs nothing. */
  readonly event: string;
  readonly endEvent: string | null;
  /** The affected node or directory, such as `2 at 10.0.0.2:9001`. */
  readonly subject: string;
  /** The cause, and what to do about it. */
  readonly why: string;
}

export interface LoggedProblem extends Problem {
  readonly since: string;
}

interface Entry {
  problem: Problem;
  readonly sinceMs: number;
  /** The problem ends at this time unless it is noted again. */
  endsAtMs: number;
  logAtMs: number;
  /** The cause that was logged last, or null before the first log line. */
  loggedWhy: string | null;
  loggedAtMs: number;
  intervalMs: number;
}

export interface OngoingProblemsOptions {
  readonly node: NodeId;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A problem is logged only after it has lasted this long, which is longer than a node takes to restart. */
export const GRACE_MS = 5000;
const REPEAT_MIN_MS = 60_000;
const REPEAT_MAX_MS = 60 * 60_000;
/** Problems that are due within this time are logged together. */
const TOGETHER_MS = 1500;

export class OngoingProblems {
  readonly #options: OngoingProblemsOptions;
  readonly #entries = new Map<string, Entry>();
  #timer: Timer | null = null;
  #timerAtMs = Number.POSITIVE_INFINITY;
  #isStopped = false;

  constructor(options: OngoingProblemsOptions) {
    this.#options = options;
  }

  /** The current problems that have been logged. */
  get logged(): readonly LoggedProblem[] {
    const logged = [...this.#entries.values()].filter(({ loggedWhy }) => loggedWhy !== null);
    return logged.map(({ problem, sinceMs }) => ({ ...problem, since: this.#wallTime(sinceMs) }));
  }

  isLogged(key: string): boolean {
    return (this.#entries.get(key)?.loggedWhy ?? null) !== null;
  }

  /** The latest cause of the problem, or null if there is no such problem. */
  whyOf(key: string): string | null {
    return this.#entries.get(key)?.problem.why ?? null;
  }

  /**
   * Records that a problem has started or continues.
   * @param lastsMs The problem ends if it is not noted again within this time. By default only `end` ends it.
   */
  note(key: string, problem: Problem, lastsMs = Number.POSITIVE_INFINITY): void {
    if (this.#isStopped) return;
    const nowMs = this.#options.clock.monotonicMs();
    const endsAtMs = nowMs + lastsMs;
    const entry = this.#entries.get(key);
    if (entry === undefined) {
      this.#entries.set(key, {
        problem,
        sinceMs: nowMs,
        endsAtMs,
        logAtMs: nowMs + GRACE_MS,
        loggedWhy: null,
        loggedAtMs: nowMs,
        intervalMs: REPEAT_MIN_MS,
      });
    } else {
      entry.problem = problem;
      entry.endsAtMs = endsAtMs;
      // A changed cause is logged early, but at most once a minute.
      if (entry.loggedWhy !== null && entry.loggedWhy !== problem.why) {
        entry.logAtMs = Math.min(entry.logAtMs, Math.max(nowMs, entry.loggedAtMs + REPEAT_MIN_MS));
      }
    }
    this.#setTimer(nowMs);
  }

  /** Ends the problem, if there is one. */
  end(key: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    const { problem, loggedWhy, sinceMs } = entry;
    if (loggedWhy === null || problem.endEvent === null) return;
    const { node, logger } = this.#options;
    const since = this.#wallTime(sinceMs);
    logger.log('info', problem.endEvent, { node, about: problem.subject, since });
  }

  /** Drops the problem without logging its end. */
  forget(key: string): void {
    this.#entries.delete(key);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#entries.clear();
  }

  #setTimer(nowMs: number): void {
    let atMs = Number.POSITIVE_INFINITY;
    for (const { logAtMs, endsAtMs } of this.#entries.values()) atMs = Math.min(atMs, logAtMs, endsAtMs);
    if (atMs >= this.#timerAtMs || atMs === Number.POSITIVE_INFINITY) return;
    this.#timer?.cancel();
    this.#timerAtMs = atMs;
    this.#timer = this.#options.clock.after(Math.max(0, atMs - nowMs), () => {
      // Wait for the end of the turn: after a process pause, pending input may end the problem.
      this.#options.clock.later(this.#onTimer);
    });
  }

  readonly #onTimer = (): void => {
    this.#timerAtMs = Number.POSITIVE_INFINITY;
    if (this.#isStopped) return;
    const nowMs = this.#options.clock.monotonicMs();
    for (const [key, { endsAtMs }] of [...this.#entries]) if (endsAtMs <= nowMs) this.end(key);
    const isDue = [...this.#entries.values()].some(({ logAtMs }) => logAtMs <= nowMs);
    if (isDue) this.#logDue(nowMs);
    this.#setTimer(nowMs);
  };

  #logDue(nowMs: number): void {
    const groups = new Map<string, Entry[]>();
    for (const entry of this.#entries.values()) {
      if (entry.logAtMs > nowMs + TOGETHER_MS) continue;
      const name = `${entry.problem.event} ${entry.problem.why}`;
      groups.set(name, [...(groups.get(name) ?? []), entry]);
    }
    const { node, logger } = this.#options;
    for (const group of groups.values()) {
      const [{ problem }] = group;
      const about = group
        .map((entry) => entry.problem.subject)
        .sort(byNumber)
        .join(', ');
      const since = this.#wallTime(Math.min(...group.map(({ sinceMs }) => sinceMs)));
      logger.log('warn', problem.event, { node, about, since, why: problem.why });
      for (const entry of group) this.#onLogged(entry, nowMs);
    }
  }

  #onLogged(entry: Entry, nowMs: number): void {
    if (entry.loggedWhy !== entry.problem.why) entry.intervalMs = REPEAT_MIN_MS;
    entry.loggedWhy = entry.problem.why;
    entry.loggedAtMs = nowMs;
    entry.logAtMs = nowMs + entry.intervalMs;
    entry.intervalMs = Math.min(2 * entry.intervalMs, REPEAT_MAX_MS);
  }

  #wallTime(monotonicMs: number): string {
    const { clock } = this.#options;
    return new Date(Math.round(clock.wallMs() - (clock.monotonicMs() - monotonicMs))).toISOString();
  }
}

/** Compares digits by their numeric value, because the strings start with a node id or an address. */
function byNumber(a: string, b: string): number {
  return a.localeCompare(b, 'en', { numeric: true });
}

export function describeProblem({ event, subject, since, why }: LoggedProblem): string {
  return `${event} since ${since}: ${subject}: ${why}`;
}
