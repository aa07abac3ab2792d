// Loaded into a node: reports each long turn of its event loop, in processor time of the main thread. Linux only.
import { existsSync, openSync, readSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';

const STATISTICS = '/proc/thread-self/schedstat';
const REPORTED_MS = 200;

if (isMainThread && existsSync(STATISTICS)) {
  const file = openSync(STATISTICS, 'r');
  const bytes = Buffer.alloc(100);
  // The first field is the time spent on a processor, in nanoseconds. It leaves out the wait for a core.
  const usedMs = () =>
    Number.parseInt(bytes.toString('latin1', 0, readSync(file, bytes, 0, 100, 0)), 10) / 1e6;
  let before = null;
  setInterval(() => {
    const now = usedMs();
    if (now - (before ?? now) > REPORTED_MS)
      process.stderr.write(`a turn took ${Math.round(now - before)} ms\n`);
    if (before === null && now > 0) process.stderr.write('turns are measured\n');
    before = now;
  }, 20).unref();
}
