/**
 * Runs before each test file. A closed store keeps its address space until it is collected, and Linux refuses to fork a process
 * that has reserved more than the machine's memory.
 */
import { existsSync, readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const STATUS = '/proc/self/status';
const COLLECTIONS_MAX = 10;

function reservedBytes(): number {
  return existsSync(STATUS) ? 1024 * Number(/VmData:\s*(\d+)/.exec(readFileSync(STATUS, 'utf8'))?.[1]) : 0;
}

for (let left = COLLECTIONS_MAX; left > 0 && reservedBytes() > 0.75 * totalmem(); left--) {
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  // Another thread frees the buffers.
  await pause(50);
}
