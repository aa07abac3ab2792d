/**
 * Limits the bytes of writes in flight, for all clients of a node or a proxy together. A batch takes **credit** before it starts,
 * and returns it with its answer. Without credit it waits, and its connection soon stops reading (`client_session.ts`).
 *
 * So a burst neither overflows the link to a leader nor meets the leader's own limit, and a write that waits here cannot become
 * unknown. A leader admits what its peers forward in the same way, since each peer has credit of its own.
 *
 * Small batches never wait. The others wait in order, but only behind those of a similar size for the same shard, which may be
 * stuck. The shards in use divide the credit. A batch takes its credit before any lock, and its later steps need none, so waiting
 * cannot deadlock.
 */

import { Queue } from '../../base/queue.ts';
import { sometimes } from '../../base/rare.ts';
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
const CREDIT_BYTES = { medium: 16 * MIB, bulk: 4 * MIB };
/** Each shard may have one batch in flight whatever its share, up to this much for all. A link buffers twice as much. */
const IN_FLIGHT_BYTES_MAX = 64 * MIB;
/** A shard whose batches have not moved for this long is no reason to stop reading those of others. */
const STUCK_MS = 1000;
const OVERLOADED = errorResult('overloaded', 'overloaded: too many large writes wait');

/** Exactly one of the two functions is called. */
export interface AdmittedWrite {
  readonly bytes: number;
  /** Stands for the shard of its first request. */
  readonly target: unknown;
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
  readonly #medium: Credit;
  readonly #bulk: Credit;

  constructor(clock: Clock) {
    this.#medium = new Credit(clock, CREDIT_BYTES.medium);
    this.#bulk = new Credit(clock, CREDIT_BYTES.bulk);
  }

  /** Reading more bulk would only make it wait in memory. */
  get isBacklogged(): boolean {
    return this.#bulk.movingBytes >= CREDIT_BYTES.bulk;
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

/** The batches of one shard. It exists while any of them waits or is in flight. */
interface Share {
  readonly waiting: Queue<{ readonly write: AdmittedWrite; readonly hasWaited: boolean }>;
  waitingBytes: number;
  inFlightBytes: number;
  /** When the queue began, or a batch last started from it. */
  movedAtMs: number;
}

class Credit {
  readonly #clock: Clock;
  readonly #creditBytes: number;
  readonly #shares = new Map<unknown, Share>();
  /** The shares with waiting batches, in the order in which they are served. */
  readonly #queued = new Set<Share>();
  #inFlightBytes = 0;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(clock: Clock, creditBytes: number) {
    this.#clock = clock;
    this.#creditBytes = creditBytes;
  }

  /** The bytes that wait for shards that are not stuck. */
  get movingBytes(): number {
    let bytes = 0;
    for (const { movedAtMs, waitingBytes } of this.#queued)
      if (this.#clock.monotonicMs() < movedAtMs + STUCK_MS) bytes += waitingBytes;
    return bytes;
  }

  add(write: AdmittedWrite): void {
    let share = this.#shares.get(write.target);
    if (share === undefined) {
      share = { waiting: new Queue(), waitingBytes: 0, inFlightBytes: 0, movedAtMs: 0 };
      this.#shares.set(write.target, share);
    }
    const hasWaited = share.waiting.size > 0 || !this.#hasCredit(share, write);
    if (this.#isStopped || (!hasWaited && write.bytes < LARGE_BYTES.value)) {
      this.#start(share, write, false);
      return;
    }
    if (hasWaited) sometimes('a write waits for credit');
    share.waiting.push({ write, hasWaited });
    share.waitingBytes += write.bytes;
    if (share.waiting.size > 1) return;
    share.movedAtMs = this.#clock.monotonicMs();
    this.#queued.add(share);
    this.#plan();
  }

  stop(): void {
    this.#isStopped = true;
    for (const share of this.#queued) this.#takeFirst(share, 0);
    this.#plan();
  }

  #hasCredit({ inFlightBytes }: Share, { bytes }: AdmittedWrite): boolean {
    if (this.#isStopped || this.#inFlightBytes === 0) return true;
    if (this.#inFlightBytes + bytes > IN_FLIGHT_BYTES_MAX) return false;
    return inFlightBytes === 0 || inFlightBytes + bytes <= this.#creditBytes / this.#shares.size;
  }

  #start(share: Share, write: AdmittedWrite, hasWaited: boolean): void {
    let { bytes } = write;
    const { target } = write;
    share.inFlightBytes += bytes;
    this.#inFlightBytes += bytes;
    const release = (): void => {
      if (bytes === 0) return;
      share.inFlightBytes -= bytes;
      this.#inFlightBytes -= bytes;
      bytes = 0;
      this.#dropIfUnused(target, share);
      this.#plan();
    };
    write.start(release, hasWaited);
  }

  #dropIfUnused(target: unknown, { inFlightBytes, waiting }: Share): void {
    if (inFlightBytes === 0 && waiting.size === 0) this.#shares.delete(target);
  }

  /** Starts the share's first batch if it has credit, or refuses it if it is late. Returns its bytes, or 0 if it stays. */
  #takeFirst(share: Share, nowMs: number): number {
    const first = share.waiting.first;
    if (first === null) return 0;
    const { write, hasWaited } = first;
    const mayStart = this.#hasCredit(share, write);
    if (!mayStart && nowMs < write.deadlineMs) return 0;
    share.waiting.shift();
    share.waitingBytes -= write.bytes;
    // A loop over the shares meets this one again, after the others.
    this.#queued.delete(share);
    if (share.waiting.size > 0) this.#queued.add(share);
    if (mayStart) {
      share.movedAtMs = nowMs;
      this.#start(share, write, hasWaited);
    } else {
      this.#dropIfUnused(write.target, share);
      write.refuse(OVERLOADED);
    }
    return write.bytes;
  }

  /** Sets the timer for the first waiting batches: now if one has credit, otherwise at the earliest deadline. */
  #plan(): void {
    this.#timer?.cancel();
    this.#timer = null;
    if (this.#queued.size === 0) return;
    let atMs = Number.POSITIVE_INFINITY;
    for (const share of this.#queued) {
      const write = share.waiting.first?.write;
      if (write !== undefined)
        atMs = Math.min(atMs, this.#hasCredit(share, write) ? -Infinity : write.deadlineMs);
    }
    this.#timer = this.#clock.after(Math.max(0, atMs - this.#clock.monotonicMs()), this.#onTimer);
  }

  readonly #onTimer = (): void => {
    const nowMs = this.#clock.monotonicMs();
    let bytes = 0;
    for (const share of this.#queued) {
      bytes += this.#takeFirst(share, nowMs);
      if (bytes >= LARGE_BYTES.value) break;
    }
    this.#plan();
  };
}
