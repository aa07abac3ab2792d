/** Replaces the data directories of a short scenario's nodes. */

import { fetchBackup } from '../../../../src/backup/fetch_backup.ts';
import { restoreNode } from '../../../../src/backup/restore/restore_node.ts';
import { writeStore } from '../../../../src/backup/restore/store_writing.ts';
import type { Outcome } from '../../../../src/base/errors.ts';
import { Target } from '../../../../src/directory/target.ts';
import type { Disk } from '../../../../src/io/disk.ts';
import { nodeSecrets } from '../../../../src/io/node/secrets.ts';
import { runSteps, type Steps } from '../../../../src/io/steps.ts';
import { writeVotes } from '../../../../src/tools/inspect/new_store.ts';
import { DATA } from '../../world/lifecycle.ts';
import { type Machine, makeMachine } from '../../world/machine.ts';
import { PORT } from '../../world/members.ts';
import { PLAIN_SURROUNDINGS } from '../../world/options.ts';
import { copyToOtherDisk, restoredNodeOptions } from '../../world/restored.ts';
import type { RunState } from './state.ts';

const TASK_MS_MAX = 60_000;
const BACKUP = '/backup';
/** Above the ids of all nodes. */
const OPERATOR_ID = 9;
const QUIET = { secrets: nodeSecrets, compressions: [], onProgress: () => {}, onRetry: () => {} };

/** Gives each founder an empty store whose log begins after this index. Call it before they start. */
export function beginAfter(state: RunState, index: number): void {
  for (const machine of state.world.inService())
    replaceData(state, machine, function* (disk) {
      disk.makeDirectory(`${DATA}/tables`);
      disk.makeDirectory(`${DATA}/log`);
      yield* writeStore({ disk, clock: machine.clock }, DATA, [{ shard: null, index, tables: [] }]);
      yield* writeVotes(disk, DATA, machine.id, null);
      yield (done) => disk.syncDirectory('/', done);
    });
}

/** Backs the cluster up, wipes its disks, and starts it from that backup. */
export function restoreFromBackup(state: RunState): void {
  const { world } = state;
  const { hooks } = world.lifecycle;
  const machines = world.inService();
  const peers = machines.map(({ host }) => ({ host, port: PORT }));
  const operator = makeMachine({
    id: OPERATOR_ID,
    scheduler: world.scheduler,
    random: world.random,
    trace: world.trace,
    surroundings: PLAIN_SURROUNDINGS,
    onPanic: (_machine, error) => world.fail('restore', error.stack ?? error.message),
    onInjury: () => {},
    onCrashInside: () => {},
  });
  runTask(state, operator, (disk) =>
    fetchBackup(new Target(disk, BACKUP), {
      ...QUIET,
      disk,
      clock: operator.clock,
      network: world.network.attach(operator.process, operator.host),
      from: peers[0],
      base: null,
      bytesPerSecond: 10_000_000,
    }),
  );
  const restoredAtMs = operator.clock.wallMs();
  for (const machine of machines) world.lifecycle.crash(machine);
  for (const machine of machines)
    replaceData(state, machine, (disk) => {
      const member = { peers, node: machine.id, identity: machine.id };
      copyToOtherDisk(operator, BACKUP, disk);
      return restoreNode(BACKUP, new Target(disk, DATA), {
        ...QUIET,
        disk,
        clock: machine.clock,
        member,
        restoredAtMs,
      });
    });
  world.onRestored(world.machines);
  const { options } = hooks;
  hooks.options = (machine) => ({ ...options(machine), ...restoredNodeOptions(machine) });
  for (const machine of machines) world.lifecycle.boot(machine);
}

function replaceData(state: RunState, machine: Machine, task: (disk: Disk) => Steps<unknown>): void {
  // This is no injury, because all nodes begin anew.
  machine.isChecked = false;
  machine.disk.wipe();
  machine.isChecked = true;
  runTask(state, machine, task);
}

/** Runs a tool in a new process on the machine. */
function runTask(state: RunState, machine: Machine, task: (disk: Disk) => Steps<unknown>): void {
  const { process, disk, clock } = machine;
  const ends: Outcome<unknown>[] = [];
  process.restart();
  process.run(() =>
    runSteps(
      task(disk.attach(process)),
      clock,
      () => null,
      (outcome) => ends.push(outcome),
    ),
  );
  state.runUntil(TASK_MS_MAX, () => ends.length > 0);
  process.crash();
  const end = ends.at(0);
  if (end?.ok !== true) state.world.fail('restore', end?.error.stack ?? 'a tool does not end');
}
