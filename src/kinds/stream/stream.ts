/**
 * A stream, opened for one command. Tree 0 maps ids to entries (`entry_fields.ts`), and tree 1 holds the consumer groups
 * (`group.ts`). The collection's `extra`:
 *
 *     varint    entries ever added
 *     varint    the last number given to a group or a consumer
 *     16 bytes  the last id
 *     16 bytes  the highest id that XDEL has removed
 */

import { compareBytes } from '../../codec/bytes.ts';
import { VarintReader } from '../../codec/varint.ts';
import { noteEvent } from '../../kv/events/key_events.ts';
import { pack } from '../../kv/records/collections.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import type { Work } from '../../kv/work.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';
import type { Tree } from '../collection/tree.ts';
import { adjacentId, ID_BYTES, type Id, ZERO_ID } from './stream_id.ts';

export class Stream {
  readonly entries: Tree;
  readonly groups: Tree;
  /** No entry has a higher id. */
  lastId = ZERO_ID;
  /** As in Redis, trimming does not raise it. */
  maxDeletedId = ZERO_ID;
  /** At least the number of entries. */
  entriesAdded = 0;
  #lastNumber = 0;
  readonly #stored: StoredCollection;
  readonly #keys: LiveKeys;
  readonly #key: OfKey;

  private constructor(keys: LiveKeys, key: OfKey, stored: StoredCollection) {
    this.#keys = keys;
    this.#key = key;
    this.#stored = stored;
    this.entries = stored.trees[0];
    this.groups = stored.trees[1];
    const { extra } = stored;
    if (extra.length === 0) return;
    const reader = new VarintReader(extra);
    this.entriesAdded = reader.read();
    this.#lastNumber = reader.read();
    this.lastId = extra.subarray(reader.offset, reader.offset + ID_BYTES);
    this.maxDeletedId = extra.subarray(reader.offset + ID_BYTES);
  }

  /** Null if the key is missing. @throws WrongType */
  static find(keys: LiveKeys, key: OfKey): Stream | null {
    const stored = StoredCollection.find(keys, key, LAYOUTS.stream);
    return stored && new Stream(keys, key, stored);
  }

  /** Like `find`, but a missing key is an empty stream. */
  static open(keys: LiveKeys, key: OfKey): Stream {
    return new Stream(keys, key, StoredCollection.open(keys, key, LAYOUTS.stream));
  }

  /** @throws Refused if the key is missing, WrongType */
  static require(keys: LiveKeys, key: OfKey, refusal = 'no such key'): Stream {
    const stream = Stream.find(keys, key);
    if (stream === null) throw new Refused(refusal);
    return stream;
  }

  /** The id of the first entry; 0-0 if there is none. */
  get firstId(): Id {
    return this.entries.size === 0 ? ZERO_ID : this.entries.at(0).key();
  }

  /** The number of entries up to and including that id. */
  rankAfter(id: Id): number {
    const next = compareBytes(id, this.lastId) >= 0 ? null : adjacentId(id, 1);
    return next === null ? this.entries.size : this.entries.rankOf(next);
  }

  /** A number above 0 that no group or consumer of this stream has had. */
  takeNumber(): number {
    return ++this.#lastNumber;
  }

  /** Sends the keyspace event after the command's own. */
  noteEvent(name: 'xtrim' | 'xgroup-createconsumer'): void {
    noteEvent(this.#keys, this.#key, ['t', name]);
  }

  save(): Work<void> {
    this.#stored.extra = pack([this.entriesAdded, this.#lastNumber], this.lastId, this.maxDeletedId);
    return this.#stored.save();
  }
}

/** Adds 1 to a counter. A client can set it to any value, so it stops at the highest that can be stored. */
export function increased(count: number): number {
  return Math.min(count + 1, Number.MAX_SAFE_INTEGER);
}

/** The time from which idle times are measured. A read may know a later one than the last entry of the log. */
export function timeOf(keys: LiveKeys): number {
  return Math.floor(Math.max(keys.state.nowMs, keys.asOfMs));
}
