/**
 * One explorer sends commands to a single node at full speed. That covers hundreds of commands, where a cluster under faults
 * has time for a few dozen. In half of the runs the machine loses power once.
 */

import { setTinySizes } from '../../../src/base/sizes.ts';
import { SimClock } from '../../env/clock.ts';
import { SimProcess } from '../../env/process.ts';
import type { SimRandom } from '../../env/random.ts';
import { drawTinySizes } from '../../env/tiny_sizes.ts';
import { Invariants } from '../../world/checks/invariants.ts';
import { EntryLog } from '../../world/explorer/entry_log.ts';
import { Explorer } from '../../world/explorer/explorer.ts';
import { type Mark, runTrial } from '../trial.ts';
import { NodeGroup } from './node_group.ts';

/** The length of each half of the run. */
const RUN_MS = 300;
/** Enough time for the last replies to arrive. */
const END_MS = 200;
const THINK_MS_MAX = 8;
const MEMTABLE_BYTES = 1 << 12;

export function tryExploring(random: SimRandom, mark: Mark = () => {}): string | null {
  return runTrial(random, mark, [], () => explore(random, mark));
}

function explore(random: SimRandom, mark: Mark): void {
  setTinySizes(drawTinySizes(random.fork('sizes')));
  // A small memtable forces flushes. After a crash, feeds cannot report changes that were flushed before it.
  const store = { memtableBytes: MEMTABLE_BYTES };
  const group = new NodeGroup({
    random,
    machines: 1,
    networkFaults: { fragmentPermille: 400 },
    nodeOptions: ({ id }) => ({ identity: id, store }),
  });
  const [machine] = group.machines;
  const invariants = new Invariants(1);
  const entries = new EntryLog(invariants.committedTermAt);
  invariants.onWrite = (...write) => entries.note(...write);
  const process = new SimProcess('explorer', group.scheduler);
  process.onPanic = (error) => group.fail(error);
  const explorer = new Explorer({
    id: 1,
    client: 1,
    addresses: group.members,
    network: group.network.attach(process, 'explorer'),
    clock: new SimClock(group.scheduler, process, { offsetMs: 0, driftPpm: 0 }),
    random: random.fork('explorer'),
    thinkMsMax: THINK_MS_MAX,
    entries,
    nowUs: () => group.scheduler.nowUs,
    script: null,
    onBatch: () => {},
    mayBeDamaged: () => false,
    onMark: mark,
    onWrongAnswer: (what) => group.fail(new Error(what)),
  });
  group.boot(machine);
  explorer.start();
  group.advanceChecked(RUN_MS, invariants);
  if (random.chance(500)) {
    group.crash(machine);
    group.boot(machine);
  }
  group.advanceChecked(RUN_MS, invariants);
  explorer.stop();
  group.advanceChecked(END_MS, invariants);
  const left = explorer.findLeft();
  if (left !== null) throw new Error(left);
}
