/**
 * Repairs damaged tables from another replica while this one keeps running.
 *
 * All replicas have the same state after log entry S. So a peer's copy of a key range at S can replace everything that our
 * tables hold for that range up to S:
 *
 * - `asking`: request the damaged table's key range, at or after our applied index. Applying pauses until the peer names its
 *   S, for at most one round trip.
 * - `catching-up`: apply exactly up to S, seal the tables there (`Store.beginRepair`), and resume applying.
 * - `fetching`: write the peer's chunks to a file.
 * - `building`: turn the file into tables at S, which replace the damaged table in one manifest edit. A crash before that
 *   edit changes nothing.
 *
 * If the next entry depends on damaged keys, the peers have already applied it and no longer have the earlier state. The
 * replica is then blocked. It fetches a whole later state and installs it like a raft snapshot (`snapshots.ts`).
 */
import { assert } from '../../base/assert.ts';
import { CorruptionError, DiskError, EnvelopeError } from '../../base/errors.ts';
import { rarely, sometimes } from '../../base/rare.ts';
import { isShortage } from '../../base/shortage.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import type { Disk } from '../../io/disk.ts';
import type { Logger } from '../../io/logger.ts';
import type { Random } from '../../io/random.ts';
import type { Index } from '../../log/entry.ts';
import type { RepairPlace, Store } from '../../lsm/store.ts';
import type { KeySpan } from '../../lsm/table.ts';
import type { NodeId } from '../../raft/message.ts';
import type { RangeChunk, RangeFetch } from '../transfer/codec.ts';
import { RangeFetcher } from '../transfer/range_fetcher.ts';
import { SnapshotFileCursor, type SnapshotIdentity } from '../transfer/snapshot_file.ts';

export interface TableRepairOptions {
  readonly store: Store;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The directory for a key range fetched from a peer, and the path of the file for a full copy of its state. */
  readonly directory: string;
  readonly wholePath: string;
  readonly bytesPerSecondMax: number;
  /** This node is the only member of its group. */
  readonly isAlone: () => boolean;
  /** The other members, most promising first. */
  readonly peers: () => readonly NodeId[];
  readonly send: (to: NodeId, message: RangeFetch) => void;
  /** A raft snapshot is being fetched or installed. */
  readonly isBusy: () => boolean;
  readonly leads: () => boolean;
  /** Whether this replica may now fetch a full copy of a peer's state. */
  readonly mayRebuild: () => boolean;
  /** Transfers leadership, because a node with unreadable keys should not lead. */
  readonly handOver: () => void;
  /** Releases the snapshots held for peers, before tables are replaced. */
  readonly releaseHeld: () => void;
  /** Installs a fetched copy of a peer's entire state. */
  readonly install: (identity: SnapshotIdentity, atLeast: Index) => void;
  /** Called when `applyLimit` may have changed. */
  readonly onProgress: () => void;
  readonly onFailure: (error: Error) => void;
}

/** How far the repair of a damaged table has come, as shown to operators. */
export type TableRepairPhase = 'idle' | 'asking' | 'catching-up' | 'fetching' | 'building';

/** One attempt to fetch one range from one peer. */
interface Attempt {
  /** The keys to fetch, or null to fetch the peer's entire state. */
  readonly range: KeySpan | null;
  readonly peer: NodeId;
  readonly request: number;
  /** The fetched state must cover at least this index. */
  readonly askedAt: Index;
  readonly fetch: RangeFetcher;
  /** Index of the peer's state; null until its first chunk arrives. */
  index: Index | null;
  place: RepairPlace | null;
  isClosing: boolean;
  isFetched: boolean;
  isBuilding: boolean;
  bytes: number;
}

/** Timeout for the peer's first answer. It is short because applying pauses meanwhile. */
const ASK_MS = 300;
/** A fetch is abandoned after this long without a chunk. */
const STALL_MS = 5000;
const PAUSE_MS = 500;
const HAND_OVER_PAUSE_MS = 2000;
const RETRY_MS = 500;
const UNLIMITED = Number.POSITIVE_INFINITY;

export class TableRepair {
  readonly #options: TableRepairOptions;
  readonly #path: string;
  #attempt: Attempt | null = null;
  #timer: Timer | null = null;
  /** True during the pause between a failed attempt and the next one. */
  #isPausing = false;
  #hasDamage: boolean;
  #isBlocked = false;
  #mustRebuild = false;
  /** The replicas that may supply a whole state; null for any member. */
  #sources: readonly NodeId[] | null = null;
  #attempts = 0;
  #nextHandOverMs = Number.NEGATIVE_INFINITY;
  #stopped = false;
  /** Tables repaired and whole states fetched since the process started. */
  repaired = 0;
  rebuilt = 0;

  constructor(options: TableRepairOptions) {
    this.#options = options;
    this.#path = `${options.directory}/mend`;
    this.#hasDamage = options.store.quarantined.length > 0;
  }

