/**
 * Tests the LSM store alone against an ordered map, over several lives (a life lasts from a start to the next crash or close).
 * Each round draws writes, reads, snapshots, iterators, flushes, merges and faults: a full disk, corrupt tables, kills and
 * power losses, also during a start. A read must return what the model holds, or fail by naming a corrupted file.
 *
 * `store_workload.ts` draws the data, `store_client.ts` writes and reads it, and `store_merges.ts` and `store_repair.ts` hold
 * the operations that span many events.
 */
import { CorruptionError } from '../../../../src/base/errors.ts';
import { SharedSpace } from '../../../../src/lsm/shared_space.ts';
import { Store } from '../../../../src/lsm/store.ts';
import type { SimRandom } from '../../../env/random.ts';
import { type Mark, runWithTinySizes } from '../trial.ts';
import { WriteHistory } from './ordered_model.ts';
import { DIRECTORY, StoreClient, type StoreRun } from './store_client.ts';
import { StoreMachine, SYNC_US } from './store_machine.ts';
import { checkStatistics, mergeAtRest, mergeRepeatedly } from './store_merges.ts';
import { corruptTable, installSnapshot, repairTables } from './store_repair.ts';
import { type Profile, StoreWorkload } from './store_workload.ts';

const LIVES_MAX = 3;
const ROUNDS_MAX = 12;
const FULL_DISK_US_MAX = 3_000_000;
/** A timer that retries after a full disk may outlive the store by this long. */
const RETRY_US = 1_100_000;

export function tryStore(random: SimRandom, mark?: Mark): string | null {
  const profiles: Profile[] = ['plain', random.pick(['expiry', 'waves', 'waves'])];
  return tryProfiles(random, [...profiles, random.pick(['many keys', 'versions'])], mark);
}

export function tryRepairs(random: SimRandom, mark?: Mark): string | null {
  return tryProfiles(random, ['repair'], mark);
}

function tryProfiles(random: SimRandom, profiles: readonly Profile[], mark?: Mark): string | null {
  for (const profile of profiles) {
    const draws = random.fork(profile);
    const failure = runWithTinySizes(draws, mark, () => runLives(draws, profile));
    if (failure !== null) return `${profile}: ${failure}`;
  }
  return null;
}

function runLives(random: SimRandom, profile: Profile): string | null {
  const machine = new StoreMachine(random, { poisonViews: random.chance(300) });
  const workload = new StoreWorkload(random, profile);
  const run: StoreRun = { random, machine, workload, history: new WriteHistory(), corrupted: new Set() };
  const isShort = profile === 'many keys' || profile === 'versions';
  const lives = isShort ? 1 : random.between(2, LIVES_MAX);
  for (let life = 0; life < lives; life++) {
    for (let left = random.below(6); left > 0; left--) interruptStart(run);
    // Merges that would not fit are made in smaller steps.
    const space = Object.assign(new SharedSpace(), { freeBytes: random.pick([1e9, 100]) });
    const store = machine.openSoundStore(DIRECTORY, { ...workload.options, space });
    if (store === null) break;
    const client = new StoreClient(run, store);
    runRounds(client);
    endLife(client);
  }
  if (!isShort && random.chance(400)) runWithCorruptFile(run);
  return machine.failure;
}

/** Cuts the power while the store opens. Each file name that is not yet durable may survive or vanish. */
function interruptStart({ random, machine, workload }: StoreRun): void {
  machine.guarded(() =>
    Store.open({ ...machine.seams, directory: DIRECTORY, ...workload.options }, (outcome) => {
      if (!outcome.ok) throw outcome.error;
      machine.isHalted = true;
    }),
  );
  machine.step(random.below(8));
  machine.restart('power loss', { names: 'keep-any' });
}

function runRounds(client: StoreClient): void {
  const { store } = client;
  const { random, machine, workload } = client.run;
  const { profile } = workload;
  machine.guarded(() => client.recover());
  let statistics = store.statistics();
  for (let left = random.between(1, ROUNDS_MAX); left > 0 && !machine.isStopped; left--) {
    workload.beginRound();
    machine.guarded(() => {
      client.write(random.between(0, profile === 'many keys' ? 12 : 6));
      if (random.chance(100)) client.abandonEntry();
      if (random.chance(500)) client.holdIterator();
      // A held snapshot stops compactions from dropping expired values.
      if (random.chance(profile === 'waves' ? 50 : profile === 'versions' ? 900 : 300)) client.holdSnapshot();
      if (random.chance(250)) client.releaseSnapshot();
      if (random.chance(profile === 'waves' || profile === 'repair' ? 700 : 150)) store.flush(() => {});
      if (random.chance(80)) store.merge(() => {});
      if (random.chance(50)) machine.disk.fullFor(random.below(FULL_DISK_US_MAX), random.below(4000));
      client.read();
    });
    if (profile === 'versions' && left % 3 === 1) machine.guarded(() => store.merge(() => {}));
    machine.pass(random.below(random.pick([2, 6, 20]) * SYNC_US.max));
    machine.guarded(() => {
      client.write(random.below(3));
      if (random.chance(700)) client.finishIterator();
      client.read();
      const before = statistics;
      statistics = store.statistics();
      checkStatistics(statistics, before);
      if (profile === 'repair' && random.chance(300)) corruptTable(client);
    });
    if (profile === 'repair' && random.chance(800)) repairTables(client);
    else if (profile === 'plain' && random.chance(60) && !machine.isStopped) installSnapshot(client);
  }
}

function endLife(client: StoreClient): void {
  const { random, machine, workload, corrupted } = client.run;
  const isIntact = !machine.files(DIRECTORY).some((path) => corrupted.has(path));
  if (isIntact && random.chance(400)) mergeRepeatedly(client);
  if (isIntact && random.chance(400)) mergeAtRest(client);
  // The next start then finds a table that cannot even be opened.
  if (workload.profile === 'repair' && random.chance(400)) machine.guarded(() => corruptTable(client));
  if (workload.profile === 'repair' || random.chance(500)) {
    machine.guarded(() => {
      client.releaseAll();
      client.store.close();
    });
    machine.checkReleased(RETRY_US);
  }
  machine.endLife(random);
}

/** Flips a bit in any file. The store may then refuse to open or fail, but only with a `CorruptionError`. */
function runWithCorruptFile(run: StoreRun): void {
  const { random, machine, workload } = run;
  if (workload.profile === 'repair') return;
  machine.restart('power loss');
  const paths = machine.files(DIRECTORY);
  if (paths.length === 0) return;
  const path = random.pick(paths);
  machine.corrupt(path, random);
  run.corrupted.add(path);
  const onError = (error: Error): void => {
    if (!(error instanceof CorruptionError))
      machine.fail(`${path} is corrupt, and the store reports ${error.stack}`);
  };
  const store = machine.open<Store>((seams, done) =>
    Store.open({ ...seams, directory: DIRECTORY, ...workload.options }, done),
  );
  if (store instanceof Error) {
    onError(store);
    machine.checkReleased(RETRY_US);
  } else if (store !== null) {
    store.onFailure = onError;
    runRounds(new StoreClient(run, store));
  }
}
