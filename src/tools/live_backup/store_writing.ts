/** Makes a store of tables that hold a whole state: a manifest, and a log that begins after them. */

import { assert } from '../../base/assert.ts';
import { writeLog } from '../../embedded/backup/log_writing.ts';
import { isOfTheSystem } from '../../embedded/backup/paths.ts';
import { resultOf, type Steps } from '../../embedded/backup/steps.ts';
import type { Clock } from '../../io/clock.ts';
import type { Disk } from '../../io/disk.ts';
import { silentLogger } from '../../io/logger.ts';
import type { Entry, Index } from '../../log/entry.ts';
import type { TableEntry } from '../../lsm/manifest.ts';
import { type OpenedFiles, renewManifest } from '../../lsm/store_files.ts';

export const GROUP = 1;
/** A backup shares no history with any cluster, so terms begin anew. */
export const TERM = 1;

/** Tables that are not named are removed, and so is an earlier log. */
export function* writeStore(
  { disk, clock }: { readonly disk: Disk; readonly clock: Clock },
  directory: string,
  flushedIndex: Index,
  tables: readonly TableEntry[],
): Steps<void> {
  const state = { flushedIndex, nextFile: Math.max(0, ...tables.map(({ run }) => run)) + 1, tables };
  const close = ({ manifest }: OpenedFiles): void => manifest.close();
  close(
    yield* resultOf<OpenedFiles>((done) => renewManifest(disk, `${directory}/tables`, state, done), close),
  );
  const log = `${directory}/log`;
  for (const name of disk.list(log)) if (!isOfTheSystem(name)) disk.remove(`${log}/${name}`);
  const entry = (): Entry => assert(false, 'the log has no entries') as never;
  yield* writeLog({ disk, clock, logger: silentLogger }, log, {
    group: GROUP,
    term: TERM,
    flushedIndex,
    lastIndex: flushedIndex,
    entry,
  });
}
