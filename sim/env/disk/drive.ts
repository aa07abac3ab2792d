/**
 * The state of a simulated disk that outlives processes: names, faults, random streams and the crash count. `SimDisk` and
 * `AttachedDisk` share it.
 */
import { DiskError } from '../../../src/base/errors.ts';
import type { SimRandom } from '../random.ts';
import type { Scheduler } from '../scheduler.ts';
import type { Trace } from '../trace.ts';
import { ArmedFaults } from './armed.ts';
import { type DiskFaults, NO_DISK_FAULTS } from './faults.ts';
import { type LostSync, SECTOR_BYTES, SimFile } from './file.ts';
import type { Injury, InjuryKind } from './injury.ts';
import { SimNamespace } from './namespace.ts';
import { delayUsOf, type Sickness, type SyncKind } from './sickness.ts';

/** The callback of an asynchronous operation. */
export type Done = (error: DiskError | null) => void;

/**
 * The point within a modifying operation at which the process crashes. `partly` applies to operations that can be half done.
 */
export type CrashPoint = 'before' | 'partly' | 'after';

/**
 * A temporary shortage. With `space-at-sync`, appends succeed but syncs fail with EDQUOT and lose their data, as on NFS or
 * thin volumes. With `descriptors`, opening a file or listing a directory fails with EMFILE.
 */
export type Shortage = 'space-at-sync' | 'descriptors';

const POISON = 0xdb;
const SLOW_SYNC_US_MAX = 1_000_000;

export class Drive {
  readonly scheduler: Scheduler;
  readonly trace: Trace;
  readonly names = new SimNamespace();
  faults: DiskFaults;
  /** The number of crashes so far. An operation from an earlier epoch never completes. */
  epoch = 0;
  /** The process crashes inside its n-th next modifying operation. 0 means never. */
  crashInsideAfter = 0;
  /** The point of that crash within the operation. Null draws one at random. */
  crashInsideAt: CrashPoint | null = null;
  readonly armed = new ArmedFaults();
  /** A temporary limit on the total size of all files, in addition to `faults.capacityBytes`. Exceeding it gives ENOSPC. */
  fullAtBytes = Number.MAX_SAFE_INTEGER;
  shortage: Shortage | null = null;
  /** True while a check reads the node's files. Such reads are not the node's own operations. */
  isLookedAt = false;
  onInjury: (injury: Injury) => void = () => {};
  /** Multiplies the duration of syncs. */
  slowness = 1;
  /** Counts changes of `slowness`, so that the end of a slow period does not undo a later change. */
  slownessSet = 0;
  /** Added to the duration of the next sync alone. */
  nextSyncDelayUs = 0;
  /** Each purpose has its own stream, so enabling one fault does not change the other draws. */
  readonly crashRandom: SimRandom;
  readonly #latencyRandom: SimRandom;
  readonly #faultRandom: SimRandom;
  #files = 0;
  #sickness: Sickness | null = null;
  /** Syncs that hang. */
  readonly #hanging: (() => void)[] = [];
  /** The descriptors that are still available during a shortage. */
  #freeDescriptors = 0;
  /** With `poisonViews`: the buffers that reads returned during this event. They are overwritten when it ends. */
  #lent: Uint8Array[] = [];

  constructor(scheduler: Scheduler, random: SimRandom, trace: Trace, faults: Partial<DiskFaults>) {
    this.scheduler = scheduler;
    this.trace = trace;
    this.faults = { ...NO_DISK_FAULTS, ...faults };
    this.crashRandom = random.fork('crash');
    this.#latencyRandom = random.fork('latency');
    this.#faultRandom = random.fork('fault');
  }

