/**
 * Admits the memory that long reads hold between their steps, such as the sets, hits and groups of searches. All groups of a node
 * share one, and it counts towards the clients' share of the budget (`server/connection/client_memory.ts`).
 *
 * A read reports what it holds, and asks before each step whether it may go on. While the reads hold too much together, only the one
 * with the **permit** does, and the oldest that waits gets it next. So one read can always finish, and one step passes the limit at
 * most. Small reads have room beyond that limit, so that they do not wait for large ones. Only a read that could not fit even with
 * the permit is refused.
 *
 * A read also keeps the memtables that it began on. While too many are kept, no new read begins.
 */

import { Queue } from '../../base/queue.ts';
import { sometimes } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import type { PinnedView } from './key_value_store.ts';
import { Refused } from './live_keys.ts';

const MIB = 1024 * 1024;
/** Shares of the room: for the read with the permit, for all others together, and for those once only small ones go on. */
const PERMIT_SHARE = 1 / 2;
const COMMON_SHARE = 1 / 16;
const SMALL_SHARE = 1 / 8;
const SMALL_BYTES = 256 * 1024;
/** Lets the simulator's small reads wait for each other. */
const COMMON_BYTES_MAX = size('common-read-bytes', Number.POSITIVE_INFINITY, 0);

type Memtables = NonNullable<PinnedView['memtables']>;

export interface Room {
  /** The memory for clients. */
  readonly bytes: () => number;
  /** The most that reads may keep in memtables, the store's own included. */
  readonly pinnedBytes: number;
  readonly later: (task: () => void) => void;
}

/** For a store without a budget. Reads that share it need a `later` that defers. */
export const OWN_ROOM: Room = {
  bytes: () => 512 * MIB,
  pinnedBytes: Number.POSITIVE_INFINITY,
  later: (task) => task(),
};

export interface Holder {
  /**
   * Counts memory until the read ends. Negative bytes give it back earlier.
   * @throws Refused if the read alone holds more than the budget allows.
   */
  hold(bytes: number): void;
}

export class ReadMemory {
  bytes = 0;
  readonly #room: Room;
  #permit: HeldMemory | null = null;
  #reads = 0;
  readonly #paused = new Map<HeldMemory, () => void>();
  readonly #unstarted = new Queue<() => void>();
  /** How many reads keep each memtable. */
  readonly #pins = new Map<Memtables[number], number>();
  #isWakePlanned = false;

  constructor(room: Room) {
    this.#room = room;
  }

  /** The most that one read may hold. */
  get readBytesMax(): number {
    return PERMIT_SHARE * this.#room.bytes();
  }

  get waitingReads(): number {
    return this.#paused.size + this.#unstarted.size;
  }

  /** Whether a new read may take its first step. Otherwise it calls `awaitRoom`, before it pins anything. */
  get hasRoom(): boolean {
    if (this.#commonBytes > SMALL_SHARE * this.#room.bytes()) return false;
    let pinnedBytes = 0;
    for (const { usedBytes } of this.#pins.keys()) pinnedBytes += usedBytes;
    return pinnedBytes <= this.#room.pinnedBytes;
  }

  /** @param start It must ask `hasRoom` again. */
  awaitRoom(start: () => void): void {
    this.#unstarted.push(start);
  }

  open(): HeldMemory {
    return new HeldMemory(this, this.#reads++);
  }

  /** Gives the read the permit, if it needs that and nobody has it. */
  admits(read: HeldMemory): boolean {
    if (this.#fits(read)) return true;
    if (this.#permit !== null || this.#paused.size > 0) return false;
    this.#permit = read;
    this.#planWake();
    return true;
  }

  pause(read: HeldMemory, resume: () => void): void {
    sometimes('a read waits for memory');
    this.#paused.set(read, resume);
    if (this.#permit === null) this.#planWake();
  }

  countPins(memtables: Memtables, added: 1 | -1): void {
    for (const memtable of memtables) {
      const reads = (this.#pins.get(memtable) ?? 0) + added;
      if (reads > 0) this.#pins.set(memtable, reads);
      else this.#pins.delete(memtable);
    }
  }

  onClosed(read: HeldMemory): void {
    if (this.#permit === read) this.#permit = null;
    if (this.#paused.size > 0) this.#paused.delete(read);
    this.#planWake();
  }

  get #commonBytes(): number {
    return this.bytes - (this.#permit?.bytes ?? 0);
  }

  #fits(read: HeldMemory): boolean {
    if (read === this.#permit || read.needsPermit) return read === this.#permit;
    const share = read.bytes < SMALL_BYTES ? SMALL_SHARE : COMMON_SHARE;
    return this.#commonBytes <= Math.min(share * this.#room.bytes(), COMMON_BYTES_MAX.value);
  }

  /** A read may end in the middle of other work, such as a script, which must not run further reads. */
  #planWake(): void {
    if (this.#isWakePlanned || this.waitingReads === 0) return;
    this.#isWakePlanned = true;
    this.#room.later(this.#wake);
  }

  readonly #wake = (): void => {
    this.#isWakePlanned = false;
    const paused = [...this.#paused].sort(([one], [other]) => one.number - other.number);
    for (const [read, resume] of paused) {
      if (!this.#paused.has(read)) continue;
      if (!this.#fits(read)) this.#permit ??= read;
      if (!this.#fits(read)) continue;
      this.#paused.delete(read);
      resume();
    }
    for (let left = this.#unstarted.size; left > 0 && this.hasRoom; left--) this.#unstarted.shift()?.();
  };
}

/** What one read holds. */
export class HeldMemory implements Holder {
  bytes = 0;
  /** It goes on only with the permit. */
  needsPermit = false;
  /** Older reads have lower numbers. */
  readonly number: number;
  readonly #memory: ReadMemory;
  #boundedBytes = 0;
  #memtables: Memtables | null = null;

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

  /** Call it once the read outlasts its first step. Further calls do nothing. */
  keep(memtables: Memtables): void {
    if (this.#memtables !== null) return;
    this.#memtables = memtables;
    this.#memory.countPins(memtables, 1);
  }

  mayGoOn(): boolean {
    return this.#memory.admits(this);
  }

  /** True: the read must not take its next step before `resume` is called. It then asks again. */
  pauses(resume: () => void): boolean {
    if (this.mayGoOn()) return false;
    this.#memory.pause(this, resume);
    return true;
  }

  /** Idempotent. */
  close(): void {
    this.#memory.bytes -= this.bytes;
    this.bytes = 0;
    this.#boundedBytes = 0;
    if (this.#memtables !== null) this.#memory.countPins(this.#memtables, -1);
    this.#memtables = null;
    this.#memory.onClosed(this);
  }
}
