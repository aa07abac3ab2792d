/**
 * An inner node of a member tree: for each child a key, its record's number and the members below it. Most writes change
 * only a count, so the versions of a node share their other lists. It also remembers the handles of resident children.
 *
 * A command changes only its own `copy`, and a saved node never changes.
 */

import { type ByteText, compareText, lendTextBytes, writeText } from '../../codec/byte_text.ts';
import { varintSize, writeVarint } from '../../codec/varint.ts';
import { DecodedRecord, type Handle } from '../../lsm/decoded_record.ts';
import {
  damagedNode,
  HEADER_BYTES,
  NUMBER_BYTES,
  parseEntry,
  REFERENCE_BYTES,
  REFERENCE_MARK,
  readNumber,
  writeReference,
} from './node_format.ts';

/** The memory of a node's objects, and of each entry beyond its stored bytes. */
const OBJECT_BYTES = 240;
const ENTRY_BYTES = 128;
/** A double holds this many bytes of a key exactly. */
const PREFIX_BYTES = 6;

/** What the versions of a node share. Only `handles` is ever changed. */
interface Children {
  readonly keys: readonly ByteText[];
  /** The `prefixOf` each key. A search then rarely misses the processor's cache for a key. */
  readonly prefixes: readonly number[];
  readonly targets: readonly number[];
  readonly handles: (Handle | null)[];
}

const NO_CHILDREN: Children = { keys: [], prefixes: [], targets: [], handles: [] };

export class InnerNode extends DecodedRecord {
  handle: Handle | null = null;
  readonly height: number;
  length = HEADER_BYTES;
  /** The members below all children. */
  members = 0;
  #children: Children;
  #sizes: number[];

  constructor(height: number, children = NO_CHILDREN, sizes: number[] = []) {
    super();
    this.height = height;
    this.#children = children;
    this.#sizes = sizes;
  }

  /** @throws CorruptionError */
  static load(text: ByteText): InnerNode {
    const keys: ByteText[] = [];
    const targets: number[] = [];
    const node = new InnerNode(text.charCodeAt(0));
    for (let left = text.charCodeAt(1); left > 0; left--) {
      const { keyStart, valueStart, end, mark } = parseEntry(text, node.length);
      if (mark !== REFERENCE_MARK) throw damagedNode();
      keys.push(text.slice(keyStart, valueStart));
      targets.push(readNumber(text, valueStart));
      node.#sizes.push(readNumber(text, valueStart + NUMBER_BYTES));
      node.length = end;
    }
    if (node.length !== text.length) throw damagedNode();
    node.#children = { keys, prefixes: keys.map(prefixOfText), targets, handles: keys.map(() => null) };
    node.members = node.membersBefore(node.count);
    return node;
  }

  get count(): number {
    return this.#sizes.length;
  }

  get heldBytes(): number {
    return OBJECT_BYTES + this.length + ENTRY_BYTES * this.count;
  }

  lendBytes(): Uint8Array {
    const bytes = lendTextBytes(this.length);
    return bytes.subarray(0, this.writeTo(bytes, 0));
  }

  /** Returns the end offset. */
  writeTo(bytes: Uint8Array, start: number): number {
    bytes[start] = this.height;
    bytes[start + 1] = this.count;
    let at = start + HEADER_BYTES;
    for (let index = 0; index < this.count; index++) {
      const key = this.#children.keys[index];
      at = writeVarint(bytes, at, key.length);
      bytes[at] = REFERENCE_MARK;
      at = writeReference(
        bytes,
        writeText(bytes, at + 1, key),
        this.#children.targets[index],
        this.#sizes[index],
      );
    }
    return at;
  }

