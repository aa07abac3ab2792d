/**
 * Holds back the writes of one command, so that the states before and after it can both be read. It also notes which keys the
 * command has written, and which records of collections it has read or written.
 */

import { addTo } from '../../base/add_to.ts';
import { assert } from '../../base/assert.ts';
import type { ByteText } from '../../codec/byte_text.ts';
import { slabCopy } from '../../codec/slab.ts';
import type { CommandWatcher } from '../../kv/records/command_watcher.ts';
import { KeyMap } from '../../kv/records/key_map.ts';
import { nameOf } from '../../kv/records/key_name.ts';
import { isUserKey, Owner } from '../../kv/records/key_space.ts';
import type { IteratorRange, KeyValueIterator, KeyValueStore } from '../../kv/records/key_value_store.ts';
import { Draft } from '../../kv/transactions/draft.ts';
import { DONE, type Work } from '../../kv/work.ts';
import type { Index } from '../../log/entry.ts';
import type { ByHandle, DecodedRecord, Handle } from '../../lsm/decoded_record.ts';
import type { AnyValue } from '../../lsm/large_value.ts';

const NONE: readonly never[] = [];

export class StagedStore implements KeyValueStore, ByHandle {
  readonly byHandle: ByHandle = this;
  /** The state before the command. */
  readonly before: KeyValueStore;
  /** The state so far. */
  after: KeyValueStore;
  readonly watcher: CommandWatcher | undefined;
  /** Otherwise writes go straight to the store, and nothing is noted. */
  #isStaging = false;
  #draft: Draft | null = null;
  #written: KeyMap<{ readonly key: Uint8Array }> | null = null;
  #touched: Set<ByteText> | null = null;
  #touchedByCollection: Map<number, ByteText[]> | null = null;

  /** @param base It must have `byHandle`. */
  constructor(base: KeyValueStore, watcher?: CommandWatcher) {
    this.before = base;
    this.after = base;
    this.watcher = watcher;
  }

  /** Stages the writes from now on. */
  begin(): void {
    this.#isStaging = true;
  }

  /** Writes what it holds. Later writes go straight to the store, until `begin`. */
  commit(): Work<void> {
    const draft = this.#draft;
    this.#isStaging = false;
    this.after = this.before;
    this.#draft = this.#written = this.#touched = this.#touchedByCollection = null;
    if (draft?.isShort === false) return draft.commit();
    draft?.commitAtOnce(this.before);
    return DONE;
  }

  /** The user keys, in the order of their first writes. */
  get written(): readonly { readonly key: Uint8Array }[] {
    return this.#written?.items ?? NONE;
  }

  /** See `Comparison.touched`. Call it when the command has ended. */
  touchedIn(collection: number): readonly ByteText[] {
    if (this.#touched === null) return NONE;
    this.#touchedByCollection ??= byCollection(this.#touched);
    return this.#touchedByCollection.get(collection) ?? NONE;
  }

  get appliedIndex(): Index {
    return this.before.appliedIndex;
  }

  get hasResidentSet(): boolean {
    return this.before.byHandle?.hasResidentSet ?? false;
  }

  beginEntry(index: Index): void {
    this.before.beginEntry(index);
  }

  get(key: Uint8Array): Uint8Array | null {
    this.#touch(key);
    return this.after.get(key);
  }

  peek(key: Uint8Array, hash?: number): AnyValue | null {
    this.#touch(key);
    return this.after.peek(key, hash);
  }

  peekAt(handle: Handle): DecodedRecord | null {
    this.#touchAt(handle);
    return this.after.byHandle?.peekAt(handle) ?? null;
  }

  has(key: Uint8Array): boolean {
    return this.after.has(key);
  }

  iterator(range?: IteratorRange): KeyValueIterator {
    return this.after.iterator(range);
  }

  keep(key: Uint8Array, record: DecodedRecord): void {
    this.after.keep?.(key, record);
  }

  put(key: Uint8Array, value: AnyValue): void {
    this.#target().put(key, value);
    this.#noteWritten(key);
  }

  putAt(handle: Handle, record: DecodedRecord): void {
    this.#target().byHandle?.putAt(handle, record);
    this.#touchAt(handle);
  }

  delete(key: Uint8Array): void {
    this.#target().delete(key);
    this.#noteWritten(key);
  }

  deleteRange(gte: Uint8Array, lt: Uint8Array): void {
    assert(!this.#isStaging || !isUserKey(gte), 'only a drop or a split deletes a range of keys');
    this.#target().deleteRange(gte, lt);
  }

  #target(): KeyValueStore {
    if (this.#isStaging && this.#draft === null) this.after = this.#draft = Draft.fork(this.before);
    return this.after;
  }

  #noteWritten(key: Uint8Array): void {
    if (!isUserKey(key)) this.#touch(key);
    else if (this.#isStaging) {
      this.#written ??= new KeyMap();
      this.#written.set({ key: slabCopy(key) });
    }
  }

  #touch(key: Uint8Array): void {
    if (!this.#isStaging || isUserKey(key) || key[1] !== Owner.Members) return;
    this.#touched ??= new Set();
    this.#touched.add(nameOf(key));
  }

  /** Only the nodes of trees go by their handles. */
  #touchAt({ name }: Handle): void {
    if (!this.#isStaging) return;
    this.#touched ??= new Set();
    this.#touched.add(name);
  }
}

/** `kv/records/collections.ts` has the layout of the keys. */
function byCollection(names: ReadonlySet<ByteText>): Map<number, ByteText[]> {
  const groups = new Map<number, ByteText[]>();
  for (const name of names) {
    const end = 3 + name.charCodeAt(2);
    let id = 0;
    for (let at = 3; at < end; at++) id = 256 * id + name.charCodeAt(at);
    addTo(groups, id, name.slice(end));
  }
  return groups;
}
