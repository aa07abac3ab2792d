/**
 * The contents of one simulated file: the page cache that a process sees (`#data`), the durable image that survives a crash
 * (`#durable`), and the writes between the two.
 *
 * Writes are tracked as byte ranges. Starting a sync moves the dirty ranges into a "flight", which excludes later writes.
 * When the flight lands, the bytes as of its start enter the durable image. They are only copied if a write is about to
 * change them, which an append never does. A landing also lands all earlier flights of the file.
 *
 * The ranges of a failed sync become "forgotten": a crash may keep any of them, but no later sync covers them. The ranges of
 * a lost write, or of pages that were wrongly marked clean, become "ghosts", which a crash always loses. Writing to a sector
 * rewrites all of it, which clears its ghosts.
 *
 * A crash decides the fate of each unsynced 512-byte sector, and then the file's size.
 */
import { assert } from '../../../src/base/assert.ts';
import type { SimRandom } from '../random.ts';
import { type CrashShape, drawFates } from './crash_model.ts';
import { cutRanges, type Range, withinRange, withoutRange } from './ranges.ts';

export const SECTOR_BYTES = 512;
const CAPACITY_MIN_BYTES = 256;

/** The bytes [start, end) as of the start of a sync. The copy is null while the file still holds the same bytes. */
interface SyncingRange {
  readonly start: number;
  readonly end: number;
  bytes: Uint8Array | null;
}

/** The fate of a failed sync's ranges. See the top of this file. */
export type LostSync = 'forgotten' | 'ghosts' | 'reverted';

/** A running sync, with the data that was unsynced when it started. */
export interface Flight {
  readonly ranges: readonly SyncingRange[];
  readonly size: number;
  /** The file's smallest size since the previous sync started. Durable bytes beyond it were truncated. */
  lowSize: number;
  state: 'flying' | 'landed' | 'failed' | 'abandoned';
}

export class SimFile {
  /** Identifies the file in traces, because its names can change. */
  readonly number: number;
  /** The current contents. All bytes after the first `size` are zero. */
  #data: Uint8Array;
  #size = 0;
  #durable = new Uint8Array(0);
  #durableSize = 0;
  /** Written since the last sync was started, in the order of writing. */
  #dirty: Range[] = [];
  /** The smallest size since the last sync was started. */
  #lowSize = 0;
  /** The syncs in progress, oldest first. */
  #flights: Flight[] = [];
  /** Bytes from this offset on can change safely: any running sync that covers them already has its own copy. */
  #flyingEnd = 0;
  /** Ranges whose sync failed. No later sync covers them. */
  #forgotten: Range[] = [];
  /** Ranges that were reported durable but exist only in memory. Usually null. */
  #ghosts: Range[] | null = null;
  /** The contents and the durable bytes are shared with another file, and must be copied before any change. */
  #isBorrowed = false;
  /** Sectors that cannot be read. */
  #badSectors: Set<number> | null = null;

  constructor(number: number) {
    this.number = number;
    this.#data = new Uint8Array(0);
  }

  get size(): number {
    return this.#size;
  }

  /** True when a crash could change the content. */
  get isUnsynced(): boolean {
    return (
      this.#dirty.length > 0 ||
      this.#flights.length > 0 ||
      this.#forgotten.length > 0 ||
      this.#ghosts !== null ||
      this.#size !== this.#durableSize ||
      this.#lowSize !== this.#size
    );
  }

  /** The bytes [start, end), 0 <= start <= end <= size, without a copy. */
  view(start: number, end: number): Uint8Array {
    return this.#data.subarray(start, end);
  }

