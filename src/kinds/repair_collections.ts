/**
 * Checks hashes, lists, sets, sorted sets and streams after a repair has lost records or brought older ones back. A tree with a
 * missing or outdated node would fail every command that reaches it, so such a key is deleted. `vector_set/repair.ts` then erases
 * the records that no key owns.
 */

import { CorruptionError } from '../base/errors.ts';
import { concatBytes } from '../codec/bytes.ts';
import { VarintReader } from '../codec/varint.ts';
import { decodeOwner, emptyCatalogue, encodeOwner, ownerKey, recordsIn } from '../kv/records/collections.ts';
import { userKeyOf, userRange } from '../kv/records/key_space.ts';
import type { KeyValueStore } from '../kv/records/key_value_store.ts';
import { kindOfValue } from '../kv/records/kind.ts';
import { LiveKeys } from '../kv/records/live_keys.ts';
import { decodeStored, isTagged, type StoredValue } from '../kv/records/stored_value.ts';
import { chunkRange } from './collection/chunk.ts';
import { memberOf } from './collection/hashed_members.ts';
import { Leaf } from './collection/leaf.ts';
import { isCollectionTag, LAYOUTS, StoredCollection } from './collection/stored_collection.ts';
import type { Tree } from './collection/tree.ts';
import type { TreeNode } from './collection/tree_node.ts';
import { TreeRecords } from './collection/tree_records.ts';
import { FieldExpiries } from './hash/field_expiries.ts';
import { isSoundStream } from './stream/soundness.ts';
import { Stream } from './stream/stream.ts';

export interface CheckedCollections {
  /** The ids of the sound collections that have records. */
  readonly ids: ReadonlySet<number>;
  readonly deleted: readonly { readonly key: Uint8Array; readonly tag: number }[];
}

/** Call it while applying one log entry. It rewrites the owner records of these kinds. */
export function repairCollections(store: KeyValueStore): CheckedCollections {
  const state = {
    nowMs: 0,
    wallOffsetMs: 0,
    drops: new Map(),
    nextDueMs: 0,
    catalogue: emptyCatalogue(),
    shard: null,
  };
  const keys = new LiveKeys(store, state);
  // A repair has no limit on what it reads, and one collection may pass a command's.
  keys.touchedBytes = Number.NEGATIVE_INFINITY;
  const ids = new Set<number>();
  const deleted: { key: Uint8Array; tag: number }[] = [];
  for (const [record, value] of recordsIn(store, {
    gte: ownerKey(userRange.gte),
    lt: ownerKey(userRange.lt),
  })) {
    const [{ tag }, key] = [decodeOwner(value), record.subarray(2)];
    if (!isCollectionTag(tag)) continue;
    store.delete(record);
    if (!store.has(key)) deleted.push({ key, tag });
  }
  for (const [key, value] of recordsIn(store, userRange)) {
    const found = isTagged(value) ? decodeStored(value) : null;
    if (found === null || !isCollectionTag(found.tag) || found.collection === 0) continue;
    // Two keys have one id if the source of a RENAME has come back.
    if (!ids.has(found.collection) && isSound(store, keys, key, found)) {
      ids.add(found.collection);
      store.put(ownerKey(key), encodeOwner(found));
    } else {
      store.delete(key);
      deleted.push({ key, tag: found.tag });
    }
  }
  return { ids, deleted };
}

function isSound(store: KeyValueStore, keys: LiveKeys, storeKey: Uint8Array, found: StoredValue): boolean {
  const [layout] = Object.values(LAYOUTS).filter(({ tag }) => tag === found.tag);
  const head = new VarintReader(found.bytes, found.start, found.end);
  const records = new TreeRecords(keys, found.collection, head.read(), head.read());
  try {
    const { trees } = StoredCollection.open(keys, userKeyOf(storeKey), layout);
    let bytes = trees.reduce((sum, { root, size }) => sum + bytesBelow(root, size, records), 0);
    if ('hasArray' in layout)
      for (const [, chunk] of recordsIn(store, chunkRange(found.collection))) bytes += chunk.length;
    if (bytes !== records.bytes) return false;
    if (layout !== LAYOUTS.list && !trees.every(isOrdered)) return false;
    if (layout === LAYOUTS.stream) return isSoundStream(Stream.open(keys, userKeyOf(storeKey)));
    if (kindOfValue(found).isSound?.(keys, userKeyOf(storeKey)) === false) return false;
    if (layout === LAYOUTS.timedHash) return new FieldExpiries(trees).isSound();
    return layout !== LAYOUTS.zset || scoresAgree(trees);
  } catch (error) {
    if (error instanceof CorruptionError) return false;
    throw error;
  }
}

/** The length of all records below a node. NaN if they do not fit what the node says of them. @throws CorruptionError */
function bytesBelow(node: TreeNode, members: number, records: TreeRecords): number {
  if (node.members !== members) return Number.NaN;
  let bytes = 0;
  for (let at = 0; at < node.count; at++) {
    if (node instanceof Leaf && !node.isReference(at)) continue;
    const [target, targetSize] = [node.target(at), node.targetSize(at)];
    if (target > records.last) return Number.NaN;
    if (node instanceof Leaf) bytes += records.value(target).length;
    else {
      const child = records.child(node, at).content;
      bytes += child.length + bytesBelow(child, targetSize, records);
    }
  }
  return bytes;
}

/** Whether a search finds each member where it lies. */
function isOrdered(tree: Tree): boolean {
  for (const at = tree.cursor(); at.next();) if (tree.rankOf(at.key()) !== at.rank) return false;
  return true;
}

function scoresAgree([byMember, byScore]: readonly Tree[]): boolean {
  for (const at = byMember.cursor(); at.next();)
    if (!byScore.has(concatBytes([at.value(), memberOf(at.key())]))) return false;
  return byMember.size === byScore.size;
}
