/**
 * The lost keys with their values and their fates since, in a store of their own, so that their number needs no memory.
 *
 * Each key's record is under its store key. It has the varints of a `Loss`, and then the commands that build the value. If those are
 * long, they lie in numbered **parts** instead. A command is the number of its words, and for each word its length plus one and its
 * bytes. A length of 0 stands for the key, so that the value can get another name.
 */

import { Waits } from '../../backup/waits.ts';
import { size } from '../../base/sizes.ts';
import { concatBytes } from '../../codec/bytes.ts';
import { slabBytes, slabCopy } from '../../codec/slab.ts';
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from '../../codec/varint.ts';
import type { Clock } from '../../io/clock.ts';
import type { Disk } from '../../io/disk.ts';
import { silentLogger } from '../../io/logger.ts';
import { resultOf, type Steps } from '../../io/steps.ts';
import { keyAfter } from '../../kv/records/collections.ts';
import {
  bucketOf,
  bucketPrefix,
  bucketRange,
  isInBucket,
  keyInStoreKey,
  lentStoreKey,
  storeKey,
  userRange,
} from '../../kv/records/key_space.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { encodeTime } from '../../kv/records/member_times.ts';
import { NEVER, type StoredValue } from '../../kv/records/stored_value.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import type { Work } from '../../kv/work.ts';
import { Store } from '../../lsm/store.ts';
import type { Command } from '../../tools/exchange/key_writer.ts';
import { toBuffer } from '../../tools/exchange/record.ts';
import { readStoredKey, type StoredKey } from './stored_key.ts';

/** `touched`: somebody has written or deleted the key since. `back`: an undo has restored it. */
const FATES = ['lost', 'touched', 'back'] as const;
/**
 * `sweep`: one of many deletions that belong together. `single`: any other deletion. `change`: any write in the window, if those
 * count. `made`: likewise for a key that did not exist before, so the loss has no value.
 */
const CAUSES = ['drop', 'sweep', 'single', 'change', 'made'] as const;
const INLINE_BYTES_MAX = size('lost-inline-bytes', 1024, 16);
const PART_BYTES = size('lost-part-bytes', 64 * 1024, 32);
const PAGE_KEYS = size('lost-page-keys', 1000, 2);
const MEMTABLE_BYTES = 32 * 1024 * 1024;
const PARTS_SPACE = new Uint8Array([userRange.lt[0]]);
const HEAD_NUMBERS = 11;
const STALL_CHECK_MS = 5;
const EMPTY = new Uint8Array(0);

export type Cause = (typeof CAUSES)[number];

export interface Loss extends OfKey, StoredKey {
  readonly fate: (typeof FATES)[number];
  readonly cause: Cause;
  /** See `Candidates`. */
  readonly candidate: number;
  /** That of the entry that has deleted it. */
  readonly index: number;
  /** The window's last change has left it with a value. */
  readonly isThere: boolean;
  /** An undo has restored it under the prefix for conflicts. */
  readonly isCopied: boolean;
  readonly firstPart: number;
  readonly parts: number;
  /** The commands, unless it has parts. */
  readonly inline: Uint8Array;
}

export interface NewLoss extends Pick<Loss, 'cause' | 'candidate' | 'index' | 'isThere'> {
  /** The loss of the same key that it replaces. */
  readonly earlier: Loss | null;
}

export interface LostKeysOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly directory: string;
  readonly memtableBytes?: number | undefined;
  readonly onWarning: (message: string) => void;
}

export class LostKeys {
  /** How many keys it has. */
  count = 0;
  readonly #store: Store;
  readonly #waits: Waits;
  readonly #onWarning: (message: string) => void;
  #failure: Error | null = null;
  #parts = 0;
  /** The commands of the key that is being read, and room for more. */
  #buffer: Uint8Array = new Uint8Array(PART_BYTES.value);
  #end = 0;

