/**
 * Tracks one life of a process, from its start to its exit or crash, for the disk. It rejects calls once that life is over,
 * injects crashes inside operations, and delivers completions.
 */
import { DiskError } from '../../../src/base/errors.ts';
import { type Holdings, SimCrash, type SimProcess } from '../process.ts';
import type { CrashPoint, Done, Drive } from './drive.ts';
import type { Flight, SimFile } from './file.ts';
import { fileKindOf } from './file_kind.ts';
import type { SyncKind } from './sickness.ts';

/** The process's trace labels, built once. */
export interface Labels {
  readonly makeDirectory: string;
  readonly create: string;
  readonly preallocate: string;
  readonly rename: string;
  readonly link: string;
  readonly renameDirectory: string;
  readonly removeDirectory: string;
  readonly remove: string;
  readonly append: string;
  readonly truncate: string;
  readonly sync: string;
  readonly synced: string;
  readonly syncFailed: string;
  readonly syncDirectory: string;
}

/** An open file, which must remember a failed sync. */
export interface SyncOwner {
  /** The error of the first failed sync. */
  failure: DiskError | null;
}

export class Life {
  readonly labels: Labels;
  readonly holdings: Holdings;
  readonly #drive: Drive;
  readonly #process: SimProcess;
  readonly #generation: number;
  readonly #epoch: number;
  /** The running syncs, oldest first. */
  readonly #flights = new Map<Flight, SimFile>();

  constructor(drive: Drive, process: SimProcess) {
    this.#drive = drive;
    this.#process = process;
    this.#generation = process.generation;
    this.holdings = process.holdings;
    this.#epoch = drive.epoch;
    process.onceCrashed(() => this.#abandonSome());
    const { name } = process;
    this.labels = {
      makeDirectory: `${name} make-directory`,
      create: `${name} create`,
      preallocate: `${name} preallocate`,
      rename: `${name} rename`,
      link: `${name} link`,
      renameDirectory: `${name} rename-directory`,
      removeDirectory: `${name} remove-directory`,
      remove: `${name} remove`,
      append: `${name} append`,
      truncate: `${name} truncate`,
      sync: `${name} sync`,
      synced: `${name} synced`,
      syncFailed: `${name} sync-failed`,
      syncDirectory: `${name} sync-directory`,
    };
  }

  /** @throws SimCrash if the process has exited or crashed since it attached the disk. */
  check(): void {
    if (this.#process.generation !== this.#generation || this.#drive.epoch !== this.#epoch) {
      throw new SimCrash(this.#process.name);
    }
  }

  /** Starts a modifying operation. Pass the result to `end`. */
  begin(): 'no' | 'after' {
    const crash = this.beginPartial();
    return crash === 'partly' ? this.crashInside() : crash;
  }

  /** Like `begin`, for an operation that a crash can cut short. On `partly`, do part of it and call `crashInside`. */
  beginPartial(): 'no' | Exclude<CrashPoint, 'before'> {
    this.check();
    const crash = this.#drive.drawCrashInside();
    return crash === 'before' ? this.crashInside() : crash;
  }

  end(crash: 'no' | 'after'): void {
    if (crash === 'after') this.crashInside();
  }

  crashInside(): never {
    this.#process.crashInside();
  }

  /** Calls `done` in a later event at the same virtual time. */
  complete(done: Done, error: DiskError | null): void {
    this.#drive.scheduler.soon(() => this.arrive(done, error));
  }

  /** Calls `done` now, or as soon as the process can run. */
  arrive(done: Done, error: DiskError | null): void {
    this.#process.runAs(this.#generation, () => done(error));
  }

  /** @param owner Records a failure. If it already has one, this sync fails too. */
  startSync(file: SimFile, operation: string, path: string, owner: SyncOwner, done: Done): void {
    const drive = this.#drive;
    drive.event(this.labels.sync, file.number, file.size);
    const flight = file.startSync();
    const isFull = drive.shortage === 'space-at-sync' && !drive.isLookedAt;
    const lost = isFull ? 'ghosts' : drive.drawSyncError(path);
    this.#flights.set(flight, file);
    this.whenSynced(fileKindOf(path), () => {
      this.#flights.delete(flight);
      if (flight.state === 'abandoned') return;
      if (lost !== null && owner.failure === null) {
        drive.injure(isFull ? 'full' : 'failed-sync', path, 0, flight.size);
        owner.failure = new DiskError(operation, path, isFull ? 'EDQUOT' : 'EIO', 'the sync has failed');
      }
      const error = owner.failure;
      // After a failure, later syncs of the same open file fail too, and their data may be lost.
      if (error !== null) file.failSync(flight, lost ?? 'forgotten');
      else file.land(flight);
      if (error === null && !drive.armed.isEmpty) drive.armed.take('synced', path)?.damage(path);
      drive.event(error === null ? this.labels.synced : this.labels.syncFailed, file.number, flight.size);
      this.arrive(done, error);
    });
  }

  /** Called when the process dies. A sync that the kernel had started still finishes, and one that it had not is dropped. */
  #abandonSome(): void {
    for (const [flight, file] of this.#flights) if (this.#drive.drawAbandoned()) file.abandonSync(flight);
    this.#flights.clear();
  }

  /** Calls `landed` after the time that a sync takes, unless the machine has crashed by then. */
  whenSynced(kind: SyncKind, landed: () => void): void {
    const drive = this.#drive;
    const epoch = this.#epoch;
    drive.afterSync(kind, () => {
      if (drive.epoch === epoch) landed();
    });
  }
}
