/**
 * Admits batches of large writes a few at a time, in order of arrival.
 *
 * A value of 16 MiB blocks the event loop for tens of milliseconds at each step, and is copied several times. Many such
 * writes at once would delay heartbeats, multiply memory use and overflow the connection to the leader. So they queue here,
 * and each starts in its own turn of the event loop. Smaller batches never wait.
 */

import { Queue } from '../../../base/queue.ts';
import { size } from '../../../base/sizes.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import { isWrite } from '../../../kv/operations/operation.ts';
import type { RequestBatch } from '../../../kv/operations/request_batch.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { bytesOfRequest } from '../../connection/command_class.ts';

const MIB = 1024 * 1024;
/** A write of this size counts as large. No batch of small commands reaches it. */
const LARGE_BYTES = size('large-write-bytes', 2 * MIB, 100);
/** The most bytes of large writes in flight at once. A single write may exceed the limit. */
const IN_FLIGHT_BYTES_MAX = 16 * MIB;
const OVERLOADED = errorResult('overloaded', 'overloaded: too many large writes wait');

/** Exactly one of the two functions is called. */
export interface LargeWrite {
  /** Must call `release` once, when the batch is answered. */
  readonly start: (release: () => void, hasWaited: boolean) => void;
  readonly refuse: (why: Result) => void;
}

interface QueuedLargeWrite extends LargeWrite {
  readonly bytes: number;
  /** True if the write could not start at once and had to queue. */
  readonly hasWaited: boolean;
  readonly deadlineMs: number;
}

export class LargeWrites {
  readonly #clock: Clock;
  readonly #waitMs: number;
  readonly #waiting = new Queue<QueuedLargeWrite>();
  #inFlightBytes = 0;
  #timer: Timer | null = null;

  /** @param waitMs A batch that has waited this long is refused. */
  constructor(clock: Clock, waitMs: number) {
    this.#clock = clock;
    this.#waitMs = waitMs;
  }

  /** Checks only the first request, because a large command is never batched with others. */
  static isLarge(batch: RequestBatch): boolean {
    const first = batch[0];
    return isWrite(first) && bytesOfRequest(first) >= LARGE_BYTES.value;
  }

  add([first]: RequestBatch, write: LargeWrite): void {
    const bytes = bytesOfRequest(first);
    const hasWaited = this.#waiting.size > 0 || !this.#hasRoom(bytes);
    this.#waiting.push({ ...write, bytes, hasWaited, deadlineMs: this.#clock.monotonicMs() + this.#waitMs });
    if (this.#timer === null) this.#plan();
  }

  /** Refuses all waiting batches. */
  stop(why: Result): void {
    this.#timer?.cancel();
    while (this.#waiting.size > 0) this.#waiting.shift()?.refuse(why);
  }

  #hasRoom(bytes: number): boolean {
    return this.#inFlightBytes === 0 || this.#inFlightBytes + bytes <= IN_FLIGHT_BYTES_MAX;
  }

  #reserve(bytes: number): () => void {
    this.#inFlightBytes += bytes;
    return () => {
      this.#inFlightBytes -= bytes;
      this.#plan();
    };
  }

  /** Sets the timer for the first waiting batch: now if there is room, otherwise at its deadline. */
  #plan(): void {
    this.#timer?.cancel();
    this.#timer = null;
    const { first } = this.#waiting;
    if (first === null) return;
    const delayMs = this.#hasRoom(first.bytes) ? 0 : first.deadlineMs - this.#clock.monotonicMs();
    this.#timer = this.#clock.after(Math.max(0, delayMs), this.#onTimer);
  }

  readonly #onTimer = (): void => {
    const next = this.#waiting.shift();
    if (next !== null && this.#hasRoom(next.bytes)) next.start(this.#reserve(next.bytes), next.hasWaited);
    else next?.refuse(OVERLOADED);
    this.#plan();
  };
}
