/**
 * Loaded into a node with `--import`, to count what it does. On SIGUSR2 it writes its totals to a file named after its process
 * id, in the directory that the query of its own URL names. See `operation_counts.ts`.
 */
import { createHook } from 'node:async_hooks';
import fs, { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Socket } from 'node:net';
import { GCProfiler, getHeapStatistics } from 'node:v8';
import { isMainThread } from 'node:worker_threads';

const totals = { systemCalls: 0, handOffs: 0, messages: 0, allocatedBytes: 0, copiedBytes: 0 };
const typedArray = Object.getPrototypeOf(Uint8Array.prototype);

/** Adds what `measure` returns to a total, after each call of the method. */
function count(owner, method, total, measure) {
  const original = owner[method];
  owner[method] = function counted(first, second, third) {
    const result = original.call(this, first, second, third);
    totals[total] += measure(first, result);
    return result;
  };
}

/** Most messages are written straight to their socket's descriptor. */
function countBareWrites() {
  const sockets = [];
  const { on } = Socket.prototype;
  const { writeSync } = fs;
  Socket.prototype.on = function noted(event, listener) {
    if (event === 'data') sockets.push(this);
    return on.call(this, event, listener);
  };
  fs.writeSync = (fd, bytes, offset, length, position) => {
    if (sockets.some((socket) => socket._handle?.fd === fd)) totals.messages++;
    return writeSync(fd, bytes, offset, length, position);
  };
  syncBuiltinESMExports();
}

/** Returns a function that gives the heap bytes allocated since its last call. */
function allocationMeter() {
  const profiler = new GCProfiler();
  let usedBytes = getHeapStatistics().used_heap_size;
  profiler.start();
  return () => {
    const before = usedBytes;
    usedBytes = getHeapStatistics().used_heap_size;
    const freed = profiler
      .stop()
      .statistics.map(
        ({ beforeGC, afterGC }) => beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize,
      );
    profiler.start();
    return freed.reduce((sum, bytes) => sum + bytes, usedBytes - before);
  };
}

if (isMainThread) {
  const path = `${new URL(import.meta.url).searchParams.get('directory')}/${process.pid}.json`;
  const takeAllocated = allocationMeter();
  count(typedArray, 'set', 'copiedBytes', (source) => source.length);
  count(typedArray, 'slice', 'copiedBytes', (_start, copy) => copy.byteLength);
  count(Socket.prototype, 'write', 'messages', () => 1);
  countBareWrites();
  createHook({
    init(_id, type) {
      if (type === 'FSREQCALLBACK') totals.handOffs++;
    },
  }).enable();
  process.on('SIGUSR2', () => {
    const [, reads, writes] = /syscr: (\d+)\nsyscw: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'));
    totals.systemCalls = Number(reads) + Number(writes);
    totals.allocatedBytes += takeAllocated();
    writeFileSync(`${path}.new`, JSON.stringify(totals));
    renameSync(`${path}.new`, path);
  });
}
