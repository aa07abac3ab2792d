/** The vector indexes of 1.2.0 become search indexes. */

import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { vectorIndexes } from '../../src/kinds/search/define/vector_index.ts';
import { changesOfIndexes, commonIndexes, definedIndexes } from '../../src/kinds/search/repair.ts';
import { Collection } from '../../src/kinds/vector_set/collection.ts';
import { headerKey } from '../../src/kinds/vector_set/records.ts';
import { catalogueKey, keysIn, loadCatalogue } from '../../src/kv/records/collections.ts';
import type { Write } from '../../src/kv/requests/request.ts';
import { applyOld, holdMigration } from './held_migration.ts';
import '../../src/migrate/index.ts';
import { loneMachine } from '../kinds/lone_machine.ts';
import { ShardRig } from '../shards/rig.ts';

const SETTINGS = { dimensions: 1, metric: 'l2', quantization: 'pq', links: 5, buildEffort: 7 } as const;
const CREATION = { index: 'i', bucket: 'b', prefix: Uint8Array.of(0xff), path: '$', ...SETTINGS };
const MIGRATION = { type: 'tick', migrates: true } as const;

/** The index has read 32 of its 100 keys. */
function building() {
  const { store, machine } = loneMachine();
  const apply = (write: Write) => machine.applyWrite(store.appliedIndex + 1, { timeMs: 1, write }, 'wanted');
  for (let n = 0; n < 100; n++)
    apply({ type: 'set', bucket: 'b', key: Uint8Array.of(0xff, n), value: utf8(`[${n}]`) });
  apply({ type: 'index-create', ...CREATION });
  apply({ type: 'tick' });
  return { store, machine, apply, indexes: () => vectorIndexes(machine.state.catalogue) };
}

it('an index keeps its collection, and goes on with its backlog', () => {
  const { store, machine, apply, indexes } = building();
  const [before] = indexes();
  expect([before.scanned, machine.hasOldForms]).toEqual([32, true]);
  apply(MIGRATION);
  machine.reload();
  while (machine.isIndexing) apply({ type: 'tick' });
  expect([indexes(), machine.hasOldForms]).toEqual([[{ ...before, scanned: 100, backlog: null }], false]);
  expect(Collection.get(store, before.id)).toMatchObject({ size: 100, sequence: 100 });
});

it('its definition is enough for a repair to create it in another shard', () => {
  const [migrated, other] = [building(), building()];
  migrated.apply(MIGRATION);
  other.apply({ type: 'index-drop', index: 'i' });
  other.apply({ type: 'vindex-create', ...CREATION, bucket: 'stale' });
  const [ours, theirs] = [migrated, other].map(({ store }) => definedIndexes(store));
  for (const change of changesOfIndexes(theirs, commonIndexes([ours, theirs]))) other.apply(change);
  expect(other.indexes()).toMatchObject([{ name: 'i', bucket: 'b', prefix: CREATION.prefix, path: '$' }]);
  expect(Collection.get(other.store, other.indexes()[0].id)).toMatchObject({ size: 100, spec: SETTINGS });
});

it.each([
  ['before', 'vindex-create', 'vindex-drop'],
  ['after', 'index-create', 'index-drop'],
] as const)('%s the migration, %s and %s find the index', (when, create, drop) => {
  const { store, apply, indexes } = building();
  if (when === 'after') apply(MIGRATION);
  expect(apply({ type: create, ...CREATION })).toMatchObject({ message: "vector index 'i' exists already" });
  expect(apply({ type: drop, index: 'i' })).toEqual({ type: 'ok' });
  expect([indexes(), keysIn(store, { gte: headerKey(1), lt: catalogueKey })]).toEqual([[], []]);
});

it('shards migrate by themselves, and every search is whole meanwhile', () => {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 2');
  const client = rig.client();
  const oldForms = (): boolean[] =>
    rig.machines.flatMap(({ node }) =>
      [...(node?.groups.values() ?? [])].flatMap(({ store }) => {
        const catalogue = loadCatalogue(store);
        return vectorIndexes(catalogue).map((index) => catalogue.indexes.includes(index));
      }),
    );
  let keys = 0;
  const writeAndSearch = (): void => {
    for (let round = 0; round < 20; round++) {
      client.ask(`SET k${keys} [${keys++}]`);
      expect(client.ask('VSEARCH i K 100 VECTOR 0 NOCONTENT')).toEqual(
        Array.from({ length: keys }, (_none, n) => [`k${n}`, `${n}`]),
      );
      rig.run(50);
    }
  };
  const creation = { ...CREATION, bucket: 'default', prefix: utf8(''), quantization: 'none' } as const;
  const release = holdMigration();
  applyOld(rig, { type: 'index-create', ...creation });
  writeAndSearch();
  expect(oldForms()).toEqual(Array(6).fill(true));
  release();
  writeAndSearch();
  expect(oldForms()).toEqual(Array(6).fill(false));
  rig.expectNoFailure();
});
