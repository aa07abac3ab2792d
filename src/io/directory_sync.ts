/**
 * Syncs a directory, one sync at a time. A failed sync may drop any name that was not durable yet, and a later sync would
 * still report success. So syncs never overlap, and after a failure all later ones fail too. After a shortage
 * (`base/shortage.ts`) a sync fails only for callers that had already created a file. They must create it again.
 */
import type { DiskError } from '../base/errors.ts';
import { rarely } from '../base/rare.ts';
import { isShortage } from '../base/shortage.ts';
import type { Disk } from './disk.ts';

type Done = (error: DiskError | null) => void;

interface SyncRequest {
  readonly losses: number;
  readonly done: Done;
}

export class DirectorySync {
  readonly #disk: Disk;
  readonly #directory: string;
  /** The callers that wait for the running sync, and those that wait for the next one. */
  #served: SyncRequest[] = [];
  #waiting: SyncRequest[] = [];
  #isSyncing = false;
  #failure: DiskError | null = null;
  #losses = 0;
  #lastShortage: DiskError | null = null;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#directory = directory;
  }

  /**
   * Counts the syncs that failed with a shortage and may have lost file names. Read it before creating a file, and pass it
   * to `sync`.
   */
  get losses(): number {
    return this.#losses;
  }

  /** Calls `done` later. Success means that all names created since `losses` was read are durable. */
  sync(done: Done, losses = this.#losses): void {
    this.#waiting.push({ losses, done });
    if (this.#isSyncing) rarely('a directory sync waits for another');
    else this.#start();
  }

  #start(): void {
    this.#isSyncing = true;
    this.#served = this.#waiting;
    this.#waiting = [];
    this.#disk.syncDirectory(this.#directory, this.#onSynced);
  }

  readonly #onSynced = (error: DiskError | null): void => {
    this.#isSyncing = false;
    if (isShortage(error)) {
      this.#losses++;
      this.#lastShortage = error;
    } else this.#failure ??= error;
    const failure = this.#failure ?? error;
    // A failed sync also fails the callers that arrived while it ran, since it may have lost their new files too.
    const served = failure === null ? this.#served : [...this.#served, ...this.#waiting];
    if (failure !== null) this.#waiting = [];
    this.#served = [];
    if (this.#waiting.length > 0) this.#start();
    for (const { losses, done } of served)
      done(failure ?? (losses < this.#losses ? this.#lastShortage : null));
  };
}
