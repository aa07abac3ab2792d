/**
 * Fetches and installs the raft snapshot that the leader offers.
 *
 * A crash is safe at every step. First the fetched file is synced. Then the store switches to the new state in one manifest
 * edit. Then the log is reset to start after the snapshot's index. After a crash between the last two steps, `finishInstall`
 * resets the log from the index and term in the file. So the file stays, and no other snapshot is fetched, until the reset
 * is durable.
 */
import { DiskError } from '../../base/errors.ts';
import { maybe, rarely } from '../../base/rare.ts';
import { isShortage } from '../../base/shortage.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import type { Disk } from '../../io/disk.ts';
import type { Logger } from '../../io/logger.ts';
import type { Random } from '../../io/random.ts';
import type { Index, Term } from '../../log/entry.ts';
import type { GroupLog } from '../../log/group_log.ts';
import type { Store } from '../../lsm/store.ts';
import type { NodeId } from '../../raft/message.ts';
import type { RangeChunk, RangeFetch } from './codec.ts';
import { RangeFetcher } from './range_fetcher.ts';
import { readSnapshotIdentity, SnapshotFileCursor, type SnapshotIdentity } from './snapshot_file.ts';

export interface SnapshotLimits {
  /** How many flushed entries stay in the log for lagging followers. Null keeps all entries. */
  readonly logTailEntries: number | null;
  /**
   * Above this log size, the entries kept for followers are trimmed and the memtables are flushed. The log may exceed it by
   * one segment plus unapplied entries. While a peer fetches a snapshot, the limit is eight times as high. Default: no
   * limit.
   */
  readonly logBytesMax?: number;
  readonly chunkBytes: number;
  readonly bytesPerSecondMax: number;
}

export const DEFAULT_SNAPSHOT_LIMITS: Readonly<Record<keyof SnapshotLimits, number>> = {
  logTailEntries: 100_000,
  logBytesMax: 256 * 1024 * 1024,
  chunkBytes: 1024 * 1024,
  bytesPerSecondMax: 256 * 1024 * 1024,
};

export interface SnapshotsOptions {
  readonly store: Store;
  readonly log: GroupLog;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The directory of the fetched file. */
  readonly directory: string;
  readonly limits: SnapshotLimits;
  readonly random: Pick<Random, 'below'>;
  readonly send: (to: NodeId, message: RangeFetch) => void;
  /** Called before the store switches. All store snapshots must be released. */
  readonly onInstall: () => void;
  /** Called when the store durably holds the state at `index`. */
  readonly onInstalled: (index: Index, term: Term) => void;
  /** Called instead of `onInstalled` when the fetched snapshot is not newer than the store's state. */
  readonly onKnown: (index: Index, term: Term) => void;
  readonly onFailure: (error: Error) => void;
}

const RETRY_MS = 500;
/** Retry interval while the disk is full. */
const SPACE_RETRY_MS = 1000;
/** A simulated delay, long enough for the group to move on without this node. */
const LONG_INSTALL_MS = 500;

export class Snapshots {
  readonly #options: SnapshotsOptions;
  #fetch: RangeFetcher | null = null;
  /** Set while the store installs the snapshot. Nothing may be applied meanwhile. */
  #cursor: SnapshotFileCursor | null = null;
  #isReinstallPending = false;
  /** A snapshot file may exist, possibly from an earlier process. */
  #hasFile = true;
  /** Earliest time of the next fetch, after a full disk or a refusal. */
  #notBeforeMs = 0;
  /** Timer of a delayed installation. */
  #pause: Timer | null = null;
  #stopped = false;

  constructor(options: SnapshotsOptions) {
    this.#options = options;
  }

  get isInstalling(): boolean {
    return this.#cursor !== null || this.#isReinstallPending;
  }

  /** A snapshot is being fetched or installed, or its file is still needed. */
  get isBusy(): boolean {
    return this.#fetch !== null || this.isInstalling || this.#isFileNeeded();
  }

