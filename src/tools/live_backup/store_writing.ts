/** Turns a complete set of tables into a store, by adding a manifest and an empty log that starts after them. */

import { assert } from '../../base/assert.ts';
import { writeLog } from '../../embedded/backup/log_writing.ts';
import { isSystemEntry } from '../../embedded/backup/paths.ts';
import type { Steps } from '../../embedded/backup/steps.ts';
import type { Clock } from '../../io/clock.ts';
import type { Disk } from '../../io/disk.ts';
import { silentLogger } from '../../io/logger.ts';
import type { Entry, Index } from '../../log/entry.ts';
import type { TableEntry } from '../../lsm/manifest.ts';
import { GROUP, TERM, writeManifest } from '../inspect/new_store.ts';

/** Removes unlisted tables and any earlier log. */
export function* writeStore(
  { disk, clock }: { readonly disk: Disk; readonly clock: Clock },
  directory: string,
  flushedIndex: Index,
  tables: readonly TableEntry[],
): Steps<void> {
  const state = { flushedIndex, nextFile: Math.max(0, ...tables.map(({ run }) => run)) + 1, tables };
  yield* writeManifest(disk, directory, state);
  const log = `${directory}/log`;
  for (const name of disk.list(log)) if (!isSystemEntry(name)) disk.remove(`${log}/${name}`);
  const entry = (): Entry => assert(false, 'the log has no entries') as never;
  yield* writeLog({ disk, clock, logger: silentLogger }, log, {
    group: GROUP,
    term: TERM,
    flushedIndex,
    lastIndex: flushedIndex,
    entry,
  });
}
