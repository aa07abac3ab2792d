/**
 * Read-only memory maps of whole files, through the optional package `koffi`. Reads then need no copy and no system call.
 *
 * Two mistakes kill the process instead of throwing:
 * - Touching an unmapped range (SIGSEGV). So a mapping is released only after the turn of its `close`, when the seam forbids
 *   using its views. Each open file has its own mapping, so a close never affects another reader.
 * - Touching bytes beyond the end of a truncated file (SIGBUS). So only immutable files are mapped.
 */
import { getSystemErrorName } from 'node:util';
import { Queue } from '../../base/queue.ts';
import { type Koffi, loadKoffi } from './koffi.ts';
import { setImmediate } from './timers.ts';

export type MapOutcome =
  | { readonly ok: true; readonly mapping: Mapping }
  | { readonly ok: false; readonly errno: string; readonly message: string };

interface Calls {
  readonly koffi: Koffi;
  mmap(address: null, length: number, protection: number, flags: number, fd: number, offset: number): unknown;
  readonly munmap: Munmap;
}

interface Munmap {
  (address: bigint, length: number): number;
  async(address: bigint, length: number, done: () => void): void;
}

/**
 * The most bytes unmapped in one call. Unmapping takes at least half a microsecond per touched page, and blocks other
 * threads' `mmap`.
 */
const UNMAPPED_BYTES_MAX = 1024 * 1024;
const PROT_READ = 1;
const MAP_SHARED = 1;
/** `(void *) -1`. It is not a null pointer, so a view of it could be created, and would crash when touched. */
const MAP_FAILED = 2n ** 64n - 1n;
/** Longer files are not mapped. This project writes no file near that size. */
export const MAPPED_BYTES_MAX = 2 ** 31;

let calls: Calls | null | undefined;

/** Mapping needs a 64-bit POSIX system, `koffi`, and an engine that accepts external memory. */
export function canMap(): boolean {
  calls ??= loadCalls();
  return calls !== null;
}

/** Maps the `length` bytes that the file has. The descriptor may be closed afterwards. */
export function mapFile(fd: number, length: number): MapOutcome {
  if (length > MAPPED_BYTES_MAX) {
    return refuse('EFBIG', `files of more than ${MAPPED_BYTES_MAX} bytes are not mapped; this has ${length}`);
  }
  if (length === 0) return refuse('EINVAL', 'an empty file cannot be mapped');
  calls ??= loadCalls();
  if (calls === null) return refuse('ENOTSUP', 'the package koffi cannot be loaded here');
  const pointer = calls.mmap(null, length, PROT_READ, MAP_SHARED, fd, 0);
  if (calls.koffi.address(pointer) === MAP_FAILED) {
    return refuse(getSystemErrorName(-calls.koffi.errno()), 'the system refuses to map the file');
  }
  try {
    return { ok: true, mapping: new Mapping(calls, pointer, length) };
  } catch (error) {
    // The JavaScript engine refused to wrap the mapped memory, which `hasMemoryCage` did not predict.
    calls.munmap(calls.koffi.address(pointer), length);
    return refuse('ENOTSUP', error instanceof Error ? error.message : String(error));
  }
}

export class Mapping {
  readonly bytes: Uint8Array;
  readonly #calls: Calls;
  #pointer: unknown;

  constructor(mapCalls: Calls, pointer: unknown, length: number) {
    this.#calls = mapCalls;
    this.#pointer = pointer;
    this.bytes = new Uint8Array(mapCalls.koffi.view(pointer, length));
  }

  /** Unmaps the memory after the current turn of the event loop. Idempotent. */
  close(): void {
    if (this.#pointer === null) return;
    setImmediate(unmap, this.#calls.munmap, this.#calls.koffi.address(this.#pointer), this.bytes.length);
    this.#pointer = null;
  }
}

interface Range {
  readonly munmap: Munmap;
  readonly address: bigint;
  readonly length: number;
}

/**
 * Ranges waiting to be unmapped on the thread pool. Unmapping the last part of a deleted file also frees its pages, which
 * takes milliseconds.
 */
const ranges = new Queue<Range>();
let isUnmapping = false;

function unmap(munmap: Munmap, address: bigint, length: number): void {
  ranges.push({ munmap, address, length });
  if (!isUnmapping) unmapNext(0);
}

/** @param from How many bytes of the first range are already unmapped. */
function unmapNext(from: number): void {
  const range = ranges.first;
  isUnmapping = range !== null;
  if (range === null) return;
  const { munmap, address, length } = range;
  const part = Math.min(length - from, UNMAPPED_BYTES_MAX);
  const isLast = from + part === length;
  if (isLast) ranges.shift();
  const next = (): void => unmapNext(isLast ? 0 : from + part);
  const at = address + BigInt(from);
  try {
    munmap.async(at, part, next);
  } catch {
    // `koffi` has reached its limit of concurrent asynchronous calls.
    munmap(at, part);
    setImmediate(next);
  }
}

function refuse(errno: string, message: string): MapOutcome {
  return { ok: false, errno, message };
}

/**
 * V8's sandbox ("memory cage") rejects external ArrayBuffers or aborts. Electron has it since version 21, without saying so
 * in `process.config`. A Node build that has it does say so.
 */
function hasMemoryCage(): boolean {
  if (process.versions.electron !== undefined) return true;
  const { v8_enable_sandbox: sandbox } = process.config.variables as { readonly v8_enable_sandbox?: unknown };
  return Number(sandbox ?? 0) === 1;
}

function loadCalls(): Calls | null {
  if (hasMemoryCage()) return null;
  const koffi = loadKoffi();
  if (koffi === null) return null;
  try {
    const library = koffi.load(null);
    return {
      koffi,
      mmap: library.func('void* mmap(void*, size_t, int, int, int, int64)') as Calls['mmap'],
      munmap: library.func('int munmap(uint64, size_t)') as Munmap,
    };
  } catch {
    return null;
  }
}