  /**
   * True until the log's reset and its copy of the snapshot's last entry are durable. After a crash before then, only the
   * file would say where the log continues.
   */
  #isFileNeeded(): boolean {
    const { log, store } = this.#options;
    return !log.isResetDurable || log.durableIndex < store.flushedIndex;
  }

  /** Handles an offer of a snapshot at `index` or later. The leader repeats the offer until the snapshot is installed. */
  onOffer(from: NodeId, index: Index): void {
    if (this.isInstalling || this.#fetch?.from === from) return;
    if (this.#isFileNeeded()) {
      rarely('a snapshot is offered before the previous log reset is durable');
      return;
    }
    if (this.#options.clock.monotonicMs() < this.#notBeforeMs) return;
    this.#fetch?.cancel();
    this.#hasFile = true;
    const { disk, clock, directory, random, send, limits, onFailure } = this.#options;
    this.#fetch = new RangeFetcher({
      disk,
      clock,
      path: snapshotPath(directory),
      directory,
      from,
      range: null,
      request: random.below(2 ** 32),
      atLeast: index,
      send,
      bytesPerSecondMax: limits.bytesPerSecondMax,
      retryMs: RETRY_MS,
      done: (identity) => this.install(identity),
      onRefused: () => {
        rarely('a peer refuses to serve a snapshot');
        this.giveUp();
        this.#notBeforeMs = clock.monotonicMs() + RETRY_MS;
      },
      onFailure: (error) => {
        if (isShortage(error)) this.#postpone(error);
        else onFailure(error);
      },
    });
    this.#fetch.ask();
  }

  /** Postpones the fetch because the disk is full. The leader keeps offering the snapshot. */
  #postpone({ message: why }: Error): void {
    const { clock, logger } = this.#options;
    rarely('there is no space for a fetched snapshot');
    logger.log('warn', 'snapshot-out-of-space', { why });
    this.giveUp();
    this.#notBeforeMs = clock.monotonicMs() + SPACE_RETRY_MS;
    this.#removeFile();
  }

  #removeFile(): void {
    const { disk, directory } = this.#options;
    this.#hasFile = false;
    try {
      const path = snapshotPath(directory);
      if (disk.exists(path)) disk.remove(path);
    } catch (error) {
      // The next fetch overwrites the file, or the next start removes it.
      if (!(error instanceof DiskError)) throw error;
    }
  }

  /** @throws EnvelopeError `FORMAT` when the records are malformed. */
  onChunk(from: NodeId, chunk: RangeChunk): void {
    if (this.#fetch?.from === from) this.#fetch.onChunk(chunk);
  }

  /** Cancels the current fetch. */
  giveUp(): void {
    this.#fetch?.cancel();
    this.#fetch = null;
  }

  onPeerReset(peer: NodeId): void {
    if (this.#fetch?.from === peer) this.#fetch.ask();
  }

  /** Cancels the fetch if this node has reached the offered index by other means. */
  onCommitted(index: Index, offered: Index): void {
    if (index >= offered && this.#fetch !== null) {
      rarely('a fetch of a snapshot is given up');
      this.giveUp();
    }
    if (this.#hasFile && !this.isBusy) this.#removeFile();
  }

  stop(): void {
    this.#stopped = true;
    this.#fetch?.cancel();
    this.#pause?.cancel();
    this.#cursor?.close();
  }

  /** Installs the last snapshot file again, later in this turn, because the tables built from it are unreadable. */
  reinstall(identity: SnapshotIdentity): void {
    this.#isReinstallPending = true;
    this.#options.clock.later(() => {
      this.#isReinstallPending = false;
      if (!this.#stopped) this.install(identity, identity.index);
    });
  }

  /** Installs the complete snapshot file if it reaches `atLeast`. By default it must be newer than the store. */
  install({ index, term }: SnapshotIdentity, atLeast = this.#options.store.appliedIndex + 1): void {
    const { store, disk, directory, onInstall, onInstalled, onKnown, onFailure } = this.#options;
    this.#fetch = null;
    if (index < atLeast) {
      onKnown(index, term);
      return;
    }
    let cursor: SnapshotFileCursor;
    try {
      cursor = new SnapshotFileCursor(disk, snapshotPath(directory));
    } catch (error) {
      if (!isShortage(error)) throw error;
      this.#isReinstallPending = true;
      this.#pause = this.#options.clock.after(SPACE_RETRY_MS, () => {
        this.#isReinstallPending = false;
        this.install({ index, term }, atLeast);
      });
      return;
    }
    this.#cursor = cursor;
    onInstall();
    const install = (): void =>
      store.install(index, cursor, (error) => {
        if (this.#stopped) return;
        cursor.close();
        this.#cursor = null;
        if (error === null) onInstalled(index, term);
        else onFailure(error);
      });
    if (maybe('slow-install')) this.#pause = this.#options.clock.after(LONG_INSTALL_MS, install);
    else install();
  }
}

/**
 * At startup, finishes an installation that crashed between the store's switch and the log's reset.
 * @returns whether the log changed and must be flushed.
 */
export function finishInstall(disk: Disk, directory: string, store: Store, log: GroupLog): boolean {
  const path = snapshotPath(directory);
  const identity = readSnapshotIdentity(disk, path);
  if (identity === null || identity.index !== store.flushedIndex) {
    if (disk.exists(path)) disk.remove(path);
    return false;
  }
  const { index, term } = identity;
  const isKnown = index >= log.firstIndex - 1 && index <= log.lastIndex && log.termAt(index) === term;
  if (isKnown) return false;
  rarely('a restart finishes installing a snapshot');
  log.reset(index, term);
  return true;
}

export function snapshotPath(directory: string): string {
  return `${directory}/snapshot`;
}
