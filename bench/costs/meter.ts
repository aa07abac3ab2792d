/** Measures the processor time that a server spends on some work. It needs Linux. */

import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import type { Server } from '../servers.ts';

const IDLE_US_PER_SECOND = 150_000;
const IDLE_LOOK_MS = 100;
const IDLE_LOOKS_MAX = 300;

export interface Cost {
  readonly us: number;
  /** What else the load has measured. */
  readonly remark?: string;
}

/** @param work Resolves with the number of its operations. */
export async function costOf({ pids: [pid] }: Server, work: () => Promise<number>): Promise<Cost> {
  const before = threadsNs(pid);
  const operations = await work();
  let ns = 0;
  for (const [thread, after] of threadsNs(pid)) ns += after - (before.get(thread) ?? 0);
  return { us: ns / 1000 / operations };
}

/** Waits for the end of background work, such as building a vector index, for half a minute at most. */
export async function awaitIdle(server: Server): Promise<void> {
  const look = () => pause(IDLE_LOOK_MS, IDLE_LOOK_MS / 1000);
  for (let left = IDLE_LOOKS_MAX; left > 0; left--)
    if ((await costOf(server, look)).us < IDLE_US_PER_SECOND) return;
}

/** The scheduler counts in nanoseconds. The ticks of `processorUs` are too coarse for a fraction of a second. */
function threadsNs(pid: number): Map<string, number> {
  const times = new Map<string, number>();
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    try {
      times.set(thread, Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10));
    } catch {
      // The thread has just ended.
    }
  }
  return times;
}
