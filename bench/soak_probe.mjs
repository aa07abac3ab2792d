/** Loaded into each node of `soak.ts`. Once a second it prints that second's `Pauses`. It needs Linux. */
import { openSync, readSync } from 'node:fs';
import { PerformanceObserver } from 'node:perf_hooks';
import { isMainThread } from 'node:worker_threads';

const SAMPLE_MS = 5;

if (isMainThread) {
  const [schedstat, text] = [openSync('/proc/thread-self/schedstat', 'r'), Buffer.alloc(128)];
  const read = () => {
    const [ranNs] = text.toString('latin1', 0, readSync(schedstat, text, 0, text.length, 0)).split(' ');
    return { nowMs: performance.now(), ranMs: Number(ranNs) / 1e6 };
  };
  const none = { collectionMs: 0, heldMs: 0, busyMs: 0 };
  let [longest, last] = [{ ...none }, read()];
  new PerformanceObserver((list) => {
    for (const { duration } of list.getEntries())
      longest.collectionMs = Math.max(longest.collectionMs, duration);
  }).observe({ type: 'gc' });
  setInterval(() => {
    const next = read();
    longest.heldMs = Math.max(longest.heldMs, next.nowMs - last.nowMs);
    longest.busyMs = Math.max(longest.busyMs, next.ranMs - last.ranMs);
    last = next;
  }, SAMPLE_MS).unref();
  setInterval(() => {
    process.stdout.write(`pauses ${JSON.stringify(longest)}\n`);
    longest = { ...none };
  }, 1000).unref();
}
