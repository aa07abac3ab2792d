/**
 * One node of a member tree (`tree.ts`), in the bytes in which it is stored. Entries are found by a linear scan and changed in
 * place, so loading a node allocates nothing for each entry.
 *
 *     node:  height (0 for a leaf), number of entries, entries
 *     entry: varint key length, varint 2 * value length + (1 if the value only refers to a record), key, value
 *
 * The value of an inner node's entry is the record number of a child and the number of members below it, six bytes each.
 */

import { CorruptionError } from '../../base/errors.ts';
import { copyRange } from '../../codec/bytes.ts';
import { Slab, slabBytes } from '../../codec/slab.ts';
import { varintSize, writeVarint } from '../../codec/varint.ts';

const HEADER_BYTES = 2;
const NUMBER_BYTES = 6;
/** A loaded node has this much room to grow without a second copy. */
const SLACK_BYTES = 96;
const SLAB_BYTES = 64 * 1024;
const ALIGNMENT = 8;
/** Nodes that were only read soon die. They have their own slab, so that nodes which are kept do not keep them alive. */
const loaded = new Slab(SLAB_BYTES);
const grown = new Slab(SLAB_BYTES);

/** The `isReference` of an entry, as it is stored. */
export type ValueForm = 0 | 1;

export class TreeNode {
  /** Its record number; 0 for a root, which is stored in the key's record. */
  number = 0;
  /** The length of its record; 0 if it has none yet. */
  storedLength = 0;
  length: number;
  /** The current entry. `seek` and `find` choose it. */
  index = -1;
  form: ValueForm = 0;
  #bytes: Uint8Array;
  #start = HEADER_BYTES;
  #keyStart = 0;
  #valueStart = 0;
  #end = HEADER_BYTES;

  private constructor(bytes: Uint8Array, length: number) {
    this.#bytes = bytes;
    this.length = length;
  }

  static empty(height: number): TreeNode {
    const bytes = allocate(grown, HEADER_BYTES + SLACK_BYTES);
    bytes[0] = height;
    return new TreeNode(bytes, HEADER_BYTES);
  }

  /** Copies `source[start, end)`. */
  static load(source: Uint8Array, start: number, end: number): TreeNode {
    if (end - start < HEADER_BYTES || end > source.length) throw damaged();
    const bytes = allocate(loaded, end - start + SLACK_BYTES, source.byteOffset + start);
    copyRange(bytes, 0, source, start, end);
    return new TreeNode(bytes, end - start);
  }

  get height(): number {
    return this.#bytes[0];
  }

  get count(): number {
    return this.#bytes[1];
  }

  /** A view that is valid until the node changes. */
  get encoded(): Uint8Array {
    return this.#bytes.subarray(0, this.length);
  }

  seek(index: number): this {
    if (index < this.index) this.#rewind();
    if (index > this.index + 1) this.#skip(index - this.index - 1);
    if (index > this.index) this.#step();
    return this;
  }

  /** Returns the number of entries whose key is below `key`. Moves to the next entry, if there is one. */
  find(key: Uint8Array): number {
    const { count } = this;
    for (this.#rewind(); this.index + 1 < count; ) {
      this.#step();
      if (this.compare(key) >= 0) return this.index;
    }
    return count;
  }

  /** Moves to the child of an inner node that holds the place of `key`. */
  findChild(key: Uint8Array): this {
    const { count } = this;
    for (this.seek(0); this.index + 1 < count; ) {
      const start = this.#start;
      this.#step();
      if (this.compare(key) <= 0) continue;
      // One entry too far: read the previous one again.
      this.#end = start;
      this.index -= 2;
      this.#step();
      break;
    }
    return this;
  }

  /** Compares the current entry's key with `key`. */
  compare(key: Uint8Array): number {
    const bytes = this.#bytes;
    const start = this.#keyStart;
    const length = this.#valueStart - start;
    const common = Math.min(length, key.length);
    for (let at = 0; at < common; at++) if (bytes[start + at] !== key[at]) return bytes[start + at] - key[at];
    return length - key.length;
  }

  /** A copy of the current entry's key. */
  key(): Uint8Array {
    return this.#copy(this.#keyStart, this.#valueStart);
  }

  /** A copy of the current entry's value, which may be a reference. */
  value(): Uint8Array {
    return this.#copy(this.#valueStart, this.#end);
  }

  get valueLength(): number {
    return this.#end - this.#valueStart;
  }

