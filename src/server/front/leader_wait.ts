/**
 * Says from when a connection's next run waits for a leader, and whether its client still waits.
 *
 * The wait counts from the arrival of the run's first command, so the commands of a pipeline share one wait. Time spent behind
 * commands that a leader served does not count: a long pipeline gets the whole wait when the leader changes.
 *
 * A client that times out closes its connection, which looks the same as `nc -N` ending its input. Such a client has given up
 * only if its last run failed and the wait is over.
 */
import { Queue } from '../../base/queue.ts';
import type { Clock } from '../../io/clock.ts';
import type { Result } from '../../kv/result.ts';
import type { Requester } from '../routing/router_job.ts';

/** Input that arrives within this time shares one record. */
const RESOLUTION_MS = 20;
/** After a pause, input is taken for backlog from the system's buffers until it stops for this long. */
const BACKLOG_GAP_MS = 100;

interface Arrival {
  /** Position in the input after its last byte. */
  end: number;
  readonly atMs: number;
}

export class LeaderWait implements Requester {
  readonly #clock: Clock;
  readonly #limitMs: number;
  /** Oldest first; covers at least the input that is not parsed yet. */
  readonly #arrivals = new Queue<Arrival>();
  #receivedBytes = 0;
  /** Input before this time may have waited since the connection was paused. */
  #backlogUntilMs = Number.NEGATIVE_INFINITY;
  #runArrivedAtMs = Number.NEGATIVE_INFINITY;
  #progressAtMs = Number.NEGATIVE_INFINITY;
  #hasFailed = false;
  #hasInputEnded = false;
  #isClosed = false;

  /** @param limitMs How long a command waits for a leader. */
  constructor(clock: Clock, limitMs: number) {
    this.#clock = clock;
    this.#limitMs = limitMs;
  }

  get waitingSinceMs(): number {
    return Math.max(this.#runArrivedAtMs, this.#progressAtMs);
  }

  get hasGivenUp(): boolean {
    if (this.#isClosed) return true;
    return (
      this.#hasInputEnded &&
      this.#hasFailed &&
      this.#clock.monotonicMs() >= this.waitingSinceMs + this.#limitMs
    );
  }

  /** @param unparsedBytes Of the input before these bytes. */
  onData(bytes: number, unparsedBytes: number, nowMs: number): void {
    this.#forgetParsed(unparsedBytes);
    this.#receivedBytes += bytes;
    const isBacklog = nowMs < this.#backlogUntilMs;
    if (isBacklog) this.#backlogUntilMs = nowMs + BACKLOG_GAP_MS;
    const { last } = this.#arrivals;
    if (last !== null && (isBacklog || nowMs - last.atMs < RESOLUTION_MS)) last.end = this.#receivedBytes;
    else this.#arrivals.push({ end: this.#receivedBytes, atMs: nowMs });
  }

  /** The connection is read again after a pause. */
  onResume(): void {
    this.#backlogUntilMs = this.#clock.monotonicMs() + BACKLOG_GAP_MS;
  }

  /** The command that was parsed last begins a run. It arrived with its last byte. */
  onRun(unparsedBytes: number): void {
    this.#forgetParsed(unparsedBytes);
    this.#runArrivedAtMs = this.#arrivals.first?.atMs ?? this.#runArrivedAtMs;
  }

  /** The connection was served under a leader. */
  onProgress(nowMs: number): void {
    this.#progressAtMs = nowMs;
    this.#hasFailed = false;
    this.#backlogUntilMs = Number.NEGATIVE_INFINITY;
  }

  /** A run was answered with a result for which `isFailure` holds. */
  onFailure(): void {
    this.#hasFailed = true;
  }

  onInputEnded(): void {
    this.#hasInputEnded = true;
  }

  onClosed(): void {
    this.#isClosed = true;
  }

  /** Keeps the record of the last byte that was parsed. */
  #forgetParsed(unparsedBytes: number): void {
    const parsedBytes = this.#receivedBytes - unparsedBytes;
    while ((this.#arrivals.first?.end ?? parsedBytes) < parsedBytes) this.#arrivals.shift();
  }
}

/** No leader has decided the request. */
export function isFailure(result: Result): boolean {
  return result.type === 'error' && (result.code === 'unavailable' || result.code === 'unknown');
}
