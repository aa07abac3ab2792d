/**
 * `flock(2)`: an exclusive lock on an open file, across all processes, threads and containers of one kernel. The kernel
 * releases it when the file is closed or the process ends. Node opens files close-on-exec, so child processes do not inherit
 * it.
 *
 * NFS and SMB lock on the server, which works across machines. There the file must be open for writing.
 */
import { constants } from 'node:os';
import { type Koffi, loadKoffi } from './koffi.ts';

/** `unsupported`: `koffi` cannot be loaded, or the file system has no such locks. */
export type FlockAnswer = 'taken' | 'busy' | 'unsupported';

const LOCK_EX = 2;
const LOCK_NB = 4;
const { EWOULDBLOCK, EACCES, EINTR } = constants.errno;

const F_SETSIG = 10;
const F_SETLEASE = 1024;
const F_WRLCK = 1;
const F_UNLCK = 2;
/** The wait between attempts. A process that only reads the lock file closes it within this time. */
const GLANCE_MS = 10;
const GLANCES = 10;

interface Calls {
  readonly koffi: Koffi;
  flock(fd: number, operation: number): number;
  readonly fcntl: ((fd: number, command: number, type: 'int', argument: number) => number) | null;
}

let calls: Calls | null | undefined;

/** Takes the lock if it is free, without waiting. */
export function tryFlock(fd: number): FlockAnswer {
  if (calls === undefined) calls = loadCalls();
  if (calls === null) return 'unsupported';
  for (;;) {
    if (calls.flock(fd, LOCK_EX | LOCK_NB) === 0) return 'taken';
    const errno = calls.koffi.errno();
    if (errno === EINTR) continue;
    // SMB refuses with EACCES.
    return errno === EWOULDBLOCK || errno === EACCES ? 'busy' : 'unsupported';
  }
}

/**
 * Whether any process on this kernel, in any container, has the file open apart from the writable `fd`. The kernel grants a
 * write lease only if none does (fcntl(2), "Leases"). Returns false when leases are unavailable: on other systems, and for
 * another user's file.
 */
export function isOpenElsewhere(fd: number): boolean {
  if (calls === undefined) calls = loadCalls();
  const fcntl = calls?.fcntl ?? null;
  if (calls === null || fcntl === null) return false;
  // If another process opens the file during the lease, the kernel signals this one. SIGIO would kill it, so use SIGURG,
  // which is ignored.
  if (fcntl(fd, F_SETSIG, 'int', constants.signals.SIGURG) !== 0) return false;
  for (let glance = 0; glance < GLANCES; glance++) {
    if (fcntl(fd, F_SETLEASE, 'int', F_WRLCK) === 0) {
      fcntl(fd, F_SETLEASE, 'int', F_UNLCK);
      return false;
    }
    if (calls.koffi.errno() !== EWOULDBLOCK) return false;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, GLANCE_MS);
  }
  return true;
}

function loadCalls(): Calls | null {
  const koffi = loadKoffi();
  if (koffi === null) return null;
  try {
    const library = koffi.load(null);
    const hasLeases = process.platform === 'linux';
    return {
      koffi,
      flock: library.func('int flock(int, int)') as Calls['flock'],
      fcntl: hasLeases ? (library.func('int fcntl(int, int, ...)') as Calls['fcntl']) : null,
    };
  } catch {
    // This system's library has no such function.
    return null;
  }
}
