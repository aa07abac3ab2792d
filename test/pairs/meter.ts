/**
 * Measures a simulated cluster without a clock: the steps of its longest turn, and the bytes that it holds between turns.
 * `counted_bundle.ts` says what a step is.
 */
import { getCallSites } from 'node:util';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Scheduler } from '../../sim/env/scheduler.ts';

declare const counted: {
  /** Returns the count, and begins a new one. */
  take(): number;
  /** A loop calls `onAlarm` while the count is above this. */
  alarmAt(steps: number): void;
  onAlarm(): void;
};

export interface Bounds {
  readonly turnSteps: number;
  readonly heldBytes: number;
  /** Work that passes this is stopped, so that it fails its test instead of holding it up. */
  readonly steps: number;
}

export interface Cost {
  steps: number;
  turnSteps: number;
  /** The functions that were running when a turn passed its bound. */
  stack: string;
  /** Zero if the command has allocated less than the bound. */
  heldBytes: number;
}

const CALLERS_MAX = 24;
const NO_ALARM = 2 ** 29;
/** The heap is looked at after so many steps. */
const SAMPLE_STEPS = 20_000;

setFlagsFromString('--expose-gc');
const collectGarbage: () => void = runInNewContext('gc');

function liveBytes(): number {
  // The first collection only starts to free buffers, and the second waits for that.
  collectGarbage();
  collectGarbage();
  const { used_heap_size, external_memory } = getHeapStatistics();
  return used_heap_size + external_memory;
}

export class Meter {
  #bounds: Bounds = { turnSteps: 0, heldBytes: 0, steps: 0 };
  #cost: Cost | null = null;
  #sampledSteps = 0;
  #heap = getHeapStatistics();
  /** Since the measurement began, or since the last collection. */
  #allocatedBytes = 0;
  #peakBytes = 0;

  watch(scheduler: Scheduler): void {
    scheduler.afterEach = () => this.#onTurn();
  }

  /** @param run Lets time pass. Only what happens in the scheduler's events counts. */
  measure(bounds: Bounds, run: () => void): Cost {
    this.#bounds = bounds;
    const cost: Cost = { steps: 0, turnSteps: 0, stack: '', heldBytes: 0 };
    this.#cost = cost;
    this.#heap = getHeapStatistics();
    [this.#sampledSteps, this.#allocatedBytes, this.#peakBytes] = [0, 0, 0];
    counted.take();
    counted.alarmAt(bounds.turnSteps);
    counted.onAlarm = () => {
      const isFirst = cost.stack === '';
      counted.alarmAt(isFirst ? bounds.steps : NO_ALARM);
      if (!isFirst) throw new Error(`a turn does not end, in ${cost.stack}`);
      cost.stack = callers();
    };
    try {
      run();
    } finally {
      this.#cost = null;
      counted.alarmAt(NO_ALARM);
      counted.onAlarm = stopOutsideTurn;
    }
    // Subtract the memory that outlives the command: the simulated disks and the bounded caches hold it.
    if (this.#peakBytes > 0) cost.heldBytes = this.#peakBytes - liveBytes();
    return cost;
  }

  #onTurn(): void {
    const [cost, bounds, steps] = [this.#cost, this.#bounds, counted.take()];
    if (cost === null) return;
    cost.steps += steps;
    cost.turnSteps = Math.max(cost.turnSteps, steps);
    if (cost.steps > bounds.steps) throw new Error(`it takes over ${bounds.steps} steps`);
    if (cost.steps - this.#sampledSteps < SAMPLE_STEPS) return;
    this.#sampledSteps = cost.steps;
    const [before, now] = [this.#heap, getHeapStatistics()];
    this.#heap = now;
    this.#allocatedBytes += now.total_allocated_bytes - before.total_allocated_bytes;
    this.#allocatedBytes += Math.max(0, now.external_memory - before.external_memory);
    // A collection is expensive, and a command cannot hold more than it has allocated.
    if (this.#allocatedBytes <= bounds.heldBytes) return;
    this.#allocatedBytes = 0;
    this.#peakBytes = Math.max(this.#peakBytes, liveBytes());
  }
}

/** The test itself parses each input, and restores keys. */
function stopOutsideTurn(): never {
  counted.take();
  throw new Error(`work does not end, in ${callers()}`);
}

function callers(): string {
  const names = getCallSites(CALLERS_MAX).map(({ functionName }) => functionName);
  return names
    .slice(2)
    .filter((name) => name !== '' && name !== 'next')
    .join(' < ');
}
