/** Writes a new log that holds the entries after a store's tables. */

import { maybe } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { Clock } from '../io/clock.ts';
import type { Disk } from '../io/disk.ts';
import type { Logger } from '../io/logger.ts';
import { resultOf, type Steps } from '../io/steps.ts';
import type { Entry, GroupId, Index, Term } from '../log/entry.ts';
import { Log } from '../log/log.ts';

/** Payload bytes between two syncs. */
const PIECE_BYTES = size('copy-log-piece-bytes', 1024 * 1024, 128);
const CACHE_BYTES = 64 * 1024;

export interface LogPart {
  /** Tables cover the log up to here. */
  readonly flushedIndex: Index;
  readonly lastIndex: Index;
  readonly group: GroupId;
  /** Term of the entry at `flushedIndex`. */
  readonly term: Term;
  /** Reads an entry between `flushedIndex + 1` and `lastIndex`. */
  readonly entry: (index: Index) => Entry;
}

export interface LogWritingOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Writes and syncs the log, and returns its size in bytes. The caller must sync the parent directory.
 * @param others Further groups, which get no entries, each with the last index that its tables cover.
 */
export function* writeLog(
  { disk, clock, logger }: LogWritingOptions,
  directory: string,
  { group, term, flushedIndex, lastIndex, entry }: LogPart,
  others: ReadonlyMap<GroupId, Index> = new Map(),
): Steps<number> {
  // The cache is small because nothing reads this log.
  const options = { disk, clock, logger, directory, preallocate: 'never', cacheBytes: CACHE_BYTES } as const;
  const log = yield* resultOf<Log>(
    (done) => Log.open(options, done),
    (opened) => opened.close(() => {}),
  );
  let isClosed = false;
  try {
    const entries = log.group(group);
    if (flushedIndex > 0) entries.reset(flushedIndex, term);
    for (const [other, index] of others) log.group(other).reset(index, term);
    let bytes = 0;
    for (let index = flushedIndex + 1; index <= lastIndex; index++) {
      const next = entry(index);
      entries.append(next);
      bytes += next.payload.length;
      if (bytes < PIECE_BYTES.value && !maybe('short-piece')) continue;
      bytes = 0;
      yield (done) => {
        log.onFailure = done;
        entries.onDurable = (durable) => {
          if (durable >= index) done(null);
        };
        log.flush();
      };
      entries.onDurable = () => {};
      log.onFailure = () => {};
    }
    isClosed = true;
    yield (done) => log.close(done);
  } finally {
    if (!isClosed) log.close(() => {});
  }
  return log.statistics().bytes;
}
