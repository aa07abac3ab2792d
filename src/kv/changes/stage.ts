/**
 * Lies under a state machine or over a draft, for records with values. It holds back the writes of one command, so that the states
 * before and after it can both be read. It also notes which records of collections the command has read or written.
 */

import { addTo } from '../../base/add_to.ts';
import { assert } from '../../base/assert.ts';
import type { ByteText } from '../../codec/byte_text.ts';
import type { Index } from '../../log/entry.ts';
import type { ByHandle, DecodedRecord, Handle } from '../../lsm/decoded_record.ts';
import type { AnyValue } from '../../lsm/large_value.ts';
import { Draft } from '../drafts/draft.ts';
import { nameOf } from '../records/key_name.ts';
import { isUserKey, Owner } from '../records/key_space.ts';
import type { IteratorRange, KeyValueIterator, KeyValueStore } from '../records/key_value_store.ts';
import { DONE, type Work } from '../work.ts';
import type { CommandReader } from './change_record.ts';

const NONE: readonly never[] = [];

class Touched {
  #names: Set<ByteText> | null = null;
  #byCollection: Map<number, ByteText[]> | null = null;

  add(name: ByteText): void {
    this.#names ??= new Set();
    this.#names.add(name);
  }

  /** Call it when the command has ended. `records/collections.ts` has the layout of the keys. */
  in(collection: number): readonly ByteText[] {
    if (this.#names === null) return NONE;
    if (this.#byCollection === null) {
      this.#byCollection = new Map();
      for (const name of this.#names) {
        const end = 3 + name.charCodeAt(2);
        let id = 0;
        for (let at = 3; at < end; at++) id = 256 * id + name.charCodeAt(at);
        addTo(this.#byCollection, id, name.slice(end));
      }
    }
    return this.#byCollection.get(collection) ?? NONE;
  }
}

export class Stage implements KeyValueStore, ByHandle {
  readonly byHandle: ByHandle = this;
  /** The state before the command. */
  readonly before: KeyValueStore;
  /** The state so far. */
  after: KeyValueStore;
  touched = new Touched();
  /** Set under a state machine. */
  readonly reader: CommandReader | null;
  /** Otherwise writes go straight to the store, and nothing is noted. */
  #isStaging = false;
  #draft: Draft | null = null;

  /** @param base It must have `byHandle`. */
  constructor(base: KeyValueStore, reader: CommandReader | null) {
    this.before = base;
    this.after = base;
    this.reader = reader;
  }

  /** Stages the writes from now on. */
  begin(): void {
    this.#isStaging = true;
    this.touched = new Touched();
  }

  /** Writes what it holds. Later writes go straight to the store, until `begin`. */
  commit(): Work<void> {
    const draft = this.#draft;
    this.#isStaging = false;
    this.after = this.before;
    this.#draft = null;
    return draft?.commitSoon() ?? DONE;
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
    this.#touch(key);
    this.#target().put(key, value);
  }

  putAt(handle: Handle, record: DecodedRecord): void {
    this.#touchAt(handle);
    this.#target().byHandle?.putAt(handle, record);
  }

  delete(key: Uint8Array): void {
    this.#touch(key);
    this.#target().delete(key);
  }

  deleteRange(gte: Uint8Array, lt: Uint8Array): void {
    assert(!this.#isStaging || !isUserKey(gte), 'only a drop or a split deletes a range of keys');
    this.#target().deleteRange(gte, lt);
  }

  #target(): KeyValueStore {
    if (this.#isStaging && this.#draft === null) this.after = this.#draft = Draft.fork(this.before);
    return this.after;
  }

  #touch(key: Uint8Array): void {
    if (this.#isStaging && !isUserKey(key) && key[1] === Owner.Members) this.touched.add(nameOf(key));
  }

  /** Only the nodes of trees go by their handles. */
  #touchAt({ name }: Handle): void {
    if (this.#isStaging) this.touched.add(name);
  }
}