  /** The entry whose child holds the place of `key`, whose `prefixOf` is given. */
  findChild(key: Uint8Array, prefix: number): number {
    const { keys, prefixes } = this.#children;
    let low = 1;
    let high = prefixes.length;
    // Streams and queues add at the end, and their keys have equal prefixes.
    for (
      let middle = prefixes[high - 1] <= prefix ? high - 1 : (low + high) >>> 1;
      low < high;
      middle = (low + high) >>> 1
    ) {
      const order = prefixes[middle] - prefix || compareText(keys[middle], 0, keys[middle].length, key);
      if (order <= 0) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  /** The last known handle of each child. The caller keeps them up to date. */
  get handles(): (Handle | null)[] {
    return this.#children.handles;
  }

  separator(index: number): ByteText {
    return this.#children.keys[index];
  }

  /** The record of an entry's child. */
  target(index: number): number {
    return this.#children.targets[index];
  }

  /** The members below an entry's child. */
  targetSize(index: number): number {
    return this.#sizes[index];
  }

  /** The members below the entries before this one. */
  membersBefore(index: number): number {
    let members = 0;
    for (let at = 0; at < index; at++) members += this.#sizes[at];
    return members;
  }

  /** The first entry that begins in the second half of the bytes. */
  middle(): number {
    let index = 0;
    for (let end = HEADER_BYTES; end < this.length / 2; index++)
      end += entryBytes(this.#children.keys[index]);
    return index;
  }

  /** A node that the caller may change. */
  copy(): InnerNode {
    const copy = new InnerNode(this.height, this.#children, this.#sizes.slice());
    copy.length = this.length;
    copy.members = this.members;
    return copy;
  }

  insert(index: number, key: ByteText, target: number, size: number): void {
    this.#splice(index, 0, childOf(key, target));
    this.#sizes = this.#sizes.toSpliced(index, 0, size);
    this.length += entryBytes(key);
    this.members += size;
  }

  replaceFirstKey(key: ByteText): void {
    this.length += entryBytes(key) - entryBytes(this.#children.keys[0]);
    this.#splice(0, 1, childOf(key, this.target(0)));
  }

  /** Counts `added` more members below the child at `index`. */
  addMembers(index: number, added: number): void {
    this.#sizes[index] += added;
    this.members += added;
  }

  /** Removes the entries `[from, to)`. */
  remove(from: number, to: number): void {
    for (let at = from; at < to; at++) {
      this.length -= entryBytes(this.#children.keys[at]);
      this.members -= this.#sizes[at];
    }
    this.#splice(from, to - from, NO_CHILDREN);
    this.#sizes = this.#sizes.toSpliced(from, to - from);
  }

  /** Appends the entries of another node, the first of them under `separator`. */
  join(right: InnerNode, separator: ByteText): void {
    const moved = right.copy();
    moved.replaceFirstKey(separator);
    this.#splice(this.count, 0, moved.#children);
    this.#sizes = this.#sizes.concat(moved.#sizes);
    this.length += moved.length - HEADER_BYTES;
    this.members += moved.members;
  }

  #splice(at: number, removed: number, added: Children): void {
    const { keys, prefixes, targets, handles } = this.#children;
    this.#children = {
      keys: keys.toSpliced(at, removed, ...added.keys),
      prefixes: prefixes.toSpliced(at, removed, ...added.prefixes),
      targets: targets.toSpliced(at, removed, ...added.targets),
      handles: handles.toSpliced(at, removed, ...added.handles),
    };
  }
}

function childOf(key: ByteText, target: number): Children {
  return { keys: [key], prefixes: [prefixOfText(key)], targets: [target], handles: [null] };
}

/** A key's first bytes as a number. Keys with different prefixes sort as those do. */
export function prefixOf(key: Uint8Array): number {
  let prefix = 0;
  for (let at = 0; at < PREFIX_BYTES; at++) prefix = 256 * prefix + (at < key.length ? key[at] : 0);
  return prefix;
}

function prefixOfText(key: ByteText): number {
  let prefix = 0;
  for (let at = 0; at < PREFIX_BYTES; at++)
    prefix = 256 * prefix + (at < key.length ? key.charCodeAt(at) : 0);
  return prefix;
}

function entryBytes(key: ByteText): number {
  return varintSize(key.length) + 1 + key.length + REFERENCE_BYTES;
}
