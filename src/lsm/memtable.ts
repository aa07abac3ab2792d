/**
 * Holds the newest writes in sorted order: a linked list of nodes in a byte arena, plus an index (`node_index.ts`). There is
 * no object per key. The arena is a SharedArrayBuffer, so another thread can flush an immutable memtable. The index stays
 * with the writing thread.
 *
 * Node, in 32-bit words: key length | value length | low 32 bits of the sequence | high bits of the sequence, and kind |
 * link | version. The key and the value follow, padded to a word. A long value starts at a multiple of eight bytes.
 *
 * Only a key's first node, its anchor, is in the list and in the index. So overwriting a key searches and shifts nothing.
 *
 *     node            link                          version
 *     anchor          the next key's anchor, or 0   the key's newest node, perhaps itself
 *     later version   the version before it         the key's anchor
 *
 * Readers see the versions of a key newest first. Only these two words of an anchor ever change, and addresses survive when
 * the arena grows, so cursors stay valid during writes.
 *
 * A placeholder (`resident_set.ts`) is a put whose value is one word: the complement of its position in `#unwritten`, and
 * later the address of an unlinked node that has its bytes.
 */

import { assert } from '../base/assert.ts';
import { settleLayout } from '../base/object_layout.ts';
import { size } from '../base/sizes.ts';
import { compareBytes, copyRange, FILL_BYTES_MIN } from '../codec/bytes.ts';
import type { Index } from '../log/entry.ts';
import { hashKey } from './bloom_filter.ts';
import { KeyAbbreviator, keysForCommonPrefix } from './key_abbreviator.ts';
import { aligned, arenaBytes, grownBytes } from './memtable_arena.ts';
import { MemtableFilter } from './memtable_filter.ts';
import { MemtableRanges } from './memtable_ranges.ts';
import { NodeCache } from './node_cache.ts';
import { NodeIndex, type NodeKeys } from './node_index.ts';
import type { RangeTombstone } from './range_tombstones.ts';
import { RecordKind } from './record.ts';
import type { ValuePlace } from './value_place.ts';

const NODE_WORDS = 6;
const LINK = 4;
const VERSION = 5;
const WORD_BYTES = 4;
const WORD_SHIFT = 2;
/** A line of the processor's cache. */
const LINE_WORDS = 16;
/** The head node, which has no key. Address 0 means "no node". */
const HEAD = 1;
const KIND_SHIFT = 24;
/** Added to the kind of a placeholder. */
const PLACEHOLDER = 0x40;
/** Added too until it has its bytes. Meanwhile only its value knows its sequence number. */
const UNWRITTEN = 0x20;
const HIGH_BITS_MASK = (1 << KIND_SHIFT) - 1;
/** Approximate index bytes per key, allowing for partly filled leaves. */
const INDEX_BYTES = 16;
const TWO_TO_32 = 0x1_0000_0000;
/** The filter and the cache begin at this share of their size, since a node may have hundreds of idle stores. */
const SMALL_SHARE = 1 / 128;
/** `addRange` scans the current log entry's nodes if they take at most this many words. Otherwise it scans the key range. */
const SHORT_ENTRY_WORDS = size('memtable-short-entry-words', 4096, 16);
const EMPTY = new Uint8Array(0);
const ONE_WORD = new Uint8Array(WORD_BYTES);
/**
 * The index leaves out the keys' common prefix. That prefix is first chosen when the memtable has this many keys, and again
 * whenever it has grown by a quarter.
 */
const FIRST_FIT_NODES = size('memtable-first-fit-nodes', 64, 4);
/** The keys' common prefix is estimated from at most this many keys, picked evenly from every `SAMPLE_STEP`th key. */
const SAMPLES = 32;
const SAMPLE_STEP = 61;
/** For up to this many bytes, copying in a loop is faster than calling `set`. */
const LOOP_BYTES_MAX = 32;
/** V8 copies into shared memory byte by byte, ten times slower, unless source and target are aligned alike. */
const ALIGNED_BYTES_MIN = 64;
const ALIGNMENT = 8;

/** An immutable memtable in a form that can be sent to another thread without copying its bytes. */
export interface SharedMemtable {
  readonly buffer: SharedArrayBuffer;
  readonly end: number;
  readonly entries: number;
  readonly rangeTombstones: readonly RangeTombstone[];
}

/** The value of a placeholder. */
export interface UnwrittenValue {
  /** The placeholder's address. */
  readonly node: number;
  /** The entry that wrote it last. */
  readonly index: Index;
  /** Called once for each placeholder. The bytes are only lent. */
  takeBytes(): Uint8Array;
}