  /** The record that the current entry refers to: a child, or a long value. */
  get target(): number {
    return readNumber(this.#bytes, this.#valueStart);
  }

  /** The members below the current entry's child, or the bytes of its long value. */
  get targetSize(): number {
    return readNumber(this.#bytes, this.#valueStart + NUMBER_BYTES);
  }

  set targetSize(size: number) {
    writeNumber(this.#bytes, this.#valueStart + NUMBER_BYTES, size);
  }

  /** The members in and below the node's first `entries` entries. */
  countMembers(entries = this.count): number {
    if (this.height === 0) return entries;
    let members = 0;
    for (let at = 0; at < entries; at++) members += this.seek(at).targetSize;
    return members;
  }

  insert(index: number, key: Uint8Array, value: Uint8Array, form: ValueForm): void {
    const mark = 2 * value.length + form;
    const start = this.#offsetOf(index);
    this.#resize(start, start, varintSize(key.length) + varintSize(mark) + key.length + value.length, 1);
    const bytes = this.#bytes;
    const keyStart = writeVarint(bytes, writeVarint(bytes, start, key.length), mark);
    copyRange(bytes, copyRange(bytes, keyStart, key, 0, key.length), value, 0, value.length);
  }

  /** Removes the entries `[from, to)`. */
  remove(from: number, to: number): void {
    this.#resize(this.#offsetOf(from), this.#offsetOf(to), 0, from - to);
  }

  /** Moves the entries from `index` on to the end of another node. */
  moveTo(other: TreeNode, index: number): void {
    const [start, at, moved] = [this.#offsetOf(index), other.length, this.count - index];
    other.#resize(at, at, this.length - start, moved);
    copyRange(other.#bytes, at, this.#bytes, start, this.length);
    this.#resize(start, this.length, 0, -moved);
  }

  /** The first entry that begins in the second half of the bytes. */
  middle(): number {
    for (this.#rewind(); this.#end < this.length / 2; ) this.#step();
    return this.index + 1;
  }

  #offsetOf(index: number): number {
    return index === this.count ? this.length : this.seek(index).#start;
  }

  /** Replaces the bytes `[start, end)` by room for `bytes` others. */
  #resize(start: number, end: number, bytes: number, addedEntries: number): void {
    const length = this.length + bytes - (end - start);
    if (length > this.#bytes.length) {
      const larger = allocate(grown, length + Math.min(length, SLAB_BYTES / 64));
      larger.set(this.#bytes);
      this.#bytes = larger;
    }
    if (end < this.length) this.#bytes.copyWithin(start + bytes, end, this.length);
    this.#bytes[1] += addedEntries;
    this.length = length;
    this.#rewind();
  }

  #rewind(): void {
    this.index = -1;
    this.#end = HEADER_BYTES;
  }

  /** Passes entries without making one the current entry, so `#step` must follow. */
  #skip(entries: number): void {
    const bytes = this.#bytes;
    for (let left = entries; left > 0; left--) {
      const at = this.#end;
      if ((bytes[at] | bytes[at + 1]) >= 0x80) this.#step();
      else {
        this.#end = at + 2 + bytes[at] + (bytes[at + 1] >>> 1);
        this.index++;
      }
    }
  }

  #step(): void {
    const start = this.#end;
    this.#start = start;
    let keyLength = this.#bytes[start];
    let mark = this.#bytes[start + 1];
    if ((keyLength | mark) < 0x80) this.#end = start + 2;
    else {
      keyLength = this.#readLength();
      mark = this.#readLength();
    }
    this.form = (mark & 1) as ValueForm;
    this.#keyStart = this.#end;
    this.#valueStart = this.#keyStart + keyLength;
    this.#end = this.#valueStart + (mark >>> 1);
    this.index++;
    // Negated, since a read past the end of the bytes gives NaN.
    if (!(this.#end <= this.length)) throw damaged();
  }

  #readLength(): number {
    let length = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = this.#bytes[this.#end++];
      length |= (byte & 0x7f) << shift;
      if (byte < 0x80) return length;
    }
    throw damaged();
  }

  #copy(start: number, end: number): Uint8Array {
    const copy = slabBytes(end - start);
    copyRange(copy, 0, this.#bytes, start, end);
    return copy;
  }
}

/** The value of an entry that refers to a record. */
export function reference(target: number, size: number): Uint8Array {
  const bytes = new Uint8Array(2 * NUMBER_BYTES);
  writeNumber(bytes, 0, target);
  writeNumber(bytes, NUMBER_BYTES, size);
  return bytes;
}

function readNumber(bytes: Uint8Array, at: number): number {
  const low = bytes[at] | (bytes[at + 1] << 8) | (bytes[at + 2] << 16);
  return low + (bytes[at + 3] | (bytes[at + 4] << 8) | (bytes[at + 5] << 16)) * 2 ** 24;
}

function writeNumber(bytes: Uint8Array, start: number, number: number): void {
  const high = Math.floor(number / 2 ** 24);
  for (let at = 0; at < 3; at++) {
    bytes[start + at] = number >>> (8 * at);
    bytes[start + 3 + at] = high >>> (8 * at);
  }
}

/** @param like The bytes are aligned like this offset. V8 copies from a memtable ten times faster then. */
function allocate(slab: Slab, length: number, like = 0): Uint8Array {
  if (length > SLAB_BYTES / 8) return new Uint8Array(length);
  const at = slab.reserve(length + ALIGNMENT);
  return new Uint8Array(slab.buffer, at + ((like - at) & (ALIGNMENT - 1)), length);
}

function damaged(): CorruptionError {
  return new CorruptionError('a node of a collection', 0, 'an entry passes its end');
}