  write(offset: number, bytes: Uint8Array): void {
    assert(offset <= this.#size, 'a file has no holes', { offset, size: this.#size });
    this.#own();
    const end = offset + bytes.length;
    if (offset < this.#flyingEnd) this.#keepFlying(offset);
    if (end > this.#data.length) this.#reserve(end);
    this.#data.set(bytes, offset);
    if (end > this.#size) this.#size = end;
    this.#markDirty(offset, end);
    if (this.#ghosts !== null) this.#clearGhosts(offset, end);
    if (this.#badSectors !== null) this.#healSectors(offset, end);
  }

  /** Acknowledges a write without storing it. The loss shows at once or after a crash. The file's size grows as usual. */
  loseWrite(offset: number, bytes: Uint8Array, seen: 'at-crash' | 'at-once'): void {
    this.#own();
    const end = offset + bytes.length;
    if (offset < this.#flyingEnd) this.#keepFlying(offset);
    this.#reserve(end);
    if (end > this.#size) this.#size = end;
    if (seen === 'at-once') return;
    this.#data.set(bytes, offset);
    this.#dirty = withoutRange(this.#dirty, offset, end);
    this.#addGhosts([{ start: offset, end }]);
  }

  /** Extends an empty file with zeros, which become durable with the next sync. */
  allocate(bytes: number): void {
    assert(this.#size === 0, 'space is allocated before anything is written', { size: this.#size });
    this.#data = new Uint8Array(bytes);
    this.#size = bytes;
  }

  truncate(size: number): void {
    this.#own();
    if (size < this.#size) {
      if (size < this.#flyingEnd) this.#keepFlying(size);
      this.#data.fill(0, size, this.#size);
      this.#dirty = cutRanges(this.#dirty, size);
      this.#forgotten = cutRanges(this.#forgotten, size);
      if (this.#ghosts !== null) this.#setGhosts(cutRanges(this.#ghosts, size));
      this.#size = size;
      if (size < this.#lowSize) this.#lowSize = size;
    } else if (size > this.#size) {
      const start = this.#size;
      this.#reserve(size);
      this.#size = size;
      this.#markDirty(start, size);
    }
  }

  startSync(): Flight {
    const ranges: SyncingRange[] = [];
    for (const { start, end } of this.#dirty) {
      ranges.push({ start, end, bytes: null });
      if (end > this.#flyingEnd) this.#flyingEnd = end;
    }
    const flight: Flight = { ranges, size: this.#size, lowSize: this.#lowSize, state: 'flying' };
    this.#dirty = [];
    this.#lowSize = this.#size;
    this.#flights.push(flight);
    return flight;
  }

  /** Completes a sync and makes its ranges durable. */
  land(flight: Flight): void {
    // A later sync has already completed, and it covered this one.
    if (flight.state !== 'flying') return;
    for (;;) {
      const first = this.#flights.shift();
      assert(first !== undefined, 'a flying sync is among the flights of its file');
      first.state = 'landed';
      this.#makeDurable(first);
      if (this.#flights.length === 0) this.#flyingEnd = 0;
      if (first === flight) return;
    }
  }

  /** Fails a sync. Its pages are marked clean and are never written. */
  failSync(flight: Flight, lost: LostSync): void {
    if (flight.state !== 'flying') return;
    flight.state = 'failed';
    this.#takeOut(flight);
    const ranges: Range[] = [];
    for (const { start, end } of flight.ranges) ranges.push({ start, end });
    const left = cutRanges(ranges, this.#size);
    if (lost === 'forgotten') this.#forgotten.push(...left);
    else if (lost === 'reverted') this.#revert(left);
    else this.#makeGhosts(left);
  }

  /** Cancels a sync that never started. Its ranges wait for the next sync. */
  abandonSync(flight: Flight): void {
    if (flight.state !== 'flying') return;
    flight.state = 'abandoned';
    this.#takeOut(flight);
    const ranges: Range[] = [];
    for (const { start, end } of flight.ranges) ranges.push({ start, end });
    this.#dirty = [...cutRanges(ranges, this.#size), ...this.#dirty];
  }

  /** Removes a sync that will never complete. The next sync must make its truncation durable instead. */
  #takeOut(flight: Flight): void {
    const at = this.#flights.indexOf(flight);
    this.#flights.splice(at, 1);
    const next = this.#flights[at];
    if (next === undefined) this.#lowSize = Math.min(this.#lowSize, flight.lowSize);
    else next.lowSize = Math.min(next.lowSize, flight.lowSize);
  }

  /**
   * Returns a copy that holds only the durable bytes. The two files share their bytes, so this one must not change while the
   * copy is in use.
   */
  survivor(number: number): SimFile {
    const survivor = new SimFile(number);
    const bytes = this.#durable.subarray(0, this.#durableSize);
    survivor.#data = bytes;
    survivor.#durable = bytes;
    survivor.#size = this.#durableSize;
    survivor.#durableSize = this.#durableSize;
    survivor.#lowSize = this.#durableSize;
    survivor.#isBorrowed = true;
    return survivor;
  }

  /** Replaces the contents with a possible result of a crash. Earlier handles and flights become invalid. */
  crash(shape: CrashShape, random: SimRandom): void {
    if (!this.isUnsynced) return;
    const sectors = this.#unsyncedSectors();
    const fates = drawFates(sectors.length, shape, random);
    this.#crashTruncation(shape, random);
    let keptEnd = this.#durableSize;
    if (this.#durable.length < this.#size) this.#durable = grown(this.#durable, this.#size);
    for (let i = 0; i < sectors.length; i++) {
      if (fates[i] === 'lost') continue;
      const { start, end: wholeEnd } = sectors[i];
      let end = wholeEnd;
      if (shape === 'tear-half') end -= (end - start) >> 1;
      else if (fates[i] === 'torn') end = random.between(start, wholeEnd);
      this.#durable.set(this.#data.subarray(start, end), start);
      if (end > keptEnd) keptEnd = end;
    }
    const size = this.#drawSize(keptEnd, shape, random);
    this.#durable.fill(0, size);
    this.#durableSize = size;
    this.#restore();
  }

  /** Simulates bit rot: flips a bit in both the current contents and the durable image. */
  flipBit(offset: number, bit: number): void {
    this.#own();
    if (offset < this.#flyingEnd) this.#keepFlying(offset);
    this.#data[offset] ^= 1 << bit;
    if (offset < this.#durableSize) this.#durable[offset] ^= 1 << bit;
  }

  /**
   * Overwrites the file and its durable image from the start of the sector that contains `offset`. The file does not grow.
   */
  damage(offset: number, bytes: Uint8Array): void {
    this.#own();
    const start = offset - (offset % SECTOR_BYTES);
    const end = Math.min(start + bytes.length, this.#size);
    if (start < this.#flyingEnd) this.#keepFlying(start);
    this.#data.set(bytes.subarray(0, end - start), start);
    const durableEnd = Math.min(end, this.#durableSize);
    if (durableEnd > start) this.#durable.set(bytes.subarray(0, durableEnd - start), start);
  }

  /** A copy of the sector around `offset`, shorter at the end of the file. */
  sector(offset: number): Uint8Array {
    const start = offset - (offset % SECTOR_BYTES);
    return this.#data.slice(start, Math.min(start + SECTOR_BYTES, this.#size));
  }

  /** Makes the sector at `offset` unreadable until it is written again. */
  breakSector(offset: number): void {
    this.#badSectors ??= new Set();
    this.#badSectors.add(Math.floor(offset / SECTOR_BYTES));
  }

  isReadable(start: number, end: number): boolean {
    if (this.#badSectors === null || start === end) return true;
    const last = Math.floor((end - 1) / SECTOR_BYTES);
    for (let sector = Math.floor(start / SECTOR_BYTES); sector <= last; sector++) {
      if (this.#badSectors.has(sector)) return false;
    }
    return true;
  }

  #healSectors(start: number, end: number): void {
    // A sector that is only partly overwritten would have to be read first, so it stays bad.
    const last = Math.floor(end / SECTOR_BYTES);
    for (let sector = Math.ceil(start / SECTOR_BYTES); sector < last; sector++)
      this.#badSectors?.delete(sector);
  }

  /** Gives each running sync its own copy of the bytes from `start` on, before they change. */
  #keepFlying(start: number): void {
    for (const { ranges } of this.#flights) {
      for (const range of ranges) {
        if (range.end > start) range.bytes ??= this.#data.slice(range.start, range.end);
      }
    }
    this.#flyingEnd = start;
  }

  #addGhosts(ranges: readonly Range[]): void {
    this.#setGhosts([...(this.#ghosts ?? []), ...ranges]);
  }

  #setGhosts(ranges: Range[]): void {
    this.#ghosts = ranges.length === 0 ? null : ranges;
  }

  /** Marks ranges as lost at the next crash, except sectors that were written again, which the next sync stores. */
  #makeGhosts(ranges: readonly Range[]): void {
    this.#addGhosts(ranges);
    for (const { start, end } of [...this.#dirty]) this.#clearGhosts(start, end);
    for (const flight of this.#flights) {
      for (const { start, end } of flight.ranges) this.#clearGhosts(start, end);
    }
  }

  /** A write to [start, end) stores whole sectors, so it also rescues their bytes that existed only in memory. */
  #clearGhosts(start: number, end: number): void {
    if (this.#ghosts === null || start === end) return;
    const low = start - (start % SECTOR_BYTES);
    const high = Math.min(Math.ceil(end / SECTOR_BYTES) * SECTOR_BYTES, this.#size);
    for (const ghost of withinRange(this.#ghosts, low, high)) this.#markDirty(ghost.start, ghost.end);
    this.#setGhosts(withoutRange(this.#ghosts, low, high));
  }

  /** Reverts the ranges to their durable bytes, except where they were written again since. */
  #revert(ranges: Range[]): void {
    let left = ranges;
    for (const { start, end } of this.#dirty) left = withoutRange(left, start, end);
    for (const flight of this.#flights) {
      for (const { start, end } of flight.ranges) left = withoutRange(left, start, end);
    }
    for (const { start, end } of left) {
      const known = Math.min(Math.max(start, this.#durableSize), end);
      this.#data.set(this.#durable.subarray(start, known), start);
      this.#data.fill(0, known, end);
    }
  }

  #own(): void {
    if (!this.#isBorrowed) return;
    this.#isBorrowed = false;
    this.#data = this.#data.slice();
    this.#durable = this.#durable.slice();
  }

  #reserve(bytes: number): void {
    if (bytes <= this.#data.length) return;
    this.#data = grown(this.#data, Math.max(bytes, 2 * this.#data.length, CAPACITY_MIN_BYTES));
  }

  #markDirty(start: number, end: number): void {
    if (start === end) return;
    const dirty = this.#dirty;
    if (dirty.length > 0) {
      const last = dirty[dirty.length - 1];
      if (last.end === start) {
        last.end = end;
        return;
      }
    }
    dirty.push({ start, end });
  }

  #makeDurable(flight: Flight): void {
    if (flight.lowSize < this.#durableSize) {
      this.#durable.fill(0, flight.lowSize, this.#durableSize);
      this.#durableSize = flight.lowSize;
    }
    if (this.#durable.length < flight.size) {
      this.#durable = grown(this.#durable, Math.max(flight.size, this.#data.length));
    }
    for (const { start, end, bytes } of flight.ranges) {
      this.#durable.set(bytes ?? this.#data.subarray(start, end), start);
    }
    this.#durableSize = flight.size;
  }

  /**
   * The byte ranges that may differ from the durable image, split at sector boundaries. Oldest write first, without
   * duplicates.
   */
  #unsyncedSectors(): Range[] {
    const ranges: Range[] = [...this.#forgotten];
    for (const flight of this.#flights) {
      for (const { start, end } of flight.ranges) ranges.push({ start, end });
    }
    ranges.push(...this.#dirty);
    const bySector = new Map<number, Range>();
    for (const range of ranges) {
      const end = Math.min(range.end, this.#size);
      for (let start = range.start; start < end;) {
        const sector = Math.floor(start / SECTOR_BYTES);
        const stop = Math.min(end, (sector + 1) * SECTOR_BYTES);
        const known = bySector.get(sector);
        if (known === undefined) bySector.set(sector, { start, end: stop });
        else {
          known.start = Math.min(known.start, start);
          known.end = Math.max(known.end, stop);
        }
        start = stop;
      }
    }
    return [...bySector.values()];
  }

  /** A crash either keeps or undoes an unsynced truncation, never a part of it. */
  #crashTruncation(shape: CrashShape, random: SimRandom): void {
    let lowSize = this.#lowSize;
    for (const flight of this.#flights) lowSize = Math.min(lowSize, flight.lowSize);
    if (lowSize >= this.#durableSize) return;
    if (shape === 'lose-all' || (shape !== 'keep-all' && random.chance(500))) return;
    this.#durable.fill(0, lowSize, this.#durableSize);
    this.#durableSize = lowSize;
  }

  #drawSize(keptEnd: number, shape: CrashShape, random: SimRandom): number {
    const low = this.#durableSize;
    const high = Math.max(low, this.#size);
    if (shape === 'lose-all') return low;
    if (shape === 'keep-all') return high;
    const draw = random.below(4);
    if (draw === 0) return random.between(low, high);
    if (draw === 1) return high;
    return Math.min(keptEnd, high);
  }

  #restore(): void {
    this.#size = this.#durableSize;
    this.#data = this.#durable.slice();
    this.#dirty = [];
    this.#flights = [];
    this.#flyingEnd = 0;
    this.#forgotten = [];
    this.#ghosts = null;
    this.#lowSize = this.#size;
  }
}

function grown(bytes: Uint8Array, length: number): Uint8Array<ArrayBuffer> {
  const larger = new Uint8Array(length);
  larger.set(bytes);
  return larger;
}
