/** What the system knows of this process's memory. */
import { openSync, readSync } from 'node:fs';
import { totalmem } from 'node:os';
import { loadKoffi } from './koffi.ts';

const STATUS_BYTES = 4096;

/** The limit of the process's container, or null if it has none below the machine's memory. */
export function containerLimitBytes(): number | null {
  // Without a limit this is undefined, 0 or 2^64, depending on the version of Node.
  const bytes = process.constrainedMemory();
  return bytes > 0 && bytes < totalmem() ? bytes : null;
}

/**
 * Returns a function that reads the private memory: what is resident, without the mapped tables. Only Linux tells those apart, so
 * elsewhere it adds up what V8 knows.
 */
export function privateBytesReader(): () => number {
  const buffer = Buffer.alloc(STATUS_BYTES);
  try {
    // The file stays open, since clients may use up all descriptors.
    const file = openSync('/proc/self/status', 'r');
    const read = (): number => {
      const text = buffer.toString('latin1', 0, readSync(file, buffer, 0, STATUS_BYTES, 0));
      return 1024 * Number(/^RssAnon:\s*(\d+) kB/m.exec(text)?.[1]);
    };
    if (read() > 0) return read;
  } catch {
    // Not Linux.
  }
  return () => {
    const { heapTotal, external } = process.memoryUsage();
    return heapTotal + external;
  };
}

/** glibc's `malloc_trim`, which returns freed memory to the system. Null where it is unavailable. */
export function loadTrim(): (() => void) | null {
  try {
    const trim = loadKoffi()?.load(null).func('int malloc_trim(size_t pad)') as
      | ((pad: number) => number)
      | undefined;
    return trim === undefined ? null : () => void trim(0);
  } catch {
    return null;
  }
}
