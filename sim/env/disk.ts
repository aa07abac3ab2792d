/**
 * A machine's simulated disk, which outlives its processes. Processes use it through `attach`. The simulation uses the other
 * methods to crash, damage and inspect it.
 *
 * - `disk/file.ts`: file contents, syncs, and the fate of unsynced sectors in a crash
 * - `disk/namespace.ts`: file names, and the fate of unsynced names in a crash
 * - `disk/attached_disk.ts`, `disk/handles.ts`: the `Disk` interface, with its errors and injected faults
 * - `disk/faults.ts`: fault rates
 * - `disk/armed.ts`: one-shot faults
 * - `disk/sickness.ts`: slow and hanging syncs
 * - `disk/injury.ts`: reports of the faults that have struck
 *
 * A crash may keep or lose any part of the unsynced data. Synced data survives unless a fault destroys it: `failSync`,
 * `loseWrite`, `misdirectWrite`, or direct damage such as `flipByte`.
 */
import { assert } from '../../src/base/assert.ts';
import type { Disk } from '../../src/io/disk.ts';
import type { Aim, Seen } from './disk/armed.ts';
import { AttachedDisk } from './disk/attached_disk.ts';
import { type CrashShape, drawCrashShape } from './disk/crash_model.ts';
import { type CrashPoint, Drive, type Shortage } from './disk/drive.ts';
import type { DiskFaults } from './disk/faults.ts';
import { SECTOR_BYTES, type SimFile } from './disk/file.ts';
import type { Injury, InjuryKind } from './disk/injury.ts';
import type { Sickness } from './disk/sickness.ts';
import type { SimProcess } from './process.ts';
import type { SimRandom } from './random.ts';
import type { Scheduler } from './scheduler.ts';
import type { Trace } from './trace.ts';

export type { Aim, Seen } from './disk/armed.ts';
export type { CrashShape } from './disk/crash_model.ts';
export type { Shortage } from './disk/drive.ts';
export type { DiskFaults } from './disk/faults.ts';
export { type FileKind, fileKindOf } from './disk/file_kind.ts';
export type { Injury, InjuryKind } from './disk/injury.ts';
export type { SyncKind } from './disk/sickness.ts';

export interface SimDiskOptions {
  readonly scheduler: Scheduler;
  readonly random: SimRandom;
  readonly trace: Trace;
  /** Omitted faults are off; see `NO_DISK_FAULTS`. */
  readonly faults: Partial<DiskFaults>;
  /** Called whenever a fault strikes. */
  readonly onInjury?: (injury: Injury) => void;
}

/** How a crash treats unsynced contents and names. An omitted shape is drawn at random. */
export interface CrashShapes {
  readonly content?: CrashShape;
  readonly names?: CrashShape;
}

export class SimDisk {
  readonly #drive: Drive;

  constructor(options: SimDiskOptions) {
    this.#drive = new Drive(options.scheduler, options.random, options.trace, options.faults);
    if (options.onInjury !== undefined) this.#drive.onInjury = options.onInjury;
  }

