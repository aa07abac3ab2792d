/** The options of `open` and their validation. An unknown or invalid option is an error that names it. */

import { checkFields, checkObject, describeValue } from '../base/arguments.ts';
import { EnvelopeError } from '../base/errors.ts';
import type { LogLevel } from '../io/logger.ts';
import type { Seams } from '../io/seams.ts';
import { DEFAULTS } from '../lsm/store_options.ts';
import { THREADS_MAX } from '../vector/workspace.ts';
import type { StoreTuning, WhenFull } from './engine_options.ts';

export interface OpenOptions {
  /** If false, opening a directory without a store fails and changes nothing. Default true. */
  readonly createIfMissing?: boolean;
  /** If true, opening an existing store fails. Default false. */
  readonly errorIfExists?: boolean;
  /** A buffered write is synced after at most this many milliseconds. Default 100, maximum about 24 days. */
  readonly bufferedMs?: number;
  /**
   * Size of a log segment, from 4 KiB to 1 GiB. The first segment is allocated at open, and each further one when the
   * current one is half full. Default 16 MiB; lower it to keep a small store small on disk.
   */
  readonly segmentBytes?: number;
  /**
   * What a write that needs space does when only the disk's reserve is left. By default it waits, and so do all later
   * writes. With `fail` it is refused with `NO_SPACE`, so that the program can go on to delete data.
   */
  readonly whenFull?: WhenFull;
  /** The free space that only deletions may use. Default: two to four times the tables' size, up to an eighth of the disk or 512 MiB. */
  readonly diskReserveBytes?: number;
  /** Sizes and limits of the storage engine, see docs/tuning.md. */
  readonly tuning?: StoreTuning;
  readonly logLevel?: LogLevel | 'silent';
  /**
   * Reads tables with direct I/O into a private cache of this size, allocated at open. By default tables are memory-mapped.
   * See docs/tuning.md.
   */
  readonly pageCacheBytes?: number;
  /**
   * Where flushes and compactions run: on a worker `thread` (the default), or on the caller's thread in `steps` of about a
   * millisecond.
   */
  readonly background?: 'thread' | 'steps';
  /** Threads that build and search vector indexes, unless `background` is `steps`. Default: the processors less one, from 1 to 4. */
  readonly vectorThreads?: number;
  /**
   * The disk and the clock, such as the context of a lab's machine; see docs/seams.md. On any but the real disk the store
   * works in `steps`, and has no page cache.
   */
  readonly seams?: Pick<Seams, 'disk' | 'clock'> | undefined;
}

const SEGMENT_BYTES_MIN = 4096;
const SEGMENT_BYTES_MAX = 1024 * 1024 * 1024;
const PAGE_CACHE_BYTES_MAX = 3 * 1024 * 1024 * 1024;
/** The longest delay of a Node timer: about 24 days. */
const BUFFERED_MS_MAX = 0x7fff_ffff;

type Check = (name: string, value: unknown) => void;

const CHECKS: { readonly [name in keyof OpenOptions]-?: Check } = {
  createIfMissing: isTrueOrFalse,
  errorIfExists: isTrueOrFalse,
  bufferedMs: isWhole(0, BUFFERED_MS_MAX),
  segmentBytes: isWhole(SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX),
  whenFull: isOneOf('wait', 'fail'),
  diskReserveBytes: isWhole(1, Number.MAX_SAFE_INTEGER),
  tuning: isTuning,
  logLevel: isOneOf('debug', 'info', 'warn', 'error', 'silent'),
  pageCacheBytes: isWhole(1, PAGE_CACHE_BYTES_MAX),
  background: isOneOf('thread', 'steps'),
  vectorThreads: isWhole(1, THREADS_MAX),
  seams: isSeams,
};

/** The embedded store sets `expiry` and `compressions` itself. */
const TUNING: ReadonlySet<string> = new Set(
  Object.keys(DEFAULTS).filter((name) => name !== 'expiry' && name !== 'compressions'),
);
const OPTIONS: ReadonlySet<string> = new Set(Object.keys(CHECKS));

/** @throws EnvelopeError `INVALID` naming the option and its allowed values. The store checks the values in `tuning`. */
export function checkOpenOptions(options: OpenOptions): void {
  checkObject('options are', options);
  checkFields('open', options, OPTIONS);
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined) CHECKS[name as keyof OpenOptions](name, value);
  }
}

/** Picks the options of `open` from an object that has others too. */
export function pickOpenOptions(options: OpenOptions): OpenOptions {
  return Object.fromEntries(Object.entries(options).filter(([name]) => Object.hasOwn(CHECKS, name)));
}

function isTrueOrFalse(name: string, value: unknown): void {
  if (typeof value === 'boolean') return;
  throw new EnvelopeError('INVALID', `${name} is true or false, not ${describeValue(value)}`);
}

function isWhole(least: number, most: number): Check {
  return (name, value) => {
    if (Number.isSafeInteger(value) && Number(value) >= least && Number(value) <= most) return;
    throw new EnvelopeError(
      'INVALID',
      `${name} is a whole number from ${least} to ${most}, not ${describeValue(value)}`,
    );
  };
}

function isOneOf(...choices: readonly string[]): Check {
  return (name, value) => {
    if (typeof value === 'string' && choices.includes(value)) return;
    throw new EnvelopeError(
      'INVALID',
      `${name} is one of ${choices.join(', ')}, not ${describeValue(value)}`,
    );
  };
}

function isSeams(name: string, value: unknown): void {
  checkObject(`${name} is`, value);
  const { disk, clock } = value as Partial<Seams>;
  if (typeof disk?.syncDirectory === 'function' && typeof clock?.later === 'function') return;
  throw new EnvelopeError(
    'INVALID',
    `${name} needs a disk and a clock, as the context of a lab's machine has`,
  );
}

function isTuning(name: string, value: unknown): void {
  checkObject(`${name} is`, value);
  checkFields(name, value as object, TUNING);
}
