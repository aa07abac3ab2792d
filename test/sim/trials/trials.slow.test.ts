/** The trials must raise no false alarm. `rare_bugs.test.ts` and `npm run mutants` show that they find bugs. */
import { describe, expect, it, vi } from 'vitest';
import { TRIALS } from '../../../sim/database/trials/all.ts';
import { WriteHistory } from '../../../sim/database/trials/storage/ordered_model.ts';
import { DIRECTORY, StoreClient } from '../../../sim/database/trials/storage/store_client.ts';
import { StoreMachine } from '../../../sim/database/trials/storage/store_machine.ts';
import { installSnapshot } from '../../../sim/database/trials/storage/store_repair.ts';
import { StoreWorkload } from '../../../sim/database/trials/storage/store_workload.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { IS_LONG } from '../../long.ts';

/** The rare coverage marks that these trials exist to reach. A campaign requires the others. */
const MARKS: Readonly<Record<string, readonly string[]>> = {
  'divergence trial': ['the leader has diverged', 'a diverged node restarts'],
  'lost-disk trial': [
    'a node without its data directory is refused',
    'the identity of a member is written down',
  ],
};
const SEEDS_MAX = 80;

describe.each(TRIALS)('the $name', ({ name, run }) => {
  it('reports no failure on correct code', () => {
    for (let seed = 0; seed < 4; seed++)
      expect(
        run(new SimRandom(`${seed}`), () => {}),
        `seed ${seed}`,
      ).toBeNull();
  });

  if (IS_LONG && name in MARKS)
    it('reaches its coverage marks', () => {
      const missing = new Set(MARKS[name]);
      for (let seed = 1; missing.size > 0 && seed <= SEEDS_MAX; seed++)
        expect(run(new SimRandom(`${seed}`), (mark) => missing.delete(mark))).toBeNull();
      expect([...missing]).toEqual([]);
    });
});

it.each([
  ['accepts an install that fails with a table that it has corrupted', 'trial', null],
  ['reports an install that fails with other damage', 'store', expect.stringContaining('CorruptionError')],
])('the store trial %s', (_what, culprit, failure) => {
  const random = new SimRandom('install');
  const machine = new StoreMachine(random);
  const workload = new StoreWorkload(random, 'plain');
  const run = { random, machine, workload, history: new WriteHistory(), corrupted: new Set<string>() };
  const store = machine.openSoundStore(DIRECTORY, { damagedTables: 'refuse' }) ?? expect.unreachable();
  const client = new StoreClient(run, store);
  for (let tables = 0; tables < 2; tables++) {
    client.write(20);
    store.flush(() => {});
    machine.pass(1_000_000);
  }
  const [path] = machine.files(`${DIRECTORY}/table-`);
  for (let at = 0; at < machine.disk.sizeOf(path); at += 20) machine.disk.flipByte(path, at);
  if (culprit === 'trial') run.corrupted.add(path);
  store.onFailure = vi.fn();
  store.merge(() => {});
  machine.pass(1_000_000);
  expect(store.onFailure).toHaveBeenCalledWith(expect.objectContaining({ path }));
  installSnapshot(client);
  expect(machine.failure).toEqual(failure);
});
