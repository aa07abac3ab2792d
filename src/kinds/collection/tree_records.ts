/**
 * The records of one collection: tree nodes and long values, each under a number that is never used again, and the chunks of its
 * array. Changes stay in memory until `writeSome`, so a command that fails halfway has changed nothing.
 */

import { assert } from '../../base/assert.ts';
import { CorruptionError } from '../../base/errors.ts';
import { settleLayout } from '../../base/object_layout.ts';
import { size } from '../../base/sizes.ts';
import { type ByteText, byteTextOf } from '../../codec/byte_text.ts';
import { mixChecksum } from '../../codec/checksum.ts';
import { crc32 } from '../../codec/crc32.ts';
import {
  lentRecordKey,
  markLarge,
  newCollectionId,
  numberBytes,
  RANGE_RECORDS,
} from '../../kv/records/collections.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { tooManyBytesRead } from '../../kv/requests/answers.ts';
import { MET_BYTES_MAX } from '../../kv/requests/request.ts';
import { recordCost, UNREPORTED_COST } from '../../kv/slices.ts';
import { isSampled } from '../../kv/state_digest.ts';
import type { ByHandle, Handle } from '../../lsm/decoded_record.ts';
import { type AnyValue, wholeOf } from '../../lsm/large_value.ts';
import { ARRAY_CHUNK_BYTES, Chunk, lentChunkKey } from './chunk.ts';
import { InnerNode } from './inner_node.ts';
import { Leaf } from './leaf.ts';
import { loadNode, type TreeNode } from './tree_node.ts';

const CACHED_NODES = size('tree-cached-nodes', 256, 1);
/** A leaf may hold a member of 1 MiB, and a union has many trees open at once. */
const CACHED_BYTES_MAX = 1024 * 1024;

/** So many changed records are searched one by one. */
const LISTED_CHANGES_MAX = size('tree-listed-changes', 16, 2);
const NUMBER_KEY_BYTES = 8;
/** One iterator finds at most so many chunks, and passes as many tombstones between two yields. */
const FOUND_CHUNKS_MAX = size('array-found-chunks', 64, 2);
const ITERATOR_COST = 20;
const CHANGES_PER_COST = 64;
/** A log entry holds all that it rewrites in memory. Removing scattered members rewrites a leaf for each. */
const REWRITTEN_BYTES_MAX = 128 * 1024 * 1024;
/** What a command writes beyond one path through its trees counts towards the limit of its transaction. */
const UNCOUNTED_WRITE_BYTES = 16 * 1024;
/** Visiting a member counts as reading this many bytes, which bounds a command or transaction to about 20 million visits. */
const VISIT_BYTES = 12;

/** A record as one command sees it. */
export class Held<Content = TreeNode | Chunk | Uint8Array | null> {
  /** 0 for a root, which is stored in the key's record. The chunks of the array count down from -1. */
  number = 0;
  /** Null once the record is freed. */
  content: Content;
  /** The length of the stored record; 0 if there is none yet. */
  storedLength = 0;
  /** This command has made the content, so nothing else refers to it before it is saved. */
  isChanged = false;
  handle: Handle | null = null;
  /** The node through whose entry `index` a search has last come here. Null for a root. */
  parent: Held<InnerNode> | null = null;
  index = 0;
  /** The record that was changed after this one. */
  next: Held | null = null;

  constructor(content: Content) {
    this.content = content;
  }
}

export type HeldNode = Held<TreeNode>;

