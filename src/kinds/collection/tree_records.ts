/**
 * The records of one collection: tree nodes and long values, each under a number that is never used again. Changes stay in memory
 * until `write`, so a command that fails halfway has changed nothing.
 */

import { assert } from '../../base/assert.ts';
import { CorruptionError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import {
  blankMemberKey,
  markLarge,
  newCollectionId,
  numberBytes,
  RANGE_RECORDS,
  writeNumber,
} from '../../kv/records/collections.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { tooManyBytesRead } from '../../kv/requests/answers.ts';
import { MET_BYTES_MAX } from '../../kv/requests/request.ts';
import { recordCost, UNREPORTED_COST } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { type AnyValue, wholeOf } from '../../lsm/large_value.ts';
import { TreeNode } from './tree_node.ts';

const CACHED_NODES = size('tree-cached-nodes', 256, 1);
/** A command that changes more records writes them encoded, past the store's cache. Digests depend on it: never change it. */
const DECODED_RECORDS_MAX = size('tree-decoded-records', 64, 3);
const NUMBER_KEY_BYTES = 8;
/** A log entry holds all that it rewrites in memory. Removing scattered members rewrites a leaf for each. */
const REWRITTEN_BYTES_MAX = 128 * 1024 * 1024;
/** What a command writes beyond one path through its trees counts towards the limit of its transaction. */
const UNCOUNTED_WRITE_BYTES = 16 * 1024;
/** Visiting a member counts as reading this many bytes, which bounds a command or transaction to about 20 million visits. */
const VISIT_BYTES = 12;

/** A record as one command sees it. */
export class Held<Content = TreeNode | Uint8Array | null> {
  /** 0 for a root, which is stored in the key's record. */
  number = 0;
  /** Null once the record is freed. */
  content: Content;
  /** The length of the stored record; 0 if there is none yet. */
  storedLength = 0;
  /** This command has made the content, so nothing else refers to it before it is saved. */
  isChanged = false;
  key: Uint8Array | null = null;

  constructor(content: Content) {
    this.content = content;
  }
}

export type HeldNode = Held<TreeNode>;

export class TreeRecords {
  /** The collection's id; 0 until it has its first record. */
  id: number;
  /** The highest record number so far. */
  last: number;
  /** The total length of the stored records. */
  bytes: number;
  /** The estimated cost of the work since it was last reset, as `Work` yields it. */
  cost = 0;
  /** The bytes of the members that this command has added or replaced, with an overhead for each. */
  addedBytes = 0;
  /** The store or a draft holds the changed nodes now. */
  isSaved = false;
  readonly #keys: LiveKeys;
  readonly #storedLast: number;
  /** All changed records, and recently read nodes. Null until needed, since most collections have no records. */
  #held: Map<number, Held> | null = null;
  /** The nodes that were read since the unchanged ones were last dropped. */
  #read: Held[] = [];
  /** In the order of their first changes. Digests depend on that order. */
  readonly #changed: Held[] = [];
  /** The stored length of the changed nodes. */
  #rewrittenBytes = 0;

  constructor(keys: LiveKeys, id: number, last: number, bytes: number) {
    this.#keys = keys;
    this.id = id;
    this.last = last;
    this.#storedLast = last;
    this.bytes = bytes;
  }

  /** @throws CorruptionError, DiskError */
  node(number: number): HeldNode {
    const known = this.#held?.get(number);
    if (known?.content instanceof TreeNode) return known as HeldNode;
    const key = this.#keyOf(number);
    const stored = this.#find(key, number);
    const node = new Held(
      stored instanceof TreeNode ? stored : TreeNode.load(wholeOf(stored), 0, stored.length),
    );
    node.number = number;
    node.storedLength = stored.length;
    // Many commands pass an inner node without changing it. A leaf is cached only if it is written.
    if (node.content !== stored && node.content.height > 0) this.#keys.cells.keep?.(key, node.content);
    node.key = key;
    if (this.#read.length >= CACHED_NODES.value) this.#dropUnchanged();
    this.#read.push(node);
    this.#hold(node);
    return node;
  }

  /** A copy of a long value. @throws CorruptionError, DiskError */
  value(number: number): Uint8Array {
    const added = this.#held?.get(number)?.content;
    const bytes = added instanceof Uint8Array ? added : wholeOf(this.#find(this.#keyOf(number), number));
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
  edit(node: HeldNode): TreeNode {
    if (this.isSaved) assert(false, 'a saved collection is not changed');
    if (node.isChanged) return node.content;
    node.content = node.content.copy();
    node.isChanged = true;
    if (node.number === 0) return node.content;
    this.#noteChanged(node);
    this.#rewrittenBytes += node.storedLength;
    if (this.#rewrittenBytes <= REWRITTEN_BYTES_MAX) return node.content;
    throw new Refused(
      `the command would rewrite more than ${REWRITTEN_BYTES_MAX} bytes of the collection (max rewritten bytes): do it in parts`,
    );
  }

  freeValue(number: number, length: number): void {
    let record = this.#held?.get(number);
    if (record === undefined) {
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
    this.#held?.delete(record.number);
  }

  get hasChanges(): boolean {
    return this.#changed.length > 0;
  }

  /** Call it at most once, and only if there are changes. */
  *write(): Work<void> {
    const { cells } = this.#keys;
    this.id ||= newCollectionId(cells);
    if (this.#storedLast < RANGE_RECORDS.value && this.last >= RANGE_RECORDS.value) markLarge(cells, this.id);
    const isBulk = this.#changed.length > DECODED_RECORDS_MAX.value;
    let written = 0;
    for (let at = 0; at < this.#changed.length; at++) {
      const { number, content, storedLength, key } = this.#changed[at];
      if (content === null && number > this.#storedLast) continue;
      written += content?.length ?? VISIT_BYTES;
      if (content === null) cells.delete(key ?? this.#keyOf(number));
      else {
        cells.put(
          key ?? this.#keyOf(number),
          isBulk && content instanceof TreeNode ? content.lendBytes() : content,
        );
        this.bytes += content.length - storedLength;
      }
      this.cost += 2 * recordCost(NUMBER_KEY_BYTES, content?.length ?? 0);
      if (this.isCostDue) yield this.takeCost();
    }
    this.#keys.touchedBytes += Math.max(0, written - UNCOUNTED_WRITE_BYTES);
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
    this.#changed.push(record);
    this.#hold(record);
  }

  #hold(record: Held): void {
    this.#held ??= new Map();
    this.#held.set(record.number, record);
  }

  #dropUnchanged(): void {
    for (const { number } of this.#read)
      if (this.#held?.get(number)?.isChanged === false) this.#held?.delete(number);
    this.#read = [];
  }

  #find(key: Uint8Array, number: number): AnyValue {
    const stored = this.#keys.cells.peek(key);
    if (stored === null)
      throw new CorruptionError(`collection ${this.id}`, 0, `its record ${number} is missing`);
    this.cost += 2 * recordCost(NUMBER_KEY_BYTES, stored.length);
    return stored;
  }

  #keyOf(number: number): Uint8Array {
    const key = blankMemberKey(this.id, numberBytes(number));
    writeNumber(key, key.length - numberBytes(number), number);
    return key;
  }
}
