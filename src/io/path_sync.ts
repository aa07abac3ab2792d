/**
 * Syncs a directory and all its ancestors, so that its files can be found after a crash. Any ancestor may be new, created by
 * this process or by one that died before syncing it. Durable paths are remembered, so later syncs take one call.
 *
 * Every disk syncs directories through this class, so code that creates a directory need not care.
 */
import { DiskError } from '../base/errors.ts';
import { isShortage, lacksDescriptors } from '../base/shortage.ts';

type Done = (error: DiskError | null) => void;

export interface SingleSync {
  /** Makes the names in this directory durable, and no others. `done` comes later. */
  syncOne(directory: string, done: Done): void;
  /** The parent directory, or null at the root and where no ancestor can be new. */
  parentOf(directory: string): string | null;
}

export class PathSync {
  readonly #single: SingleSync;
  /** Directories whose whole path is durable. */
  #durable = new Set<string>();
  /** Directories whose ancestors still need a sync. The first is being processed. */
  readonly #waiting: { readonly directory: string; readonly done: Done }[] = [];
  #failure: DiskError | null = null;

  constructor(single: SingleSync) {
    this.#single = single;
  }

  sync(directory: string, done: Done): void {
    this.#single.syncOne(directory, (error) => {
      if (error !== null || this.#durable.has(directory)) {
        done(error);
        return;
      }
      this.#waiting.push({ directory, done });
      if (this.#waiting.length === 1) this.#syncNext();
    });
  }

  /**
   * Forgets which paths are durable. Call it after creating, renaming or removing a directory.
   * @param changed That directory's normalized path. Its ancestors stay durable.
   */
  forget(changed = ''): void {
    // Replace the set instead of clearing it, so that a running sync adds its paths to the old one.
    this.#durable = new Set([...this.#durable].filter((path) => changed.startsWith(`${path}/`)));
  }

  /**
   * Syncs never overlap, and none follows a failure. A failed sync may drop any unsynced name, and another sync would still
   * report success.
   */
  #syncNext(): void {
    const [first] = this.#waiting;
    if (first === undefined) return;
    this.#syncAbove(first.directory, (error) => {
      const reported = this.#failure ?? error;
      // Neither has reached the device. A closed store's directory may be removed while its sync waits here.
      const isTransient = error !== null && (lacksDescriptors(error) || error.errno === 'ENOENT');
      if (!isTransient) this.#failure ??= toPermanentError(error);
      // Stay first in the queue during the callback, so that syncs requested by it wait their turn.
      first.done(reported);
      this.#waiting.shift();
      this.#syncNext();
    });
  }

  #syncAbove(directory: string, done: Done): void {
    const durable = this.#durable;
    const synced: string[] = [];
    const next = (at: string): void => {
      const parent = this.#failure !== null || durable.has(at) ? null : this.#single.parentOf(at);
      if (parent === null) {
        if (this.#failure === null) for (const path of synced) durable.add(path);
        done(null);
        return;
      }
      synced.push(at);
      this.#single.syncOne(parent, (error) => {
        if (error === null) next(parent);
        else done(error);
      });
    };
    next(directory);
  }
}

/** Turns a shortage into a permanent error. The sync may have lost a directory, and callers recreate only files. */
function toPermanentError(error: DiskError | null): DiskError | null {
  if (!isShortage(error)) return error;
  const why = `${error.errno}: names of directories may be lost`;
  return new DiskError(error.operation, error.path, 'EIO', why);
}
