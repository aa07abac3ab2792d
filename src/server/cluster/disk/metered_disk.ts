/** A disk that reports every file and directory sync to a meter. */
import type { DiskError } from '../../../base/errors.ts';
import type { Clock } from '../../../io/clock.ts';
import type { Access, AppendFile, Disk, ReadFile } from '../../../io/disk.ts';
import type { SyncMeter } from './sync_meter.ts';

type Done = (error: DiskError | null) => void;

/** A write that takes at least this long counts as blocked by the device. */
const BLOCKED_MS = 50;

export class MeteredDisk implements Disk {
  readonly #disk: Disk;
  readonly #meter: SyncMeter;
  readonly #clock: Clock;

  constructor(disk: Disk, meter: SyncMeter, clock: Clock) {
    this.#disk = disk;
    this.#meter = meter;
    this.#clock = clock;
  }

  create(path: string): AppendFile {
    return new MeteredFile(this.#disk.create(path), this.#meter, this.#clock);
  }

  openAppend(path: string, position: number): AppendFile {
    return new MeteredFile(this.#disk.openAppend(path, position), this.#meter, this.#clock);
  }

  /** Measured as background work, because the log never waits for a preallocation. */
  preallocate(path: string, bytes: number, done: Done): void {
    this.#disk.preallocate(path, bytes, (error) => {
      this.#meter.endBackground(wait);
      done(error);
    });
    const wait = this.#meter.beginBackground();
  }

  syncDirectory(path: string, done: Done): void {
    this.#disk.syncDirectory(path, (error) => {
      this.#meter.endSync(wait);
      done(error);
    });
    const wait = this.#meter.beginSync(0, 0);
  }

  list(directory: string): string[] {
    return this.#disk.list(directory);
  }

  exists(path: string): boolean {
    return this.#disk.exists(path);
  }

  open(path: string, access?: Access): ReadFile {
    return this.#disk.open(path, access);
  }

  makeDirectory(path: string): void {
    this.#disk.makeDirectory(path);
  }

  rename(from: string, to: string): void {
    this.#disk.rename(from, to);
  }

  remove(path: string): void {
    this.#disk.remove(path);
  }

  link(from: string, to: string): void {
    this.#disk.link(from, to);
  }

  renameDirectory(from: string, to: string): void {
    this.#disk.renameDirectory(from, to);
  }

  removeDirectory(path: string): void {
    this.#disk.removeDirectory(path);
  }
}

class MeteredFile implements AppendFile {
  readonly path: string;
  readonly #file: AppendFile;
  readonly #meter: SyncMeter;
  readonly #clock: Clock;
  /** Bytes appended since the last sync began, and the longest time that one of those appends blocked. */
  #bytes = 0;
  #blockedMs = 0;

  constructor(file: AppendFile, meter: SyncMeter, clock: Clock) {
    this.path = file.path;
    this.#file = file;
    this.#meter = meter;
    this.#clock = clock;
  }

  get position(): number {
    return this.#file.position;
  }

  get size(): number {
    return this.#file.size;
  }

  append(bytes: Uint8Array): void {
    const startMs = this.#clock.monotonicMs();
    try {
      this.#file.append(bytes);
    } catch (error) {
      // No sync follows that would wake the monitor, which may have space to release.
      this.#meter.onBegin();
      throw error;
    }
    const ms = this.#clock.monotonicMs() - startMs;
    if (ms >= BLOCKED_MS) this.#blockedMs = Math.max(this.#blockedMs, ms);
    this.#bytes += bytes.length;
  }

  sync(done: Done): void {
    const startMs = this.#meter.onTimedSync === null ? null : this.#clock.monotonicMs();
    // Begin the wait after the call, since the call may throw. The callback never runs synchronously, so it finds `wait`
    // set.
    this.#file.sync((error) => {
      this.#meter.endSync(wait);
      if (startMs !== null) this.#meter.onTimedSync?.(this.#clock.monotonicMs() - startMs);
      done(error);
    });
    const wait = this.#meter.beginSync(this.#bytes, this.#blockedMs);
    this.#bytes = 0;
    this.#blockedMs = 0;
  }

  truncate(size: number): void {
    this.#file.truncate(size);
  }

  view(offset: number, length: number): Uint8Array {
    return this.#file.view(offset, length);
  }

  close(): void {
    this.#file.close();
  }
}