export class TreeRecords {
  /** The collection's id; 0 until it has its first record. */
  id: number;
  /** The highest record number so far. A new chunk uses one up, so it also says how many records there have been. */
  last: number;
  /** The total length of the stored records. */
  bytes: number;
  /** The estimated cost of the work since it was last reset, as `Work` yields it. */
  cost = 0;
  /** The bytes of the members that this command has added or replaced, with an overhead for each. */
  addedBytes = 0;
  /** The store or a draft holds the changed nodes now. */
  #isSaved = false;
  /** The digest takes this checksum of the command's changes, so that no node needs encoding. */
  checksum = 0;
  readonly #keys: LiveKeys;
  readonly #storedLast: number;
  readonly #byHandle: ByHandle | undefined;
  /** The changed records that are not written yet, in the order of their first changes. */
  #first: Held | null = null;
  #last: Held | null = null;
  #changes = 0;
  /** The same records by their numbers, once they are many. */
  #changed: Map<number, Held> | null = null;
  /** Recently read nodes that are not resident. */
  #loaded: Map<number, TreeNode> | null = null;
  #loadedBytes = 0;
  /** The stored length of the changed nodes. */
  #rewrittenBytes = 0;

  #writtenBytes = 0;

  constructor(keys: LiveKeys, id: number, last: number, bytes: number) {
    this.#keys = keys;
    this.#byHandle = keys.cells.byHandle;
    this.id = id;
    this.last = last;
    this.#storedLast = last;
    this.bytes = bytes;
  }

  /** The child of an entry. @throws CorruptionError, DiskError */
  child(parent: InnerNode, index: number): HeldNode {
    const number = parent.target(index);
    const changed = this.#changedRecord(number);
    if (changed !== null && changed.content !== null) return changed as HeldNode;
    const handle = parent.handles[index];
    const resident = handle && (this.#byHandle?.peekAt(handle) as TreeNode | null | undefined);
    const node = new Held(resident ?? this.#load(parent, index));
    node.number = number;
    node.storedLength = node.content.length;
    node.handle = node.content.handle;
    return node;
  }

  #load(parent: InnerNode, index: number): TreeNode {
    const number = parent.target(index);
    const stored = this.#loaded?.get(number) ?? this.#find(number);
    const node = isNode(stored) ? stored : this.#decode(number, wholeOf(stored));
    if (node.height !== parent.height - 1)
      throw new CorruptionError(`collection ${this.id}`, 0, `its node ${number} has a wrong height`);
    parent.handles[index] = node.handle;
    return node;
  }

  #decode(number: number, bytes: Uint8Array): TreeNode {
    const node = loadNode(bytes, 0, bytes.length);
    this.#keys.cells.keep?.(this.#keyOf(number), node);
    this.#loadedBytes += bytes.length;
    if (
      this.#loaded === null ||
      this.#loaded.size >= CACHED_NODES.value ||
      this.#loadedBytes > CACHED_BYTES_MAX
    ) {
      this.#loaded = new Map();
      this.#loadedBytes = bytes.length;
    }
    this.#loaded.set(number, node);
    return node;
  }