export class Memtable implements NodeKeys {
  #buffer: SharedArrayBuffer;
  #bytes: Uint8Array;
  #words: Int32Array;
  /** First free word. */
  #end: number;
  #tail = HEAD;
  readonly #index = new NodeIndex(this);
  #filter: MemtableFilter;
  #newest: NodeCache;
  readonly #capacityBytes: number;
  /** The address at which the filter and the cache get their full size. */
  #growsAt: number;
  #hasIndex = true;
  readonly #abbrevs = new KeyAbbreviator();
  readonly #samples: number[] = [];
  #tailAbbrev = 0;
  #keys = 0;
  /** The number of keys at which their common prefix is next recomputed. */
  #nextFit = FIRST_FIT_NODES.value;
  #holds = 0;
  /** The nodes before these addresses may be read by those that hold the memtable, and by snapshots. */
  #heldEnd = 0;
  #sealedEnd = 0;
  /** Null where a placeholder has got its bytes. */
  readonly #unwritten: (UnwrittenValue | null)[] = [];
  /** The bytes that the placeholders will get. Their values keep it up to date. */
  unwrittenBytes = 0;
  /** The arena's initial size. */
  readonly #firstBytes: number;
  readonly rangeTombstones = new MemtableRanges();
  /** Address of the first node that the latest log entry (`lastIndex`) wrote. */
  #entryStart = 0;
  /** The highest sequence number held, or 0 while empty. */
  lastIndex: Index = 0;
  entries = 0;

