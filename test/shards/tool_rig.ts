/** Runs the steps of a tool on a machine of a simulated cluster. */
import { SimClock } from '../../sim/env/clock.ts';
import { SimDisk } from '../../sim/env/disk.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import type { Outcome } from '../../src/base/errors.ts';
import { runSteps, type Steps } from '../../src/embedded/backup/steps.ts';
import type { Clock } from '../../src/io/clock.ts';
import type { Disk } from '../../src/io/disk.ts';
import { nodeSecrets } from '../../src/io/node/secrets.ts';
import type { ServerRig, TestMachine } from '../server/rig.ts';

export const QUIET = { secrets: nodeSecrets, compressions: [], onProgress: () => {}, onRetry: () => {} };

/** A machine beside the cluster. */
export function toolMachine({ scheduler, trace }: ServerRig): Pick<TestMachine, 'disk' | 'process'> {
  const disk = new SimDisk({
    scheduler,
    random: new SimRandom('tool'),
    trace,
    faults: { poisonViews: true },
  });
  return { disk, process: new SimProcess('tool', scheduler) };
}

/** Returns the task's result, or throws its error. @param meanwhile Called once per millisecond. */
export function runTool<T>(
  rig: ServerRig,
  { disk, process }: Pick<TestMachine, 'disk' | 'process'>,
  task: (seams: { disk: Disk; clock: Clock }) => Steps<T>,
  meanwhile = (): void => {},
): T {
  const clock = new SimClock(rig.scheduler, process, { offsetMs: 0, driftPpm: 0 });
  const outcomes: Outcome<T>[] = [];
  const steps = task({ disk: disk.attach(process), clock });
  process.run(() =>
    runSteps(
      steps,
      clock,
      () => null,
      (outcome) => outcomes.push(outcome),
    ),
  );
  for (let ms = 0; outcomes.length === 0; ms++) {
    if (ms > 600_000) throw new Error('the tool does not end');
    meanwhile();
    rig.run(1);
  }
  const [outcome] = outcomes;
  if (!outcome.ok) throw outcome.error;
  return outcome.value;
}
