/**
 * Fetches what another node holds, all of it or a range of keys, chunk by chunk into a file. It asks for one chunk at a time and
 * says where the last one ended, so a broken connection costs one chunk. What is fetched in a second is bounded.
 */
import { assert } from '../../base/assert.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import type { Disk } from '../../io/disk.ts';
import type { Index } from '../../log/entry.ts';
import type { Borders } from '../../lsm/table.ts';
import type { NodeId } from '../../raft/message.ts';
import {
  type EarlierChunk,
  type EarlierFetch,
  lastKeyIn,
  type RangeChunk,
  type RangeFetch,
} from './codec.ts';
import { SnapshotFileWriter, type SnapshotIdentity } from './snapshot_file.ts';

export interface RangeFetcherOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  /** The file, and the directory that it is in. */
  readonly path: string;
  readonly directory: string;
  readonly from: NodeId;
  /** Null: everything. */
  readonly range: Borders | null;
  /** Drawn anew: see `RangeFetch`. */
  readonly request: number;
  /** Entries up to here must be in it. */
  readonly atLeast: Index;
  readonly send: (to: NodeId, message: RangeFetch) => void;
  /** In place of `send`, to fetch everything from a node of before revision 3. */
  readonly sendEarlier?: (to: NodeId, message: EarlierFetch) => void;
  readonly bytesPerSecondMax: number;
  /** An answer that has not come after this long is asked for again. */
  readonly retryMs: number;
  /** The file is complete and durable. */
  readonly done: (identity: SnapshotIdentity) => void;
  /** It can't be had there, or not any more. */
  readonly onRefused: () => void;
  readonly onFailure: (error: Error) => void;
}

const EMPTY = new Uint8Array(0);

export class RangeFetcher {
  readonly #options: RangeFetcherOptions;
  #identity: SnapshotIdentity | null = null;
  #file: SnapshotFileWriter | null = null;
  /** The chunk that is asked for. */
  #number = 0;
  #lastKey: Uint8Array = EMPTY;
  #askedAtMs = 0;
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
    const { send, sendEarlier, from, range, request, atLeast, retryMs, clock } = this.#options;
    this.#askedAtMs = clock.monotonicMs();
    const next = { number: this.#number, after: this.#lastKey };
    const keys = { low: range?.low ?? EMPTY, end: range?.end ?? null };
    if (sendEarlier === undefined) send(from, { type: 'range-fetch', request, atLeast, ...keys, ...next });
    else sendEarlier(from, { type: 'fetch', index: this.#identity?.index ?? 0, ...next });
    this.#askIn(retryMs);
  };

  /** @throws EnvelopeError `FORMAT` when the records are malformed. */
  onChunk(message: RangeChunk | EarlierChunk): void {
    if (this.#state !== 'fetching' || !this.#isAnswer(message)) return;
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

  /** False for late chunks of a previous attempt. */
  #isAnswer(message: RangeChunk | EarlierChunk): boolean {
    if (message.type === 'range-chunk') return message.request === this.#options.request;
    const isOfState = this.#identity === null || message.index === this.#identity.index;
    return this.#options.sendEarlier !== undefined && isOfState;
  }

  #take({ index, term, records, isLast }: RangeChunk | EarlierChunk): void {
    const { disk, path, bytesPerSecondMax } = this.#options;
    // Also looks at every record: what is malformed is not taken.
    const lastKey = lastKeyIn(records) ?? this.#lastKey;
    if (this.#number === 0) {
      this.#identity = { index, term };
      this.#file = new SnapshotFileWriter(disk, path, this.#identity);
    }
    assert(this.#file !== null, 'the first chunk makes the file');
    this.#lastKey = lastKey;
    this.#number++;
    // Whoever is asked packs the next chunk while this one is written.
    if (!isLast) this.#askAt(this.#askedAtMs + (records.length / bytesPerSecondMax) * 1000);
    this.#file.append(records);
    if (isLast) this.#finish(this.#file);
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

  /** The way of the last chunk counts as a part of the pause behind it. */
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
