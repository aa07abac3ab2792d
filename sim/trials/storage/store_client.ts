/** Writes to an open store and compares every read with the model. */

import { CorruptionError } from '../../../src/base/errors.ts';
import { crc32 } from '../../../src/codec/crc32.ts';
import { DecodedRecord, type Handle } from '../../../src/lsm/decoded_record.ts';
import type { IteratorRange } from '../../../src/lsm/iterator_range.ts';
import { LargeValue } from '../../../src/lsm/large_value.ts';
import type { ReadSnapshot, Store } from '../../../src/lsm/store.ts';
import type { StoreIterator } from '../../../src/lsm/store_iterator.ts';
import { HEAD_BYTES } from '../../../src/lsm/value_reference.ts';
import type { SimRandom } from '../../env/random.ts';
import {
  bytesOf,
  type Change,
  expectEqual,
  type KeyRange,
  NEVER,
  OrderedModel,
  type Pair,
  put,
  textOf,
  type WriteHistory,
} from './ordered_model.ts';
import type { StoreMachine } from './store_machine.ts';
import { expiryOf, type StoreWorkload, TIME_KEY } from './store_workload.ts';

export const DIRECTORY = '/store';
const GETS = 8;

/** The state of a store trial that outlives restarts. */
export interface StoreRun {
  readonly random: SimRandom;
  readonly machine: StoreMachine;
  readonly workload: StoreWorkload;
  /** Stands in for the log: write `n` is entry `n`. */
  readonly history: WriteHistory;
  /** The paths of the files that the trial has corrupted. */
  readonly corrupted: Set<string>;
}

type Reader = Store | ReadSnapshot;

interface Scan {
  readonly iterator: StoreIterator;
  readonly range: KeyRange;
  readonly values: IteratorRange['values'];
  readonly model: OrderedModel;
}

/** Passes through the store's cache, as a tree node does. */
class DecodedBytes extends DecodedRecord {
  readonly length: number;
  handle: Handle | null = null;
  readonly heldBytes = 0;

  readonly lendBytes: () => Uint8Array;

  constructor(bytes: Uint8Array) {
    super();
    this.length = bytes.length;
    this.lendBytes = () => bytes;
  }
}

export class StoreClient {
  readonly run: StoreRun;
  readonly store: Store;
  readonly #snapshots: { readonly snapshot: ReadSnapshot; readonly model: OrderedModel }[] = [];
  readonly #scans: Scan[] = [];

  constructor(run: StoreRun, store: Store) {
    this.run = run;
    this.store = store;
  }

  /** Checks what the tables hold after a start, then replays the later entries, as a replica does. */
  recover(): void {
    const { history } = this.run;
    const { flushedIndex } = this.store;
    if (flushedIndex > history.writes.length)
      throw new Error(`tables cover ${flushedIndex} of ${history.writes.length} entries`);
    this.#checkScan('after a start', this.store, {}, history.stateAfter(flushedIndex));
    for (let index = flushedIndex + 1; index <= history.writes.length; index++)
      this.#apply(index, history.writes[index - 1]);
  }

  /** Applies up to `entries` new entries, fewer if the store stalls. */
  write(entries: number): void {
    const { history, workload } = this.run;
    for (let left = entries; left > 0 && this.store.writable; left--) {
      const changes = workload.drawEntry(history.writes.length + 1);
      this.#apply(history.append(changes), changes);
    }
  }

  /** Gives the key's value another head, if the value is long enough to have one. */
  renew(key: string): void {
    const { history } = this.run;
    const value = history.current.find(key, 0)?.value ?? '';
    if (value.length <= HEAD_BYTES || !this.store.writable) return;
    const changes = [put(key, `${history.writes.length}`.padEnd(HEAD_BYTES, '+') + value.slice(HEAD_BYTES))];
    this.#apply(history.append(changes), changes);
  }

  /** Applies a log entry, suspends it and rolls it back. Readers must never see its writes. */
  abandonEntry(): void {
    const { store } = this;
    const index = store.appliedIndex + 1;
    this.#apply(index, this.run.workload.drawEntry(index));
    store.suspendEntry(() => {});
    this.read();
    store.resumeEntry();
    store.abandonEntry();
  }

  /** Reads random keys and a random range, from the store and from one held snapshot. */
  read(): void {
    this.#read('the store', this.store, this.run.history.current);
    if (this.#snapshots.length === 0) return;
    const { snapshot, model } = this.run.random.pick(this.#snapshots);
    this.#read(`snapshot ${snapshot.sequence}`, snapshot, model);
  }

  readAll(when: string): void {
    this.#checkScan(when, this.store, {}, this.run.history.current);
  }

  holdSnapshot(): void {
    this.#snapshots.push({
      snapshot: this.store.takeSnapshot(),
      model: new OrderedModel(this.run.history.current),
    });
    expectEqual('the number of snapshots', this.store.statistics().snapshots, this.#snapshots.length);
  }

  releaseSnapshot(): void {
    const held = this.#snapshots.shift();
    if (held === undefined) return;
    this.#checkScan('a snapshot before its release', held.snapshot, {}, held.model);
    held.snapshot.release();
  }

  holdIterator(): void {
    const model = new OrderedModel(this.run.history.current);
    this.#allowingDamage(() =>
      this.#scans.push(this.#openScan(this.store, this.run.workload.drawRange(), model)),
    );
  }

