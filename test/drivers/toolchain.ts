/** What the conformance runner and the benchmark need to know of a driver's language. */
import { fileURLToPath } from 'node:url';

export interface Program {
  readonly command: string;
  readonly args: readonly string[];
}

export interface Toolchain {
  readonly name: 'typescript' | 'python' | 'go' | 'rust';
  /** The first program that the language needs and this machine lacks, or null. */
  missing(): string | null;
  /** Builds the driver's agents (see `clients/conformance`), by name. It is quick if nothing has changed. */
  agents(): Promise<Record<string, Program>>;
  /**
   * Builds the benchmark's load, optimised. It takes the arguments `driver|redis|redis-cluster URL CALLERS SECONDS CLIENTS`.
   * The callers share that many clients. Each alternates between writing 100 `v`s and reading, on random keys `key:0` to
   * `key:9999`. It connects, prints `ready`, waits for a line of input, runs, and prints a `LoadReport` as a line of JSON.
   */
  load(): Promise<Program>;
}

export interface LoadReport {
  readonly operations: number;
  readonly errors: number;
  readonly seconds: number;
  /** The longest that one call took. */
  readonly longestMs: number;
}

/** Where a language keeps its build output and virtual environments. */
export function cacheOf(name: Toolchain['name']): string {
  return fileURLToPath(new URL(`../../node_modules/.cache/drivers/${name}`, import.meta.url));
}

/** Whether the language's tests can run. */
export function isUsable(toolchain: Toolchain): boolean {
  return canRun(`the ${toolchain.name} driver`, toolchain.missing());
}

/** Whether the tests of `subject` can run. If not, it prints a note, which fails a run of CI. */
export function canRun(subject: string, missing: string | null): boolean {
  if (missing !== null) process.stderr.write(`left out: ${subject}; needs ${missing}\n`);
  return missing === null;
}
