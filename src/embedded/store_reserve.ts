/**
 * Keeps an embedded store from filling its disk, so that deletions still pass and their space can come back. See
 * docs/storage.md, "No space".
 *
 * A store that writes little or nothing costs no timer and no system call: the disk is measured when writes have taken a share
 * of the reserve, and by the clock only while it is nearly full.
 */
import { DiskError } from '../base/errors.ts';
import type { Timer } from '../io/clock.ts';
import { needsSpace } from '../kv/operations/needs_space.ts';
import type { Write } from '../kv/requests/request.ts';
import { SEGMENT_BYTES_DEFAULT } from '../log/log.ts';
import { fitSegmentBytes, fitStoreSizes, isSmallDisk, reserveBytesOf } from '../lsm/disk_parts.ts';
import type { FreeSpace } from '../lsm/free_space.ts';
import type { Store } from '../lsm/store.ts';
import type { EngineOptions } from './engine_options.ts';

const MEASURED_SHARE = 1 / 16;
/** Another program may fill the disk, so even an ample one is measured after this much, or after that share of the reserve. */
const UNMEASURED_BYTES = 256 * 1024;
const MEASURE_EVERY_MS = 500;
/** A compaction of the whole store may take half of the free space. */
const RESERVE_PER_STORED_BYTE = 2;

export class StoreReserve {
  readonly #options: EngineOptions;
  readonly #space: FreeSpace;
  readonly #store: Store;
  readonly #onRoom: () => void;
  /** The size of the write that waits for room, or null. */
  #awaitedBytes: number | null = null;
  #measureAtBytes = 0;
  #timer: Timer | null = null;

  /** @param onRoom Called when the write of `awaitRoom` fits. */
  constructor(options: EngineOptions, space: FreeSpace, store: Store, onRoom: () => void) {
    this.#options = options;
    this.#space = space;
    this.#store = store;
    this.#onRoom = onRoom;
  }

  get isAwaited(): boolean {
    return this.#awaitedBytes !== null;
  }

  get shortage(): Error | null {
    return this.#space.level === 'short' || this.isAwaited ? this.error() : null;
  }

  error(): DiskError {
    const why = `the disk's last ${this.#space.reserveBytes} bytes are kept for deletions: delete data, or enlarge the disk`;
    return new DiskError('write', this.#options.directory, 'ENOSPC', why);
  }

  /** Whether the write leaves the reserve whole, or may use it. @param write Null if it is not known yet. */
  admits(write: Write | null, bytes: number): boolean {
    if (this.#space.takenBytes + bytes >= this.#measureAtBytes) this.measure();
    if (this.#space.fits(bytes) || (write !== null && !needsSpace(write))) return true;
    this.measure();
    return this.#space.fits(bytes);
  }

  /** Whether a write that can no longer wait is small enough to be lent space from the reserve. */
  lends(bytes: number): boolean {
    return bytes <= MEASURED_SHARE * this.#space.reserveBytes;
  }

  take(bytes: number): void {
    this.#space.take(bytes);
  }

  awaitRoom(bytes: number): void {
    const { logger, directory } = this.#options;
    logger.log('warn', 'store-out-of-space', { directory, why: this.error().message });
    this.stop();
    this.#awaitedBytes = bytes;
    this.#planMeasurement();
  }

  measure(): void {
    const { diskSpace, diskReserveBytes, segmentBytes = SEGMENT_BYTES_DEFAULT } = this.#options;
    const measured = diskSpace?.() ?? null;
    if (measured === null) {
      this.#measureAtBytes = Number.POSITIVE_INFINITY;
      return;
    }
    // A small store needs little, and should go on working on a large disk that is nearly full.
    // Memtables do not count, since deletions would not shrink them.
    const { tableBytes } = this.#store.statistics();
    const neededBytes = RESERVE_PER_STORED_BYTE * (tableBytes + Math.min(tableBytes, segmentBytes));
    const reserveBytes = diskReserveBytes ?? Math.min(reserveBytesOf(measured.totalBytes), neededBytes);
    const { shared } = this.#space;
    const wasHurried = shared.isShort;
    this.#space.onMeasured(measured.freeBytes, reserveBytes);
    const ampleBytes = Math.min(UNMEASURED_BYTES, MEASURED_SHARE * (measured.freeBytes - reserveBytes));
    this.#measureAtBytes = Math.max(MEASURED_SHARE * reserveBytes, ampleBytes);
    if (shared.isShort !== wasHurried) this.#store.reviewDeadBytes();
    this.#planMeasurement();
  }

  stop(): void {
    this.#awaitedBytes = null;
    this.#timer?.cancel();
    this.#timer = null;
  }

  #planMeasurement(): void {
    if (this.#timer !== null || !(this.isAwaited || this.#space.shared.isShort)) return;
    const { clock, idleClock = clock } = this.#options;
    // Only a waiting write keeps the program alive.
    this.#timer = (this.isAwaited ? clock : idleClock).after(MEASURE_EVERY_MS, () => {
      this.#timer = null;
      this.measure();
      if (this.#awaitedBytes === null || !this.#space.fits(this.#awaitedBytes)) this.#planMeasurement();
      else {
        this.#awaitedBytes = null;
        this.#onRoom();
      }
    });
  }
}

/** On a small disk, lowers the sizes that have their default values. */
export function fitToDisk(options: EngineOptions): EngineOptions {
  const totalBytes = options.diskSpace?.()?.totalBytes;
  if (totalBytes === undefined || !isSmallDisk(totalBytes)) return options;
  return {
    ...options,
    store: { ...options.store, ...fitStoreSizes(options.store, totalBytes) },
    segmentBytes: fitSegmentBytes(options.segmentBytes, totalBytes),
  };
}
