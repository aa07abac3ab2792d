/**
 * A machine outside the cluster, with a disk, clock and network of its own, and the faults that only it meets. It runs one
 * program again and again. The program may fail only if a fault of its disk explains that, and must then hold nothing.
 */

import { isPassing } from '../../../../../src/backup/follower/fetcher.ts';
import { hasCode } from '../../../../../src/backup/history/history_store.ts';
import { DiskError, type Outcome } from '../../../../../src/base/errors.ts';
import { sometimes } from '../../../../../src/base/rare.ts';
import { isShortage } from '../../../../../src/base/shortage.ts';
import type { Disk } from '../../../../../src/io/disk.ts';
import type { Network } from '../../../../../src/io/network.ts';
import { runSteps, type Steps } from '../../../../../src/io/steps.ts';
import { SimClock } from '../../../../env/clock.ts';
import { type CrashShapes, type InjuryKind, SimDisk } from '../../../../env/disk.ts';
import { SimCrash, SimProcess } from '../../../../env/process.ts';
import type { SimRandom } from '../../../../env/random.ts';
import type { WorldState } from '../../state.ts';
import { advanceUntil } from '../wire.ts';

/** The chance that a step of the storm ends the lasting faults, or starts the program again. */
const HEALING_PERMILLE = 400;
const STOP_MS = 10_000;
const EXIT_POLL_MS = 10;
const DAY_MS = 24 * 60 * 60 * 1000;

/** What one run of the program gets. */
export interface Life {
  readonly disk: Disk;
  readonly clock: SimClock;
  readonly network: Network;
  readonly random: SimRandom;
  /** The program should end in order. */
  isStopping: boolean;
  /** Called when `isStopping` is set. The program's running call may then fail with `CLOSED`. */
  onStop: () => void;
}

export interface OutsideParts {
  readonly world: WorldState;
  readonly program: (life: Life) => Steps<void>;
  /** Whether something else than the machine's disk explains that the program has failed. */
  readonly explains: (error: Error) => boolean;
  /** Called before each start. */
  readonly prepare?: () => void;
}

export class OutsideMachine {
  readonly name: string;
  readonly disk: SimDisk;
  readonly process: SimProcess;
  readonly #parts: OutsideParts;
  readonly #random: SimRandom;
  readonly #clock: SimClock;
  /** Those that have struck the running program. */
  readonly #injuries = new Set<InjuryKind>();
  /** Null once the program has ended. */
  #life: Life | null = null;
  #lives = 0;
  #mayDiskFail = true;