  static *open(options: LostKeysOptions): Steps<LostKeys> {
    const { disk, clock, directory, memtableBytes = MEMTABLE_BYTES } = options;
    const quiet = { logger: silentLogger, scrubBytesPerSecond: 0, reclaimAfterMs: 0 };
    const store = yield* resultOf<Store>(
      (done) => Store.open({ disk, clock, directory, memtableBytes, compressions: [], ...quiet }, done),
      (opened) => opened.close(),
    );
    return new LostKeys(store, options);
  }

  private constructor(store: Store, { clock, onWarning }: LostKeysOptions) {
    this.#store = store;
    this.#waits = new Waits(clock);
    this.#onWarning = onWarning;
    store.onFailure = (error) => {
      this.#failure ??= error;
    };
  }

  /** Whether the writer must wait for `awaitRoom`. */
  get isFull(): boolean {
    return !this.#store.writable || this.#failure !== null;
  }

  /** @throws DiskError, also if the disk is full. */
  *awaitRoom(): Steps<void> {
    while (this.isFull) {
      const error = this.#failure ?? this.#store.outOfSpace;
      if (error !== null) throw error;
      yield* this.#waits.pause(STALL_CHECK_MS);
    }
  }

  get({ bucket, key }: OfKey): Loss | null {
    const record = this.count === 0 ? null : this.#store.get(lentStoreKey(bucket, key, 0, key.length));
    return record && decodeLoss({ bucket, key }, record);
  }

  /** Notes a key that the window has made. */
  addMade({ bucket, key }: OfKey): void {
    const none = { digest: { hash: 0, bytes: 0 }, endsAtMs: NEVER, firstPart: 0, parts: 0, inline: EMPTY };
    this.put({
      bucket,
      key,
      fate: 'lost',
      cause: 'made',
      candidate: 0,
      index: 0,
      isThere: true,
      isCopied: false,
      ...none,
    });
    this.count++;
  }

