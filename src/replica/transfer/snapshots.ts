/**
 * Fetches another replica's state when the leader says that the log does not reach back far enough, and installs it.
 *
 * An installation is safe at every step. The fetched file is durable before anything else. The store changes over with
 * one durable edit of its manifest; until then the old state counts. Then the log begins anew behind the snapshot's index;
 * should power fail in between, the next start finds tables that reach beyond the log, the file says with which term,
 * and `finishInstall` does the rest. So the file stays until the log durably goes on there: no other is fetched before.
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
import type { EarlierChunk, EarlierFetch, RangeChunk, RangeFetch } from './codec.ts';
import { RangeFetcher } from './range_fetcher.ts';
import { readSnapshotIdentity, SnapshotFileCursor, type SnapshotIdentity } from './snapshot_file.ts';

export interface SnapshotLimits {
  /** Entries that stay in the log behind what tables cover, for followers that lag; null: all of them. */
  readonly logTailEntries: number | null;
  /**
   * Bytes of the log on the disk from which on that tail is cut short, and what tables do not cover yet is flushed to
   * them. A segment more may be there, and what is not applied yet; eight times as much while another node fetches a
   * snapshot, which would be of no use without what follows it. Left out: no bound.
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
  /** Where the fetched file goes. */
  readonly directory: string;
  readonly limits: SnapshotLimits;
  readonly random: Pick<Random, 'below'>;
  readonly send: (to: NodeId, message: RangeFetch | EarlierFetch) => void;
  /** Such a leader keeps its log for a follower only while it is asked by `EarlierFetch`. */
  readonly isEarlier: (peer: NodeId) => boolean;
  /** The store is about to change over; nobody may hold anything of it. */
  readonly onInstall: () => void;
  /** The store holds the state as of `index`, durably. */
  readonly onInstalled: (index: Index, term: Term) => void;
  /** What was fetched is no newer than what the store holds. */
  readonly onKnown: (index: Index, term: Term) => void;
  readonly onFailure: (error: Error) => void;
}

const RETRY_MS = 500;
/** After there was no space for what is fetched. */
const SPACE_RETRY_MS = 1000;
/** Time enough for the group to go on without whoever installs. */
const LONG_INSTALL_MS = 500;

export class Snapshots {
  readonly #options: SnapshotsOptions;
  #fetch: RangeFetcher | null = null;
  /** The store is changing over: nothing may be applied. */
  #cursor: SnapshotFileCursor | null = null;
  #isToReinstall = false;
  /** There may be a file of what was fetched, also by an earlier process. */
  #hasFile = true;
  /** Until then nothing is fetched: there was no space, or it was refused. */
  #notBeforeMs = 0;
  /** Before an installation, for the simulator. */
  #pause: Timer | null = null;
  #stopped = false;

  constructor(options: SnapshotsOptions) {
    this.#options = options;
  }

  get isInstalling(): boolean {
    return this.#cursor !== null || this.#isToReinstall;
  }

  /** One is being fetched or installed, or its file must stay as it is. */
  get isBusy(): boolean {
    return this.#fetch !== null || this.isInstalling || this.#isFileNeeded;
  }

  /**
   * The log does not durably begin behind what was installed last, or, where it holds the entry that this ends with, does
   * not durably reach it: after a crash, only the file says where the log goes on.
   */
  get #isFileNeeded(): boolean {
    const { log, store } = this.#options;
    return !log.isResetDurable || log.durableIndex < store.flushedIndex;
  }

  /** The leader `from` says that its state, of `index` or later, is to be fetched. It says so again as long as that is not there. */
  onOffer(from: NodeId, index: Index): void {
    if (this.isInstalling || this.#fetch?.from === from) return;
    if (this.#isFileNeeded) {
      rarely('a snapshot is offered before the log begins behind the one before');
      return;
    }
    if (this.#options.clock.monotonicMs() < this.#notBeforeMs) return;
    this.#fetch?.cancel();
    this.#hasFile = true;
    const { disk, clock, directory, random, send, isEarlier, limits, onFailure } = this.#options;
    this.#fetch = new RangeFetcher({
      disk,
      clock,
      path: snapshotPath(directory),
      directory,
      from,
      range: null,
      request: random.below(2 ** 32),
      atLeast: index,
      ...((isEarlier(from) || maybe('earlier-fetch')) && { sendEarlier: send }),
      send,
      bytesPerSecondMax: limits.bytesPerSecondMax,
      retryMs: RETRY_MS,
      done: (identity) => this.install(identity),
      onRefused: () => {
        rarely('a snapshot is not given out');
        this.giveUp();
        this.#notBeforeMs = clock.monotonicMs() + RETRY_MS;
      },
      onFailure: (error) => {
        if (isShortage(error)) this.#putOff(error);
        else onFailure(error);
      },
    });
    this.#fetch.ask();
  }

  /** There is no space for what is fetched. The leader goes on offering it. */
  #putOff({ message: why }: Error): void {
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
      // The next fetch writes it anew, or the next start removes it.
      if (!(error instanceof DiskError)) throw error;
    }
  }

  /** @throws EnvelopeError `FORMAT` when the records are malformed. */
  onChunk(from: NodeId, chunk: RangeChunk | EarlierChunk): void {
    if (this.#fetch?.from === from) this.#fetch.onChunk(chunk);
  }

  /** What is being fetched is not wanted any more. */
  giveUp(): void {
    this.#fetch?.cancel();
    this.#fetch = null;
  }

  onPeerReset(peer: NodeId): void {
    if (this.#fetch?.from === peer) this.#fetch.ask();
  }

  /** What is committed may have reached this node another way. */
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

  /** Once more, later in this turn, what was installed last: something of it cannot be read any more. The file is still there. */
  reinstall(identity: SnapshotIdentity): void {
    this.#isToReinstall = true;
    this.#options.clock.later(() => {
      this.#isToReinstall = false;
      if (!this.#stopped) this.install(identity, identity.index);
    });
  }

  /** Installs the file, which is complete, if it reaches at least so far: what is not older is only replaced where it is of no use. */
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
      this.#isToReinstall = true;
      this.#pause = this.#options.clock.after(SPACE_RETRY_MS, () => {
        this.#isToReinstall = false;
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
 * For the start, before the replica is made: a crash may have come between the store's change and the log's.
 * @returns whether the log was changed and is to be flushed.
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
  rarely('a start goes on with the installation of a snapshot');
  log.reset(index, term);
  return true;
}

export function snapshotPath(directory: string): string {
  return `${directory}/snapshot`;
}
