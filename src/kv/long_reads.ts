/**
 * Reads that may pass over many keys, in steps, so that a large bucket does not hold up everything else. They see the
 * keys as of their first step: the iterator's moment, and the time and the drops known then.
 */

import { unreachable } from '../base/assert.ts';
import { compareBytes, utf8 } from '../codec/bytes.ts';
import { Glob } from './glob.ts';
import { bucketOf, prefixRange, storeKey, userKeyOf, userRange } from './key_space.ts';
import type { KeyRange, KeyValueIterator, KeyValueStore } from './key_value_store.ts';
import { LiveKeys, type MachineState } from './live_keys.ts';
import { answerTooLong } from './point_reads.ts';
import { drawKey } from './random_key.ts';
import {
  ANSWER_BYTES_MAX,
  DEFAULT_BUCKET,
  ITEM_BYTES,
  type LongRead,
  SYSTEM_BUCKET,
  type VectorScan,
} from './request.ts';
import type { Result } from './result.ts';
import { NEVER, type StoredValue } from './stored_value.ts';
import { Visibility } from './visibility.ts';

export interface SteppedRead {
  /**
   * Looks at up to `records` more records, those of deleted keys included; null while unfinished.
   * @throws CorruptionError, DiskError
   */
  step(records: number): Result | null;
  /** After an unfinished step: how many of its records it has not looked at, because they were long. */
  readonly unspent?: number;
  /** After an unfinished step. True: it waits for a worker, and calls `resume` when the next step is of use. */
  waits?(resume: () => void): boolean;
  /** Idempotent; a finished read needs none. */
  cancel(): void;
}

/** Bytes of keys and values after which a page ends, whatever its limit: at least one entry is in it. */
const PAGE_BYTES = 1024 * 1024;
/** A step ends early when it has met so many bytes for each record that it may look at. */
const BYTES_PER_RECORD = 4096;
/** A byte of a key may be matched against the longest pattern. */
const KEY_WEIGHT = 64;

export function startLongRead(
  store: KeyValueStore,
  state: MachineState,
  read: Exclude<LongRead, { type: 'feed' } | VectorScan>,
): SteppedRead {
  const live = new LiveKeys(store, { ...state, drops: new Map(state.drops) });
  const visibility = new Visibility(read.visible);
  const walk = (range: KeyRange & { readonly reverse?: boolean }, gatherer: Gatherer): Walk =>
    new Walk(store.iterator(range), live, visibility, gatherer);
  const prefix = visibility.narrow('prefix' in read ? read.prefix : new Uint8Array(0));
  switch (read.type) {
    case 'count':
      return walk(rangeOf(read.bucket, prefix, prefix, null), new Count(read.bucket));
    case 'list-buckets':
      return walk(userRange, new BucketNames(new Visibility(read.buckets)));
    case 'census':
      return walk(userRange, new Census());
    case 'keys':
      return walk(rangeOf(read.bucket, prefix, prefix, null), new KeyNames(read));
    case 'range':
      return walk(
        { ...rangeOf(read.bucket, prefix, read.from, read.to), reverse: read.order === 'descending' },
        new Page(read),
      );
    case 'random-key':
      return inTurn(drawKey(read), (page) => startLongRead(store, state, page));
    default:
      return unreachable(read);
  }
}

/** A read that consists of others, each begun when the one before has its result. */
function inTurn<Part>(
  parts: Generator<Part, Result, Result>,
  start: (part: Part) => SteppedRead,
): SteppedRead {
  let next = parts.next();
  let current: SteppedRead | null = null;
  return {
    step: (records) => {
      while (next.done !== true) {
        current ??= start(next.value);
        const result = current.step(records);
        if (result === null) return null;
        current = null;
        next = parts.next(result);
      }
      return next.value;
    },
    get unspent() {
      return current?.unspent ?? 0;
    },
    cancel: () => current?.cancel(),
  };
}

/** What a read makes of the live keys that it passes. */
interface Gatherer {
  /** Of the store key at hand. */
  bucketAt(key: Uint8Array): string;
  /** Takes in a live key. `end`: the answer is complete. */
  take(key: Uint8Array, found: StoredValue, iterator: KeyValueIterator): 'more' | 'end';
  result(): Result;
}

class Walk implements SteppedRead {
  unspent = 0;
  readonly #iterator: KeyValueIterator;
  readonly #live: LiveKeys;
  readonly #visibility: Visibility;
  readonly #gatherer: Gatherer;

  constructor(iterator: KeyValueIterator, live: LiveKeys, visibility: Visibility, gatherer: Gatherer) {
    this.#visibility = visibility;
    this.#iterator = iterator;
    this.#live = live;
    this.#gatherer = gatherer;
  }

  step(records: number): Result | null {
    const iterator = this.#iterator;
    const gatherer = this.#gatherer;
    const end = iterator.records + records;
    let bytesMax = (iterator.bytes ?? 0) + records * BYTES_PER_RECORD;
    while (iterator.records < end && (iterator.bytes ?? 0) < bytesMax) {
      const next = iterator.nextWithin(end - iterator.records);
      if (next === 'end') return this.#finish();
      if (next === 'more') break;
      const key = iterator.key();
      bytesMax -= KEY_WEIGHT * key.length;
      if (!this.#visibility.isAll && !this.#visibility.shows(userKeyOf(key).key)) continue;
      const found = this.#live.live(gatherer.bucketAt(key), iterator.value());
      if (found !== null && gatherer.take(key, found, iterator) === 'end') return this.#finish();
    }
    this.unspent = end - iterator.records;
    return null;
  }

  cancel(): void {
    this.#iterator.close();
  }

  #finish(): Result {
    this.#iterator.close();
    return this.#gatherer.result();
  }
}

