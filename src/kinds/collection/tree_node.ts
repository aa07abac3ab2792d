/**
 * One node of a member tree (`tree.ts`). It is stored as:
 *
 *     node:  height (0 for a leaf), number of entries, entries
 *     entry: varint key length, varint 2 * value length + (1 if the value only refers to a record), key, value
 *
 * The value of an inner node's entry is the record number of a child and the number of members below it, six bytes each.
 *
 * In memory a node is a list of offsets into a buffer that only grows (`node_buffer.ts`). A command changes only its own `copy` of
 * a node, and a saved node never changes. An edit appends its entry to the buffer, so the versions of a node share their bytes.
 */

import { assert } from '../../base/assert.ts';
import { CorruptionError } from '../../base/errors.ts';
import { copyRange } from '../../codec/bytes.ts';
import { varintSize, writeVarint } from '../../codec/varint.ts';
import { DecodedRecord } from '../../lsm/decoded_record.ts';
import { mixChecksum, NodeBuffer } from './node_buffer.ts';

const HEADER_BYTES = 2;
const NUMBER_BYTES = 6;
const CHILD_MARK = 2 * (2 * NUMBER_BYTES) + 1;
/** A loaded node has this much room to grow without a second copy. */
const SLACK_BYTES = 96;
const ROOM_BYTES_MAX = 1024;
/** The memory of a node's objects, and of each offset. */
const OBJECT_BYTES = 400;
const OFFSET_BYTES = 8;

/** Lists are cut from this one. V8 takes `new Array(n)` to have holes, and splices it on a slow path. */
const ZEROS = Array.from(new Uint8Array(256));

/** The `isReference` of an entry, as it is stored. */
export type ValueForm = 0 | 1;

/** The parts of the entry that was parsed last. One object serves all nodes, so parsing allocates nothing. */
const entry = { keyStart: 0, valueStart: 0, end: 0, mark: 0 };

export class TreeNode extends DecodedRecord {
  readonly height: number;
  length: number;
  #buffer: NodeBuffer;
  /** The buffer's bytes. A search of a cold node then misses the processor's cache once less. */
  #bytes: Uint8Array;
  /** A copy shares the list until it changes it. */
  #starts: number[];
  #ownsStarts = true;
  /** If above 0, the entries before this offset lie in order and without gaps, so copying them needs no parsing. */
  #denseEnd = 0;
  /** The members below each child, or null in a leaf. They change with most writes, so those in the buffer may be outdated. */
  readonly #sizes: number[] | null;
  /** The sum of the entries' hashes; null until a digest asks for it. */
  #sum: number | null;

  private constructor(
    height: number,
    length: number,
    buffer: NodeBuffer,
    starts: number[],
    sizes: number[] | null,
    sum: number | null,
  ) {
    super();
    this.height = height;
    this.length = length;
    this.#buffer = buffer;
    this.#bytes = buffer.bytes;
    this.#starts = starts;
    this.#sizes = sizes;
    this.#sum = sum;
  }

  static empty(height: number): TreeNode {
    return new TreeNode(
      height,
      HEADER_BYTES,
      NodeBuffer.shortLived(SLACK_BYTES),
      [],
      height === 0 ? null : [],
      null,
    );
  }

  /** Copies `source[start, end)`. @throws CorruptionError */
  static load(source: Uint8Array, start: number, end: number): TreeNode {
    if (end - start < HEADER_BYTES || end > source.length) throw damaged();
    const buffer = NodeBuffer.shortLived(end - start + SLACK_BYTES, source.byteOffset + start);
    const { bytes, free: first } = buffer;
    buffer.free = copyRange(bytes, first, source, start, end);
    const starts = ZEROS.slice(0, bytes[first + 1]);
    let at = first + HEADER_BYTES;
    for (let index = 0; index < starts.length; index++) {
      starts[index] = at;
      at = endOf(bytes, at);
    }
    if (at !== buffer.free) throw damaged();
    const sizes = bytes[first] === 0 ? null : starts.slice();
    for (let index = 0; sizes !== null && index < sizes.length; index++)
      sizes[index] = sizeAt(buffer, starts[index]);
    const node = new TreeNode(bytes[first], end - start, buffer, starts, sizes, null);
    node.#denseEnd = at;
    return node;
  }

