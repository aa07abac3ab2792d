/**
 * A position in a snapshot of a bucket, moved explicitly. Later writes, flushes and compactions are not visible. It returns
 * keys and values decoded, or as views without a copy.
 *
 * An open cursor pins files and old versions, so close it, for example with `using`.
 */

import { EnvelopeError } from '../base/errors.ts';
import type { Signal } from '../base/node_types.ts';
import { concatBytes } from '../codec/bytes.ts';
import { decodeRange, type Encoding, withKeyInError } from '../codec/encoding.ts';
import { decodePlaced, NEVER, type StoredValue } from '../kv/records/stored_value.ts';
import type { StoreIterator } from '../lsm/store_iterator.ts';
import { ValuePlace } from '../lsm/value_place.ts';
import type { Engine } from './engine.ts';
import type { Moment } from './moment.ts';
import { isServerType, refuseServerType } from './server_types.ts';

/** The parts of a bucket that a cursor needs. */
export interface CursorPlace<K, V> {
  readonly engine: Engine;
  readonly bucket: string;
  readonly keys: Encoding<K>;
  readonly values: Encoding<V>;
  /** The prefix of the bucket's store keys. */
  readonly prefix: Uint8Array;
  /** Keys that expired by this time, in milliseconds since the epoch, are skipped. */
  readonly timeMs: number;
  /** Null unless the bucket belongs to one. */
  readonly snapshot: Moment | null;
}

export class Cursor<K, V> {
  readonly #place: CursorPlace<K, V>;
  readonly #iterator: StoreIterator;
  readonly #signal: Signal | null;
  /** The iterator cannot look up the chunks of a string. Null if the store has none. */
  readonly #chunks: Moment | null;
  #left: number;
  #stored: StoredValue | null = null;
  readonly #valuePlace = new ValuePlace();
  #isClosed = false;

  /** Use `Bucket.cursor`. @param limit The maximum number of keys to visit. */
  constructor(place: CursorPlace<K, V>, iterator: StoreIterator, limit: number, signal: Signal | undefined) {
    this.#place = place;
    this.#iterator = iterator;
    this.#left = limit;
    this.#signal = signal ?? null;
    const { engine, snapshot } = place;
    if (snapshot !== null) this.#chunks = { ...snapshot, view: snapshot.view.copy() };
    else this.#chunks = engine.machine.state.catalogue.sets > 0 ? engine.moment() : null;
  }

  /**
   * Moves to the next key, or to the previous one in a reversed range. Returns false at the end, where `seek` still works,
   * and after `close`.
   * @throws CorruptionError, DiskError; EnvelopeError `CLOSED` when the store was closed; the signal's reason. The cursor is
   * unusable after an error.
   */
  next(): boolean {
    return this.nextWithin(Number.POSITIVE_INFINITY) === 'key';
  }

  /**
   * Like `next`, but reads at most `records` records, since many deleted or expired keys may precede the next live one. On
   * `more`, yield to the event loop and call it again.
   */
  nextWithin(records: number): 'key' | 'end' | 'more' {
    this.#stored = null;
    if (this.#isClosed) return 'end';
    this.#signal?.throwIfAborted();
    this.#place.engine.assertOpen();
    if (this.#left <= 0) return 'end';
    const { timeMs } = this.#place;
    const value = this.#valuePlace;
    const iterator = this.#iterator;
    const recordsMax = iterator.records + records;
    for (;;) {
      const found = iterator.nextWithin(recordsMax - iterator.records);
      if (found !== 'key') return found;
      iterator.placeValue(value);
      const stored = decodePlaced(value);
      if (stored.expiresAtMs === NEVER || stored.expiresAtMs > timeMs) {
        this.#stored = stored;
        this.#left--;
        return 'key';
      }
      iterator.leaveOut();
    }
  }

  /** The current key. @throws EnvelopeError `INVALID` unless the last `next` returned true. */
  get key(): K {
    this.#current();
    const { keys, prefix } = this.#place;
    return decodeRange(keys, this.#iterator.keyBuffer, prefix.length, this.#iterator.keyLength);
  }

  /** The current value. @throws as `key`; CorruptionError, DiskError if the value is large */
  get value(): V {
    const { bytes, start, end } = this.#currentValue();
    try {
      return decodeRange(this.#place.values, bytes, start, end);
    } catch (error) {
      throw withKeyInError(error, this.#place.bucket, this.keyView);
    }
  }

  /** The key's bytes. They are read-only, and valid until the cursor moves or control returns to the event loop. */
  get keyView(): Uint8Array {
    this.#current();
    return this.#iterator.key().subarray(this.#place.prefix.length);
  }

  /** The value's bytes, under the same rules as `keyView`. */
  get valueView(): Uint8Array {
    return this.#currentValue().value;
  }

  /**
   * Makes `next` continue at the first key of the range at or after `key` (at or before it, if reversed). The limit is not
   * reset. Does nothing after `close`.
   * @throws CorruptionError, DiskError
   */
  seek(key: K): void {
    this.#stored = null;
    if (this.#isClosed) return;
    const { prefix, keys } = this.#place;
    this.#iterator.seek(concatBytes([prefix, keys.encode(key)]));
  }

  /** Releases the pinned files. Idempotent. */
  close(): void {
    this.#stored = null;
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#iterator.close();
    this.#chunks?.view.release();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #currentValue(): StoredValue {
    const stored = this.#current();
    if (!isServerType(stored)) return stored;
    const { engine, bucket } = this.#place;
    return engine.joined(stored, this.#chunks) ?? refuseServerType(stored, bucket, this.keyView);
  }

  #current(): StoredValue {
    if (this.#stored === null)
      throw new EnvelopeError('INVALID', 'a cursor is read while it stands on a key');
    return this.#stored;
  }
}
