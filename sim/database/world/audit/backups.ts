/**
 * Backs the cluster up again and again, from any node, and once more in the calm. A backup must hold the keys of one state
 * between its start and its end.
 */

import { fetchBackup } from '../../../../src/backup/fetch_backup.ts';
import type { Outcome } from '../../../../src/base/errors.ts';
import { sometimes } from '../../../../src/base/rare.ts';
import { hasKey } from '../../../../src/codec/slots.ts';
import { shardDirectory, shardsWithDirectory } from '../../../../src/directory/paths.ts';
import { Target } from '../../../../src/directory/target.ts';
import type { Disk } from '../../../../src/io/disk.ts';
import { silentLogger } from '../../../../src/io/logger.ts';
import type { Network } from '../../../../src/io/network.ts';
import { nodeSecrets } from '../../../../src/io/node/secrets.ts';
import { runSteps } from '../../../../src/io/steps.ts';
import { storeKey } from '../../../../src/kv/records/key_space.ts';
import { isLocked, lockName } from '../../../../src/kv/records/shard_state.ts';
import { decodeStored } from '../../../../src/kv/records/stored_value.ts';
import { StateMachine } from '../../../../src/kv/state_machine.ts';
import { Store } from '../../../../src/lsm/store.ts';
import { SimClock } from '../../../env/clock.ts';
import { SimDisk } from '../../../env/disk.ts';
import { SimProcess } from '../../../env/process.ts';
import type { SimRandom } from '../../../env/random.ts';
import { DATABASES } from '../../model/command.ts';
import { isLive, nameOf } from '../../model/database.ts';
import { bytesOf } from '../../model/reply.ts';
import { PORT } from '../members.ts';
import type { State } from '../oracle/timeline.ts';
import { type Actor, repeat } from '../profiles/profile.ts';
import type { Audited } from './audited.ts';
import { advanceUntil, knownMachines } from './wire.ts';

const EVERY_MS = 700;
const PATIENCE_MS = 60_000;
const NAME = 'backups';

interface Seams {
  readonly disk: Disk;
  readonly clock: SimClock;
  readonly network: Network;
}

/** What a backup holds of one key. */
interface Held {
  readonly name: string;
  /** 0 if the key is missing. Null if a transaction has locked it, which the restored cluster would finish. */
  readonly revision: number | null;
  /** The time of its shard. */
  readonly nowMs: number;
}

export class Backups implements Actor {
  readonly features = [NAME];
  readonly #audit: Audited;
  readonly #random: SimRandom;
  readonly #process: SimProcess;
  readonly #disk: SimDisk;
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
    const path = `/backups/${++this.#count}`;
    const start = this.#audit.oracle.timeline.position;
    const { disk, clock } = this.#seams;
    const steps = fetchBackup(new Target(disk, path), {
      ...this.#seams,
      secrets: nodeSecrets,
      compressions: [],
      from: { host, port: PORT },
      base: this.#random.chance(500) ? this.#base : null,
      bytesPerSecond: this.#random.pick([50_000, 10_000_000]),
      onProgress: () => {},
      onRetry: () => {},
    });
    const end = (outcome: Outcome<unknown>): void => {
      this.#error = outcome.ok ? null : outcome.error;
      this.#isRunning = outcome.ok;
      if (!outcome.ok) return;
      this.#base = path;
      const shards = shardsWithDirectory(disk, path).map((first) => shardDirectory(path, first));
      this.#read(shards.length > 0 ? shards : [path], [], (held) => this.#check(held, start));
    };
    this.#isRunning = true;
    this.#process.run(() => runSteps(steps, clock, () => null, end));
  }

  #read(
    [directory, ...others]: readonly string[],
    before: readonly Held[],
    done: (held: readonly Held[]) => void,
  ): void {
    if (directory === undefined) {
      done(before);
      return;
    }
    const { disk, clock } = this.#seams;
    // Opening a store writes to it, and the next backup may build on this one.
    const copy = `/copies${directory}`;
    disk.makeDirectory(copy);
    for (const name of disk.list(`${directory}/tables`))
      disk.link(`${directory}/tables/${name}`, `${copy}/${name}`);
    Store.open({ disk, clock, logger: silentLogger, directory: copy }, (opened) => {
      if (!opened.ok) throw opened.error;
      const held = heldBy(opened.value, this.#audit.keys);
      opened.value.close();
      this.#read(others, [...before, ...held], done);
    });
  }

  #check(held: readonly Held[], start: number): void {
    const { world, oracle, keys } = this.#audit;
    const revisionIn = ({ records }: State, { name, nowMs }: Held): number => {
      const stored = records.get(name);
      return isLive(stored, nowMs) ? stored.revision : 0;
    };
    const isState = (state: State): boolean =>
      held.every((key) => key.revision === null || revisionIn(state, key) === key.revision);
    this.#isRunning = false;
    sometimes('a backup of the audited world is checked');
    if (held.length !== DATABASES.length * keys.length)
      world.fail('backup', `its shards do not cover each key once: ${held.map(({ name }) => name)}`);
    if (start < oracle.timeline.oldest || oracle.timeline.someSince(start, isState)) return;
    const first = oracle.timeline.at(start);
    const revisions = held.map((key) => `${key.name}: ${key.revision} (${revisionIn(first, key)})`);
    world.fail('backup', `no state has the backup's revisions (those at its start): ${revisions.join(', ')}`);
  }
}

function heldBy(store: Store, keys: readonly string[]): Held[] {
  const machine = new StateMachine(store);
  const { shard, nowMs } = machine;
  return DATABASES.flatMap((database) =>
    keys.flatMap((text): Held | Held[] => {
      const [bucket, key] = [`db${database}`, bytesOf(text)];
      const name = nameOf(database, text);
      if (shard !== null && !hasKey(shard, key)) return [];
      if (shard !== null && isLocked(shard, lockName({ bucket, key })))
        return { name, revision: null, nowMs };
      const record = machine.has(bucket, key) ? store.get(storeKey(bucket, key)) : null;
      return { name, revision: record === null ? 0 : decodeStored(record).revision, nowMs };
    }),
  );
}