  get count(): number {
    return this.#starts.length;
  }

  get heldBytes(): number {
    return OBJECT_BYTES + this.#buffer.end + OFFSET_BYTES * this.count * (this.height === 0 ? 1 : 2);
  }

  /** It ignores the order of the entries. In a list, a wrong order shows once an element is removed or replaced. */
  get checksum(): number {
    this.#sum ??= this.#sumOf(0, this.count);
    return mixChecksum(this.#sum, this.height);
  }

  lendBytes(): Uint8Array {
    const target = NodeBuffer.lent(this.length);
    this.appendTo(target);
    return target.lentBytes();
  }

  /** Appends the encoded node. */
  appendTo(target: NodeBuffer): void {
    target.bytes[target.free++] = this.height;
    target.bytes[target.free++] = this.count;
    const sizes = this.#sizes;
    let end = target.free;
    this.#copyEntries(target, null);
    for (let index = 0; sizes !== null && index < sizes.length; index++) {
      end = endOf(target.bytes, end);
      writeNumber(target.view, end - NUMBER_BYTES, sizes[index]);
    }
  }

  detach(): void {
    const room = roomFor(this.length);
    // A buffer is too long once long entries were removed.
    if (this.#buffer.isLasting && this.#buffer.end <= 2 * room) return;
    this.#moveTo(NodeBuffer.lasting(room));
  }

  /** The number of entries whose key is below `key`. */
  find(key: Uint8Array): number {
    let low = 0;
    for (let high = this.count; low < high; ) {
      const middle = (low + high) >>> 1;
      if (this.compare(middle, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The entry of an inner node whose child holds the place of `key`. */
  findChild(key: Uint8Array): number {
    let low = 1;
    for (let high = this.count; low < high; ) {
      const middle = (low + high) >>> 1;
      if (this.compare(middle, key) <= 0) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  /** Compares an entry's key with `key`. */
  compare(index: number, key: Uint8Array): number {
    const bytes = this.#bytes;
    const { keyStart, valueStart } = parse(bytes, this.#starts[index]);
    const length = valueStart - keyStart;
    const common = Math.min(length, key.length);
    for (let at = 0; at < common; at++) {
      const difference = bytes[keyStart + at] - key[at];
      if (difference !== 0) return difference;
    }
    return length - key.length;
  }

  /** A copy of an entry's key. */
  key(index: number): Uint8Array {
    const { keyStart, valueStart } = this.#at(index);
    return this.#buffer.copy(keyStart, valueStart);
  }

  /** A copy of an entry's value, or null if that is a reference. */
  value(index: number): Uint8Array | null {
    const { valueStart, end, mark } = this.#at(index);
    return (mark & 1) === 1 ? null : this.#buffer.copy(valueStart, end);
  }

  valueLength(index: number): number {
    return this.#at(index).mark >>> 1;
  }

  isReference(index: number): boolean {
    return (this.#at(index).mark & 1) === 1;
  }

  /** The record that an entry refers to: a child, or a long value. */
  target(index: number): number {
    return readNumber(this.#buffer.view, this.#at(index).valueStart);
  }

  /** The members below an entry's child, or the bytes of its long value. */
  targetSize(index: number): number {
    return this.#sizes?.[index] ?? readNumber(this.#buffer.view, this.#at(index).valueStart + NUMBER_BYTES);
  }

  /** The members in and below the node's first `entries` entries. */
  countMembers(entries = this.count): number {
    if (this.height === 0) return entries;
    let members = 0;
    for (let at = 0; at < entries; at++) members += this.targetSize(at);
    return members;
  }

  /** The first entry that begins in the second half of the bytes. */
  middle(): number {
    let index = 0;
    for (let end = HEADER_BYTES; end < this.length / 2; index++) end += this.#lengthOf(index, index + 1);
    return index;
  }

  /** A node that the caller may change. */
  copy(): TreeNode {
    const copy = new TreeNode(
      this.height,
      this.length,
      this.#buffer,
      this.#starts,
      this.#sizes?.slice() ?? null,
      this.#sum,
    );
    copy.#denseEnd = this.#denseEnd;
    copy.#ownsStarts = false;
    this.#ownsStarts = false;
    return copy;
  }

  /** Puts a new entry at `index`, in place of `removed` entries. */
  put(index: number, removed: 0 | 1, key: Uint8Array, value: Uint8Array, form: ValueForm): void {
    const mark = 2 * value.length + form;
    const added = varintSize(key.length) + varintSize(mark) + key.length + value.length;
    this.#reserve(added);
    const buffer = this.#buffer;
    const { bytes, free: start } = buffer;
    const keyStart = writeVarint(bytes, writeVarint(bytes, start, key.length), mark);
    buffer.free = copyRange(bytes, copyRange(bytes, keyStart, key, 0, key.length), value, 0, value.length);
    this.#uncount(index, index + removed);
    if (this.#ownsStarts) this.#starts.splice(index, removed, start);
    else this.#starts = this.#starts.toSpliced(index, removed, start);
    this.#ownsStarts = true;
    this.#sizes?.splice(index, removed, readNumber(buffer.view, buffer.free - NUMBER_BYTES));
    this.length += added;
    if (this.#sum !== null) this.#sum = (this.#sum + this.#sumOf(index, index + 1)) | 0;
  }

  /** Counts `added` more members below the child at `index`. */
  addMembers(index: number, added: number): void {
    assert(this.#sizes !== null, 'only an inner node counts members');
    this.#sizes[index] += added;
    if (this.#sum !== null) this.#sum = (this.#sum + Math.imul(added, this.#weightOf(index))) | 0;
  }

  /** Removes the entries `[from, to)`. */
  remove(from: number, to: number): void {
    this.#uncount(from, to);
    this.#starts = this.#starts.toSpliced(from, to - from);
    this.#ownsStarts = true;
    this.#sizes?.splice(from, to - from);
  }

  /** Appends the entries of another node. */
  join(right: TreeNode): void {
    const starts = this.#moveTo(NodeBuffer.shortLived(this.length + right.length + SLACK_BYTES));
    right.#copyEntries(this.#buffer, starts);
    this.#sizes?.push(...(right.#sizes ?? []));
    this.length += right.length - HEADER_BYTES;
    this.#sum = null;
  }

  /** Takes the entries `[from, to)` out of the length and the sum. */
  #uncount(from: number, to: number): void {
    if (from === to) return;
    this.#denseEnd = 0;
    this.length -= this.#lengthOf(from, to);
    if (this.#sum !== null) this.#sum = (this.#sum - this.#sumOf(from, to)) | 0;
  }

  #reserve(bytes: number): void {
    const { free, end, isLasting } = this.#buffer;
    if (free + bytes <= end) return;
    const room = roomFor(this.length + bytes);
    this.#moveTo(isLasting ? NodeBuffer.lasting(room) : NodeBuffer.shortLived(room));
  }

  /** No reader can tell the difference. The bytes of other versions stay behind. Returns the new offsets. */
  #moveTo(buffer: NodeBuffer): number[] {
    const starts: number[] = [];
    this.#copyEntries(buffer, starts);
    this.#buffer = buffer;
    this.#bytes = buffer.bytes;
    this.#denseEnd = buffer.free;
    this.#starts = starts;
    this.#ownsStarts = true;
    return starts;
  }

  /** Appends all entries to `target`, and their new offsets to `starts`. Adjacent entries are copied together. */
  #copyEntries(target: NodeBuffer, starts: number[] | null): void {
    const [source, own, denseEnd] = [this.#buffer, this.#starts, this.#denseEnd];
    for (let first = 0, last = 0; first < own.length; first = ++last) {
      const start = own[first];
      if (start < denseEnd) while (last + 1 < own.length && own[last + 1] < denseEnd) last++;
      let end = endOf(source.bytes, own[last]);
      while (last + 1 < own.length && own[last + 1] === end) end = endOf(source.bytes, own[++last]);
      for (let index = first; starts !== null && index <= last; index++)
        starts.push(target.free + own[index] - start);
      target.append(source, start, end);
    }
  }

  #lengthOf(from: number, to: number): number {
    let length = 0;
    for (let index = from; index < to; index++) length += this.#at(index).end - this.#starts[index];
    return length;
  }

  #sumOf(from: number, to: number): number {
    const sizes = this.#sizes;
    let sum = 0;
    for (let index = from; index < to; index++) {
      const { end } = this.#at(index);
      sum += this.#buffer.hash(this.#starts[index], sizes === null ? end : end - NUMBER_BYTES);
      sum = (sum + (sizes === null ? 0 : Math.imul(sizes[index], this.#weightOf(index)))) | 0;
    }
    return sum;
  }

  /** Each member below the child adds this to the sum, so a changed count needs no new hash. */
  #weightOf(index: number): number {
    return mixChecksum(0, this.target(index)) | 1;
  }

  #at(index: number): Readonly<typeof entry> {
    return parse(this.#bytes, this.#starts[index]);
  }
}

const lentReference = NodeBuffer.lasting(2 * NUMBER_BYTES);

/** The value of an entry that refers to a record. The next call overwrites it. */
export function reference(target: number, size: number): Uint8Array {
  writeNumber(lentReference.view, 0, target);
  writeNumber(lentReference.view, NUMBER_BYTES, size);
  return lentReference.bytes;
}

function roomFor(length: number): number {
  return length + Math.min(Math.max(length, SLACK_BYTES), ROOM_BYTES_MAX);
}

/** @throws CorruptionError */
function parse(bytes: Uint8Array, start: number): Readonly<typeof entry> {
  let keyLength = bytes[start];
  entry.mark = bytes[start + 1];
  entry.keyStart = start + 2;
  if ((keyLength | entry.mark) >= 0x80) {
    entry.keyStart = start;
    keyLength = readLength(bytes);
    entry.mark = readLength(bytes);
  }
  entry.valueStart = entry.keyStart + keyLength;
  entry.end = entry.valueStart + (entry.mark >>> 1);
  return entry;
}

/** As `parse(bytes, start).end`. NaN past the end of the bytes. @throws CorruptionError */
function endOf(bytes: Uint8Array, start: number): number {
  const keyLength = bytes[start];
  const mark = bytes[start + 1];
  return (keyLength | mark) < 0x80 ? start + 2 + keyLength + (mark >>> 1) : parse(bytes, start).end;
}

/** The members that the entry of an inner node counts. @throws CorruptionError */
function sizeAt({ bytes, view }: NodeBuffer, start: number): number {
  const { mark, end } = parse(bytes, start);
  if (mark !== CHILD_MARK) throw damaged();
  return readNumber(view, end - NUMBER_BYTES);
}

/** Reads the varint at `entry.keyStart`, and moves that past it. */
function readLength(bytes: Uint8Array): number {
  let length = 0;
  for (let shift = 0; shift < 28; shift += 7) {
    const byte = bytes[entry.keyStart++];
    length |= (byte & 0x7f) << shift;
    if (byte < 0x80) return length;
  }
  throw damaged();
}

function readNumber(view: DataView, at: number): number {
  const high = view.getUint16(at + 4, true);
  return high === 0 ? view.getUint32(at, true) : view.getUint32(at, true) + high * 2 ** 32;
}

function writeNumber(view: DataView, at: number, number: number): void {
  view.setUint32(at, number, true);
  view.setUint16(at + 4, number / 2 ** 32, true);
}

function damaged(): CorruptionError {
  return new CorruptionError('a node of a collection', 0, 'an entry passes its end');
}
