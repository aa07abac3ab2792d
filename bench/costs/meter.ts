/** Measures the processor time that a server spends on some work. It needs Linux. */

import { readdirSync, readFileSync } from 'node:fs';
import type { Server } from '../servers.ts';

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
