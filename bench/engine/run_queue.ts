/**
 * Reads from Linux how long this thread has waited for a processor. On a busy machine, that separates a long turn of the
 * event loop from starvation.
 */
import { openSync, readSync } from 'node:fs';

const SCHEDSTAT = '/proc/thread-self/schedstat';
const TEXT_BYTES = 128;

export class RunQueue {
  readonly #fd: number;
  readonly #text = Buffer.alloc(TEXT_BYTES);

  /** Measures the calling thread. Null where the system has no such counter. */
  static open(): RunQueue | null {
    try {
      return new RunQueue(openSync(SCHEDSTAT, 'r'));
    } catch {
      return null;
    }
  }

  private constructor(fd: number) {
    this.#fd = fd;
  }

  /** The total wait since the thread started. A call takes some microseconds. */
  waitedMs(): number {
    return this.#read(1);
  }

  /** The total time that the thread has run. */
  ranMs(): number {
    return this.#read(0);
  }

  #read(field: number): number {
    const bytes = readSync(this.#fd, this.#text, 0, TEXT_BYTES, 0);
    // The fields are nanoseconds running, nanoseconds waiting, and time slices.
    return Number(this.#text.toString('latin1', 0, bytes).split(' ')[field]) / 1e6;
  }
}
