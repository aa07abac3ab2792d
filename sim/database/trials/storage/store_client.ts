/** Writes to an open store and compares every read with the model. */

import { CorruptionError } from '../../../../src/base/errors.ts';
import { crc32 } from '../../../../src/codec/crc32.ts';
import type { Handle } from '../../../../src/lsm/decoded_record.ts';
import type { IteratorRange } from '../../../../src/lsm/iterator_range.ts';
import { LargeValue, wholeOf } from '../../../../src/lsm/large_value.ts';
import type { PinnedState } from '../../../../src/lsm/pinned_state.ts';
import type { ReadSnapshot, Store } from '../../../../src/lsm/store.ts';
import type { StoreIterator } from '../../../../src/lsm/store_iterator.ts';
import { HEAD_BYTES } from '../../../../src/lsm/value_reference.ts';
import type { SimRandom } from '../../../env/random.ts';
import { DecodedBytes } from './decoded_bytes.ts';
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

type Reader = Store | ReadSnapshot | PinnedState;

interface Scan {
  readonly iterator: StoreIterator;
  readonly range: KeyRange;
  readonly values: IteratorRange['values'];
  readonly model: OrderedModel;
}

export class StoreClient {
  readonly run: StoreRun;
  readonly store: Store;
  readonly #snapshots: { readonly snapshot: ReadSnapshot; readonly model: OrderedModel }[] = [];
  readonly #scans: Scan[] = [];
  #pin: { readonly pinned: PinnedState; readonly model: OrderedModel } | null = null;
  /** The last known handle of each key. As in a tree, many are outdated. */
  readonly #handles = new Map<string, Handle>();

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
      if (workload.drawIsDecoded() && workload.forms.chance(300)) this.#applyDisturbed(changes);
      else this.#apply(history.append(changes), changes);
    }
  }

  /** Applies an entry in two slices. Between them the earlier state is read or pinned, or the entry begins again. */
  #applyDisturbed(changes: readonly Change[]): void {
    const { store } = this;
    const { history, workload } = this.run;
    const { forms } = workload;
    const index = history.writes.length + 1;
    const first = changes.slice(0, forms.between(0, changes.length));
    if (forms.chance(200)) this.#togglePin();
    const snapshot = forms.chance(250) ? store.takeSnapshot() : null;
    this.#apply(index, first);
    if (forms.chance(700)) {
      store.suspendEntry(() => {});
      this.#checkChanged('the store beside a suspended entry', first);
      if (forms.chance(200)) this.#togglePin();
      store.resumeEntry();
    }
    if (forms.chance(300)) {
      store.abandonEntry();
      this.#checkChanged('the store after a rollback', first);
      this.#apply(index, first);
    }
    this.#change(changes.slice(first.length));
    if (snapshot !== null) this.#checkChanged('a snapshot before the last entry', changes, snapshot);
    snapshot?.release();
    history.append(changes);
    this.#checkChanged('the store after a sliced entry', changes);
  }

  #checkChanged(what: string, changes: readonly Change[], reader: Reader = this.store): void {
    for (const change of changes)
      if ('key' in change) this.#checkKey(what, reader, this.run.history.current, change.key);
  }

  /** Pins the current state, or checks and releases the pinned one. */
  #togglePin(): void {
    const held = this.#pin;
    if (held === null) {
      this.#pin = { pinned: this.store.pin(), model: new OrderedModel(this.run.history.current) };
      return;
    }
    this.#read('a pinned state', held.pinned, held.model);
    held.pinned.release();
    this.#pin = null;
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
    if (this.#pin !== null) this.#togglePin();
    while (this.#scans.length > 0) this.finishIterator();
    while (this.#snapshots.length > 0) this.releaseSnapshot();
  }

  #apply(index: number, changes: readonly Change[]): void {
    this.store.beginEntry(index);
    this.#change(changes);
  }

  #change(changes: readonly Change[]): void {
    const { store } = this;
    for (const change of changes) {
      if (change.type === 'put') this.#put(bytesOf(change.key), bytesOf(change.value));
      else if (change.type === 'delete') store.delete(bytesOf(change.key));
      else store.deleteRange(bytesOf(change.range.gte ?? ''), bytesOf(change.range.lt ?? ''));
    }
  }

  /** Keeps the tail of the key's large value if the new value ends with it, as a change of expiry does. */
  #put(key: Uint8Array, value: Uint8Array): void {
    const { workload } = this.run;
    const isDecoded = workload.drawIsDecoded();
    let isWritten = false;
    // The lookup would evict an outdated record before its handle is tried.
    if (isDecoded && workload.forms.chance(500)) {
      this.#putDecoded(key, value);
      return;
    }
    this.#allowingDamage(() => {
      const current = this.store.peek(key);
      // An expired value counts as absent, so it must not be kept.
      if (!(current instanceof LargeValue) || expiryOf(textOf(current.head)) !== NEVER) return;
      const headBytes = value.length - current.tail.length;
      if (headBytes < HEAD_BYTES / 2 || crc32(value.subarray(headBytes)) !== current.tail.crc) return;
      this.store.put(key, current.withHead(value.subarray(0, headBytes)));
      isWritten = true;
    });
    if (isWritten) return;
    if (isDecoded) this.#putDecoded(key, value);
    else this.store.put(key, value);
  }

  /** Writes by key, by handle as a tree does with its nodes, or by both as it does with its head. */
  #putDecoded(key: Uint8Array, value: Uint8Array): void {
    const { forms, options } = this.run.workload;
    const record = new DecodedBytes(value);
    const handle = forms.chance(700) ? (this.#handles.get(textOf(key)) ?? null) : null;
    if (handle !== null && options.expiry === null && forms.chance(500))
      this.store.byHandle.putAt(handle, record);
    else {
      record.handle = handle;
      this.store.put(key, record);
    }
    if (record.handle !== null) this.#handles.set(textOf(key), record.handle);
  }

  /** Reads by handle if it can. Otherwise it offers the value to the resident set. */
  #getDecoded(key: string): Uint8Array | null {
    const handle = this.#handles.get(key);
    const resident = handle && this.store.byHandle.peekAt(handle);
    if (resident) return wholeOf(resident);
    const bytes = this.store.get(bytesOf(key));
    if (bytes === null) return null;
    const record = new DecodedBytes(bytes);
    this.store.keep(bytesOf(key), record);
    if (record.handle !== null) this.#handles.set(key, record.handle);
    return bytes;
  }

  #read(what: string, reader: Reader, model: OrderedModel): void {
    const { workload } = this.run;
    for (let count = 0; count < GETS; count++) this.#checkKey(what, reader, model, workload.drawKey());
    this.#checkScan(`a scan of ${what}`, reader, workload.drawRange(), model);
  }

  #checkKey(what: string, reader: Reader, model: OrderedModel, key: string): void {
    const nowMs = timeOf(model);
    const isDecoded = reader === this.store && this.run.workload.drawIsDecoded();
    this.#allowingDamage(() => {
      const bytes = isDecoded ? this.#getDecoded(key) : reader.get(bytesOf(key));
      const value = bytes === null ? undefined : textOf(bytes);
      // A compaction may or may not have dropped an expired value.
      const found = value !== undefined && expiryOf(value) > nowMs ? value : undefined;
      expectEqual(`${key} in ${what}`, found, model.find(key, nowMs)?.value);
    });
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
