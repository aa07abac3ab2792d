/** Runs the steps of a tool on a machine of a simulated cluster. */
import { expect } from 'vitest';
import { SimClock } from '../../sim/env/clock.ts';
import { SimDisk } from '../../sim/env/disk.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { restoreNode } from '../../src/backup/restore/restore_node.ts';
import type { Outcome } from '../../src/base/errors.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { Target } from '../../src/directory/target.ts';
import type { Clock } from '../../src/io/clock.ts';
import type { Disk } from '../../src/io/disk.ts';
import { nodeSecrets } from '../../src/io/node/secrets.ts';
import { runSteps, type Steps } from '../../src/io/steps.ts';
import { verify } from '../../src/tools/inspect/verify.ts';
import type { ServerRig, TestMachine } from '../server/rig.ts';
import { ShardRig } from './rig.ts';

export const QUIET = { secrets: nodeSecrets, compressions: [], onProgress: () => {}, onRetry: () => {} };

export const RESTORED_AT_MS = Date.UTC(2027, 0, 1);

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

/** Starts a new cluster, or a standalone server, from the backup on that disk. */
export function startRestored(
  from: SimDisk,
  path: string,
  nodes: number | 'server',
  restoredAtMs = RESTORED_AT_MS,
): ShardRig {
  const rig = bootRestored(from, path, nodes, restoredAtMs);
  rig.leader();
  // No lock of the old cluster may hold up the first requests.
  for (const { state } of rig.shardsOf(1).map.all) expect(state?.intents.size ?? 0).toBe(0);
  rig.settle();
  return rig;
}

/** Like `startRestored`, but lets no time pass after the start. */
export function bootRestored(
  from: SimDisk,
  path: string,
  nodes: number | 'server',
  restoredAtMs = RESTORED_AT_MS,
): ShardRig {
  const rig = new ShardRig(nodes === 'server' ? 1 : nodes);
  const peers = rig.machines.map(({ id }) => ({ host: `node${id}`, port: 9000 }));
  for (const { id } of rig.machines) rig.crash(id);
  for (const machine of rig.machines) {
    const { id, disk, process } = machine;
    for (const file of from.files().filter((name) => name.startsWith(`${path}/`))) {
      const files = disk.attach(process);
      files.makeDirectory(file.slice(0, file.lastIndexOf('/')));
      const copy = files.create(file);
      copy.append(from.readRaw(file));
      copy.close();
    }
    const member = nodes === 'server' ? null : { peers, node: id, identity: id };
    runTool(rig, machine, (seams) =>
      restoreNode(path, new Target(seams.disk, '/restored'), { ...QUIET, ...seams, member, restoredAtMs }),
    );
    rig.crash(id);
    expect(verify(disk.attach(process), '/restored')).toMatchObject({ damage: [], unknown: [] });
  }
  for (const { id, disk } of rig.machines) {
    const place = nodes !== 'server' && {
      members: [],
      listen: peers[id - 1],
      cluster: JSON.parse(fromUtf8(disk.readRaw('/restored/identity.json'))).cluster,
    };
    rig.bootWith(id, { directory: '/restored', ...place });
  }
  return rig;
}
