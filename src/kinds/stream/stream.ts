/**
 * A stream, opened for one command. Tree 0 maps ids to entries (`entry_fields.ts`), and tree 1 holds the consumer groups
 * (`group.ts`) and the idempotency ids (`producers.ts`). The collection's `extra`:
 *
 *     varint    entries ever added
 *     varint    the last number given to a group or a consumer
 *     varints   the `Retention`, only once the stream has used idempotency ids
 *     16 bytes  the last id
 *     16 bytes  the highest id that XDEL has removed
 */

import { compareBytes, copyRange } from '../../codec/bytes.ts';
import { VarintReader, varintSize, writeVarint } from '../../codec/varint.ts';
import { noteEvent } from '../../kv/changes/key_events.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { toWallMs } from '../../kv/records/wall_time.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import type { Work } from '../../kv/work.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';
import type { Tree } from '../collection/tree.ts';
import { adjacentId, ID_BYTES, type Id, ZERO_ID } from './stream_id.ts';

const EMPTY_STREAM_EXTRA = new Uint8Array(2 + 2 * ID_BYTES);

/** How long a stream keeps idempotency ids. */
export interface Retention {
  readonly seconds: number;
  /** For each producer. */
  readonly idsMax: number;
}

export class Stream {
  readonly entries: Tree;
  readonly groups: Tree;

  /** At least the number of entries. */
  entriesAdded = 0;
  retention: Retention | null = null;
  #lastNumber = 0;
  /** Both are null until they are needed. */
  #lastId: Id | null = null;
  #maxDeletedId: Id | null = null;
  readonly #extra: Uint8Array;
  readonly #stored: StoredCollection;
  readonly #keys: LiveKeys;
  readonly #key: OfKey;

  private constructor(keys: LiveKeys, key: OfKey, stored: StoredCollection) {
    this.#keys = keys;
    this.#key = key;
    this.#stored = stored;
    this.entries = stored.trees[0];
    this.groups = stored.trees[1];
    this.#extra = stored.extra.length === 0 ? EMPTY_STREAM_EXTRA : stored.extra;
    const reader = new VarintReader(this.#extra);
    this.entriesAdded = reader.read();
    this.#lastNumber = reader.read();
    if (reader.offset < this.#extra.length - 2 * ID_BYTES)
      this.retention = { seconds: reader.read(), idsMax: reader.read() };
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

  /** No entry has a higher id. */
  get lastId(): Id {
    this.#lastId ??= idIn(this.#extra, this.#extra.length - 2 * ID_BYTES);
    return this.#lastId;
  }

  set lastId(id: Id) {
    this.#lastId = id;
  }

  /** As in Redis, trimming does not raise it. */
  get maxDeletedId(): Id {
    this.#maxDeletedId ??= idIn(this.#extra, this.#extra.length - ID_BYTES);
    return this.#maxDeletedId;
  }

  set maxDeletedId(id: Id) {
    this.#maxDeletedId = id;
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

  /** Removes an entry as XDEL does. Returns whether there was one. */
  deleteEntry(id: Id): boolean {
    if (!this.entries.delete(id)) return false;
    if (compareBytes(id, this.maxDeletedId) > 0) this.maxDeletedId = id;
    return true;
  }

  /** The highest number that a group or consumer has had. */
  get lastNumber(): number {
    return this.#lastNumber;
  }

  /** A number above 0 that no group or consumer of this stream has had. */
  takeNumber(): number {
    return ++this.#lastNumber;
  }

  /** Sends the keyspace event after the command's own. */
  noteEvent(name: 'xtrim' | 'xdel' | 'xgroup-createconsumer'): void {
    noteEvent(this.#keys, this.#key, name);
  }

  save(): Work<void> {
    const { retention } = this;
    const retentionBytes =
      retention === null ? 0 : varintSize(retention.seconds) + varintSize(retention.idsMax);
    const extra = new Uint8Array(
      varintSize(this.entriesAdded) + varintSize(this.#lastNumber) + retentionBytes + 2 * ID_BYTES,
    );
    let at = writeVarint(extra, writeVarint(extra, 0, this.entriesAdded), this.#lastNumber);
    if (retention !== null)
      at = writeVarint(extra, writeVarint(extra, at, retention.seconds), retention.idsMax);
    const deleted = this.#maxDeletedId ?? this.#extra;
    extra.set(this.lastId, at);
    copyRange(extra, at + ID_BYTES, deleted, deleted.length - ID_BYTES, deleted.length);
    this.#stored.extra = extra;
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

/** The time of new ids, on the scale of the wall clocks. It goes back when they are corrected, but a stream's ids do not. */
export function idTimeOf(keys: LiveKeys): number {
  return toWallMs(keys.state, timeOf(keys));
}

function idIn(bytes: Uint8Array, start: number): Id {
  const id = new Uint8Array(ID_BYTES);
  copyRange(id, 0, bytes, start, start + ID_BYTES);
  return id;
}