  /** The highest index that may be applied now. */
  get applyLimit(): Index {
    if (this.#isBlocked || this.#mustRebuild) return this.#options.store.appliedIndex;
    const attempt = this.#attempt;
    if (attempt === null || attempt.range === null || attempt.isClosing) return UNLIMITED;
    return attempt.index ?? attempt.askedAt;
  }

  /** The next entry cannot be applied, because it depends on damaged keys. */
  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  /** The local state must not be read until it is replaced. */
  get mustRebuild(): boolean {
    return this.#mustRebuild;
  }

  get phase(): TableRepairPhase {
    const attempt = this.#attempt;
    if (attempt === null) return 'idle';
    if (attempt.isBuilding) return 'building';
    if (attempt.index === null) return 'asking';
    return attempt.range !== null && !attempt.isClosing ? 'catching-up' : 'fetching';
  }

  /** Bytes of records that the current attempt has fetched. */
  get fetchedBytes(): number {
    return this.#attempt?.bytes ?? 0;
  }

  onDamage(): void {
    this.#hasDamage = true;
    this.#options.onProgress();
  }

  /** Called when the next entry depends on damaged keys. */
  block(): void {
    if (this.#isBlocked) return;
    rarely('an entry depends on what is damaged');
    this.#isBlocked = true;
    this.#hasDamage = true;
    // Keep a repair that has already applied up to the peer's index: it finishes sooner than fetching the entire state.
    if (this.#attempt !== null && !this.#attempt.isClosing) this.#abandon();
    this.#options.onProgress();
  }

  /**
   * Marks the local state as unusable. Nothing is applied until a peer's state replaces it.
   * @param sources The replicas that may supply the state; null for any member.
   */
  rebuild(sources: readonly NodeId[] | null = this.#sources): void {
    this.#mustRebuild = true;
    this.#sources = sources;
    this.#abandon();
    this.#options.onProgress();
  }

  /** Call once per turn, after applying entries. */
  review(nowMs: number): void {
    if (this.#stopped) return;
    const { leads, handOver, isBusy } = this.#options;
    if ((this.#hasDamage || this.#mustRebuild) && nowMs >= this.#nextHandOverMs && leads()) {
      this.#nextHandOverMs = nowMs + HAND_OVER_PAUSE_MS;
      rarely('a leader hands over because of damage');
      handOver();
    }
    if (isBusy()) {
      // A raft snapshot replaces all tables. If it fails, a new attempt follows.
      if (this.#attempt !== null) this.#giveUp();
      return;
    }
    if (this.#attempt !== null) this.#sealTables(this.#attempt);
    else if (!this.#isPausing && this.#mayBegin) this.#begin();
  }

  /** @throws EnvelopeError `FORMAT` when the records are malformed. */
  onChunk(from: NodeId, chunk: RangeChunk): void {
    const attempt = this.#attempt;
    if (attempt === null || attempt.peer !== from || attempt.request !== chunk.request) return;
    if (chunk.number !== -1 && attempt.index === null) {
      if (chunk.index < attempt.askedAt) {
        this.#giveUp();
        return;
      }
      attempt.index = chunk.index;
      this.#options.onProgress();
    }
    attempt.bytes += chunk.records.length;
    this.#watch(STALL_MS);
    attempt.fetch.onChunk(chunk);
  }

  onPeerReset(peer: NodeId): void {
    if (this.#attempt?.peer === peer) this.#attempt.fetch.ask();
  }

  /** Called before a raft snapshot replaces all tables. */
  onInstall(): void {
    this.#abandon();
    this.#options.releaseHeld();
  }

  onInstalled(): void {
    this.#isBlocked = false;
    this.#mustRebuild = false;
    this.#sources = null;
    this.#hasDamage = this.#options.store.quarantined.length > 0;
  }

  stop(): void {
    this.#stopped = true;
    this.#abandon();
    this.#timer?.cancel();
  }

  get #mayBegin(): boolean {
    return this.#mustRebuild ? this.#options.mayRebuild() : this.#hasDamage;
  }

  #begin(): void {
    const { store, disk, clock, directory, wholePath, bytesPerSecondMax, random, isAlone } = this.#options;
    const [damaged] = store.quarantined;
    if (damaged === undefined && !this.#mustRebuild) {
      // The damaged table no longer exists.
      this.#hasDamage = false;
      if (this.#isBlocked) this.#unblock();
      return;
    }
    const isWhole = this.#isBlocked || this.#mustRebuild || damaged === undefined;
    const candidates = this.#candidates();
    const peer = candidates[this.#attempts++ % candidates.length];
    if (peer === undefined) {
      if (isWhole && isAlone()) this.#failPermanently(damaged?.damage ?? null);
      else this.#pause();
      return;
    }
    const range = isWhole ? null : { low: damaged.damagedKeys.low, end: damaged.damagedKeys.end };
    const request = random.below(2 ** 32);
    // Count a partly applied (suspended) entry as applied, or every repair attempt would roll it back.
    const atLeast = store.begunIndex + (this.#isBlocked ? 1 : 0);
    const fetch = new RangeFetcher({
      disk,
      clock,
      path: isWhole ? wholePath : this.#path,
      directory,
      from: peer,
      range,
      request,
      atLeast,
      send: this.#options.send,
      bytesPerSecondMax,
      retryMs: RETRY_MS,
      done: (identity) => this.#onFetched(identity),
      onRefused: () => {
        rarely('a peer refuses to serve a range');
        this.#giveUp();
      },
      onFailure: (error) => this.#onError(error),
    });
    this.#attempt = {
      range,
      peer,
      request,
      askedAt: atLeast,
      fetch,
      index: null,
      place: null,
      isClosing: false,
      isFetched: false,
      isBuilding: false,
      bytes: 0,
    };
    this.#watch(ASK_MS);
    fetch.ask();
  }

  /** The peers to ask: the required sources, or all peers if none of those is still a member. */
  #candidates(): readonly NodeId[] {
    const peers = this.#options.peers();
    const sources = peers.filter((peer) => this.#sources?.includes(peer) === true);
    return sources.length > 0 ? sources : peers;
  }

  /** Seals the tables once the peer's index is applied. Later entries go into new tables. */
  #sealTables(attempt: Attempt): void {
    const { store, releaseHeld, onProgress } = this.#options;
    const { index, range } = attempt;
    if (range === null || index === null || attempt.isClosing || store.appliedIndex < index) return;
    assert(store.appliedIndex === index, 'nothing is applied past the index of the fetched range', { index });
    attempt.isClosing = true;
    releaseHeld();
    store.beginRepair((outcome) => {
      if (this.#attempt !== attempt) return;
      if (!outcome.ok) {
        this.#onError(outcome.error);
        return;
      }
      attempt.place = outcome.value;
      this.#build(attempt);
    });
    onProgress();
  }

  #onFetched(identity: SnapshotIdentity): void {
    const attempt = this.#attempt;
    assert(attempt !== null, 'a finished fetch belongs to an attempt');
    attempt.isFetched = true;
    if (attempt.range !== null) {
      this.#build(attempt);
      return;
    }
    rarely('a whole state is fetched in place of a damaged one');
    this.rebuilt++;
    this.#abandon();
    this.#options.install(identity, attempt.askedAt);
  }

  #build(attempt: Attempt): void {
    const { store, disk, logger } = this.#options;
    const { range, place, isFetched } = attempt;
    if (range === null || place === null || !isFetched) return;
    attempt.isBuilding = true;
    this.#watch(UNLIMITED);
    const cursor = new SnapshotFileCursor(disk, this.#path);
    store.replaceRange(range, place, cursor, (error) => {
      cursor.close();
      if (this.#attempt !== attempt) return;
      if (error !== null) {
        this.#onError(error);
        return;
      }
      sometimes('a damaged table is repaired');
      logger.log('info', 'table-mended', { from: attempt.peer, index: place.index, bytes: attempt.bytes });
      this.repaired++;
      this.#abandon();
      this.#unblock();
    });
  }

  #unblock(): void {
    this.#isBlocked = false;
    this.#options.onProgress();
  }

  /** Fails the node: no peer exists to repair from, so waiting would never end. */
  #failPermanently(damage: CorruptionError | null): void {
    rarely('the last member cannot be rebuilt');
    const why = damage?.message ?? 'the state of this node is not to be used';
    this.#options.onFailure(
      new EnvelopeError('CORRUPTION', `${why}; no other member is left who has a copy`),
    );
  }

  /** Retries after a full disk or a corrupt file. Any other error is fatal. */
  #onError(error: Error): void {
    if (error instanceof CorruptionError || isShortage(error)) this.#giveUp();
    else {
      this.#abandon();
      this.#options.onFailure(error);
    }
  }

  #giveUp(): void {
    this.#abandon();
    this.#pause();
    this.#options.onProgress();
  }

  #abandon(): void {
    const attempt = this.#attempt;
    if (attempt === null) return;
    this.#attempt = null;
    this.#timer?.cancel();
    this.#isPausing = false;
    attempt.fetch.cancel();
    if (attempt.isClosing) this.#options.store.endRepair();
    this.#removeFile();
  }

  #removeFile(): void {
    const { disk } = this.#options;
    try {
      if (disk.exists(this.#path)) disk.remove(this.#path);
    } catch (error) {
      // The next attempt overwrites the file.
      if (!(error instanceof DiskError)) throw error;
    }
  }

  #pause(): void {
    if (this.#stopped) return;
    this.#timer?.cancel();
    this.#isPausing = true;
    this.#timer = this.#options.clock.after(PAUSE_MS, () => {
      this.#isPausing = false;
      this.#options.onProgress();
    });
  }

  /** Abandons the attempt unless this is called again within `ms`. */
  #watch(ms: number): void {
    this.#timer?.cancel();
    if (ms === UNLIMITED) return;
    this.#timer = this.#options.clock.after(ms, () => {
      rarely('a table repair stalls');
      this.#giveUp();
    });
  }
}
