// Loaded into a node: reports when the system has kept its main thread off the processor for long. Linux only.
import { existsSync, openSync, readSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';

const STATISTICS = '/proc/thread-self/schedstat';
const STARVED_NS = 150e6;

if (isMainThread && existsSync(STATISTICS)) {
  const file = openSync(STATISTICS, 'r');
  const bytes = Buffer.alloc(100);
  // The second field is the time spent waiting on a run queue.
  const waitedNs = () => Number(bytes.toString('latin1', 0, readSync(file, bytes, 0, 100, 0)).split(' ')[1]);
  let before = waitedNs();
  setInterval(() => {
    const now = waitedNs();
    if (now - before > STARVED_NS) process.stderr.write('starved of processor time\n');
    before = now;
  }, 20).unref();
}