class Count implements Gatherer {
  readonly #bucket: string;
  #count = 0;

  constructor(bucket: string) {
    this.#bucket = bucket;
  }

  bucketAt(): string {
    return this.#bucket;
  }

  take(): 'more' {
    this.#count++;
    return 'more';
  }

  result(): Result {
    return { type: 'count', count: this.#count };
  }
}

/** Goes from bucket to bucket, not from key to key, once a bucket is known to hold one. */
class BucketNames implements Gatherer {
  readonly #names = new Set([DEFAULT_BUCKET]);
  readonly #visibility: Visibility;

  constructor(visibility: Visibility) {
    this.#visibility = visibility;
  }

  bucketAt(key: Uint8Array): string {
    return bucketOf(key).bucket;
  }

  take(key: Uint8Array, _found: StoredValue, iterator: KeyValueIterator): 'more' {
    const { bucket, end } = bucketOf(key);
    this.#names.add(bucket);
    iterator.seek(end);
    return 'more';
  }

  result(): Result {
    const names = [...this.#names].filter(
      (name) => name !== SYSTEM_BUCKET && this.#visibility.shows(utf8(name)),
    );
    return { type: 'names', names: names.sort() };
  }
}

class Census implements Gatherer {
  readonly #counts = new Map<string, [keys: number, expiring: number]>();
  #bucket = '';
  /** The first key after that bucket. */
  #end: Uint8Array = userRange.gte;

  bucketAt(key: Uint8Array): string {
    if (compareBytes(key, this.#end) >= 0) ({ bucket: this.#bucket, end: this.#end } = bucketOf(key));
    return this.#bucket;
  }

  take(_key: Uint8Array, found: StoredValue): 'more' {
    const [keys, expiring] = this.#counts.get(this.#bucket) ?? [0, 0];
    this.#counts.set(this.#bucket, [keys + 1, found.expiresAtMs === NEVER ? expiring : expiring + 1]);
    return 'more';
  }

  result(): Result {
    const items = [...this.#counts].map(
      ([word, counts]): Result => ({
        type: 'list',
        items: [{ type: 'word', word }, ...counts.map((count): Result => ({ type: 'count', count }))],
      }),
    );
    return { type: 'list', items };
  }
}

class KeyNames implements Gatherer {
  readonly #match: Glob | null;
  readonly #bucket: string;
  readonly #prefixBytes: number;
  readonly #items: Result[] = [];
  #bytes = 0;

  constructor(read: Extract<LongRead, { type: 'keys' }>) {
    this.#bucket = read.bucket;
    this.#match = read.match === undefined ? null : new Glob(read.match);
    this.#prefixBytes = storeKey(read.bucket, new Uint8Array(0)).length;
  }

  bucketAt(): string {
    return this.#bucket;
  }

  take(key: Uint8Array): 'more' | 'end' {
    if (this.#match?.matches(key.subarray(this.#prefixBytes)) === false) return 'more';
    this.#items.push({ type: 'value', value: key.slice(this.#prefixBytes) });
    this.#bytes += ITEM_BYTES + key.length;
    return this.#bytes > ANSWER_BYTES_MAX ? 'end' : 'more';
  }

  result(): Result {
    return this.#bytes > ANSWER_BYTES_MAX ? answerTooLong() : { type: 'list', items: this.#items };
  }
}

class Page implements Gatherer {
  readonly #match: Glob | null;
  readonly #read: Extract<LongRead, { type: 'range' }>;
  readonly #prefixBytes: number;
  readonly #items: Result[] = [];
  #keys = 0;
  #bytes = 0;
  /** Of the page so far. */
  #last: Uint8Array | null = null;
  #next: Uint8Array | null = null;

  constructor(read: Extract<LongRead, { type: 'range' }>) {
    this.#read = read;
    this.#match = read.match === undefined ? null : new Glob(read.match);
    this.#prefixBytes = storeKey(read.bucket, new Uint8Array(0)).length;
  }

  bucketAt(): string {
    return this.#read.bucket;
  }

  take(key: Uint8Array, found: StoredValue): 'more' | 'end' {
    const name = key.slice(this.#prefixBytes);
    if (this.#keys >= this.#read.limit || this.#bytes >= PAGE_BYTES) {
      this.#next = this.#read.order === 'ascending' ? name : this.#last;
      return 'end';
    }
    this.#keys++;
    this.#last = name;
    this.#bytes += name.length;
    if (this.#match?.matches(name) === false) return 'more';
    if (this.#read.kind === (found.vectorSet === 0 ? 'vectorset' : 'string')) return 'more';
    this.#items.push({ type: 'value', value: name });
    if (this.#read.answer === 'entries') {
      this.#bytes += found.length;
      this.#items.push({ type: 'value', value: found.vectorSet === 0 ? found.copy() : null });
    }
    return 'more';
  }

  result(): Result {
    return {
      type: 'list',
      items: [
        { type: 'value', value: this.#next },
        { type: 'list', items: this.#items },
      ],
    };
  }
}

/** Keys of a bucket that begin with `prefix`, are not below `from`, and below `to`. */
function rangeOf(
  bucket: string,
  prefix: Uint8Array,
  from: Uint8Array,
  to: Uint8Array | null,
): Required<KeyRange> {
  const gte = storeKey(bucket, compareBytes(from, prefix) < 0 ? prefix : from);
  let { lt } = prefixRange(bucket, prefix);
  if (to !== null) {
    const end = storeKey(bucket, to);
    if (compareBytes(end, lt) < 0) lt = end;
  }
  return { gte, lt };
}
