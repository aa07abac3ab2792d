/**
 * What differs between a store on the real disk and one on a disk that `OpenOptions.seams` names. The real disk has a lock
 * that other processes see, symbolic links, and worker threads that open its files by themselves. Any other disk is used
 * through the seam alone, on the caller's thread.
 */
import { posix } from 'node:path';
import { EnvelopeError } from '../base/errors.ts';
import { insideError, runCopy } from '../directory/locked_target.ts';
import { withoutSlash } from '../directory/paths.ts';
import { Target } from '../directory/target.ts';
import type { Clock } from '../io/clock.ts';
import type { Disk } from '../io/disk.ts';
import { NodeClock } from '../io/node/clock.ts';
import { lockDirectory } from '../io/node/directory_lock.ts';
import { NodeDisk } from '../io/node/disk.ts';
import { GuardedDisk } from '../io/node/guarded_disk.ts';
import { localPath } from '../io/node/local_path.ts';
import type { PageCache } from '../io/node/page_cache.ts';
import { runToEnd } from '../io/node/run_to_end.ts';
import type { Steps } from '../io/steps.ts';
import type { RunBuilder } from '../lsm/run_builder.ts';
import { ThreadRunBuilder } from '../threads/thread_run_builder.ts';
import { VectorThreads } from '../threads/vector_threads.ts';
import type { VectorWorkers } from '../vector/workers.ts';
import type { OpenOptions } from './open_options.ts';

export interface Site {
  /** For checks and copies. The store itself uses the disk of `hold`. */
  readonly disk: Disk;
  readonly clock: Clock;
  /** Only then may a garbage collection release a snapshot. A simulated disk has ended with its run by that time. */
  readonly isReal: boolean;
  /** The form in which the store keeps a path that the user has given. */
  pathOf(given: string): string;
  /** Locks a store's directory. @throws EnvelopeError `LOCKED`, `UNSUPPORTED`; DiskError */
  hold(directory: string, options: OpenOptions): Held;
  /** As `runCopy`. */
  copy<T>(paths: CopyPaths, make: (target: Target) => Steps<T>, whyStop: () => Error | null): Promise<T>;
}

interface CopyPaths {
  readonly source: string;
  readonly path: string;
}

/** What an open store holds until it closes. */
export interface Held {
  readonly disk: Disk;
  readonly pageCache: PageCache | null;
  readonly runBuilder: RunBuilder | null;
  readonly workers: VectorWorkers | undefined;
  release(): void;
}

export function siteOf(seams: OpenOptions['seams']): Site {
  if (seams === undefined) return realSite(new NodeClock());
  return seams.disk instanceof NodeDisk ? realSite(seams.clock) : givenSite(seams.disk, seams.clock);
}

function realSite(clock: Clock): Site {
  // Use pread: a copy reads each file once, and an I/O error in a memory mapping would kill the process.
  const plainDisk = (): NodeDisk => new NodeDisk({ reads: 'pread' });
  return {
    disk: plainDisk(),
    clock,
    isReal: true,
    pathOf: localPath,
    hold: holdReal,
    copy: (paths, make, whyStop) => runCopy(plainDisk(), paths, make, whyStop),
  };
}

function holdReal(
  directory: string,
  { pageCacheBytes, background = 'thread', vectorThreads }: OpenOptions,
): Held {
  const lock = lockDirectory(directory);
  try {
    const reads = pageCacheBytes === undefined ? 'auto' : 'direct';
    const runBuilder = background === 'thread' ? new ThreadRunBuilder(reads) : null;
    const workers = background === 'thread' ? new VectorThreads(vectorThreads) : undefined;
    const disk = new NodeDisk(pageCacheBytes === undefined ? { reads } : { reads, pageCacheBytes });
    const release = (): void => {
      void runBuilder?.close();
      workers?.close();
      lock.release();
    };
    return { disk: new GuardedDisk(disk, lock), pageCache: disk.pageCache, runBuilder, workers, release };
  } catch (error) {
    lock.release();
    throw error;
  }
}

function givenSite(disk: Disk, clock: Clock): Site {
  return {
    disk,
    clock,
    isReal: false,
    pathOf: (given) => withoutSlash(posix.normalize(given)),
    hold: (directory) => ({
      disk,
      pageCache: null,
      runBuilder: null,
      workers: undefined,
      release: lockGiven(disk, directory),
    }),
    async copy({ source, path }, make, whyStop) {
      if (keyOf(path).startsWith(keyOf(source))) throw insideError(source, path);
      const target = new Target(disk, path);
      target.assertFree();
      const release = lockGiven(disk, path);
      return await runToEnd(make(target), whyStop, clock).finally(release);
    },
  };
}

/** A lab gives each life of a machine a new `Disk`, so these locks end with a crash. */
const LOCKS = new WeakMap<Disk, Set<string>>();

/** Returns the function that unlocks. @throws EnvelopeError `LOCKED` */
function lockGiven(disk: Disk, directory: string): () => void {
  const [locked, key] = [LOCKS.getOrInsert(disk, new Set()), keyOf(directory)];
  if (locked.has(key))
    throw new EnvelopeError('LOCKED', `${directory} is in use by this very process: close it there first`);
  locked.add(key);
  return () => void locked.delete(key);
}

/** The same for all spellings of a directory, and a prefix of the keys of those inside it. */
function keyOf(directory: string): string {
  return posix.join('/', directory, '/');
}
