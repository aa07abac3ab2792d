/**
 * Backs the cluster up again and again, from any node, and once more in the calm. A backup must be one instant between its
 * start and its end (`history/entry_order.ts`), and have the model's keys of that instant.
 */

import { fetchBackup } from '../../../../src/backup/fetch_backup.ts';
import type { Outcome } from '../../../../src/base/errors.ts';
import { sometimes } from '../../../../src/base/rare.ts';
import { parentOf, storeFiles } from '../../../../src/directory/paths.ts';
import { Target } from '../../../../src/directory/target.ts';
import type { Disk } from '../../../../src/io/disk.ts';
import type { Network } from '../../../../src/io/network.ts';
import { nodeSecrets } from '../../../../src/io/node/secrets.ts';
import { runSteps, type Steps } from '../../../../src/io/steps.ts';
import { SimClock } from '../../../env/clock.ts';
import { SimDisk } from '../../../env/disk.ts';
import { SimProcess } from '../../../env/process.ts';
import type { SimRandom } from '../../../env/random.ts';
import { PORT } from '../members.ts';
import { type Actor, repeat } from '../profiles/profile.ts';
import type { Audited } from './audited.ts';
import { ENTRIES_MAX, EntryOrder } from './history/entry_order.ts';
import { differencesOf } from './history/restored_keys.ts';
import { advanceUntil, knownMachines } from './wire.ts';

export const EVERY_MS = 700;
const PATIENCE_MS = 60_000;
const NAME = 'backups';

interface Seams {
  readonly disk: Disk;
  readonly clock: SimClock;
  readonly network: Network;
}

export class Backups implements Actor {
  readonly features = [NAME];
  readonly #audit: Audited;
  readonly #random: SimRandom;
  readonly #process: SimProcess;
  readonly #disk: SimDisk;
  readonly #order: EntryOrder;
  #seams: Seams;
  readonly onCalm: () => void;
  #count = 0;
  /** The last one that is complete. */
  #base: string | null = null;
  #isRunning = false;
  #error: Error | null = null;

  constructor(audit: Audited) {
    const { scheduler, trace, random } = audit.world;
    const process = new SimProcess(NAME, scheduler);
    process.onPanic = (error) => audit.world.fail('backup', error.stack ?? error.message);
    this.#audit = audit;
    this.#random = random.fork(NAME);
    this.#process = process;
    this.#disk = new SimDisk({ scheduler, trace, random: this.#random.fork('disk'), faults: {} });
    this.#order = new EntryOrder(audit.oracle.timeline, () => scheduler.nowUs);
    audit.oracle.commitOrder.watchers.add(this.#order);
    this.#seams = this.#attach();
    this.onCalm = repeat(audit.world, EVERY_MS, () => {
      if (!this.#isRunning) this.#start(this.#random.pick(knownMachines(audit.world)).host);
    });
  }

  finish(): void {
    const { world } = this.#audit;
    const hasEnded = (): boolean => advanceUntil(world, PATIENCE_MS, () => !this.#isRunning);
    // The storm's last backup may be waiting for a node that is gone.
    this.#process.crash();
    this.#process.restart();
    this.#seams = this.#attach();
    this.#start(this.#random.pick(world.inService()).host);
    const isExcused = world.atlas.isAnyInjured;
    if ((!hasEnded() || this.#error !== null) && !isExcused)
      world.fail('backup', `a backup in the calm ${this.#error?.stack ?? 'does not end'}`);
  }

  #attach(): Seams {
    const [{ scheduler, network }, process] = [this.#audit.world, this.#process];
    const clock = new SimClock(scheduler, process, { offsetMs: 0, driftPpm: 0 });
    return { disk: this.#disk.attach(process), clock, network: network.attach(process, NAME) };
  }

  #start(host: string): void {
    const { world, oracle } = this.#audit;
    if (this.#order.size > ENTRIES_MAX) oracle.commitOrder.watchers.delete(this.#order);
    this.#error = null;
    this.#isRunning = oracle.commitOrder.watchers.has(this.#order);
    if (!this.#isRunning) return;
    const end = (outcome: Outcome<unknown>): void => {
      this.#error = outcome.ok ? null : outcome.error;
      this.#isRunning = false;
    };
    const steps = this.#backUp(host, world.scheduler.nowUs);
    this.#process.run(() => runSteps(steps, this.#seams.clock, () => null, end));
  }

  *#backUp(host: string, fromUs: number): Steps<void> {
    const { world } = this.#audit;
    const { disk } = this.#seams;
    const path = `/backups/${++this.#count}`;
    const { positions } = yield* fetchBackup(new Target(disk, path), {
      ...this.#seams,
      secrets: nodeSecrets,
      compressions: [],
      from: { host, port: PORT },
      base: this.#random.chance(500) ? this.#base : null,
      bytesPerSecond: this.#random.pick([50_000, 10_000_000]),
      onProgress: () => {},
      onRetry: () => {},
    });
    this.#base = path;
    const problem = this.#order.problemOf(positions, fromUs, world.scheduler.nowUs);
    if (problem !== null) world.fail('backup', `${path} ${problem}`);
    // Opening a store writes to it, and the next backup may build on this one.
    const copy = `/copies${path}`;
    for (const name of storeFiles(disk, path).files) {
      disk.makeDirectory(parentOf(`${copy}/${name}`));
      disk.link(`${path}/${name}`, `${copy}/${name}`);
    }
    const differences = yield* differencesOf(
      this.#seams,
      copy,
      this.#audit,
      this.#order.recordsAt(positions),
    );
    sometimes('a backup of the audited world is checked');
    if (differences.length > 0) world.fail('backup', `in ${path}, ${differences.join('; ')}`);
  }
}