  /** Returns a `Disk` that works until the process next exits or crashes. */
  attach(process: SimProcess): Disk {
    return new AttachedDisk(this.#drive, process);
  }

  /** Suspends injected I/O errors while a check reads through a node's code. Existing damage stays visible. */
  setLookedAt(isLookedAt: boolean): void {
    this.#drive.isLookedAt = isLookedAt;
  }

  /** Changes some faults from now on. */
  setFaults(faults: Partial<DiskFaults>): void {
    this.#drive.faults = { ...this.#drive.faults, ...faults };
  }

  /** Crashes the process inside its n-th next modifying disk operation, counting from 1. 0 cancels the crash. */
  crashInsideAfter(operation: number): void {
    this.crashInside({ after: operation });
  }

  /** As `crashInsideAfter`. `at` chooses the point within the operation, and is drawn at random if omitted. */
  crashInside({ after, at }: { readonly after: number; readonly at?: CrashPoint }): void {
    this.#drive.crashInsideAfter = after;
    this.#drive.crashInsideAt = at ?? null;
  }

  /**
   * Makes a sync fail with EIO and marks its pages clean. A later sync of the reopened file succeeds, but the pages stay
   * lost unless their sectors are written again.
   */
  failSync({ seen, ...aim }: Aim & { readonly seen: Seen }): void {
    this.#drive.armed.arm({ what: 'sync', seen }, aim);
  }

  /** Makes one read fail with EIO. A retry succeeds. */
  failRead(aim: Aim): void {
    this.#drive.armed.arm({ what: 'read' }, aim);
  }

  /** Makes one append fail with EIO after writing none, some or all of its bytes. */
  failWrite(aim: Aim): void {
    this.#drive.armed.arm({ what: 'write' }, aim);
  }

  /** Acknowledges and syncs one append, but never stores it (Bairavasundaram et al., FAST 2008). */
  loseWrite({ seen, ...aim }: Aim & { readonly seen: Seen }): void {
    this.#drive.armed.arm({ what: 'append', goes: 'nowhere', seen }, aim);
  }

  /** Writes one append over another sector. The intended place loses the bytes at the next crash, as with `loseWrite`. */
  misdirectWrite({ onto, ...aim }: Aim & { readonly onto: 'same-file' | 'other-file' }): void {
    this.#drive.armed.arm({ what: 'append', goes: onto }, aim);
  }

  /** Calls `damage` when a file has just been synced. The file may have lost its name by then. */
  damageOnceSynced(aim: Aim, damage: (path: string) => void): void {
    this.#drive.armed.arm({ what: 'synced', damage }, aim);
  }

  /** Gives the disk a size, which lasts. */
  setCapacity(capacityBytes: number): void {
    this.#drive.faults = { ...this.#drive.faults, capacityBytes };
  }

  /** What `statfs` would say. */
  space(): { freeBytes: number; totalBytes: number } {
    return { freeBytes: this.#drive.freeBytes(), totalBytes: this.#drive.faults.capacityBytes };
  }

  /** The faults that last until they are healed. */
  get condition(): {
    readonly isLimited: boolean;
    readonly shortage: Shortage | null;
    readonly sickness: Sickness | null;
    readonly slowness: number;
  } {
    const { fullAtBytes, shortage, sickness, slowness } = this.#drive;
    return { isLimited: fullAtBytes !== Number.MAX_SAFE_INTEGER, shortage, sickness, slowness };
  }

  /** Leaves only `leftBytes` of free space, until `restoreSpace`. */
  fill(leftBytes: number): void {
    this.#drive.fullAtBytes = this.#drive.usedBytes() + leftBytes;
    this.#drive.named('disk-full', '', this.#drive.fullAtBytes, 0);
  }

  /** Makes the disk run out of quota or of file descriptors, until `restoreSpace`. */
  lack(shortage: Shortage): void {
    this.#drive.lack(shortage);
    this.#drive.named('disk-short', shortage, 0, 0);
  }

  restoreSpace(): void {
    this.#drive.shortage = null;
    this.#drive.fullAtBytes = Number.MAX_SAFE_INTEGER;
  }

  /** As `fill`, for `us` microseconds of virtual time. */
  fullFor(us: number, leftBytes: number): void {
    this.fill(leftBytes);
    const { fullAtBytes } = this.#drive;
    this.#drive.scheduler.after(us, () => {
      // A later `fill` takes precedence.
      if (this.#drive.fullAtBytes === fullAtBytes) this.restoreSpace();
    });
  }

  /** Disarms all one-shot faults, and restores space and speed. Existing damage stays. */
  heal(): void {
    this.#drive.armed.clear();
    this.crashInsideAfter(0);
    this.restoreSpace();
    this.setSlowness(1);
    this.setSickness(null);
  }

  /** Makes syncs slow or hanging, even across crashes. Null heals the disk and resumes the hanging syncs. */
  setSickness(sickness: Sickness | null): void {
    this.#drive.setSickness(sickness);
  }

  /** Only the next sync takes this much longer, so later ones may end before it. */
  delayNextSync(us: number): void {
    this.#drive.nextSyncDelayUs = us;
  }

  /** From now on each sync takes `factor` times as long. */
  setSlowness(factor: number): void {
    this.#drive.slowness = factor;
    this.#drive.slownessSet++;
  }

  /** From now on, for `us` microseconds, each sync takes `factor` times as long. */
  slow(factor: number, us: number): void {
    this.setSlowness(factor);
    const { slownessSet } = this.#drive;
    this.#drive.scheduler.after(us, () => {
      if (this.#drive.slownessSet === slownessSet) this.setSlowness(1);
    });
  }

