/** A machine beside the cluster that runs an `Archiver`, and the faults that only it meets. */

import { Archiver, type ArchiverEvent, type Following } from '../../../../../src/backup/archiver/archiver.ts';
import { sometimes } from '../../../../../src/base/rare.ts';
import { nodeSecrets } from '../../../../../src/io/node/secrets.ts';
import { SimClock } from '../../../../env/clock.ts';
import type { SimObjectStore } from '../../../../env/object_store.ts';
import { SimProcess } from '../../../../env/process.ts';
import type { SimRandom } from '../../../../env/random.ts';
import type { Machine } from '../../machine.ts';
import { PORT } from '../../members.ts';
import type { WorldState } from '../../state.ts';
import { knownMachines } from '../wire.ts';

export interface ArchiverParts {
  readonly world: WorldState;
  readonly store: SimObjectStore;
  readonly following: Following;
  /** Each start sets the wall clock wrong by up to this much. */
  readonly skewMsMax: number;
  readonly onEvent: (event: ArchiverEvent, clock: SimClock) => void;
}

export class ArchiverMachine {
  /** The last error of each task that is failing. */
  readonly troubles = new Map<string, Error>();
  readonly #parts: ArchiverParts;
  readonly #random: SimRandom;
  readonly #process: SimProcess;
  /** The node whose address it was given, until a stored cut shows that it knows the others. */
  #onlyContact: Machine | null = null;

  constructor(name: string, parts: ArchiverParts) {
    const { world } = parts;
    this.#parts = parts;
    this.#random = world.random.fork(name);
    this.#process = new SimProcess(name, world.scheduler);
    this.#process.onPanic = (error) => world.fail('history', `${name}: ${error.stack}`);
    this.#spreadDelays();
    this.#start(knownMachines(world));
  }

  /** Ends its last fault, or begins one. */
  disturb(): void {
    const [{ world }, random, process] = [this.#parts, this.#random, this.#process];
    const { host } = random.pick(world.machines);
    const [from, to] = random.chance(500) ? [process.name, host] : [host, process.name];
    if (!process.alive) this.#start(knownMachines(world));
    else if (process.paused) process.resume();
    else {
      random.pick([
        () => process.crash(),
        () => this.#start(knownMachines(world)),
        () => process.pause(),
        () => world.network.resetConnections(from, to),
        () => this.#spreadDelays(),
        () => world.network.delay(from, to, random.between(0, 300_000)),
      ])();
    }
  }

  /** Restarts it only where an operator would have to. */
  heal(): void {
    const machines = this.#parts.world.inService();
    const isStranded = this.#onlyContact !== null && !machines.includes(this.#onlyContact);
    this.#process.resume();
    if (machines.length > 0 && (!this.#process.alive || isStranded)) this.#start(machines);
  }

  stop(): void {
    this.#process.crash();
  }

  /** The leaders then get MARK at different times, between which one write may end and another begin. */
  #spreadDelays(): void {
    const { network, machines } = this.#parts.world;
    const usMax = this.#random.pick([0, 5000, 20_000, 50_000]);
    for (const { host } of machines) network.delay(this.#process.name, host, this.#random.between(0, usMax));
  }

  #start(machines: readonly Machine[]): void {
    const [{ world, store, following, skewMsMax }, random, process] = [
      this.#parts,
      this.#random,
      this.#process,
    ];
    process.restart();
    this.troubles.clear();
    const clock = new SimClock(world.scheduler, process, { offsetMs: 0, driftPpm: 0 });
    clock.jumpWallMs(random.between(-skewMsMax, skewMsMax));
    const contact = random.pick(machines);
    this.#onlyContact = contact;
    process.run(
      () =>
        new Archiver({
          clock,
          random,
          following,
          network: world.network.attach(process, process.name),
          objects: store.attach(clock),
          secrets: nodeSecrets,
          compressions: [],
          from: { host: contact.host, port: PORT },
          bytesPerSecond: random.pick([200_000, 10_000_000]),
          onEvent: (event) => this.#onEvent(event, clock),
          onEnd: (error) => world.fail('history', `${process.name} has ended: ${error?.stack}`),
        }),
    );
  }

  #onEvent(event: ArchiverEvent, clock: SimClock): void {
    if (event.type === 'stored') this.#onlyContact = null;
    else if (event.type === 'trouble' && event.error !== null) this.troubles.set(event.task, event.error);
    else if (event.type === 'trouble' && this.troubles.delete(event.task)) sometimes('an archiver recovers');
    this.#parts.onEvent(event, clock);
  }
}
