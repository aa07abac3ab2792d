/**
 * A hash, list, set, sorted set or stream, opened for one command. It has a fixed number of trees (`tree.ts`) and a few bytes that
 * its kind defines (`collection_head.ts`). Nothing is written before `save`, so a collection that is never saved also serves as scratch space.
 */

import { VarintReader } from '../../codec/varint.ts';
import { CHUNKED_TAG } from '../../kv/records/chunked_strings.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { TIMED_TAG } from '../../kv/records/member_times.ts';
import { NEVER, type StoredValue } from '../../kv/records/stored_value.ts';
import { type OfKey, TRANSACTION_VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Work } from '../../kv/work.ts';
import { CollectionHead, emptyHead, type Root, readHead } from './collection_head.ts';
import { Tree } from './tree.ts';
import { TreeRecords } from './tree_records.ts';

/** The most that one command builds or copies. It must fit into memory, and other writes wait for it. */
export const BUILT_BYTES_MAX = TRANSACTION_VALUE_BYTES_MAX;

export interface Layout {
  readonly tag: number;
  readonly trees: number;
  /** Whether the key remains when the first tree is empty, as a stream's does. */
  readonly mayBeEmpty: boolean;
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
} as const satisfies Record<string, Layout>;

export class StoredCollection {
  trees: readonly Tree[];
  /** Replace it, but do not change its bytes. */
  extra: Uint8Array;
  readonly #storedExtra: Uint8Array;
  readonly #keys: LiveKeys;
  readonly #key: OfKey;
  #layout: Layout;
  readonly #records: TreeRecords;
  readonly #expiresAtMs: number;

  /** @param found The key's value, which has the layout's tag. */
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
    const { last, bytes, roots, extra } =
      found === null ? emptyHead(layout.trees) : readHead(found, layout.trees);
    const records = new TreeRecords(keys, found?.collection ?? 0, last, bytes);
    this.#records = records;
    this.trees = roots.map(({ node, size }) => new Tree(records, node, size));
    this.extra = extra;
    this.#storedExtra = extra;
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

  /** The first tree. */
  get members(): Tree {
    return this.trees[0];
  }

  /** Adds empty trees, or drops empty ones. Returns the trees. */
  changeLayout(layout: Layout): readonly Tree[] {
    const added = emptyHead(layout.trees - this.trees.length).roots;
    this.#layout = layout;
    this.trees = [
      ...this.trees.slice(0, layout.trees),
      ...added.map(({ node }) => new Tree(this.#records, node, 0)),
    ];
    return this.trees;
  }

  /** For commands that build a collection from others. @throws Refused once they have added too much. */
  checkBuiltBytes(): void {
    if (this.#records.addedBytes <= BUILT_BYTES_MAX * this.#layout.trees) return;
    throw new Refused(`the result has more than ${BUILT_BYTES_MAX} bytes (max built collection bytes)`);
  }

  /** Deletes the key instead of saving it. This takes constant time. */
  remove(): void {
    this.#keys.delete(this.#key.bucket, this.#key.key);
  }

  /** Writes the changes, or deletes the key of an empty collection. Call it once, after all checks, and only if something changed. */
  *save(revision = this.#keys.revision): Work<void> {
    const records = this.#records;
    if (this.members.size === 0 && !this.#layout.mayBeEmpty) {
      this.remove();
      return;
    }
    records.isSaved = true;
    if (records.hasChanges) yield* records.write();
    this.#writeHead(revision);
    yield records.takeCost();
  }

  #writeHead(revision: number): void {
    const records = this.#records;
    const roots = this.trees.map(({ root, size }): Root => ({ node: root, size }));
    const extra = this.extra === this.#storedExtra ? this.extra : new Uint8Array(this.extra);
    const head = new CollectionHead(
      { tag: this.#layout.tag, collection: records.id, revision, expiresAtMs: this.#expiresAtMs },
      { last: records.last, bytes: records.bytes, roots, extra },
    );
    this.#keys.putDecoded(this.#key.bucket, this.#key.key, head);
  }
}

/** The bytes of a collection's head and records. */
export function storedBytes(found: StoredValue): number {
  const reader = new VarintReader(found.bytes, found.start, found.end);
  reader.read();
  return found.length + reader.read();
}

export function isCollectionTag(tag: number): boolean {
  return tag >= LAYOUTS.hash.tag && tag <= LAYOUTS.bitmap.tag;
}
