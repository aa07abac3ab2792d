/**
 * Admits the memory that long reads hold between their steps, such as the sets, hits and groups of searches. All groups of a node
 * share one, and it counts towards the clients' share of the budget (`server/connection/client_memory.ts`).
 *
 * A read reports what it holds, and asks before each step whether it may go on. While the reads hold too much together, only the one
 * with the **permit** does, and the oldest that waits gets it next. So one read can always finish, and one step passes the limit at
 * most. Small reads have room beyond that limit, so that they do not wait for large ones. Only a read that could not fit even with
 * the permit is refused.
 */

import { Queue } from '../../base/queue.ts';
import { size } from '../../base/sizes.ts';
import { Refused } from './live_keys.ts';

const MIB = 1024 * 1024;
/** Shares of the room: for the read with the permit, for all others together, and for those once only small ones go on. */
const PERMIT_SHARE = 1 / 2;
const COMMON_SHARE = 1 / 8;
const SMALL_SHARE = 3 / 16;
const SMALL_BYTES = size('small-read-bytes', 256 * 1024, 0);
const COMMON_BYTES_MAX = size('common-read-bytes', Number.POSITIVE_INFINITY, 0);
/** For a store that has no budget. */
const ROOM_BYTES = 512 * MIB;

export interface Holder {
  /**
   * Counts memory until the read ends. Negative bytes give it back earlier.
   * @throws Refused if the read alone holds more than the budget allows.
   */
  hold(bytes: number): void;
}

export class ReadMemory {
  bytes = 0;
  /** The memory for clients. */
  roomBytes: () => number;
  #permit: HeldMemory | null = null;
  #reads = 0;
  readonly #paused = new Map<HeldMemory, () => void>();
  readonly #unstarted = new Queue<() => void>();
  #isWaking = false;

  constructor(roomBytes = () => ROOM_BYTES) {
    this.roomBytes = roomBytes;
  }

  /** The most that one read may hold. */
  get readBytesMax(): number {
    return PERMIT_SHARE * this.roomBytes();
  }

  get waitingReads(): number {
    return this.#paused.size + this.#unstarted.size;
  }

  /** Whether a new read may take its first step. Otherwise it calls `awaitRoom`, before it pins anything. */
  get hasRoom(): boolean {
    return this.#commonBytes <= SMALL_SHARE * this.roomBytes();
  }

  awaitRoom(start: () => void): void {
    this.#unstarted.push(start);
  }

  open(): HeldMemory {
    return new HeldMemory(this, this.#reads++);
  }

  /** True: the read must not take its next step before `resume` is called. It then asks again. */
  pauses(read: HeldMemory, resume: () => void): boolean {
    if (this.#fits(read)) return false;
    this.#permit ??= read;
    if (this.#permit === read) this.#wake();
    else this.#paused.set(read, resume);
    return this.#permit !== read;
  }

  onClosed(read: HeldMemory): void {
    if (this.#permit === read) this.#permit = null;
    if (this.waitingReads === 0) return;
    this.#paused.delete(read);
    this.#wake();
  }

  get #commonBytes(): number {
    return this.bytes - (this.#permit?.bytes ?? 0);
  }

  #fits(read: HeldMemory): boolean {
    if (read === this.#permit) return true;
    if (read.bytes < SMALL_BYTES.value) return this.hasRoom;
    return this.#commonBytes <= Math.min(COMMON_SHARE * this.roomBytes(), COMMON_BYTES_MAX.value);
  }

  /** A read that is woken may end at once, and so call this again. */
  #wake(): void {
    if (this.#isWaking) return;
    this.#isWaking = true;
    try {
      for (let resume = this.#nextToWake(); resume !== null; resume = this.#nextToWake()) resume();
    } finally {
      this.#isWaking = false;
    }
  }

  #nextToWake(): (() => void) | null {
    if (this.#permit === null)
      for (const read of this.#paused.keys())
        if (this.#permit === null || read.number < this.#permit.number) this.#permit = read;
    for (const [read, resume] of this.#paused) {
      if (!this.#fits(read)) continue;
      this.#paused.delete(read);
      return resume;
    }
    return this.hasRoom ? this.#unstarted.shift() : null;
  }
}

/** What one read holds. */
export class HeldMemory implements Holder {
  bytes = 0;
  /** Older reads have lower numbers. */
  readonly number: number;
  readonly #memory: ReadMemory;
  #boundedBytes = 0;

  constructor(memory: ReadMemory, number: number) {
    this.#memory = memory;
    this.number = number;
  }

  hold(bytes: number): void {
    this.bytes += bytes;
    this.#memory.bytes += bytes;
    if (bytes <= 0 || this.bytes - this.#boundedBytes <= this.#memory.readBytesMax) return;
    throw new Refused(
      `the query needs more than ${Math.floor(this.#memory.readBytesMax / MIB)} MiB of memory (max query memory): ask for less, or raise memory-bytes`,
    );
  }

  /** Like `hold`, for memory that has a small bound of its own. It is never the reason for a refusal. */
  holdBounded(bytes: number): void {
    this.#boundedBytes += bytes;
    this.bytes += bytes;
    this.#memory.bytes += bytes;
  }

  /** See `ReadMemory.pauses`. */
  pauses(resume: () => void): boolean {
    return this.#memory.pauses(this, resume);
  }

  /** Idempotent. */
  close(): void {
    this.#memory.bytes -= this.bytes;
    this.bytes = 0;
    this.#boundedBytes = 0;
    this.#memory.onClosed(this);
  }
}
