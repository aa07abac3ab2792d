/** Checks that a store holds the records of its collections and no others (`src/kv/records/collections.ts`). */

import { CorruptionError } from '../../../../src/base/errors.ts';
import { sometimes } from '../../../../src/base/rare.ts';
import { fromUtf8 } from '../../../../src/codec/bytes.ts';
import { VarintReader } from '../../../../src/codec/varint.ts';
import { chunkRange } from '../../../../src/kinds/collection/chunk.ts';
import { Leaf } from '../../../../src/kinds/collection/leaf.ts';
import { isCollectionTag, LAYOUTS } from '../../../../src/kinds/collection/stored_collection.ts';
import { loadNode, type TreeNode } from '../../../../src/kinds/collection/tree_node.ts';
import {
  blankMemberKey,
  catalogueKey,
  decodeOwner,
  keyAfter,
  keysIn,
  leadingVarint,
  loadCatalogue,
  numberBytes,
  ownerKey,
  writeNumber,
} from '../../../../src/kv/records/collections.ts';
import { keyInStoreKey, Owner, rangeOf, reachKey, userRange } from '../../../../src/kv/records/key_space.ts';
import { decodeStored, type StoredValue } from '../../../../src/kv/records/stored_value.ts';
import type { Store } from '../../../../src/lsm/store.ts';
import type { WorldState } from '../state.ts';
import { vectorCollectionsOf } from './vector_checks.ts';

/** Call it when the nodes are at rest. */
export function checkRecords(world: WorldState): void {
  for (const { id, node, disk } of world.inService()) {
    // A read could set off an armed disk fault.
    disk.setLookedAt(true);
    for (const [group, { store }] of node?.groups ?? []) {
      try {
        const problem = problemOfRecords(store);
        if (problem !== null) world.fail('leftover', `group ${group} of node ${id}: ${problem}`);
      } catch (error) {
        if (!(error instanceof CorruptionError && world.atlas.isInjured(id))) throw error;
      }
    }
    disk.setLookedAt(false);
  }
}

export function problemOfRecords(store: Store): string | null {
  const unused = new Set(keysIn(store, rangeOf(Owner.Members)).map(String));
  let [owners, hasSeries] = [0, false];
  const { indexes, searches = [] } = loadCatalogue(store);
  let vectorSets = indexes.length + searches.flatMap(({ graphs }) => graphs.filter((id) => id !== 0)).length;
  const claimAll = (id: number): string[] => {
    const prefix = `${blankMemberKey(id, 0)},`;
    return [...unused].filter((name) => `${name},`.startsWith(prefix) && unused.delete(name));
  };
  for (const { id } of searches) claimAll(id);
  for (const key of keysIn(store, userRange)) {
    const found = decodeStored(new Uint8Array(store.get(key) ?? []));
    const name = fromUtf8(keyInStoreKey(key));
    const owned = decodeOwner(store.get(ownerKey(key))).collection;
    if (owned !== found.collection) return `${name} holds collection ${found.collection}, and owns ${owned}`;
    // A series has an owner record even without a collection, so that the index of labels hears of its end.
    const isSeries = found.tag === LAYOUTS['TSDB-TYPE'].tag;
    hasSeries ||= isSeries;
    owners += Number(owned > 0 || isSeries);
    if (owned > 0 && !isCollectionTag(found.tag)) vectorSets++;
    const problem = isCollectionTag(found.tag) ? claimRecords(store, found, unused) : null;
    if (problem !== null) return `${name} ${problem}`;
  }
  for (const { id, size, removals } of vectorCollectionsOf(store)) {
    const own = claimAll(id);
    // A live element has a name record and an addition record. A removed one has an addition record and a removal record.
    if (own.length !== 2 * (size + removals))
      return `vector collection ${id} has ${own.length} records for ${size} elements and ${removals} removals`;
    vectorSets--;
  }
  if (vectorSets !== 0) return `${-vectorSets} vector collections belong to no key or index`;
  if (unused.size > 0) return `${unused.size} member records belong to no key, such as [${[...unused][0]}]`;
  if (!hasSeries && keysIn(store, rangeOf(Owner.Labels)).length > 0) return 'labels are listed for no series';
  const linked = keysIn(store, rangeOf(Owner.Reach)).slice(1).length;
  if (linked !== leadingVarint(store.get(reachKey)) || (linked > 0 && !hasSeries))
    return `${linked} series are marked as linked, which is not their count`;
  const ownerRecords = keysIn(store, { gte: keyAfter(catalogueKey), lt: rangeOf(Owner.Catalogue).lt }).length;
  const { sets } = loadCatalogue(store);
  if (ownerRecords === owners && sets === owners) return null;
  return `${owners} keys hold collections, but there are ${ownerRecords} owner records and the catalogue counts ${sets}`;
}

/** Walks the array and the trees of a collection, and removes the records that it reaches from `unused`. */
function claimRecords(store: Store, found: StoredValue, unused: Set<string>): string | null {
  const reader = new VarintReader(found.bytes, found.start, found.end);
  reader.read();
  let uncountedBytes = reader.read();
  const nodes: [node: TreeNode, members: number][] = [];
  const [layout] = Object.values(LAYOUTS).filter(({ tag }) => tag === found.tag);
  for (const key of 'hasArray' in layout ? keysIn(store, chunkRange(found.collection)) : []) {
    if (!unused.delete(String(key))) return `shares the chunk [${key}]`;
    uncountedBytes -= store.get(key)?.length ?? 0;
  }
  for (let left = layout.trees; left > 0; left--) {
    const [members, end] = [reader.read(), reader.read() + reader.offset];
    nodes.push([loadNode(found.bytes, reader.offset, end), members]);
    reader.offset = end;
  }
  // The mark of a large collection.
  unused.delete(String(blankMemberKey(found.collection, 0)));
  for (const [node, members] of nodes) {
    if (node.height > 1) sometimes('a member tree has three levels');
    if (node.members !== members) return `counts ${members} members in a node of ${node.members}`;
    for (let at = 0; at < node.count; at++) {
      if (node instanceof Leaf && !node.isReference(at)) continue;
      const key = blankMemberKey(found.collection, numberBytes(node.target(at)));
      writeNumber(key, key.length - numberBytes(node.target(at)), node.target(at));
      const record = store.get(key);
      if (record === null || !unused.delete(String(key)))
        return `lacks its record ${node.target(at)}, or shares it`;
      uncountedBytes -= record.length;
      if (node.height > 0) nodes.push([loadNode(record, 0, record.length), node.targetSize(at)]);
    }
  }
  return uncountedBytes === 0 ? null : `miscounts the bytes of its records by ${uncountedBytes}`;
}
