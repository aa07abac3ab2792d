/** Measures the index that a hash-table store would need: every key in memory, with a file offset. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { KEY_BYTES } from './data.ts';

/** The most keys to measure with. More keys would not lower the memory per key. */
const MEASURED_KEYS_MAX = 500_000;

/** Measures the bytes per key of a `Map` from one-byte strings to numbers. */
export function fullIndexBytesPerKey(keys: number): number {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const count = Math.min(keys, MEASURED_KEYS_MAX);
  collect();
  const before = process.memoryUsage().heapUsed;
  const index = new Map<string, number>();
  for (let n = 0; n < count; n++) index.set(String(n).padStart(KEY_BYTES, '0').slice(0), 116 * n);
  collect();
  const bytes = process.memoryUsage().heapUsed - before;
  // Keeps the map alive until it has been measured.
  if (index.size !== count) throw new Error('keys differ');
  return bytes / count;
}
