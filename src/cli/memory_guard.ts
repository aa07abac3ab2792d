/**
 * Keeps the private memory of a node or a proxy within its budget. The memory plan bounds what is alive, but V8 lets garbage grow
 * to several times that, and the C library keeps what was freed. So this watches the process, and reacts in three steps:
 *
 * 1. It tells V8 to keep its heap small.
 * 2. It collects the garbage, and returns freed memory to the system.
 * 3. If that is not enough, connections with much input need a permit (`read_admission.ts`).
 *
 * Should the process still come near the limit at which it is killed, it raises the alarm of `base/memory_alarm.ts`.
 *
 * It sets no limit on V8's heap: a committed entry that met one would abort every replica.
 */

import { totalmem } from 'node:os';
import { PerformanceObserver } from 'node:perf_hooks';
import { getHeapStatistics } from 'node:v8';
import { raiseMemoryAlarm } from '../base/memory_alarm.ts';
import { containerLimitBytes, loadTrim, privateBytesReader } from '../io/node/process_memory.ts';
import type { ClientMemory } from '../server/connection/client_memory.ts';
import { collectGarbage, sizeHeap } from './heap.ts';

/** Shares of the budget, and of the limit that V8 has chosen for its heap. */
const SMALL_HEAP_SHARE = 0.7;
const FAST_HEAP_SHARE = 0.5;
const COLLECT_SHARE = 0.85;
/** A flood allocates a GiB a second. */
const LOOK_MS = { small: 10, fast: 200 };
/** Above this share a collection does not wait for its turn, since a flood would pass the budget meanwhile. */
const URGENT_SHARE = 0.95;
/** Below it, collections take at most a fifth of the time. */
const PAUSE_FACTOR = 4;
/** While memory stays high, it must grow by this share of the budget before another collection is worth its time. */
const GROWTH_SHARE = 0.05;
const RETRY_MS = 5000;
/** The alarm comes at these shares of the container's or machine's memory, and of V8's limit. V8 may give up from 0.8 on. */
const ALARM_SHARES = { process: 0.92, heap: 0.7 };
/** Memory that stays high is not a running request's doing. So a further alarm needs this much growth. */
const ALARM_GROWTH = 0.03;

/**
 * @param budget `apartBytes` are alive and beyond the guard's reach, like vector indexes. `bytes` is for the rest.
 * @returns A function that ends the watch.
 */
export function guardMemory(
  clients: Pick<ClientMemory, 'isPressed'>,
  budget: () => { readonly bytes: number; readonly apartBytes: number },
): () => void {
  const [privateBytes, trim] = [privateBytesReader(), loadTrim()];
  let size: 'small' | 'fast' = 'fast';
  /** The share that was in use after the last collection, and when the next may come. */
  let last = { share: 0, earliestMs: 0, retryMs: 0 };
  let lookAtMs = 0;
  const usedShare = (): number => {
    const heap = getHeapStatistics();
    const { bytes, apartBytes } = budget();
    return Math.max((privateBytes() - apartBytes) / bytes, heap.used_heap_size / heap.heap_size_limit);
  };
  const limitBytes = containerLimitBytes() ?? totalmem();
  /** 1 at the level of the alarm. */
  const danger = (): number => {
    const heap = getHeapStatistics();
    return Math.max(
      privateBytes() / (ALARM_SHARES.process * limitBytes),
      heap.used_heap_size / (ALARM_SHARES.heap * heap.heap_size_limit),
    );
  };
  let dangerMax = 1;
  const raiseAlarmIfDue = (): void => {
    let level = danger();
    if (level > dangerMax) {
      collectGarbage();
      trim?.();
      level = danger();
      if (level > dangerMax) raiseMemoryAlarm();
      dangerMax = Number.POSITIVE_INFINITY;
    }
    dangerMax = Math.max(1, Math.min(dangerMax, level + ALARM_GROWTH));
  };
  const look = (): void => {
    const nowMs = performance.now();
    if (nowMs < lookAtMs) return;
    lookAtMs = nowMs + LOOK_MS.small / 2;
    let share = usedShare();
    if (size === 'fast' ? share > SMALL_HEAP_SHARE : share < FAST_HEAP_SHARE) {
      size = size === 'fast' ? 'small' : 'fast';
      sizeHeap(size);
    }
    const isWorthIt = share > last.share + GROWTH_SHARE || nowMs >= last.retryMs;
    if (share > COLLECT_SHARE && isWorthIt && (nowMs >= last.earliestMs || share > URGENT_SHARE)) {
      collectGarbage();
      trim?.();
      const endMs = performance.now();
      share = usedShare();
      last = { share, earliestMs: endMs + PAUSE_FACTOR * (endMs - nowMs), retryMs: endMs + RETRY_MS };
    }
    clients.isPressed = share > COLLECT_SHARE;
    raiseAlarmIfDue();
  };
  const onTimer = (): void => {
    look();
    timer = setTimeout(onTimer, LOOK_MS[size]).unref();
  };
  let timer = setTimeout(onTimer).unref();
  // Collections come as fast as the process allocates, so they announce a flood sooner than the timer.
  const observer = new PerformanceObserver(look);
  observer.observe({ type: 'gc' });
  return () => {
    clearTimeout(timer);
    observer.disconnect();
  };
}