  constructor(name: string, parts: OutsideParts) {
    const { scheduler, trace, options } = parts.world;
    const random = parts.world.random.fork(`machine of ${name}`);
    this.name = name;
    this.#parts = parts;
    this.#random = random;
    this.process = new SimProcess(name, scheduler);
    this.process.onPanic = (error) => this.#fail(`${error.stack}`);
    this.process.onCrashInside = () => this.cutPower();
    this.process.crash();
    this.disk = new SimDisk({
      scheduler,
      trace,
      random: random.fork('disk'),
      faults: {
        syncUs: { min: 100, max: random.pick([300, 3000]) },
        poisonViews: options.surroundings.ownership === 'watched',
      },
      onInjury: ({ kind }) => this.#injuries.add(kind),
    });
    this.#clock = new SimClock(scheduler, this.process, {
      offsetMs: random.pick([0, random.below(1_000_000)]),
      driftPpm: random.pick([0, 0, random.between(-200_000, 200_000)]),
    });
  }

  get isRunning(): boolean {
    return this.#life !== null && this.process.alive;
  }

  /** Whether a fault of its disk has struck the running program. */
  get isInjured(): boolean {
    return this.#injuries.size > 0;
  }

  /** One step of the storm, which may end the last faults, and begin another. */
  step(faultPermille: number): void {
    if (this.#random.chance(HEALING_PERMILLE)) this.#endLastingFaults();
    if (this.isRunning && this.#random.chance(faultPermille)) this.disturb();
  }

  disturb(): void {
    const [{ network, machines }, random, { name, disk, process }] = [this.#parts.world, this.#random, this];
    const hosts = random.pick([[random.pick(machines)], machines]).map(({ host }) => host);
    const routes = hosts.map((host) => (random.chance(500) ? [name, host] : [host, name]));
    const after = random.between(1, random.pick([3, 30]));
    this.#parts.world.note(`fault of ${name}`);
    const diskErrors = [
      () => disk.fill(random.pick([0, 500, 5000])),
      () => disk.lack(random.pick(['space-at-sync', 'descriptors'])),
      () => disk.failSync({ after, seen: random.pick(['at-crash', 'at-once']) }),
      () => (random.chance(500) ? disk.failRead({ after }) : disk.failWrite({ after })),
    ];
    random.pick([
      ...Array<() => void>(4).fill(() => this.crash()),
      () => this.#askToStop(),
      () => process.pause(),
      () => disk.setSickness({ of: 'any', delayUs: random.pick([20_000, Number.POSITIVE_INFINITY]) }),
      ...(this.#mayDiskFail ? diskErrors : []),
      () => this.#clock.jumpWallMs(random.between(-1, 1) * random.pick([500, DAY_MS])),
      () => routes.map(([from, to]) => network.resetConnections(from, to)),
      () => routes.map(([from, to]) => network.block(from, to)),
      () => routes.map(([from, to]) => network.delay(from, to, random.below(random.pick([20_000, 200_000])))),
    ])();
  }

  /** A kill, or a power cut, now or inside one of the next operations on its disk. */
  crash(): void {
    const random = this.#random;
    const inside = (): void => this.disk.crashInsideAfter(random.between(1, random.pick([3, 30])));
    random.pick([inside, inside, () => this.cutPower(), () => this.process.crash()])();
  }

  cutPower(shapes: CrashShapes = {}): void {
    this.process.crash();
    this.disk.crash(shapes);
  }

  /** The program ends its process after an error, without closing anything. */
  exit(error: Error): void {
    const { generation } = this.process;
    this.checkError(error);
    this.#parts.world.scheduler.soon(() => this.process.generation === generation && this.process.crash());
  }

  /** For a member of a cluster, since no atlas keeps the damage to a minority here. */
  endDiskErrors(): void {
    this.#mayDiskFail = false;
    this.disk.heal();
  }

  wallMs(): number {
    return this.#clock.wallMs();
  }

  setWallMs(wallMs: number): void {
    this.#clock.jumpWallMs(wallMs - this.#clock.wallMs());
  }

  /** Ends all faults, and starts the program unless it runs. */
  heal(): void {
    this.disk.heal();
    this.#endLastingFaults();
  }

  /** Starts the program anew. */
  start(): void {
    const [{ world, program }, process, clock] = [this.#parts, this.process, this.#clock];
    process.restart();
    this.#parts.prepare?.();
    this.#injuries.clear();
    const life: Life = {
      clock,
      disk: this.disk.attach(process),
      network: world.network.attach(process, this.name),
      random: this.#random.fork(`life ${++this.#lives}`),
      isStopping: false,
      onStop: () => {},
    };
    this.#life = life;
    const { generation } = process;
    const onEnd = (outcome: Outcome<void>): void => {
      if (process.generation === generation) this.#onEnd(outcome);
    };
    process.run(() => runSteps(program(life), clock, () => null, onEnd));
  }

  /** Ends the program in order. */
  shutDown(): void {
    // Nothing has healed it, if its source has not caught up.
    if (this.process.alive) this.#endLastingFaults();
    this.#askToStop();
    if (!advanceUntil(this.#parts.world, 2 * STOP_MS, () => !this.process.alive)) this.#fail('does not stop');
  }

  /** Fails the run unless a fault explains the program's error. */
  checkError(error: Error): void {
    const isAsked = this.#life?.isStopping === true && (hasCode(error, 'CLOSED') || isPassing(error));
    if (!isAsked && !(error instanceof SimCrash) && !this.#isOfDisk(error) && !this.#parts.explains(error))
      this.#fail(`has failed, though no fault explains it: ${error.stack}`);
  }

  /** Runs a check that reads through the product's code, without injected I/O errors. */
  look<Value>(check: () => Value): Value {
    this.disk.setLookedAt(true);
    try {
      return check();
    } finally {
      this.disk.setLookedAt(false);
    }
  }

  #askToStop(): void {
    const life = this.#life;
    this.process.run(() => {
      if (life === null || life.isStopping) return;
      life.isStopping = true;
      life.onStop();
    });
  }

  #endLastingFaults(): void {
    const { network, machines } = this.#parts.world;
    for (const { host } of machines) {
      network.unblock(this.name, host);
      network.unblock(host, this.name);
    }
    this.disk.restoreSpace();
    this.disk.setSickness(null);
    this.process.resume();
    if (!this.process.alive) this.start();
  }

  #onEnd(outcome: Outcome<void>): void {
    const [{ scheduler }, { process }] = [this.#parts.world, this];
    if (!outcome.ok) this.checkError(outcome.error);
    this.#life = null;
    const ending = outcome.ok ? 'in order' : `with '${outcome.error.message}'`;
    // A file closes only when its sync has ended.
    const [{ generation }, untilUs] = [process, scheduler.nowUs + 1000 * STOP_MS];
    const exit = (): void => {
      const { timers, files, connections } = process.holdings;
      if (process.generation !== generation) return;
      if (timers + files + connections === 0) process.crash();
      else if (scheduler.nowUs < untilUs) scheduler.after(1000 * EXIT_POLL_MS, exit);
      else
        this.#fail(
          `has stopped ${ending}, and holds ${timers} timers, ${files} files and ${connections} connections`,
        );
    };
    scheduler.soon(exit);
  }

  #isOfDisk(error: unknown): boolean {
    if (!(error instanceof DiskError)) return error instanceof Error && this.#isOfDisk(error.cause);
    sometimes('a fault of its disk stops a follower');
    // A lack of space in the sync of a parent directory is reported as EIO.
    const isFull = this.#injuries.has('full') && (error.operation === 'syncDirectory' || isShortage(error));
    return (
      isFull || (error.errno === 'EIO' && [...this.#injuries].some((kind) => kind.startsWith('failed-')))
    );
  }

  #fail(what: string): void {
    this.#parts.world.fail('follower', `${this.name} ${what}`);
  }
}
