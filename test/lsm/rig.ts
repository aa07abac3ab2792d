/** A machine with a simulated disk and clock on which a store is opened, used and crashed. */

import { SimClock } from '../../sim/env/clock.ts';
import { type DiskFaults, NO_DISK_FAULTS } from '../../sim/env/disk/faults.ts';
import { SimDisk } from '../../sim/env/disk.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { Scheduler } from '../../sim/env/scheduler.ts';
import { Trace } from '../../sim/env/trace.ts';
import type { Outcome } from '../../src/base/errors.ts';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { crc32 } from '../../src/codec/crc32.ts';
import { silentLogger } from '../../src/io/logger.ts';
import { Store, type StoreOptions } from '../../src/lsm/store.ts';

export const DIRECTORY = '/tables';

/** Everything tiny, so that a handful of writes flushes, merges and fills several blocks. */
export const TINY: Partial<StoreOptions> = {
  memtableBytes: 512,
  blockBytes: 96,
  restartInterval: 3,
  mergeAtTables: 3,
  stepBytes: 128,
};

export class Rig {
  readonly scheduler = new Scheduler();
  readonly process = new SimProcess('node', this.scheduler);
  readonly disk: SimDisk;
  readonly #clock = new SimClock(this.scheduler, this.process, { offsetMs: 0, driftPpm: 0 });
  failure: Error | null = null;

  readonly #stores: typeof Store;

  /** @param stores The class, which may be that of an earlier version. */
  constructor(seed: string, faults: Partial<DiskFaults> = {}, stores = Store) {
    this.#stores = stores;
    const random = new SimRandom(seed);
    const { scheduler } = this;
    this.disk = new SimDisk({
      scheduler,
      random,
      trace: new Trace(),
      faults: { ...NO_DISK_FAULTS, ...faults },
    });
  }

  /** Opens the store; an error that `open` reports is thrown. */
  open(options: Partial<StoreOptions> = TINY): Store {
    const opened = this.tryOpen(options);
    if (opened instanceof Error) throw opened;
    return opened;
  }

  tryOpen(options: Partial<StoreOptions> = TINY): Store | Error {
    let result: Store | Error = new Error('open did not call back');
    this.failure = null;
    this.beginOpen(options, (outcome) => {
      result = outcome.ok ? outcome.value : outcome.error;
    });
    this.settle();
    const store = result as Store | Error;
    if (store instanceof this.#stores) {
      store.onFailure = (error) => {
        this.failure = error;
      };
    }
    return store;
  }

  /** Starts opening the store. The opening proceeds as the scheduler steps. */
  beginOpen(options: Partial<StoreOptions>, done: (outcome: Outcome<Store>) => void): void {
    const disk = this.disk.attach(this.process);
    this.#stores.open(
      { disk, directory: DIRECTORY, clock: this.#clock, logger: silentLogger, ...options },
      done,
    );
  }

  settle(): void {
    while (this.scheduler.step()) {
      // Run until no event is left.
    }
  }

  steps(count: number): void {
    for (let i = 0; i < count && this.scheduler.step(); i++) {
      // One event at a time.
    }
  }

  later(task: () => void): void {
    this.#clock.later(task);
  }

  crash(): void {
    this.process.crash();
    this.disk.crash();
    this.process.restart();
  }
}

export function put(store: Store, key: string, value: string): void {
  store.put(utf8(key), utf8(value));
}

export function get(store: Store, key: string): string | null {
  const value = store.get(utf8(key));
  return value === null ? null : fromUtf8(value.slice());
}

export function contents(store: Store): [string, string][] {
  const found: [string, string][] = [];
  const iterator = store.iterator();
  while (iterator.next()) found.push([fromUtf8(iterator.key().slice()), fromUtf8(iterator.value().slice())]);
  iterator.close();
  return found;
}

export function checksumOf(view: Pick<Store, 'iterator'>): number {
  let sum = 0;
  const iterator = view.iterator();
  while (iterator.next()) sum = crc32(iterator.value(), crc32(iterator.key(), sum));
  iterator.close();
  return sum;
}
