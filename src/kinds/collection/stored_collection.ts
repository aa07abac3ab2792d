/**
 * A hash, list, set, sorted set or stream, opened for one command. It has a fixed number of trees (`tree.ts`) and a few bytes that
 * its kind defines (`collection_head.ts`). Nothing is written before `save`, so a collection that is never saved also serves as scratch space.
 */

import { mixBytes } from '../../codec/checksum.ts';
import { VarintReader } from '../../codec/varint.ts';
import { CHUNKED_TAG } from '../../kv/records/chunked_strings.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { TIMED_TAG } from '../../kv/records/member_times.ts';
import { NEVER, type StoredValue } from '../../kv/records/stored_value.ts';
import { type OfKey, TRANSACTION_VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import { UNREPORTED_COST } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { DONE } from '../../kv/work.ts';
import type { Handle } from '../../lsm/decoded_record.ts';
import { ChunkArray } from './chunk_array.ts';
import { CollectionHead, NO_EXTRA, readHead } from './collection_head.ts';
import { Tree } from './tree.ts';
import { EMPTY_ROOT, type TreeNode } from './tree_node.ts';
import { TreeRecords } from './tree_records.ts';

/** The most that one command builds or copies. It must fit into memory, and other writes wait for it. */
export const BUILT_BYTES_MAX = TRANSACTION_VALUE_BYTES_MAX;

export interface Layout {
  readonly tag: number;
  readonly trees: number;
  /** Whether the key remains when the first tree is empty, as a stream's does. */
  readonly mayBeEmpty: boolean;
  /** Whether it has an array of bytes (`chunk_array.ts`) besides its trees. */
  readonly hasArray?: true;
}

/** The layout of each kind. All of it is part of the stored format. */
export const LAYOUTS = {
  hash: { tag: 2, trees: 1, mayBeEmpty: false },
  list: { tag: 3, trees: 1, mayBeEmpty: false },
  set: { tag: 4, trees: 1, mayBeEmpty: false },
  zset: { tag: 5, trees: 2, mayBeEmpty: false },
  stream: { tag: 6, trees: 2, mayBeEmpty: true },
  timedHash: { tag: TIMED_TAG, trees: 3, mayBeEmpty: false },
  bitmap: { tag: CHUNKED_TAG, trees: 1, mayBeEmpty: true },
  trietype0: { tag: 10, trees: 3, mayBeEmpty: false },
  'MBbloom--': { tag: 11, trees: 0, mayBeEmpty: true, hasArray: true },
  MBbloomCF: { tag: 12, trees: 0, mayBeEmpty: true, hasArray: true },
  'CMSk-TYPE': { tag: 13, trees: 0, mayBeEmpty: true, hasArray: true },
  'TopK-TYPE': { tag: 14, trees: 2, mayBeEmpty: true, hasArray: true },
  'TDIS-TYPE': { tag: 15, trees: 2, mayBeEmpty: true },
  'TSDB-TYPE': { tag: 16, trees: 2, mayBeEmpty: true },
} as const satisfies Record<string, Layout>;

export class StoredCollection {
  trees: readonly Tree[];
  #extra: Uint8Array;
  readonly #handle: Handle | null;
  readonly #keys: LiveKeys;
  readonly #key: OfKey;
  #layout: Layout;
  readonly #records: TreeRecords;
  readonly #expiresAtMs: number;

  /** @param found The key's current value, which has the layout's tag. */
  constructor(
    keys: LiveKeys,
    key: OfKey,
    layout: Layout,
    found: StoredValue | null,
    expiresAtMs = found?.expiresAtMs ?? NEVER,
  ) {
    this.#keys = keys;
    this.#key = key;
    this.#layout = layout;
    this.#expiresAtMs = expiresAtMs;
    const head = found && readHead(found, layout.trees);
    if (head !== null && head !== found?.decoded) keys.keep(key.bucket, key.key, head);
    const records = new TreeRecords(keys, head?.collection ?? 0, head?.last ?? 0, head?.bytes ?? 0);
    const trees = new Array<Tree>(layout.trees);
    for (let at = 0; at < trees.length; at++) trees[at] = new Tree(records, head?.roots[at] ?? EMPTY_ROOT);
    this.#records = records;
    this.#handle = head?.handle ?? null;
    this.trees = trees;
    this.#extra = head?.extra ?? NO_EXTRA;
  }

  /** Null if the key is missing. Open a key only once in a command that changes it. @throws WrongType */
  static find(keys: LiveKeys, key: OfKey, layout: Layout): StoredCollection | null {
    const found = keys.findValue(key.bucket, key.key, layout.tag);
    return found && new StoredCollection(keys, key, layout, found);
  }

  /** Like `find`, but a missing key is an empty collection. */
  static open(keys: LiveKeys, key: OfKey, layout: Layout): StoredCollection {
    return new StoredCollection(keys, key, layout, keys.findValue(key.bucket, key.key, layout.tag));
  }

  /** An empty collection without expiry. Saving it replaces whatever the key holds. */
  static create(keys: LiveKeys, key: OfKey, layout: Layout): StoredCollection {
    return new StoredCollection(keys, key, layout, null);
  }

  /** The bytes that the kind defines. Heads share them, so they never change, and are no view of other memory. */
  get extra(): Uint8Array {
    return this.#extra;
  }

  set extra(bytes: Uint8Array) {
    this.#extra = bytes;
    this.#records.checksum = mixBytes(this.#records.checksum, bytes);
  }

  /** The first tree. */
  get members(): Tree {
    return this.trees[0];
  }

  /** For a layout that has one. A command changes it through one such object only. */
  openArray(): ChunkArray {
    return new ChunkArray(this.#records);
  }

  /** Adds empty trees, or drops empty ones. Returns the trees. */
  changeLayout(layout: Layout): readonly Tree[] {
    this.#layout = layout;
    this.trees = Array.from(
      { length: layout.trees },
      (_none, at) => this.trees[at] ?? new Tree(this.#records, EMPTY_ROOT),
    );
    return this.trees;
  }

  /** For commands that build a collection from others. @throws Refused once they have added too much. */
  checkBuiltBytes(bytesMax = BUILT_BYTES_MAX): void {
    if (this.#records.addedBytes > bytesMax * this.#layout.trees) throw resultTooLarge(bytesMax);
  }

  /** Deletes the key instead of saving it. This takes constant time. */
  remove(): void {
    this.#keys.delete(this.#key.bucket, this.#key.key);
  }

  /** Writes the changes, or deletes the key of an empty collection. Call it once, after all checks, and only if something changed. */
  save(revision = this.#keys.revision): Work<void> {
    if (!this.#layout.mayBeEmpty && this.members.size === 0) this.remove();
    else if (this.#keys.unreportedCost < UNREPORTED_COST.value && this.#records.writeSome())
      this.#writeHead(revision);
    else return this.#saveInSlices(revision);
    return DONE;
  }

  *#saveInSlices(revision: number): Work<void> {
    do yield this.#keys.takeCost() + this.#records.takeCost();
    while (!this.#records.writeSome());
    this.#writeHead(revision);
  }

  #writeHead(revision: number): void {
    const records = this.#records;
    const roots = this.trees.map(rootOf);
    const head = new CollectionHead(
      { tag: this.#layout.tag, collection: records.id, revision, expiresAtMs: this.#expiresAtMs },
      records.last,
      records.bytes,
      roots,
      this.#extra,
    );
    head.handle = this.#handle;
    this.#keys.cells.noteChange?.(records.checksum);
    this.#keys.putDecoded(this.#key.bucket, this.#key.key, head);
    this.#keys.unreportedCost += records.takeCost();
  }
}

export function resultTooLarge(bytesMax = BUILT_BYTES_MAX): Refused {
  return new Refused(`the result has more than ${bytesMax} bytes (max built collection bytes)`);
}

function rootOf({ root }: Tree): TreeNode {
  return root;
}

/** The bytes of a collection's head and records. */
export function storedBytes(found: StoredValue): number {
  const reader = new VarintReader(found.bytes, found.start, found.end);
  reader.read();
  return found.length + reader.read();
}

export function isCollectionTag(tag: number): boolean {
  return Object.values(LAYOUTS).some((layout) => layout.tag === tag);
}