  makeFile(): SimFile {
    return new SimFile(++this.#files);
  }

  /** Adopts the durable part of another drive's file. */
  takeOver(file: SimFile): SimFile {
    return file.survivor(++this.#files);
  }

  get sickness(): Sickness | null {
    return this.#sickness;
  }

  /** Sets which syncs are slow or hang. Syncs that are hanging start again under the new setting. */
  setSickness(sickness: Sickness | null): void {
    this.#sickness = sickness;
    for (const begin of this.#hanging.splice(0)) begin();
  }

  /** Calls `ended` after the duration of a sync of this kind. */
  afterSync(kind: SyncKind, ended: () => void): void {
    const delayUs = delayUsOf(this.#sickness, kind) + this.nextSyncDelayUs;
    this.nextSyncDelayUs = 0;
    if (delayUs === Number.POSITIVE_INFINITY) this.#hanging.push(() => this.afterSync(kind, ended));
    else this.scheduler.after(this.#drawSyncUs() + delayUs, ended);
  }

  #drawSyncUs(): number {
    const { syncUs, longTailPermille, longTailUs } = this.faults;
    const range = this.#latencyRandom.chance(longTailPermille) ? longTailUs : syncUs;
    const us = this.#latencyRandom.between(range.min, range.max);
    // Cap the delay below the time that a cluster is given to recover.
    return this.slowness === 1 ? us : Math.min(us * this.slowness, Math.max(us, SLOW_SYNC_US_MAX));
  }

  /** Whether a process may memory-map files. A mapping would bypass read errors and `poisonViews`, so they forbid it. */
  get mayMap(): boolean {
    const { poisonViews, readErrorPerMillion } = this.faults;
    return !poisonViews && readErrorPerMillion === 0 && this.armed.isEmpty;
  }

  /** Whether this read fails. */
  drawReadError(path: string): boolean {
    if (this.isLookedAt) return false;
    if (!this.armed.isEmpty && this.armed.take('read', path) !== null) return true;
    return this.#faultRandom.chancePerMillion(this.faults.readErrorPerMillion);
  }

  /** Whether this append fails. */
  drawWriteError(path: string): boolean {
    if (!this.armed.isEmpty && this.armed.take('write', path) !== null) return true;
    return this.#faultRandom.chancePerMillion(this.faults.writeErrorPerMillion);
  }

  /** Decides whether a sync of a file or directory fails. Returns how its data is lost, or null on success. */
  drawSyncError(path: string): LostSync | null {
    if (!this.armed.isEmpty) {
      const fault = this.armed.take('sync', path);
      if (fault !== null) return fault.seen === 'at-crash' ? 'ghosts' : 'reverted';
    }
    return this.#faultRandom.chancePerMillion(this.faults.syncErrorPerMillion) ? 'forgotten' : null;
  }

  /** Called when a file is closed, which lets another be opened. */
  freeDescriptor(): void {
    if (this.shortage === 'descriptors') this.#freeDescriptors++;
  }

  lack(shortage: Shortage): void {
    this.shortage = shortage;
    this.#freeDescriptors = 0;
  }

  /** @throws DiskError `EMFILE` when no file can be opened. */
  takeDescriptor(operation: string, path: string): void {
    if (this.shortage !== 'descriptors' || this.isLookedAt) return;
    if (this.#freeDescriptors > 0) {
      this.#freeDescriptors--;
      return;
    }
    this.injure('full', path);
    throw new DiskError(operation, path, 'EMFILE', 'too many open files');
  }

  /** Decides whether a sync had not yet started when its process was killed. */
  drawAbandoned(): boolean {
    return this.#faultRandom.chance(500);
  }

  /** Decides whether the process crashes inside a modifying operation, and at which point. */
  drawCrashInside(): 'no' | CrashPoint {
    if (this.crashInsideAfter > 0 && --this.crashInsideAfter === 0) {
      return this.crashInsideAt ?? this.#drawCrashPoint();
    }
    if (!this.#faultRandom.chancePerMillion(this.faults.crashInsidePerMillion)) return 'no';
    return this.#drawCrashPoint();
  }

  #drawCrashPoint(): CrashPoint {
    return this.#faultRandom.chance(500) ? 'partly' : 'after';
  }

  /** Draws how many bytes a failing or interrupted write stores. */
  drawPart(bytes: number): number {
    return this.#faultRandom.between(0, bytes);
  }

  /** Bytes that still fit. */
  freeBytes(): number {
    const capacityBytes = Math.min(this.faults.capacityBytes, this.fullAtBytes);
    if (capacityBytes === Number.MAX_SAFE_INTEGER) return capacityBytes;
    return Math.max(0, capacityBytes - this.usedBytes());
  }

  /** The total size of all files that have a name. */
  usedBytes(): number {
    let used = 0;
    for (const [, file] of this.names.entries()) used += file.size;
    return used;
  }

  /**
   * Writes `bytes`, which were meant for `source` at `offset`, over a random sector of a file. Does nothing if no file has a
   * suitable sector.
   */
  misdirect(bytes: Uint8Array, source: SimFile, offset: number, goes: 'same-file' | 'other-file'): void {
    const victims: [string, SimFile][] = [];
    for (const entry of this.names.entries()) {
      const [, file] = entry;
      if ((file === source) === (goes === 'same-file') && file.size > 0) victims.push(entry);
    }
    if (victims.length === 0) return;
    const [path, victim] = this.#faultRandom.pick(victims);
    // Within the same file, overwrite earlier data, because only that can be lost.
    const sectors = Math.ceil(
      (victim === source ? Math.min(offset, victim.size) : victim.size) / SECTOR_BYTES,
    );
    if (sectors === 0) return;
    const at = SECTOR_BYTES * this.#faultRandom.below(sectors);
    this.named('disk-misdirected', path, offset, at);
    victim.damage(at, bytes);
    this.injure('overwritten', path, at, Math.min(at + bytes.length, victim.size));
  }

  injure(kind: InjuryKind, path: string, start = 0, end = start): void {
    this.onInjury({ kind, path, start, end });
  }

  /** Returns the bytes of a read. With `poisonViews`, returns a copy that is overwritten at the end of the event. */
  lend(view: Uint8Array): Uint8Array {
    if (!this.faults.poisonViews) return view;
    if (this.#lent.length === 0) this.scheduler.atEndOfEvent(this.#poison);
    const copy = view.slice();
    this.#lent.push(copy);
    return copy;
  }

  /** Adds an event to the trace, at the current virtual time. */
  event(label: string, a: number, b: number, bytes?: Uint8Array): void {
    this.trace.setTime(this.scheduler.nowUs);
    this.trace.event(label, a, b, bytes);
  }

  named(label: string, path: string, a: number, b: number): void {
    this.trace.setTime(this.scheduler.nowUs);
    this.trace.named(label, path, a, b);
  }

  readonly #poison = (): void => {
    for (const view of this.#lent) view.fill(POISON);
    this.#lent = [];
  };
}
