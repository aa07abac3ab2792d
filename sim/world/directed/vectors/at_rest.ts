/** The state that the nodes of the vectors profile must reach by themselves once faults and clients have stopped. */

import { assert } from '../../../../src/base/assert.ts';
import { CorruptionError } from '../../../../src/base/errors.ts';
import { sometimes } from '../../../../src/base/rare.ts';
import { equalBytes } from '../../../../src/codec/bytes.ts';
import { Collection } from '../../../../src/kinds/vector_set/collection.ts';
import { headerRange, lastNumberOf } from '../../../../src/kinds/vector_set/records.ts';
import { keysIn, loadCatalogue } from '../../../../src/kv/collections.ts';
import { Owner, systemKey } from '../../../../src/kv/key_space.ts';
import type { Node } from '../../../../src/server/node.ts';
import { bytesOf } from '../../../../src/vector/floats.ts';
import { documentsUnder, type State } from '../../../spec/vectors/model.ts';
import { uselessTables } from '../../checks/leftovers.ts';
import { compareReplicas } from '../../checks/replica_equality.ts';
import type { Machine } from '../../machine.ts';
import type { DirectedRun } from '../directed_run.ts';
import type { Cluster } from './cluster.ts';

/** How long to wait for the final state. It allows for failed indexes, which are retried after ten seconds. */
const PATIENCE_MS = 40_000;
const PAUSE_MS_MAX = 1000;

export function checkAtRest(cluster: Cluster, state: State): void {
  const { run } = cluster;
  run.settle();
  waitForAll(run, damageProblem);
  waitForAll(run, (node) => recordProblem(node, state));
  run.settle();
  waitForAll(run, indexProblem);
  const difference = compareReplicas(run.machines);
  if (difference !== null) throw new Error(difference);
  compareIndexes(run);
  waitForAll(run, (node, machine) => {
    const open = collectionsOf(node).map(
      (collection) => node.replica.maintenance.vectors.best(collection)?.structure?.arena,
    );
    const held = [...(cluster.workers.get(machine)?.held ?? [])];
    return held.every((arena) => open.includes(arena)) ? null : 'workers hold the arena of a closed index';
  });
}

/** A merge replaces all tables, so an old table that stays on disk is pinned by a leaked read. */
export function checkNothingPinned(run: DirectedRun): void {
  const merged = new Set<Node>();
  for (const { node, process } of run.machines) process.run(() => node?.store.merge(() => merged.add(node)));
  waitForAll(run, (node, { disk }) => {
    if (!merged.has(node)) return 'a merge does not end';
    const [pinned] = uselessTables(disk, '/data/tables');
    return pinned === undefined ? null : `${pinned} is still pinned`;
  });
}

function waitForAll(run: DirectedRun, problemOf: (node: Node, machine: Machine) => string | null): void {
  const endMs = run.nowMs + PATIENCE_MS;
  for (const machine of run.machines) {
    for (let pauseMs = 20; ; pauseMs = Math.min(PAUSE_MS_MAX, 2 * pauseMs)) {
      const problem = machine.node === null ? 'it is down' : problemOf(machine.node, machine);
      if (problem === null) break;
      if (run.nowMs > endMs) throw new Error(`${machine.host} at rest: ${problem}`);
      run.advance(pauseMs);
    }
  }
}

/** Reports bit rot that no read has hit yet, as the scrubber would. */
function damageProblem({ store, replica }: Node, { process }: Machine): string | null {
  if (store.quarantined.length > 0 || replica.maintenance.tableRepair.phase !== 'idle')
    return 'tables are not repaired';
  try {
    keysIn(store, {});
    return null;
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    process.run(() => store.noteDamage(error));
    return error.message;
  }
}

/** Checks that the store holds exactly the model's vector sets and indexes, and no records of deleted or rebuilt ones. */
function recordProblem(node: Node, state: State): string | null {
  const { store } = node;
  const collections = collectionsOf(node);
  const catalogue = loadCatalogue(store);
  if (catalogue.indexes.some(({ backlog }) => backlog !== null))
    return 'an index has not read its older keys';
  const sets = [...state.sets.values()].flatMap((set) => (set === 'string' ? [] : [set.elements.size]));
  const indexes = [...state.indexes.values()].map(({ prefix }) => documentsUnder(state, prefix).size);
  const [found, expected] = [collections.map(({ size }) => size), [...sets, ...indexes]].map((sizes) =>
    sizes.sort().join(),
  );
  if (found !== expected) return `collections have the sizes [${found}], expected [${expected}]`;
  const count = (owner: number): number =>
    keysIn(store, { gte: systemKey(owner, 1), lt: systemKey(owner + 1, 0) }).length;
  if (catalogue.sets !== sets.length || count(Owner.Catalogue) !== sets.length)
    return 'the catalogue miscounts the sets';
  // A live element has a name record and an addition record. A removed one has an addition record and a removal record.
  const extra = collections.reduce(
    (left, { size, removals }) => left - 2 * (size + removals),
    count(Owner.Members),
  );
  return extra === 0 ? null : `${extra} vector records belong to no current generation`;
}

/** Describes an index that is not up to date, or returns null. It only reads statuses, so it triggers no indexing. */
function indexProblem(node: Node, { disk }: Machine): string | null {
  const needed = new Set<string>();
  let unusedBytes = node.replica.maintenance.vectors.totals.memoryBytes;
  for (const collection of collectionsOf(node)) {
    const { pending, isBusy, failure, memoryBytes } = node.replica.maintenance.vectors.statusOf(collection);
    if (failure !== null) return `index ${collection.id} has not recovered from: ${failure.message}`;
    if (pending > 0 || isBusy) return `index ${collection.id} is ${pending} changes behind`;
    if (memoryBytes > 0) needed.add(`vectors-${collection.id}`);
    unusedBytes -= memoryBytes;
  }
  if (unusedBytes !== 0) return 'the index of a destroyed collection is still in memory';
  const orphan = disk
    .files()
    .find((path) => path.includes('/vectors-') && !needed.has(path.slice(path.lastIndexOf('/') + 1)));
  return orphan === undefined ? null : `${orphan} belongs to no index`;
}

function compareIndexes(run: DirectedRun): void {
  const firsts = new Map<number, Uint8Array>();
  for (const { node, host } of run.machines) {
    assert(node !== null, 'all nodes are up');
    for (const collection of collectionsOf(node)) {
      const { id, base } = collection;
      const generation = node.replica.maintenance.vectors.best(collection);
      if (!generation?.structure) continue;
      assert(generation.history.base === base, 'an overtaken generation is closed', { host, id });
      const { arena, builtEnd } = generation.structure;
      const bytes = bytesOf(arena.words.subarray(arena.start, builtEnd));
      assert(equalBytes(bytes, firsts.get(id) ?? bytes), 'replicas build equal indexes', { host, id });
      if (firsts.has(id) && base > 0) sometimes('replicas agree on a later generation of a vector index');
      firsts.set(id, bytes);
    }
  }
}

function collectionsOf({ store }: Node): Collection[] {
  return keysIn(store, headerRange(0)).flatMap((key) => Collection.find(store, lastNumberOf(key)) ?? []);
}
