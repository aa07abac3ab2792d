/** An engine over a simulated disk, for tests that crash it. */
import { SimClock } from '../../sim/env/clock.ts';
import { type CrashShapes, SimDisk } from '../../sim/env/disk.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { Scheduler } from '../../sim/env/scheduler.ts';
import { Trace } from '../../sim/env/trace.ts';
import { encodingOf } from '../../src/codec/encoding.ts';
import { Bucket } from '../../src/embedded/bucket.ts';
import { Database } from '../../src/embedded/database.ts';
import { Engine } from '../../src/embedded/engine.ts';
import type { EngineOptions } from '../../src/embedded/engine_options.ts';
import { siteOf } from '../../src/embedded/site.ts';

const OPENING_US = 60_000_000;
export const TEXT = encodingOf('utf8');

export class EngineRig {
  readonly scheduler = new Scheduler();
  readonly disk: SimDisk;
  readonly process: SimProcess;
  readonly clock: SimClock;
  readonly #tuning: Partial<EngineOptions>;

  constructor(seed: string, tuning: Partial<EngineOptions> = {}) {
    const { scheduler } = this;
    const random = new SimRandom(seed);
    const faults = { syncUs: { min: 100, max: 2000 } };
    this.disk = new SimDisk({ scheduler, random, trace: new Trace(), faults });
    this.process = new SimProcess('embedded', scheduler);
    this.clock = new SimClock(scheduler, this.process, { offsetMs: 0, driftPpm: 0 });
    this.#tuning = tuning;
  }

  /** Opens the engine and returns it, or the error. @param tuning Applies to this open only. */
  open(tuning: Partial<EngineOptions> = {}): Engine | Error {
    let opened: Engine | Error | null = null;
    const options: EngineOptions = {
      disk: this.disk.attach(this.process),
      directory: '/db',
      clock: this.clock,
      logger: { log: () => {} },
      bufferedMs: 50,
      ...this.#tuning,
      ...tuning,
    };
    this.process.run(() =>
      Engine.open(options, (outcome) => {
        opened = outcome.ok ? outcome.value : outcome.error;
      }),
    );
    const end = this.scheduler.nowUs + OPENING_US;
    while (opened === null && this.scheduler.stepUntil(end)) {
      // Run until the engine is open.
    }
    return opened ?? new Error('it does not open');
  }

  mustOpen(): Engine {
    const opened = this.open();
    if (opened instanceof Error) throw opened;
    return opened;
  }

  /** Like `open` of the package, without a promise. */
  database(): Database {
    const site = siteOf({ disk: this.disk.attach(this.process), clock: this.clock });
    return new Database(this.mustOpen(), site, site.hold('/db', {}));
  }

  /** Advances the simulated time. */
  pass(us: number): void {
    this.scheduler.runUntil(this.scheduler.nowUs + us);
  }

  /** Simulates a power failure and a reboot. */
  crash(shapes: CrashShapes = {}): void {
    this.process.crash();
    this.disk.crash(shapes);
    this.disk.heal();
    this.process.restart();
  }
}

export const bucketOf = (engine: Engine, name = 'b') => new Bucket(engine, name, TEXT, TEXT, null);

/** Runs the simulated disk until the promise has settled. */
export async function settled<T>(rig: EngineRig, promise: Promise<T>): Promise<T> {
  let isSettled = false;
  const end = (): boolean => (isSettled = true);
  promise.then(end, end);
  while (!isSettled) {
    rig.pass(3000);
    await new Promise(setImmediate);
  }
  return promise;
}
