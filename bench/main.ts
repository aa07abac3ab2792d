/** `npm run bench -- NAME`: the benchmarks. They are separate from the tests because they need a quiet machine. */

import { Command } from '@commander-js/extra-typings';
import { ProcessCluster } from '../test/process/cluster.ts';
import { benchApp } from './app.ts';
import { benchBackup } from './backup.ts';
import { BUILT_MAIN, buildPackage } from './built.ts';
import { benchCluster } from './cluster.ts';
import { benchCosts } from './costs/main.ts';
import { benchCounts } from './counts.ts';
import { benchDocuments } from './documents.ts';
import { benchDrivers } from './drivers.ts';
import { benchEngine } from './engine/main.ts';
import { benchFailover } from './failover.ts';
import { benchFollow } from './follow/main.ts';
import { benchInstructions } from './instructions/main.ts';
import { benchLevel } from './level/main.ts';
import { benchMemory } from './memory.ts';
import { benchMetrics } from './metrics.ts';
import { benchMove } from './move/main.ts';
import { benchPaired } from './paired.ts';
import { benchProxy } from './proxy.ts';
import { benchQueue } from './queue.ts';
import { benchReads } from './reads.ts';
import { benchRebuild } from './rebuild.ts';
import { benchRig } from './rig.ts';
import { benchScale } from './scale.ts';
import { benchSearch } from './search/main.ts';
import { benchSeries } from './series.ts';
import { benchShards } from './shards/main.ts';
import { benchSketches } from './sketches.ts';
import { benchSoak } from './soak.ts';
import { benchStart } from './start.ts';
import { benchTypes } from './types/main.ts';
import { benchVectors } from './vectors/main.ts';

const BENCHES = [
  benchEngine,
  benchLevel,
  benchCluster,
  benchCosts,
  benchApp,
  benchTypes,
  benchDocuments,
  benchDrivers,
  benchProxy,
  benchPaired,
  benchCounts,
  benchInstructions,
  benchScale,
  benchShards,
  benchQueue,
  benchReads,
  benchFailover,
  benchRebuild,
  benchBackup,
  benchFollow,
  benchMove,
  benchMemory,
  benchSoak,
  benchMetrics,
  benchVectors,
  benchSearch,
  benchSketches,
  benchSeries,
  benchStart,
  benchRig,
];

const program = new Command('npm run bench --').hook('preAction', (_program, bench) => {
  // `rig` needs no build: the simulator runs the sources, which still have their coverage marks.
  if (bench.name() !== 'rig') buildPackage();
  ProcessCluster.program = [BUILT_MAIN];
});
for (const bench of BENCHES) program.addCommand(bench);
await program.parseAsync();
