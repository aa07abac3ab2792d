/**
 * Tracks when a connection's next batch started to wait for a leader, and whether its client still waits.
 *
 * The wait counts from the arrival of the batch's first command, so the commands of a pipeline share one wait. It restarts
 * whenever a leader serves a batch, so a long pipeline gets the whole wait after a leader change.
 *
 * A client that times out closes its connection, which looks the same as `nc -N` ending its input. Such a client has given
 * up only if its last batch failed and the wait is over.
 */
import { Queue } from '../../base/queue.ts';
import type { Clock } from '../../io/clock.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Requester } from '../cluster/routing/router_job.ts';

/** Input that arrives within this time of earlier input is given the same arrival time. */
const RESOLUTION_MS = 20;
/** After reading resumes, input counts as backlog from the kernel's buffers until there is a gap of this length. */
const BACKLOG_GAP_MS = 100;

interface Arrival {
  /** The offset in the connection's input at which these bytes end. */
  end: number;
  readonly atMs: number;
}

export class LeaderWait implements Requester {
  readonly #clock: Clock;
  readonly #limitMs: number;
  /** When each part of the input arrived, oldest first. It covers at least the input that is not parsed yet. */
  readonly #arrivals = new Queue<Arrival>();
  #receivedBytes = 0;
  /** Input that arrives before this time may have waited since the connection was paused. */
  #backlogUntilMs = Number.NEGATIVE_INFINITY;
  #batchArrivedAtMs = Number.NEGATIVE_INFINITY;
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
    return Math.max(this.#batchArrivedAtMs, this.#progressAtMs);
  }

  get hasGivenUp(): boolean {
    if (this.#isClosed) return true;
    return (
      this.#hasInputEnded &&
      this.#hasFailed &&
      this.#clock.monotonicMs() >= this.waitingSinceMs + this.#limitMs
    );
  }

  /** @param unparsedBytes Unparsed input before these bytes arrived. */
  onData(bytes: number, unparsedBytes: number, nowMs: number): void {
    this.#forgetParsed(unparsedBytes);
    this.#receivedBytes += bytes;
    const isBacklog = nowMs < this.#backlogUntilMs;
    if (isBacklog) this.#backlogUntilMs = nowMs + BACKLOG_GAP_MS;
    const { last } = this.#arrivals;
    if (last !== null && (isBacklog || nowMs - last.atMs < RESOLUTION_MS)) last.end = this.#receivedBytes;
    else this.#arrivals.push({ end: this.#receivedBytes, atMs: nowMs });
  }

  /** Reading from the connection resumes after a pause. */
  onResume(): void {
    this.#backlogUntilMs = this.#clock.monotonicMs() + BACKLOG_GAP_MS;
  }

  /** Called when the command just parsed starts a new batch. The wait counts from the arrival of its last byte. */
  onBatch(unparsedBytes: number): void {
    this.#forgetParsed(unparsedBytes);
    this.#batchArrivedAtMs = this.#arrivals.first?.atMs ?? this.#batchArrivedAtMs;
  }

  /** Restarts the wait. Called when the connection got a reply while a leader was known. */
  onProgress(nowMs: number): void {
    this.#progressAtMs = nowMs;
    this.#hasFailed = false;
    this.#backlogUntilMs = Number.NEGATIVE_INFINITY;
  }

  /** Called when a batch of commands failed for lack of a working leader (see `isFailure`). */
  onFailure(): void {
    this.#hasFailed = true;
  }

  onInputEnded(): void {
    this.#hasInputEnded = true;
  }

  onClosed(): void {
    this.#isClosed = true;
  }

  /** Forgets the arrival times of parsed input, except that of the last parsed byte. */
  #forgetParsed(unparsedBytes: number): void {
    const parsedBytes = this.#receivedBytes - unparsedBytes;
    while ((this.#arrivals.first?.end ?? parsedBytes) < parsedBytes) this.#arrivals.shift();
  }
}

/** Whether the request failed for lack of a working leader. */
export function isFailure(result: Result): boolean {
  return result.type === 'error' && (result.code === 'unavailable' || result.code === 'unknown');
}