  /** @param capacityBytes The expected size. The arena grows beyond it if needed. */
  constructor(capacityBytes: number) {
    this.#capacityBytes = capacityBytes;
    this.#filter = new MemtableFilter(capacityBytes * SMALL_SHARE);
    this.#newest = new NodeCache(capacityBytes * SMALL_SHARE);
    this.#growsAt = Math.ceil((capacityBytes * SMALL_SHARE) / WORD_BYTES);
    this.#firstBytes = arenaBytes(capacityBytes);
    const buffer = new SharedArrayBuffer(this.#firstBytes);
    this.#buffer = buffer;
    this.#bytes = new Uint8Array(buffer);
    this.#words = new Int32Array(buffer);
    this.#end = HEAD + NODE_WORDS;
  }

  /** Empties the memtable. No reader may still use it or hold a view of it. */
  clear(): void {
    this.#end = HEAD + NODE_WORDS;
    this.#words[HEAD + LINK] = 0;
    this.#tail = HEAD;
    this.#index.clear();
    this.#filter.clear();
    this.#newest.clear();
    this.#nextFit = FIRST_FIT_NODES.value;
    this.#samples.length = 0;
    this.#sealedEnd = 0;
    this.rangeTombstones.removeFrom(0);
    this.lastIndex = 0;
    this.entries = 0;
    this.#keys = 0;
  }

  /** Registers an iterator, which must call `release` when it closes. */
  hold(): void {
    this.#holds++;
    this.#heldEnd = this.#end;
  }

  release(): void {
    if (--this.#holds === 0) this.#heldEnd = 0;
  }

  /** A snapshot sees all nodes so far. */
  seal(): void {
    this.#sealedEnd = this.#end;
  }

  /** Whether a reader may need the node as it is. */
  isSeen(node: number): boolean {
    return node < this.#heldEnd || node < this.#sealedEnd;
  }

  /** Whether `clear` can recycle the memtable after its flush: no iterator uses it, and it has not grown. */
  get isReusable(): boolean {
    return this.#holds === 0 && this.#buffer.byteLength === this.#firstBytes;
  }

  static of({ buffer, end, entries, rangeTombstones }: SharedMemtable): Memtable {
    const memtable = new Memtable(0);
    memtable.#buffer = buffer;
    memtable.#bytes = new Uint8Array(buffer);
    memtable.#words = new Int32Array(buffer);
    memtable.#end = end;
    memtable.#hasIndex = false;
    memtable.entries = entries;
    memtable.rangeTombstones.list.push(...rangeTombstones);
    return memtable;
  }

  /** The memtable must not change afterwards. */
  share(): SharedMemtable {
    assert(this.#unwritten.length === 0, 'a memtable is written back before it is shared');
    return {
      buffer: this.#buffer,
      end: this.#end,
      entries: this.entries,
      rangeTombstones: this.rangeTombstones.list,
    };
  }

  get usedBytes(): number {
    return (
      this.#end * WORD_BYTES + this.unwrittenBytes + this.#keys * INDEX_BYTES + this.rangeTombstones.bytes
    );
  }

  get isEmpty(): boolean {
    return this.entries === 0 && this.rangeTombstones.list.length === 0;
  }

  /** The address that the next added node will get. It is higher than all existing addresses. */
  get end(): number {
    return this.#end;
  }

  /**
   * Whether a node at address `since` or later may hold a value in `[gte, lt)`. Gives up and returns true after `recordsMax`
   * nodes.
   */
  mayHaveNewValue(since: number, gte: Uint8Array, lt: Uint8Array, recordsMax: number): boolean {
    const words = this.#words;
    let looked = 0;
    for (let node = since; node < this.#end; node += nodeWords(words[node], words[node + 1])) {
      if (++looked > recordsMax) return true;
      if (this.kindAt(node) === RecordKind.Tombstone) continue;
      if (this.compareKey(node, gte) >= 0 && this.compareKey(node, lt) < 0) return true;
    }
    return false;
  }

  /** A key's sequence numbers must not decrease. Within one sequence number, the later write of a key wins. */
  add(key: Uint8Array, sequence: Index, kind: RecordKind, value: Uint8Array, hash = hashKey(key)): void {
    if (this.#end > this.#growsAt) this.#growLookups();
    const node = this.#append(key, sequence, kind, value);
    if (sequence > this.lastIndex) {
      this.#entryStart = node;
      this.lastIndex = sequence;
    }
    this.entries++;

    const mayBeKnown = this.#filter.mayHold(hash);
    const cached = mayBeKnown ? this.#newest.get(hash) : 0;
    this.#newest.set(hash, node);
    if (this.#hasKey(cached, key)) {
      this.#addVersion(this.anchorOf(cached), node);
      return;
    }
    const abbrev = this.#abbrevs.of(key, 0, key.length);
    const index = this.#index;
    if (this.#isAboveAll(abbrev, key)) index.locateEnd();
    else index.locate(abbrev, key);
    if (mayBeKnown && this.#hasKey(index.after, key)) this.#addVersion(index.after, node);
    else {
      this.#filter.add(hash);
      this.#addAnchor(abbrev, node);
    }
  }

  /** Like `add` of a put whose `length` bytes come later. Returns its address. */
  addPlaceholder(key: Uint8Array, value: UnwrittenValue, length: number): number {
    const node = this.#end;
    this.add(key, value.index, RecordKind.Put, ONE_WORD);
    this.#words[this.#lastWordOf(node)] = ~this.#unwritten.length;
    this.#unwritten.push(value);
    this.#setSequence(node, 0, RecordKind.Put | PLACEHOLDER | UNWRITTEN);
    this.unwrittenBytes += length;
    return node;
  }

  /** Gives a placeholder its bytes, unless it has them. Returns the node that holds them. */
  writeBack(node: number): number {
    const word = this.#lastWordOf(node);
    if (this.#words[word] > 0) return this.#words[word];
    const value = this.#unwrittenAt(node);
    const bytes = value.takeBytes();
    this.#setSequence(node, value.index, RecordKind.Put | PLACEHOLDER);
    this.#unwritten[~this.#words[word]] = null;
    this.unwrittenBytes -= bytes.length;
    // Walks through the arena take it for a tombstone, which has no value.
    const holder = this.#append(EMPTY, 0, RecordKind.Tombstone, bytes);
    this.#words[word] = holder;
    return holder;
  }

  /** Writes about so many bytes of placeholders back. Returns whether none is left. */
  writeBackSome(bytes: number): boolean {
    const unwritten = this.#unwritten;
    for (
      const end = this.#end + bytes / WORD_BYTES;
      unwritten.length > 0 && this.#end < end;
      unwritten.pop()
    ) {
      const value = unwritten[unwritten.length - 1];
      if (value !== null) this.writeBack(value.node);
    }
    return unwritten.length === 0;
  }

  #unwrittenAt(placeholder: number): UnwrittenValue {
    const value = this.#unwritten[~this.#words[this.#lastWordOf(placeholder)]];
    assert(value !== null, 'an unwritten placeholder has a value');
    return value;
  }

  #lastWordOf(placeholder: number): number {
    return placeholder + nodeWords(this.#words[placeholder], WORD_BYTES) - 1;
  }

  /** Returns the address of the new node, which is not linked yet. */
  #append(key: Uint8Array, sequence: Index, kind: RecordKind, value: Uint8Array): number {
    this.#reserve(key.length + value.length);
    const node = this.#end;
    this.#words[node] = key.length;
    this.#words[node + 1] = value.length;
    this.#setSequence(node, sequence, kind);
    this.#put(key, (node + NODE_WORDS) * WORD_BYTES);
    this.#put(value, this.#valueStart(node));
    this.#end = node + nodeWords(key.length, value.length);
    return node;
  }

  #setSequence(node: number, sequence: Index, kind: number): void {
    this.#words[node + 2] = sequence | 0;
    this.#words[node + 3] = Math.floor(sequence / TWO_TO_32) | (kind << KIND_SHIFT);
  }

  #addVersion(anchor: number, node: number): void {
    const words = this.#words;
    const newest = words[anchor + VERSION];
    // Test before calling `assert`, so that this hot path does not allocate the assertion's details object.
    if (this.sequenceAt(node) < this.sequenceAt(newest))
      assert(false, 'the versions of a key are added in order', { sequence: this.sequenceAt(node) });
    words[node + LINK] = newest;
    words[node + VERSION] = anchor;
    words[anchor + VERSION] = node;
  }

  /** Inserts the node at the index's position. */
  #addAnchor(abbrev: number, node: number): void {
    const words = this.#words;
    const index = this.#index;
    // Take both neighbours from the index. Reading the previous node's link would be a cache miss.
    const next = index.after;
    words[node + LINK] = next;
    words[node + VERSION] = node;
    words[(index.before || HEAD) + LINK] = node;
    index.insert(abbrev, node);
    if (next === 0) {
      this.#tail = node;
      this.#tailAbbrev = abbrev;
    }
    this.#keys++;
    if (this.#keys % SAMPLE_STEP === 0) this.#samples.push(node);
    if (this.#keys >= this.#nextFit) this.#fitAbbrevs();
  }

  /**
   * Deletes the keys `[gte, lt)`, and copies the bounds. A range tombstone hides only lower sequence numbers, so earlier
   * writes of the same entry get point tombstones.
   */
  addRange(gte: Uint8Array, lt: Uint8Array, sequence: Index): void {
    assert(compareBytes(gte, lt) < 0, 'a range tombstone is not empty');
    if (sequence !== this.lastIndex) this.#entryStart = this.#end;
    for (const key of this.#keysOfEntryIn(gte, lt)) this.add(key, sequence, RecordKind.Tombstone, EMPTY);
    this.lastIndex = sequence;
    this.rangeTombstones.add({ gte: gte.slice(), lt: lt.slice(), sequence });
  }

  /** Copies of the keys within `[gte, lt)` that the current entry has written. */
  #keysOfEntryIn(gte: Uint8Array, lt: Uint8Array): Uint8Array[] {
    const words = this.#words;
    const keys: Uint8Array[] = [];
    if (this.#end - this.#entryStart <= SHORT_ENTRY_WORDS.value) {
      for (let node = this.#entryStart; node < this.#end; node += nodeWords(words[node], words[node + 1]))
        if (this.compareKey(node, gte) >= 0 && this.compareKey(node, lt) < 0)
          keys.push(this.keyAt(node).slice());
    } else {
      for (let node = this.seek(gte); node !== 0 && this.compareKey(node, lt) < 0; node = this.after(node))
        if (node >= this.#entryStart) keys.push(this.keyAt(node).slice());
    }
    return keys;
  }

  /**
   * Removes all writes of the last log entry, `sequence`. A cursor on a removed node can still follow its link. O(entries).
   */
  removeEntry(sequence: Index): void {
    if (this.lastIndex < sequence) return;
    const words = this.#words;
    this.#index.clear();
    this.#newest.clear();
    this.#tail = HEAD;
    this.#keys = 0;
    for (let anchor = words[HEAD + LINK]; anchor !== 0; anchor = words[anchor + LINK]) {
      let newest = words[anchor + VERSION];
      for (; newest !== anchor && this.sequenceAt(newest) === sequence; newest = words[newest + LINK])
        this.entries--;
      words[anchor + VERSION] = newest;
      if (this.sequenceAt(anchor) === sequence) {
        this.entries--;
        continue;
      }
      this.#tailAbbrev = this.#abbrevAt(anchor);
      words[this.#tail + LINK] = anchor;
      this.#tail = anchor;
      this.#index.locateEnd();
      this.#index.insert(this.#tailAbbrev, anchor);
      this.#keys++;
    }
    words[this.#tail + LINK] = 0;
    this.rangeTombstones.removeFrom(sequence);
    this.lastIndex = this.isEmpty ? 0 : sequence - 1;
  }

  /** Address of the key's newest version, or 0. */
  find(key: Uint8Array, hash = hashKey(key)): number {
    if (this.#hasIndex && !this.#filter.mayHold(hash)) return 0;
    const cached = this.#newest.get(hash);
    if (this.#hasKey(cached, key)) return cached;
    const node = this.seek(key);
    if (!this.#hasKey(node, key)) return 0;
    this.#newest.set(hash, node);
    return node;
  }

  /** See `Store.prefetch`. The result only keeps the compiler from dropping the reads. */
  prefetch(hashes: readonly number[]): number {
    const words = this.#words;
    let sum = 0;
    for (const hash of hashes) sum ^= Number(this.#filter.mayHold(hash)) ^ this.#newest.get(hash);
    for (const hash of hashes) {
      const node = this.#newest.get(hash);
      sum ^= words[node] ^ words[node + LINE_WORDS] ^ words[node + 2 * LINE_WORDS];
    }
    for (const hash of hashes) sum ^= words[words[this.#newest.get(hash) + VERSION] + VERSION];
    return sum;
  }

  #hasKey(node: number, key: Uint8Array): boolean {
    return node !== 0 && this.#words[node] === key.length && this.compareKey(node, key) === 0;
  }

  /** Address of the key's newest version at or below `visible`, or 0. */
  findVisible(key: Uint8Array, visible: Index, hash = hashKey(key)): number {
    let node = this.find(key, hash);
    while (node !== 0 && this.sequenceAt(node) > visible)
      node = this.#isAnchor(node) ? 0 : this.#words[node + LINK];
    return node;
  }

  /** Address of the newest version of the last key before `key`, or 0. */
  below(key: Uint8Array): number {
    this.#locate(key);
    return this.#newestOf(this.#index.before);
  }

  /** Like `below` of the node's key. A reverse scan needs no search, unless a write or another read has moved the index. */
  before(node: number): number {
    if (!this.#index.stepOver(this.anchorOf(node))) this.#locate(this.keyAt(node));
    return this.#newestOf(this.#index.before);
  }

  last(): number {
    return this.#tail === HEAD ? 0 : this.#newestOf(this.#tail);
  }

  /** Address of the first node at or after `key`, or 0. */
  seek(key: Uint8Array): number {
    this.#locate(key);
    return this.#newestOf(this.#index.after);
  }

  /** An estimate of how many keys are below `key`. It may be a fraction. */
  rankOf(key: Uint8Array): number {
    this.#locate(key);
    return this.#index.share * this.#keys;
  }

  /** The inverse of `rankOf`. The memtable must have a key. */
  keyOfRank(rank: number): Uint8Array {
    return this.keyAt(this.#index.nodeAt(rank / this.#keys));
  }

  /** Address of the next node. For 0, the address of the first node. */
  after(node: number): number {
    if (node === 0) return this.#newestOf(this.#words[HEAD + LINK]);
    const link = this.#words[node + LINK];
    return this.#isAnchor(node) ? this.#newestOf(link) : link;
  }

  /** Address of the oldest version of the node's key. */
  anchorOf(node: number): number {
    return Math.min(node, this.#words[node + VERSION]);
  }

  /** Later nodes have higher addresses. */
  #isAnchor(node: number): boolean {
    return this.#words[node + VERSION] >= node;
  }

  #newestOf(anchor: number): number {
    return anchor === 0 ? 0 : this.#words[anchor + VERSION];
  }

  keyAt(node: number): Uint8Array {
    const start = (node + NODE_WORDS) * WORD_BYTES;
    return this.#bytes.subarray(start, start + this.#words[node]);
  }

  valueAt(version: number): Uint8Array {
    const node = this.#holderOf(version);
    const start = this.#valueStart(node);
    return this.#bytes.subarray(start, start + this.#words[node + 1]);
  }

  placeValue(version: number, place: ValuePlace): void {
    const node = this.#holderOf(version);
    const start = this.#valueStart(node);
    place.set(this.#bytes, start, start + this.#words[node + 1]);
  }

  /** The node that holds a version's bytes. */
  #holderOf(node: number): number {
    return (this.#words[node + 3] & (PLACEHOLDER << KIND_SHIFT)) === 0 ? node : this.writeBack(node);
  }

  sequenceAt(node: number): Index {
    if ((this.#words[node + 3] & (UNWRITTEN << KIND_SHIFT)) !== 0) return this.#unwrittenAt(node).index;
    const low = this.#words[node + 2];
    const high = this.#words[node + 3] & HIGH_BITS_MASK;
    // Most sequence numbers are below 2^31 and need no floating-point arithmetic.
    return high === 0 && low >= 0 ? low : (low >>> 0) + high * TWO_TO_32;
  }

  kindAt(node: number): RecordKind {
    return ((this.#words[node + 3] >>> KIND_SHIFT) & ~(PLACEHOLDER | UNWRITTEN)) as RecordKind;
  }

  /** Compares the node's key with `key`, like `compareBytes`. */
  compareKey(node: number, key: Uint8Array): number {
    const bytes = this.#bytes;
    const length = this.#words[node];
    const start = (node + NODE_WORDS) * WORD_BYTES;
    const end = Math.min(length, key.length);
    for (let at = 0; at < end; at++) {
      const difference = bytes[start + at] - key[at];
      if (difference !== 0) return difference;
    }
    return length - key.length;
  }

  #valueStart(node: number): number {
    const keyEnd = (node + NODE_WORDS) * WORD_BYTES + this.#words[node];
    return this.#words[node + 1] < ALIGNED_BYTES_MIN ? keyEnd : Math.ceil(keyEnd / ALIGNMENT) * ALIGNMENT;
  }

  #locate(key: Uint8Array): void {
    if (!this.#hasIndex) assert(false, 'a shared memtable is only read sequentially');
    this.#index.locate(this.#abbrevs.of(key, 0, key.length), key);
  }

  #isAboveAll(abbrev: number, key: Uint8Array): boolean {
    if (this.#tail === HEAD || abbrev > this.#tailAbbrev) return true;
    return abbrev === this.#tailAbbrev && this.compareKey(this.#tail, key) < 0;
  }

  readonly #abbrevAt = (node: number): number => {
    const start = (node + NODE_WORDS) * WORD_BYTES;
    return this.#abbrevs.of(this.#bytes, start, start + this.#words[node]);
  };

  #growLookups(): void {
    this.#growsAt = Number.POSITIVE_INFINITY;
    this.#filter = new MemtableFilter(this.#capacityBytes);
    this.#newest = new NodeCache(this.#capacityBytes);
    for (let node = this.after(0); node !== 0; node = this.after(node))
      this.#filter.add(hashKey(this.keyAt(node)));
  }

  #fitAbbrevs(): void {
    this.#nextFit = this.#keys + Math.ceil(this.#keys / 4);
    const step = Math.ceil(this.#samples.length / SAMPLES);
    const samples = this.#samples.filter((_node, at) => at % step === 0).map((node) => this.keyAt(node));
    if (
      !this.#abbrevs.adapt(...keysForCommonPrefix(this.keyAt(this.after(0)), this.keyAt(this.#tail), samples))
    )
      return;
    this.#index.renew(this.#abbrevAt);
    this.#tailAbbrev = this.#abbrevAt(this.#tail);
  }

  #put(source: Uint8Array, start: number): void {
    const { length } = source;
    const bytes = this.#bytes;
    if (length >= FILL_BYTES_MIN) copyRange(bytes, start, source, 0, length);
    else if (length > LOOP_BYTES_MAX) bytes.set(start % ALIGNMENT === 0 ? aligned(source) : source, start);
    else for (let at = 0; at < length; at++) bytes[start + at] = source[at];
  }

  /** A log entry never spans two memtables, so the arena grows if the entry does not fit. */
  #reserve(payloadBytes: number): void {
    const needed = (this.#end + NODE_WORDS + 1) * WORD_BYTES + ALIGNMENT + payloadBytes;
    if (needed <= this.#bytes.length) return;
    const buffer = new SharedArrayBuffer(grownBytes(this.#bytes.length, needed));
    const bytes = new Uint8Array(buffer);
    bytes.set(this.#bytes.subarray(0, this.#end * WORD_BYTES));
    this.#buffer = buffer;
    this.#bytes = bytes;
    this.#words = new Int32Array(buffer);
  }
}

settleLayout(() => new Memtable(0));

function nodeWords(keyBytes: number, valueBytes: number): number {
  const bytes = keyBytes + valueBytes + (valueBytes < ALIGNED_BYTES_MIN ? 0 : ALIGNMENT);
  return NODE_WORDS + ((bytes + WORD_BYTES - 1) >>> WORD_SHIFT);
}
