/**
 * The contents of a data directory's `LOCK` file: `PROCESS_ID STARTED_AT flock|file HOST PID_NAMESPACE`.
 *
 * `STARTED_AT` detects a reused process id. It is in clock ticks since boot, and empty without /proc. With `flock`, the
 * kernel knows whether the holder lives, and the other fields are for people. With `file`, the process id must decide, and
 * is meaningful only on that host and in that PID namespace. Earlier versions write and read only the first two fields.
 */
import { fstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { hostname } from 'node:os';

export interface Holder {
  readonly pid: number;
  readonly startedAt: string;
  readonly kind: 'flock' | 'file';
  /** Host and PID namespace, or null if an earlier version wrote the file. */
  readonly place: string | null;
}

export function holderText(kind: Holder['kind']): string {
  return `${process.pid} ${processState(process.pid)?.startedAt ?? ''} ${kind} ${ownHostAndNamespace()}\n`;
}

export function parseHolder(text: string): Holder | null {
  // The file is never synced, so a power loss may tear it. The first digits of an id would name another process.
  if (!text.endsWith('\n')) return null;
  const [pid, startedAt = '', kind, ...place] = text.trim().split(' ');
  const number = Number(pid);
  if (!Number.isSafeInteger(number) || number <= 0) return null;
  return {
    pid: number,
    startedAt,
    kind: kind === 'flock' ? 'flock' : 'file',
    place: place.length === 0 ? null : place.join(' '),
  };
}

/** Whether the holder is on this host and in this PID namespace. */
export function isLocalHolder({ place }: Holder): boolean {
  return place === ownHostAndNamespace();
}

export function describeHolder(holder: Holder | null): string {
  if (holder === null) return 'another process';
  const { pid, place } = holder;
  if (place === null || place === ownHostAndNamespace()) return `process ${pid}`;
  return `process ${pid} of another container or machine, on host ${place.split(' ')[0]}`;
}

/**
 * Whether a process in this PID namespace has the holder's id and start time. If the id is our own, the holder may be a
 * thread that has ended, so it counts as alive only while another descriptor has the file open.
 * @param fd The caller's descriptor of the lock file.
 */
export function isAlive(holder: Holder, fd: number): boolean {
  try {
    process.kill(holder.pid, 0);
  } catch (error) {
    // A process that we may not signal is still alive.
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
  const state = processState(holder.pid);
  if (state === null) return true;
  if (holder.startedAt !== '' && state.startedAt !== holder.startedAt) return false;
  if (state.hasEnded) return false;
  return holder.pid !== process.pid || isOpenTwice(fd);
}

/** Whether this process has another descriptor for the file. True if the system cannot list descriptors. */
function isOpenTwice(fd: number): boolean {
  try {
    const { dev, ino } = fstatSync(fd);
    return readdirSync('/dev/fd').some((name) => {
      if (Number(name) === fd) return false;
      try {
        const file = fstatSync(Number(name));
        return file.ino === ino && file.dev === dev;
      } catch {
        // This was the descriptor of the directory listing itself.
        return false;
      }
    });
  } catch {
    return true;
  }
}

function ownHostAndNamespace(): string {
  return `${hostname().replaceAll(/\s/g, '_')} ${pidNamespace()}`;
}

function pidNamespace(): string {
  try {
    return readlinkSync('/proc/self/ns/pid');
  } catch {
    return '-';
  }
}

interface ProcessState {
  readonly startedAt: string;
  /** True for a zombie whose threads have all exited and whose files are closed. */
  readonly hasEnded: boolean;
}

/** Null if the process is gone or the system has no /proc. */
function processState(pid: number): ProcessState | null {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The name in parentheses may contain spaces. Field 3 comes after it.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    const isZombie = fields[0] === 'Z' || fields[0] === 'X';
    const hasEnded = isZombie && readdirSync(`/proc/${pid}/task`).length <= 1;
    return { startedAt: fields[19] ?? '', hasEnded };
  } catch {
    return null;
  }
}