  /** Simulates a power loss. Unsynced data is kept, lost or torn, and running syncs never call back. */
  crash(shapes: CrashShapes = {}): void {
    const drive = this.#drive;
    drive.crashInsideAfter = 0;
    const shape = drawCrashShape(drive.crashRandom);
    const { content = shape, names = shape } = shapes;
    drive.named('disk-crash', content === names ? content : `${content}, names ${names}`, ++drive.epoch, 0);
    drive.names.crash(names, drive.crashRandom);
    for (const [, file] of drive.names.entries()) file.crash(content, drive.crashRandom);
  }

  /** Replaces the disk with an empty one. A process that still uses it sees a crash. */
  wipe(): void {
    const drive = this.#drive;
    drive.armed.clear();
    drive.crashInsideAfter = 0;
    drive.named('disk-wiped', '', ++drive.epoch, 0);
    drive.names.wipe();
    drive.injure('wiped', '');
  }

  /**
   * Returns a copy that holds only the durable data, as the worst crash would leave it now. The two disks share their bytes,
   * so this one must not change while the copy is in use.
   */
  survivor(options: SimDiskOptions): SimDisk {
    const survivor = new SimDisk(options);
    const { names } = survivor.#drive;
    for (const path of this.#drive.names.durableDirectories()) names.makeDirectory(path);
    for (const [path, file] of this.#drive.names.durableEntries()) {
      const place = names.locate(path);
      assert(place !== null, 'directories come first', { path });
      names.set(place, survivor.#drive.takeOver(file));
    }
    survivor.crash({ content: 'keep-all', names: 'keep-all' });
    return survivor;
  }

  /** The paths of all files, sorted by the creation order of their directories and then by name. */
  files(): string[] {
    return [...this.#drive.names.entries()].map(([path]) => path);
  }

  /** In bytes. */
  sizeOf(path: string): number {
    return this.#file(path).size;
  }

  /** A copy of the present content. */
  readRaw(path: string): Uint8Array {
    const file = this.#file(path);
    return file.view(0, file.size).slice();
  }

  /** Bit rot: durably flips one random bit of the byte at `offset`. */
  flipByte(path: string, offset: number): void {
    const file = this.#file(path);
    assert(offset < file.size, 'only bytes of the file can rot', { path, offset, size: file.size });
    const bit = this.#drive.crashRandom.below(8);
    this.#drive.named('disk-rot', path, offset, bit);
    file.flipBit(offset, bit);
    this.#drive.injure('rot', path, offset, offset + 1);
  }

  /** As `flipByte`, for every `stride`-th byte of the range. */
  flipBytes(path: string, start: number, end: number, stride: number): void {
    const file = this.#file(path);
    this.#drive.named('disk-rot', path, start, end);
    for (let at = start; at < end; at += stride) file.flipBit(at, this.#drive.crashRandom.below(8));
    this.#drive.injure('rot', path, start, end);
  }

  /** Zeroes the sector that contains `offset`, as if an acknowledged write had been lost. */
  loseSector(path: string, offset: number): void {
    this.#drive.named('disk-lost-write', path, offset, 0);
    this.#file(path).damage(offset, new Uint8Array(SECTOR_BYTES));
    this.#injureSector('lost-write', path, offset);
  }

  /** Overwrites the sector that contains `offset` with the sector that contains `from`, as a misdirected write would. */
  misdirectSector(path: string, from: number, offset: number): void {
    const file = this.#file(path);
    this.#drive.named('disk-misdirected', path, from, offset);
    file.damage(offset, file.sector(from));
    this.#injureSector('overwritten', path, offset);
  }

  /** Reads that touch the sector at `offset` fail with EIO until it is written again. */
  breakSector(path: string, offset: number): void {
    this.#drive.named('disk-bad-sector', path, offset, 0);
    this.#file(path).breakSector(offset);
    this.#injureSector('bad-sector', path, offset);
  }

  /** Removes a file name durably. Open handles keep working. */
  loseName(path: string): void {
    const { names } = this.#drive;
    const place = names.locate(path);
    assert(place !== null && names.file(path) !== null, 'the file exists', { path });
    this.#drive.named('disk-lost-name', path, 0, 0);
    names.lose(place);
    this.#drive.injure('lost-name', path);
  }

  #injureSector(kind: InjuryKind, path: string, offset: number): void {
    const start = offset - (offset % SECTOR_BYTES);
    this.#drive.injure(kind, path, start, Math.min(start + SECTOR_BYTES, this.#file(path).size));
  }

  #file(path: string): SimFile {
    const file = this.#drive.names.file(path);
    assert(file !== null, 'the file exists', { path });
    return file;
  }
}
