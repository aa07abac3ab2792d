/**
 * The records of one collection: tree nodes and long values, each under a number that is never used again. Changes stay in memory
 * until `write`, so a command that fails halfway has changed nothing.
 */

import { CorruptionError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import { tooManyBytesRead } from '../../kv/answers.ts';
import {
  blankMemberKey,
  markLarge,
  newCollectionId,
  numberBytes,
  RANGE_RECORDS,
  writeNumber,
} from '../../kv/collections.ts';
import { type LiveKeys, Refused } from '../../kv/live_keys.ts';
import { MET_BYTES_MAX } from '../../kv/request.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { TreeNode } from './tree_node.ts';

const CACHED_NODES = size('tree-cached-nodes', 256, 1);
const NUMBER_KEY_BYTES = 8;
/** A log entry holds all that it rewrites in memory. Removing scattered members rewrites a leaf for each. */
const REWRITTEN_BYTES_MAX = 128 * 1024 * 1024;
/** What a command writes beyond one path through its trees counts towards the limit of its transaction. */
const UNCOUNTED_WRITE_BYTES = 16 * 1024;
/** Visiting a member counts as reading this many bytes, which bounds a command or transaction to about 20 million visits. */
const VISIT_BYTES = 12;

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
  readonly #keys: LiveKeys;
  readonly #storedLast: number;
  /** Null until needed, since most collections have no records. A record that was freed maps to null. */
  #changed: Map<number, TreeNode | Uint8Array | null> | null = null;
  #cached: Map<number, TreeNode> | null = null;
  /** The stored length of the nodes in `#changed`. */
  #rewrittenBytes = 0;

  constructor(keys: LiveKeys, id: number, last: number, bytes: number) {
    this.#keys = keys;
    this.id = id;
    this.last = last;
    this.#storedLast = last;
    this.bytes = bytes;
  }

  /** @throws CorruptionError, DiskError */
  node(number: number): TreeNode {
    const known = this.#changed?.get(number) ?? this.#cached?.get(number);
    if (known instanceof TreeNode) return known;
    const bytes = this.#read(number);
    const node = TreeNode.load(bytes, 0, bytes.length);
    node.number = number;
    node.storedLength = bytes.length;
    this.#cached ??= new Map();
    if (this.#cached.size >= CACHED_NODES.value) this.#cached.clear();
    this.#cached.set(number, node);
    return node;
  }

  /** A copy of a long value. @throws CorruptionError, DiskError */
  value(number: number): Uint8Array {
    const added = this.#changed?.get(number);
    const bytes = added instanceof Uint8Array ? added : this.#read(number);
    this.touch(bytes.length);
    return new Uint8Array(bytes);
  }

  /** Counts a visit of one member, or the bytes of a long value. @throws Refused if the command has read too much. */
  touch(bytes = VISIT_BYTES): void {
    this.#keys.touchedBytes += bytes;
    if (this.#keys.touchedBytes > MET_BYTES_MAX) throw new Refused(tooManyBytesRead());
  }

  /** Returns the number of the new record. A value is not copied. */
  add(record: TreeNode | Uint8Array): number {
    const number = ++this.last;
    if (record instanceof TreeNode) {
      record.number = number;
      record.storedLength = 0;
    }
    this.#change(number, record);
    return number;
  }

  /** Call it for each node that is changed. Roots are saved with the key. @throws Refused if they are too many. */
  noteChanged(node: TreeNode): void {
    if (node.number === 0 || this.#changed?.has(node.number) === true) return;
    this.#change(node.number, node);
    this.#rewrittenBytes += node.storedLength;
    if (this.#rewrittenBytes <= REWRITTEN_BYTES_MAX) return;
    throw new Refused(
      `the command would rewrite more than ${REWRITTEN_BYTES_MAX} bytes of the collection (max rewritten bytes): do it in parts`,
    );
  }

  free(number: number, length: number): void {
    this.#cached?.delete(number);
    if (number > this.#storedLast) this.#changed?.delete(number);
    else {
      this.bytes -= length;
      if (this.#changed?.has(number) === true) this.#rewrittenBytes -= length;
      this.#change(number, null);
    }
  }

  /** Call it at most once. */
  *write(): Work<void> {
    if (this.#changed === null) return;
    const { cells } = this.#keys;
    this.id ||= newCollectionId(cells);
    if (this.#storedLast < RANGE_RECORDS.value && this.last >= RANGE_RECORDS.value) markLarge(cells, this.id);
    let written = 0;
    for (const [number, record] of this.#changed) {
      written += record?.length ?? VISIT_BYTES;
      if (record === null) cells.delete(this.#keyOf(number));
      else {
        const isNode = record instanceof TreeNode;
        cells.put(this.#keyOf(number), isNode ? record.encoded : record);
        this.bytes += record.length - (isNode ? record.storedLength : 0);
      }
      yield 2 * recordCost(NUMBER_KEY_BYTES, record?.length ?? 0);
    }
    this.#keys.touchedBytes += Math.max(0, written - UNCOUNTED_WRITE_BYTES);
  }

  #change(number: number, record: TreeNode | Uint8Array | null): void {
    this.#changed ??= new Map();
    this.#changed.set(number, record);
  }

  #read(number: number): Uint8Array {
    const bytes = this.#keys.cells.get(this.#keyOf(number));
    if (bytes === null)
      throw new CorruptionError(`collection ${this.id}`, 0, `its record ${number} is missing`);
    this.cost += 2 * recordCost(NUMBER_KEY_BYTES, bytes.length);
    return bytes;
  }

  #keyOf(number: number): Uint8Array {
    const key = blankMemberKey(this.id, numberBytes(number));
    writeNumber(key, key.length - numberBytes(number), number);
    return key;
  }
}