  /** Keeps the value that `keys` has just found. */
  *add(
    keys: LiveKeys,
    { bucket, key: name }: OfKey,
    found: StoredValue,
    { cause, candidate, index, isThere, earlier }: NewLoss,
  ): Work<void> {
    const key = toBuffer(name);
    const firstPart = this.#parts;
    const onCommand = (words: Command): void => this.#append(words, key);
    this.#end = 0;
    const { digest, endsAtMs } = yield* readStoredKey(keys, { bucket, key }, found, {
      onCommand,
      onWarning: this.#onWarning,
    });
    if (this.#end > (this.#parts > firstPart ? 0 : INLINE_BYTES_MAX.value)) this.#endPart();
    const [parts, inline] = [this.#parts - firstPart, this.#buffer.subarray(0, this.#end)];
    const isCopied = false;
    this.put({
      bucket,
      key,
      fate: 'lost',
      cause,
      candidate,
      index,
      isThere,
      isCopied,
      digest,
      endsAtMs,
      firstPart,
      parts,
      inline,
    });
    if (earlier === null) this.count++;
  }

  /** Stores a changed loss. */
  put(loss: Loss): void {
    this.#put(lentStoreKey(loss.bucket, loss.key, 0, loss.key.length), encodeLoss(loss));
  }

  remove({ bucket, key }: OfKey): void {
    this.#store.beginEntry(this.#store.appliedIndex + 1);
    this.#store.delete(lentStoreKey(bucket, key, 0, key.length));
    this.count--;
  }

  /** The next losses in the order of their keys, all of one bucket. None after the last. */
  pageAfter(last: OfKey | null, onlyBucket: string | null = null): Loss[] {
    const range = onlyBucket === null ? userRange : bucketRange(onlyBucket);
    const gte = last === null ? range.gte : keyAfter(storeKey(last.bucket, last.key));
    using iterator = this.#store.iterator({ gte, lt: range.lt });
    const page: Loss[] = [];
    while (page.length < PAGE_KEYS.value && iterator.next()) {
      const name = iterator.key();
      const { bucket } = page.at(0) ?? bucketOf(name);
      if (!isInBucket(name, bucketPrefix(bucket))) break;
      page.push(decodeLoss({ bucket, key: slabCopy(keyInStoreKey(name)) }, iterator.value()));
    }
    return page;
  }

  /** The commands that build the value under the name `key`. */
  *commandsOf({ firstPart, parts, inline }: Loss, key: Uint8Array): Generator<Command> {
    yield* decodeCommands(inline, key);
    for (let part = firstPart; part < firstPart + parts; part++)
      yield* decodeCommands(new Uint8Array(this.#store.get(partKey(part)) ?? EMPTY), key);
  }

  close(): void {
    this.#store.close();
  }

  #append(words: Command, key: Uint8Array): void {
    const needed = words.reduce(
      (sum, word) => sum + VARINT_BYTES_MAX + word.length,
      this.#end + VARINT_BYTES_MAX,
    );
    if (needed > this.#buffer.length)
      this.#buffer = concatBytes([this.#buffer.subarray(0, this.#end), new Uint8Array(needed)]);
    const buffer = this.#buffer;
    let at = writeVarint(buffer, this.#end, words.length);
    for (const word of words) {
      at = writeVarint(buffer, at, word === key ? 0 : word.length + 1);
      if (word === key) continue;
      buffer.set(word, at);
      at += word.length;
    }
    this.#end = at;
    if (at >= PART_BYTES.value) this.#endPart();
  }

  #endPart(): void {
    this.#put(partKey(this.#parts++), this.#buffer.subarray(0, this.#end));
    this.#end = 0;
  }

  #put(key: Uint8Array, value: Uint8Array): void {
    this.#store.beginEntry(this.#store.appliedIndex + 1);
    this.#store.put(key, value);
  }
}

function partKey(part: number): Uint8Array {
  return concatBytes([PARTS_SPACE, encodeTime(part)]);
}

/** A key that is back needs its value no more. */
function encodeLoss(loss: Loss): Uint8Array {
  const { fate, cause, candidate, index, isThere, isCopied, digest, endsAtMs, firstPart, parts } = loss;
  const inline = fate === 'back' ? EMPTY : loss.inline;
  const bytes = slabBytes(HEAD_NUMBERS * VARINT_BYTES_MAX + inline.length);
  const flags = [FATES.indexOf(fate), CAUSES.indexOf(cause), Number(isCopied), Number(isThere)];
  let at = 0;
  for (const number of [...flags, candidate, index, digest.hash, digest.bytes, endsAtMs, firstPart, parts])
    at = writeVarint(bytes, at, number);
  bytes.set(inline, at);
  return bytes.subarray(0, at + inline.length);
}

/** The result does not refer to the record's memory. */
function decodeLoss({ bucket, key }: OfKey, record: Uint8Array): Loss {
  const reader = new VarintReader(record);
  return {
    bucket,
    key,
    fate: FATES[reader.read()],
    cause: CAUSES[reader.read()],
    isCopied: reader.read() === 1,
    isThere: reader.read() === 1,
    candidate: reader.read(),
    index: reader.read(),
    digest: { hash: reader.read(), bytes: reader.read() },
    endsAtMs: reader.read(),
    firstPart: reader.read(),
    parts: reader.read(),
    inline: slabCopy(record.subarray(reader.offset)),
  };
}

function* decodeCommands(bytes: Uint8Array, key: Uint8Array): Generator<Command> {
  for (const reader = new VarintReader(bytes); reader.offset < bytes.length;) {
    const words: Uint8Array[] = [];
    for (let left = reader.read(); left > 0; left--) {
      const length = reader.read() - 1;
      words.push(length < 0 ? key : bytes.subarray(reader.offset, reader.offset + length));
      reader.offset += Math.max(0, length);
    }
    yield words;
  }
}
