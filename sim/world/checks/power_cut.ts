/**
 * Checks what a power cut would leave, without disturbing the run. It copies the disk as the worst crash would leave it and
 * recovers a node from the copy. That node must have every vote, entry and table that the running node considers durable.
 *
 * A real crash reveals such a bug only if the lost data is needed later.
 */
import type { HostedGroup } from '../../../src/server/hosted_group.ts';
import { Node, type NodeOptions } from '../../../src/server/node.ts';
import { FIRST_GROUP } from '../../../src/server/node_options.ts';
import { SimClock } from '../../env/clock.ts';
import type { SimDisk } from '../../env/disk.ts';
import { SimNetwork } from '../../env/network.ts';
import { SimProcess } from '../../env/process.ts';
import { SimRandom } from '../../env/random.ts';
import { Scheduler } from '../../env/scheduler.ts';
import { Trace } from '../../env/trace.ts';

/** The limit on recovery, in virtual time. */
const RECOVERY_US = 60_000_000;

/** The node options that do not depend on the machine. */
export type Settings = Omit<NodeOptions, 'disk' | 'clock' | 'network' | 'random' | 'logger' | 'onFailure'>;

/** Describes the supposedly durable data that a power cut would lose now, or returns null. */
export function lossAtPowerCut(node: Node, disk: SimDisk, settings: Settings): string | null {
  const world = new RecoveryMachine(disk, settings);
  try {
    return lossBetween(node, world.recover());
  } finally {
    world.end();
  }
}

function lossBetween(node: Node, found: Node | Error): string | null {
  if (found instanceof Error) return `it would not start: ${found.stack ?? found.message}`;
  for (const [group, hosted] of node.groups) {
    const kept = found.groups.get(group);
    const loss = kept === undefined ? 'its replica would be gone' : lossInGroup(hosted, kept);
    if (loss !== null) return group === FIRST_GROUP ? loss : `in group ${group}, ${loss}`;
  }
  return null;
}

function lossInGroup(running: HostedGroup, found: HostedGroup): string | null {
  const { term, vote } = running.hardState.durable;
  const kept = found.hardState.initial;
  if (kept.term < term || (kept.term === term && vote !== null && kept.vote !== vote)) {
    return `its term ${term} and vote ${vote} are durable, it says; term ${kept.term} and vote ${kept.vote} are`;
  }
  const { durableIndex } = running.log;
  const { lastIndex } = found.log;
  if (lastIndex < durableIndex) {
    return `its log is durable up to ${durableIndex}, it says; it ends at ${lastIndex}`;
  }
  const first = Math.max(running.log.firstIndex, found.log.firstIndex);
  for (let index = first; index <= durableIndex; index++) {
    const [believed, real] = [running.log.termAt(index), found.log.termAt(index)];
    if (believed !== real) {
      return `entry ${index} of term ${believed} is durable, it says; there is one of term ${real}`;
    }
  }
  const [damaged] = found.store.quarantined;
  if (damaged !== undefined) return `a table of its would be damaged: ${damaged.damage?.message}`;
  if (found.store.flushedIndex < running.store.flushedIndex) {
    return `its tables cover ${running.store.flushedIndex} entries, it says; they cover ${found.store.flushedIndex}`;
  }
  return null;
}

/** An isolated machine that recovers from the copied disk. */
class RecoveryMachine {
  readonly #scheduler = new Scheduler();
  readonly #process: SimProcess;
  readonly #options: NodeOptions;
  #failure: Error | null = null;

  constructor(disk: SimDisk, settings: Settings) {
    const scheduler = this.#scheduler;
    const random = new SimRandom('after the power cut');
    const trace = new Trace();
    const syncUs = { min: 100, max: 100 };
    const left = disk.survivor({ scheduler, random, trace, faults: { syncUs } });
    const network = new SimNetwork({ scheduler, random, trace, faults: {} });
    const process = new SimProcess('survivor', scheduler);
    process.onPanic = (error) => {
      this.#failure = error;
    };
    this.#process = process;
    this.#options = {
      ...settings,
      disk: left.attach(process),
      clock: new SimClock(scheduler, process, { offsetMs: 0, driftPpm: 0 }),
      network: network.attach(process, (settings.listen ?? settings.members[settings.id - 1])?.host ?? ''),
      random,
      logger: { log: () => {} },
      onFailure: (error) => {
        this.#failure = error;
      },
    };
  }

  recover(): Node | Error {
    let found: Node | Error | null = null;
    this.#process.run(() =>
      Node.open(this.#options, (outcome) => {
        found = outcome.ok ? outcome.value : outcome.error;
      }),
    );
    while (found === null && this.#failure === null && this.#scheduler.stepUntil(RECOVERY_US)) {
      // Run until the node has opened.
    }
    return this.#failure ?? found ?? new Error('it did not come to an end of its recovery');
  }

  end(): void {
    this.#process.crash();
  }
}
