/** The state that vector indexes must reach by themselves, once faults and clients have stopped. */
import { CorruptionError } from '../../../../src/base/errors.ts';
import { sometimes } from '../../../../src/base/rare.ts';
import { crc32 } from '../../../../src/codec/crc32.ts';
import { shardDirectory } from '../../../../src/directory/paths.ts';
import { vectorIndexes } from '../../../../src/kinds/search/define/vector_index.ts';
import { Collection } from '../../../../src/kinds/vector_set/collection.ts';
import { headerRange, lastNumberOf } from '../../../../src/kinds/vector_set/records.ts';
import { keysIn, loadCatalogue } from '../../../../src/kv/records/collections.ts';
import { shardOfGroup } from '../../../../src/kv/shard/shard_group.ts';
import type { Store } from '../../../../src/lsm/store.ts';
import type { Arena } from '../../../../src/vector/arena.ts';
import { bytesOf } from '../../../../src/vector/floats.ts';
import { DATA } from '../lifecycle.ts';
import type { Machine } from '../machine.ts';

export const CHECKPOINT = /\/vectors-\d+$/;

export function vectorCollectionsOf(store: Store): Collection[] {
  return keysIn(store, headerRange(0)).flatMap((key) => Collection.find(store, lastNumberOf(key)) ?? []);
}

/**
 * Describes what is unfinished or left over, or returns null. It only reads statuses, so it triggers no indexing.
 * @param held The arenas that the node's workers hold.
 * @param built The checksums of the indexes of other nodes. This node's are added.
 */
export function indexProblem(
  machine: Machine,
  held: ReadonlySet<Arena>,
  built: Map<string, number>,
): string | null {
  const { node, disk, process } = machine;
  if (node === null) return 'it is down';
  const [files, arenas] = [new Set<string>(), new Set<Arena>()];
  for (const [group, { store, replica }] of node.groups) {
    const [{ vectors }, first] = [replica.maintenance, shardOfGroup(group)];
    if (store.quarantined.length > 0 || replica.maintenance.tableRepair.phase !== 'idle')
      return 'tables are not repaired';
    let unusedBytes = vectors.totals.memoryBytes;
    try {
      if (vectorIndexes(loadCatalogue(store)).some(({ backlog }) => backlog))
        return 'an index has not read its older keys';
      for (const collection of vectorCollectionsOf(store)) {
        const { id, base, sequence } = collection;
        const { pending, isBusy, failure, memoryBytes } = vectors.statusOf(collection);
        if (failure !== null) return `index ${id} has not recovered from: ${failure.message}`;
        if (pending > 0 || isBusy) return `index ${id} is ${pending} changes behind`;
        if (memoryBytes === 0) continue;
        unusedBytes -= memoryBytes;
        files.add(`${first === null ? DATA : shardDirectory(DATA, first)}/vectors-${id}`);
        const { structure, history } = vectors.best(collection) ?? {};
        if (history?.base !== base) return `an overtaken generation of index ${id} is open`;
        if (!structure) continue;
        const { arena, builtEnd } = structure;
        const [name, checksum] = [
          `${group} ${id} ${sequence}`,
          crc32(bytesOf(arena.words.subarray(arena.start, builtEnd))),
        ];
        if ((built.get(name) ?? checksum) !== checksum)
          return `index ${id} differs from that of another replica`;
        if (built.has(name) && base > 0) sometimes('replicas agree on a later generation of a vector index');
        built.set(name, checksum);
        arenas.add(arena);
      }
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      // A read would report the damage too, which starts the repair.
      process.run(() => store.noteDamage(error));
      return error.message;
    }
    if (unusedBytes !== 0) return 'the index of a destroyed collection is still in memory';
  }
  if ([...held].some((arena) => !arenas.has(arena))) return 'workers hold the arena of a closed index';
  const orphan = disk.files().find((path) => path.includes('/vectors-') && !files.has(path));
  return orphan === undefined ? null : `${orphan} belongs to no index`;
}
