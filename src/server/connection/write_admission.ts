/**
 * Limits the bytes of writes in flight, for all clients of a node or a proxy together. A batch takes **credit** before it starts,
 * and returns it with its answer. Without credit it waits, and its connection soon stops reading (`command_loop.ts`).
 *
 * So a burst neither overflows the link to a leader nor meets the leader's own limit, and a write that waits here cannot become
 * unknown. A leader admits what its peers forward in the same way, since earlier versions send without credit.
 *
 * Batches wait in order, but only behind those of a similar size, and small ones never wait. A batch takes its credit before any
 * lock, and its later steps need none, so waiting cannot deadlock.
 */

import { Queue } from '../../base/queue.ts';
import { size } from '../../base/sizes.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
/** A batch of this size blocks the event loop for milliseconds at each step, so it starts in a turn of its own. */
const LARGE_BYTES = size('large-write-bytes', 2 * MIB, 100);
/** Even 10,000 connections with smaller batches stay below a leader's limit. */
const SMALL_BYTES = 4 * KIB;
export const BULK_BYTES = 128 * KIB;
/** The credit of medium batches, and of those above. A single batch may exceed it. */
const CREDIT_BYTES = { medium: 4 * MIB, bulk: 8 * MIB };
const OVERLOADED = errorResult('overloaded', 'overloaded: too many large writes wait');

/** Exactly one of the two functions is called. */
export interface AdmittedWrite {
  readonly bytes: number;
  /** It is refused if it still lacks credit at this time. */
  readonly deadlineMs: number;
  /** Must call `release` when the batch is answered. Further calls do nothing. */
  readonly start: (release: () => void, hasWaited: boolean) => void;
  readonly refuse: (why: Result) => void;
}

export function needsCredit(bytes: number): boolean {
  return bytes >= SMALL_BYTES || bytes >= LARGE_BYTES.value;
}

export class WriteAdmission {
  readonly #medium: CreditQueue;
  readonly #bulk: CreditQueue;

  constructor(clock: Clock) {
    this.#medium = new CreditQueue(clock, CREDIT_BYTES.medium);
    this.#bulk = new CreditQueue(clock, CREDIT_BYTES.bulk);
  }

  /** Reading more bulk would only make it wait in memory. */
  get isBacklogged(): boolean {
    return this.#bulk.waitingBytes >= CREDIT_BYTES.bulk;
  }

  /** The write may start before this returns. */
  add(write: AdmittedWrite): void {
    (write.bytes < BULK_BYTES ? this.#medium : this.#bulk).add(write);
  }

  /** Starts all writes from now on. Call it once whatever executes them has stopped, and so refuses them. */
  stop(): void {
    this.#medium.stop();
    this.#bulk.stop();
  }
}

class CreditQueue {
  waitingBytes = 0;
  readonly #clock: Clock;
  readonly #waiting = new Queue<{ readonly write: AdmittedWrite; readonly hasWaited: boolean }>();
  #creditBytes: number;
  #inFlightBytes = 0;
  #timer: Timer | null = null;

  constructor(clock: Clock, creditBytes: number) {
    this.#clock = clock;
    this.#creditBytes = creditBytes;
  }

  add(write: AdmittedWrite): void {
    const hasWaited = this.#waiting.size > 0 || !this.#hasCredit(write);
    if (!hasWaited && (write.bytes < LARGE_BYTES.value || this.#isStopped)) this.#start(write, false);
    else {
      this.#waiting.push({ write, hasWaited });
      this.waitingBytes += write.bytes;
      if (this.#timer === null) this.#plan();
    }
  }

  stop(): void {
    this.#creditBytes = Number.POSITIVE_INFINITY;
    this.waitingBytes = 0;
    for (let next = this.#waiting.shift(); next !== null; next = this.#waiting.shift())
      this.#start(next.write, next.hasWaited);
    this.#plan();
  }

  get #isStopped(): boolean {
    return this.#creditBytes === Number.POSITIVE_INFINITY;
  }

  #hasCredit({ bytes }: AdmittedWrite): boolean {
    return this.#inFlightBytes === 0 || this.#inFlightBytes + bytes <= this.#creditBytes;
  }

  #start(write: AdmittedWrite, hasWaited: boolean): void {
    let { bytes } = write;
    this.#inFlightBytes += bytes;
    const release = (): void => {
      this.#inFlightBytes -= bytes;
      bytes = 0;
      this.#plan();
    };
    write.start(release, hasWaited);
  }

  /** Sets the timer for the first waiting batch: now if there is credit, otherwise at its deadline. */
  #plan(): void {
    this.#timer?.cancel();
    this.#timer = null;
    const write = this.#waiting.first?.write;
    if (write === undefined) return;
    const delayMs = this.#hasCredit(write) ? 0 : write.deadlineMs - this.#clock.monotonicMs();
    this.#timer = this.#clock.after(Math.max(0, delayMs), this.#onTimer);
  }

  readonly #onTimer = (): void => {
    const nowMs = this.#clock.monotonicMs();
    for (let bytes = 0, next = this.#waiting.first; next !== null; next = this.#waiting.first) {
      const { write, hasWaited } = next;
      const mayStart = this.#hasCredit(write);
      if (bytes >= LARGE_BYTES.value || (!mayStart && nowMs < write.deadlineMs)) break;
      this.#waiting.shift();
      this.waitingBytes -= write.bytes;
      bytes += write.bytes;
      if (mayStart) this.#start(write, hasWaited);
      else write.refuse(OVERLOADED);
    }
    this.#plan();
  };
}