  /** An old iterator must not see later writes. A new one must see them, even in ranges that the old one found empty. */
  finishIterator(): void {
    const scan = this.#scans.shift();
    if (scan === undefined) return;
    this.#allowingDamage(() => finishScan('a held iterator', scan));
    this.#checkScan('after a held iterator', this.store, scan.range, this.run.history.current, scan.values);
  }

  releaseAll(): void {
    while (this.#scans.length > 0) this.finishIterator();
    while (this.#snapshots.length > 0) this.releaseSnapshot();
  }

  #apply(index: number, changes: readonly Change[]): void {
    const { store } = this;
    store.beginEntry(index);
    for (const change of changes) {
      if (change.type === 'put') this.#put(bytesOf(change.key), bytesOf(change.value));
      else if (change.type === 'delete') store.delete(bytesOf(change.key));
      else store.deleteRange(bytesOf(change.range.gte ?? ''), bytesOf(change.range.lt ?? ''));
    }
  }

  /** Keeps the tail of the key's large value if the new value ends with it, as a change of expiry does. */
  #put(key: Uint8Array, value: Uint8Array): void {
    let isWritten = false;
    this.#allowingDamage(() => {
      const current = this.store.peek(key);
      // An expired value counts as absent, so it must not be kept.
      if (!(current instanceof LargeValue) || expiryOf(textOf(current.head)) !== NEVER) return;
      const headBytes = value.length - current.tail.length;
      if (headBytes < HEAD_BYTES / 2 || crc32(value.subarray(headBytes)) !== current.tail.crc) return;
      this.store.put(key, current.withHead(value.subarray(0, headBytes)));
      isWritten = true;
    });
    if (!isWritten) this.store.put(key, this.run.workload.drawIsDecoded() ? new DecodedBytes(value) : value);
  }

  #read(what: string, reader: Reader, model: OrderedModel): void {
    const { workload } = this.run;
    const nowMs = timeOf(model);
    for (let count = 0; count < GETS; count++) {
      const key = workload.drawKey();
      this.#allowingDamage(() => {
        const bytes = reader.get(bytesOf(key));
        const value = bytes === null ? undefined : textOf(bytes);
        // A compaction may or may not have dropped an expired value.
        const found = value !== undefined && expiryOf(value) > nowMs ? value : undefined;
        expectEqual(`${key} in ${what}`, found, model.find(key, nowMs)?.value);
      });
    }
    this.#checkScan(`a scan of ${what}`, reader, workload.drawRange(), model);
  }

  #checkScan(
    what: string,
    reader: Reader,
    range: KeyRange,
    model: OrderedModel,
    values?: Scan['values'],
  ): void {
    this.#allowingDamage(() => finishScan(what, this.#openScan(reader, range, model, values)));
  }

  #openScan(
    reader: Reader,
    range: KeyRange,
    model: OrderedModel,
    values = this.run.random.pick(['all', 'live'] as const),
  ): Scan {
    const bounds = Object.entries(range).map(([name, bound]) => [
      name,
      typeof bound === 'string' ? bytesOf(bound) : bound,
    ]);
    return { iterator: reader.iterator({ ...Object.fromEntries(bounds), values }), range, values, model };
  }

  /** A read may fail only by naming a corrupted file. The store is then notified, as its owner would do. */
  #allowingDamage(read: () => void): void {
    try {
      read();
    } catch (error) {
      if (!(error instanceof CorruptionError && this.run.corrupted.has(error.path))) throw error;
      this.store.noteDamage(error);
    }
  }
}

export function timeOf(model: OrderedModel): number {
  return Number(model.find(TIME_KEY, 0)?.value ?? 0);
}

/** Reads the iterator to its end and closes it. */
function finishScan(what: string, { iterator, range, values, model }: Scan): void {
  const nowMs = timeOf(model);
  const expected = model.scan(range, nowMs);
  let count = 0;
  try {
    while (iterator.next()) {
      const pair: Pair = [textOf(iterator.key()), textOf(iterator.value())];
      if (expiryOf(pair[1]) > nowMs) expectEqual(what, pair.join('='), expected[count++]?.join('='));
      else if (values === 'live') iterator.leaveOut();
    }
    expectEqual(`the end of ${what}`, undefined, expected[count]);
  } finally {
    iterator.close();
  }
}
