import * as fc from 'fast-check';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { repairCollections } from '../../../src/kinds/repair_collections.ts';
import { repairLabels } from '../../../src/kinds/time_series/labels/repair.ts';
import { repairVectorSets } from '../../../src/kinds/vector_set/repair.ts';
import { keysIn, loadCatalogue, memberRange } from '../../../src/kv/records/collections.ts';
import { MET_BYTES_MAX, type Point } from '../../../src/kv/requests/request.ts';
import { StateMachine } from '../../../src/kv/state_machine.ts';
import { makeCommand } from '../../../src/protocol/command_table.ts';
import { runs } from '../../long.ts';
import { Rig, TINY } from '../../lsm/rig.ts';
import { CONTEXT } from '../../protocol/readable.ts';
import { loneMachine } from '../lone_machine.ts';

const READS = [
  'HGETALL h',
  'LRANGE l 0 -1',
  'SMEMBERS s',
  'ZRANGE z 0 -1',
  'XINFO STREAM x FULL',
  'VCARD v',
  'GET b',
];

beforeEach(() =>
  setTinySizes(['tree-node-bytes', 'tree-inline-value-bytes', 'plain-bitmap-bytes', 'bitmap-chunk-bytes']),
);
afterEach(() => setTinySizes([]));

function opened() {
  const store = new Rig('repair').open({ ...TINY, memtableBytes: 512 * 1024 });
  const machine = new StateMachine(store);
  const run = (line: string) => {
    const [verb, ...args] = line.split(' ').map(utf8);
    const command = makeCommand(verb, args, {
      ...CONTEXT,
    });
    if (command.verb !== 'ask') throw new Error(`not a request: ${line}`);
    const write = {
      type: 'transaction',
      guards: [],
      success: [command.request as Point],
      failure: [],
    } as const;
    return machine.applyWrite(store.appliedIndex + 1, { timeMs: 1, write }, 'wanted');
  };
  /** Later rounds mostly replace members, so that old and new records have equal lengths. */
  const write = (round: number) => {
    for (let n = 0; n < 8; n++) {
      run(`HSET h f${n} long-value-${round}`);
      run(round === 0 ? `RPUSH l element${n}` : 'LMOVE l l LEFT RIGHT');
      run(`SADD s member${n + round}`);
      run(`ZADD z ${(n * (round + 2)) % 7} member${n}`);
      run(`XADD x ${n + 1}-0 field value`);
      run(`BITFIELD b SET i64 ${400 + 90 * n} ${-1 - round}`);
      run(`VADD v VALUES 2 ${n} 1 e${n}`);
    }
    run('XGROUP CREATE x g 0');
    run(`XREADGROUP GROUP g c${round} STREAMS x >`);
    run(`XAUTOCLAIM x g c${round} 0 0`);
  };
  const repair = () => {
    store.beginEntry(store.appliedIndex + 1);
    const { ids, deleted } = repairCollections(store);
    repairVectorSets(store, 1, ids);
    machine.reload();
    return deleted;
  };
  return { store, run, write, repair };
}

it('a repair keeps sound collections of all kinds', () => {
  const { store, run, write, repair } = opened();
  write(0);
  write(1);
  const before = READS.map(run);
  expect(repair()).toEqual([]);
  expect([READS.map(run), loadCatalogue(store).sets]).toEqual([before, READS.length]);
});

it('a repair of collections and labels reads more than a command may', () => {
  const { store, run } = loneMachine();
  run(`TS.CREATE s LABELS name ${'v'.repeat(MET_BYTES_MAX / 512)}`);
  for (let n = 0; n < 512; n++) run(`COPY s s${n}`);
  store.beginEntry(store.appliedIndex + 1);
  expect([repairCollections(store).deleted, repairLabels(store)]).toEqual([[], true]);
});

it('a repair leaves no key that fails and no stray record, whichever records are lost or revert', async () => {
  const fates = fc.noShrink(fc.noBias(fc.iterator(fc.nat(39))));
  await fc.assert(
    fc.property(fates, (fate) => {
      const { store, run, write, repair } = opened();
      write(0);
      const older = keysIn(store, {}).map((key) => [key, new Uint8Array(store.get(key) ?? [])]);
      write(1);
      for (const key of keysIn(store, {})) if (fate.next().value === 0) store.delete(key);
      for (const [key, value] of older) if (Number(fate.next().value) < 3) store.put(key, value);
      repair();
      write(2);
      for (const line of [...READS, 'ZPOPMIN z 9', 'XACK x g 1-0 4-0 8-0', 'XGROUP DELCONSUMER x g c1'])
        expect(run(line), line).toMatchObject({ type: 'transaction' });
      run('DEL h l s z x v b');
      expect(keysIn(store, { gte: memberRange(0).gte, lt: memberRange(99).lt })).toEqual([]);
      expect(loadCatalogue(store).sets).toBe(0);
    }),
    { numRuns: runs(10) },
  );
});