  /** A copy of a long value. @throws CorruptionError, DiskError */
  value(number: number): Uint8Array {
    const added = this.#changedRecord(number)?.content;
    const bytes = added instanceof Uint8Array ? added : wholeOf(this.#find(number));
    this.touch(bytes.length);
    return new Uint8Array(bytes);
  }

  /** Counts a visit of one member, or the bytes of a long value. @throws Refused if the command has read too much. */
  touch(bytes = VISIT_BYTES): void {
    this.#keys.touchedBytes += bytes;
    if (this.#keys.touchedBytes > MET_BYTES_MAX) throw new Refused(tooManyBytesRead());
  }

  /** Makes a record of a node or a long value, and returns its number. A value is not copied. */
  add(record: Held): number {
    record.number = ++this.last;
    this.#noteChanged(record);
    return record.number;
  }

  /** Returns the node's content for the caller to change. Roots are saved with the key. @throws Refused if too many are changed. */
  edit<Node extends TreeNode>(node: Held<Node>): Node {
    if (this.#isSaved) assert(false, 'a saved collection is not changed');
    if (node.isChanged) return node.content;
    node.content = node.content.copy() as Node;
    node.isChanged = true;
    if (node.number === 0) return node.content;
    this.#noteRewritten(node, node.storedLength);
    return node.content;
  }

  /** A chunk of the array. Its content is null if it has only zeros. @throws CorruptionError, DiskError, Refused */
  chunk(chunkNumber: number): Held<Chunk | null> {
    this.touch();
    const number = -1 - chunkNumber;
    const changed = this.#changedRecord(number);
    if (changed !== null) return changed as Held<Chunk | null>;
    const stored = this.id === 0 ? null : this.#keys.cells.peek(this.#keyOf(number));
    if (!(stored instanceof Chunk)) this.cost += 2 * recordCost(NUMBER_KEY_BYTES, stored?.length ?? 0);
    const held = new Held(
      stored === null || stored instanceof Chunk ? stored : this.#decodeChunk(number, stored),
    );
    held.number = number;
    held.storedLength = held.content?.length ?? 0;
    held.handle = held.content?.handle ?? null;
    return held;
  }

  #decodeChunk(number: number, stored: AnyValue): Chunk {
    const chunk = new Chunk(byteTextOf(wholeOf(stored)));
    this.#keys.cells.keep?.(this.#keyOf(number), chunk);
    return chunk;
  }

  /** @throws Refused if too many are changed. */
  replaceChunk(held: Held<Chunk | null>, chunk: Chunk | null): void {
    if (this.#isSaved) assert(false, 'a saved collection is not changed');
    if (!held.isChanged) {
      if (held.content === null) this.last++;
      this.#noteRewritten(held, ARRAY_CHUNK_BYTES.value);
    }
    if (chunk === null) {
      this.bytes -= held.storedLength;
      held.storedLength = 0;
    }
    held.content = chunk;
  }

  /** The numbers of the first few chunks in `[from, to)` that are stored or changed, in order. It yields its cost. */
  *nextChunks(from: number, to: number): Generator<number, number[], void> {
    const stored = this.id === 0 ? [] : yield* this.#storedChunks(from, to);
    const end = stored.length < FOUND_CHUNKS_MAX.value ? to : stored[stored.length - 1];
    const numbers = new Set(stored);
    for (let changed = this.#first; changed !== null; changed = changed.next) {
      const number = -1 - changed.number;
      if (number >= from && number < end) numbers.add(number);
    }
    this.cost += ITERATOR_COST + this.#changes / CHANGES_PER_COST;
    return [...numbers].sort((one, other) => one - other);
  }

  *#storedChunks(from: number, to: number): Generator<number, number[], void> {
    const { cells } = this.#keys;
    for (const cost of cells.prepareIterator?.() ?? []) yield cost as number;
    const [gte, lt] = [from, to].map((number) => lentChunkKey(this.id, number).slice());
    const iterator = cells.iterator({ gte, lt });
    const numbers: number[] = [];
    try {
      while (numbers.length < FOUND_CHUNKS_MAX.value) {
        const state = iterator.nextWithin(FOUND_CHUNKS_MAX.value);
        if (state === 'end') break;
        if (state === 'more') yield FOUND_CHUNKS_MAX.value;
        else numbers.push(recordNumberOf(byteTextOf(iterator.key(), gte.length - numberBytes(from))));
      }
    } finally {
      iterator.close();
    }
    return numbers;
  }

  #noteRewritten(record: Held, bytes: number): void {
    this.#noteChanged(record);
    this.#rewrittenBytes += bytes;
    if (this.#rewrittenBytes <= REWRITTEN_BYTES_MAX) return;
    throw new Refused(
      `the command would rewrite more than ${REWRITTEN_BYTES_MAX} bytes of the collection (max rewritten bytes): do it in parts`,
    );
  }

  freeValue(number: number, length: number): void {
    let record = this.#changedRecord(number);
    if (record === null) {
      record = new Held(null);
      record.number = number;
      record.storedLength = length;
    }
    this.free(record);
  }

  free(record: Held): void {
    this.bytes -= record.storedLength;
    if (record.isChanged) this.#rewrittenBytes -= record.storedLength;
    else this.#noteChanged(record);
    record.content = null;
  }

  /** Writes changed records until a cost is due. Call it until it returns true. */
  writeSome(): boolean {
    const isFirstCall = !this.#isSaved;
    this.#isSaved = true;
    if (this.#changes === 0) return true;
    const { cells } = this.#keys;
    if (isFirstCall) {
      this.id ||= newCollectionId(cells);
      if (this.#storedLast < RANGE_RECORDS.value && this.last >= RANGE_RECORDS.value)
        markLarge(cells, this.id);
    }
    while (this.#first !== null) {
      const { number, content, storedLength, handle, next } = this.#first;
      this.#first = next;
      if (content === null && number > this.#storedLast) continue;
      const length = content?.length ?? VISIT_BYTES;
      if (content === null) cells.delete(this.#keyOf(number));
      else {
        if (ArrayBuffer.isView(content)) cells.put(this.#keyOf(number), content);
        else this.#writeNode(number, handle, content);
        this.bytes += length - storedLength;
      }
      this.#writtenBytes += length;
      this.cost += 2 * recordCost(NUMBER_KEY_BYTES, length);
      if (this.isCostDue) return false;
    }
    this.#keys.touchedBytes += Math.max(0, this.#writtenBytes - UNCOUNTED_WRITE_BYTES);
    return true;
  }

  #writeNode(number: number, handle: Handle | null, node: TreeNode | Chunk): void {
    this.checksum = mixChecksum(mixChecksum(this.checksum, number), node.length);
    if (isSampled(this.#keys.revision, this.checksum, node.length)) this.checksum ^= crc32(node.lendBytes());
    if (handle === null || this.#byHandle === undefined) this.#keys.cells.put(this.#keyOf(number), node);
    else this.#byHandle.putAt(handle, node);
  }

  get isCostDue(): boolean {
    return this.cost > UNREPORTED_COST.value;
  }

  /** The cost of the work since the last call. */
  takeCost(): number {
    const { cost } = this;
    this.cost = 0;
    return cost;
  }

  #noteChanged(record: Held): void {
    record.isChanged = true;
    if (this.#last === null) this.#first = record;
    else this.#last.next = record;
    this.#last = record;
    this.#loaded?.delete(record.number);
    this.#changed?.set(record.number, record);
    if (++this.#changes !== LISTED_CHANGES_MAX.value) return;
    this.#changed = new Map();
    for (let listed = this.#first; listed !== null; listed = listed.next)
      this.#changed.set(listed.number, listed);
  }

  #changedRecord(number: number): Held | null {
    if (this.#changed !== null) return this.#changed.get(number) ?? null;
    let record = this.#first;
    while (record !== null && record.number !== number) record = record.next;
    return record;
  }

  #find(number: number): AnyValue {
    const stored = this.#keys.cells.peek(this.#keyOf(number));
    if (stored === null)
      throw new CorruptionError(`collection ${this.id}`, 0, `its record ${number} is missing`);
    this.cost += 2 * recordCost(NUMBER_KEY_BYTES, stored.length);
    return stored;
  }

  #keyOf(number: number): Uint8Array {
    return number < 0 ? lentChunkKey(this.id, -1 - number) : lentRecordKey(this.id, number);
  }
}

settleLayout(() => new TreeRecords({ cells: {} } as LiveKeys, 0, 0, 0));

/** @param name A record's key after the collection's id: a length byte, and then the number's bytes, big-endian. */
export function recordNumberOf(name: ByteText): number {
  let number = 0;
  for (let at = 1; at < name.length; at++) number = 256 * number + name.charCodeAt(at);
  return number;
}

function isNode(record: AnyValue | null): record is TreeNode {
  return record instanceof Leaf || record instanceof InnerNode;
}
