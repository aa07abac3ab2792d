/** Walks through the entries of a run that a store lacks. It decodes plain SETs some tens ahead, and has the store prefetch their keys. */

import { decodeSet, type TimedSet } from '../../kv/operations/write_codec.ts';
import { lentStoreKey } from '../../kv/records/key_space.ts';
import { type Entry, EntryKind } from '../../log/entry.ts';
import { hashKey } from '../../lsm/bloom_filter.ts';
import type { Store } from '../../lsm/store.ts';
import { EntryCursor, type EntryRun } from '../../wire/backup/history_transfer.ts';

const AHEAD = 64;

export class EntriesAhead {
  /** The write of the last entry that `next` has returned, if that is a plain SET. */
  decoded: TimedSet | null = null;
  readonly #store: Store;
  readonly #cursor: EntryCursor;
  readonly #view: DataView;
  #entries: Entry[] = [];
  #sets: (TimedSet | null)[] = [];
  #at = 0;

  constructor({ firstIndex, entries }: Omit<EntryRun, 'group'>, store: Store) {
    this.#store = store;
    this.#cursor = new EntryCursor(entries, firstIndex);
    this.#view = new DataView(entries.buffer);
  }

  /** Returns null at the end. @throws EnvelopeError `FORMAT` */
  next(): Entry | null {
    if (this.#at === this.#entries.length) this.#readAhead();
    if (this.#entries.length === 0) return null;
    this.decoded = this.#sets[this.#at];
    return this.#entries[this.#at++];
  }

  #readAhead(): void {
    const hashes: number[] = [];
    [this.#entries, this.#sets, this.#at] = [[], [], 0];
    while (this.#entries.length < AHEAD && this.#cursor.next()) {
      if (this.#cursor.index <= this.#store.appliedIndex) continue;
      const entry = this.#cursor.entry();
      const timed = entry.kind === EntryKind.Command ? decodeSet(entry.payload, this.#view) : null;
      this.#entries.push(entry);
      this.#sets.push(timed);
      if (timed === null) continue;
      const { bucket, payload, keyStart, keyEnd } = timed.write;
      hashes.push(hashKey(lentStoreKey(bucket, payload, keyStart, keyEnd)));
    }
    this.#store.prefetch(hashes);
  }
}
