/**
 * Fetches a peer's whole state, or one key range, into a file at a limited rate. It requests one chunk at a time and names
 * the last key received, so a broken connection costs only one chunk.
 */

import { assert } from '../../base/assert.ts';
import { size } from '../../base/sizes.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import type { Disk } from '../../io/disk.ts';
import type { Index } from '../../log/entry.ts';
import type { KeySpan } from '../../lsm/table.ts';
import type { NodeId } from '../../raft/message.ts';
import { lastKeyIn, type RangeChunk, type RangeFetch } from './codec.ts';
import { SnapshotFileWriter, type SnapshotIdentity } from './snapshot_file.ts';

export interface RangeFetcherOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  /** The target file and its directory. */
  readonly path: string;
  readonly directory: string;
  readonly from: NodeId;
  /** The keys to fetch, or null to fetch the peer's entire state. */
  readonly range: KeySpan | null;
  /** A fresh request id: see `RangeFetch`. */
  readonly request: number;
  /** The state must cover at least this index. */
  readonly atLeast: Index;
  readonly send: (to: NodeId, message: RangeFetch) => void;
  readonly bytesPerSecondMax: number;
  /** An unanswered request is repeated after this long. */
  readonly retryMs: number;
  /** Called when the file is complete and durable. */
  readonly done: (identity: SnapshotIdentity) => void;
  /** The peer cannot serve the request. */
  readonly onRefused: () => void;
  readonly onFailure: (error: Error) => void;
}

/** A chunk with a large value may exceed the rate. After a longer pause, either side would give the fetch up and start again. */
const PAUSE_MS_MAX = 2000;
const EMPTY = new Uint8Array(0);
const SYNC_BYTES = size('fetch-sync-bytes', 16 * 1024 * 1024, 512);

export class RangeFetcher {
  readonly #options: RangeFetcherOptions;
  #identity: SnapshotIdentity | null = null;
  #file: SnapshotFileWriter | null = null;
  /** Number of the next expected chunk. */
  #number = 0;
  #lastKey: Uint8Array = EMPTY;
  #askedAtMs = 0;
  #nextSyncAt = SYNC_BYTES.value;
  #state: 'fetching' | 'syncing' | 'over' = 'fetching';
  #timer: Timer | null = null;

  constructor(options: RangeFetcherOptions) {
    this.#options = options;
  }

  get from(): NodeId {
    return this.#options.from;
  }

  readonly ask = (): void => {
    if (this.#state !== 'fetching') return;
    const { send, from, range, request, atLeast, retryMs, clock } = this.#options;
    this.#askedAtMs = clock.monotonicMs();
    const next = { number: this.#number, after: this.#lastKey };
    const keys = { low: range?.low ?? EMPTY, end: range?.end ?? null };
    send(from, { type: 'range-fetch', request, atLeast, ...keys, ...next });
    this.#askIn(retryMs);
  };

  /** @throws EnvelopeError `FORMAT` when the records are malformed. */
  onChunk(message: RangeChunk): void {
    // A late chunk of a previous attempt has another request id.
    if (this.#state !== 'fetching' || message.request !== this.#options.request) return;
    if (message.number === -1) {
      this.#options.onRefused();
      return;
    }
    if (message.number !== this.#number) return;
    try {
      this.#take(message);
    } catch (error) {
      if (!(error instanceof Error) || (error as { code?: string }).code !== 'DISK') throw error;
      this.#fail(error);
    }
  }

  cancel(): void {
    this.#state = 'over';
    this.#timer?.cancel();
    this.#file?.file.close();
  }

  #take({ index, term, records, isLast }: RangeChunk): void {
    const { disk, path, bytesPerSecondMax } = this.#options;
    // This also validates every record before any is written.
    const lastKey = lastKeyIn(records) ?? this.#lastKey;
    if (this.#number === 0) {
      this.#identity = { index, term };
      this.#file = new SnapshotFileWriter(disk, path, this.#identity);
    }
    assert(this.#file !== null, 'the first chunk makes the file');
    this.#lastKey = lastKey;
    this.#number++;
    // Request the next chunk first, so that the peer packs it while we write this one.
    const pauseMs = Math.min(PAUSE_MS_MAX, (records.length / bytesPerSecondMax) * 1000);
    if (!isLast) this.#askAt(this.#askedAtMs + pauseMs);
    this.#file.append(records);
    if (isLast) this.#finish(this.#file);
    else if (this.#file.file.position >= this.#nextSyncAt) this.#syncAhead(this.#file);
  }

  /** Keeps the last sync short. A long one would delay the installation, and the log's syncs on the same disk. */
  #syncAhead({ file }: SnapshotFileWriter): void {
    this.#nextSyncAt = file.position + SYNC_BYTES.value;
    file.sync((error) => {
      if (error !== null && this.#state !== 'over') this.#fail(error);
    });
  }

  #finish(writer: SnapshotFileWriter): void {
    const { disk, directory, done } = this.#options;
    this.#state = 'syncing';
    this.#timer?.cancel();
    const { file } = writer;
    writer.end();
    file.sync((error) => {
      if (this.#state === 'over') return;
      file.close();
      if (error !== null) {
        this.#fail(error);
        return;
      }
      disk.syncDirectory(directory, (directoryError) => {
        if (this.#state === 'over') return;
        this.#state = 'over';
        if (directoryError !== null) this.#options.onFailure(directoryError);
        else if (this.#identity !== null) done(this.#identity);
      });
    });
  }

  #fail(error: Error): void {
    this.cancel();
    this.#options.onFailure(error);
  }

  /** Sends the next request at monotonic time `ms`, which enforces the rate limit. */
  #askAt(ms: number): void {
    const delayMs = ms - this.#options.clock.monotonicMs();
    if (delayMs > 0) this.#askIn(delayMs);
    else this.ask();
  }

  #askIn(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.after(delayMs, this.ask);
  }
}
