/**
 * Builds a new store from the readable parts of a damaged one, and reports the losses. The old directory is only read.
 * `docs/backups.md` has the rules.
 *
 * `salvage_group.ts` writes the tables. A new log holds the entries that they do not cover, and the next start applies them.
 * With shards, `repair_shards.ts` applies the entries here instead.
 */

import { assert } from '../../base/assert.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { writeLog } from '../../directory/log_writing.ts';
import { shardsWithDirectory } from '../../directory/paths.ts';
import type { Target } from '../../directory/target.ts';
import type { Disk } from '../../io/disk.ts';
import { silentLogger } from '../../io/logger.ts';
import type { Steps } from '../../io/steps.ts';
import { NEW_STORE_TERM } from '../../log/entry.ts';
import type { Loss } from './loss.ts';
import { GROUP, STANDALONE, writeVotes } from './new_store.ts';
import { repairShards } from './repair_shards.ts';
import { type GroupSalvageOptions, salvageGroup } from './salvage_group.ts';
import { isStore, verify } from './verify.ts';

export interface RepairOptions extends GroupSalvageOptions {
  /** Whether the new directory is for an embedded store or a standalone server. */
  readonly as: 'store' | 'server';
  /** May modify the new store before it is checked and renamed into place. */
  readonly finish?: () => Steps<void>;
}

export interface Repair {
  readonly losses: readonly Loss[];
  /** Remarks that do not imply a loss. */
  readonly notes: readonly string[];
  readonly tablesRead: number;
  readonly recordsKept: number;
  /** The number of log entries after the tables. */
  readonly entriesKept: number;
}

/** Whether the directory belongs to a node rather than an embedded store. */
export function isNodeDirectory(disk: Disk, directory: string): boolean {
  return ['vote-a', 'vote-b', 'identity.json', 'founder.json', 'snapshot'].some((name) =>
    disk.exists(`${directory}/${name}`),
  );
}

/**
 * Builds the repaired store in a temporary directory and renames it into place. On an error nothing is left behind.
 * @throws EnvelopeError `USAGE`, `EXISTS`, `LOG_FORMAT`, `FORMAT` (a later version wrote it); DiskError
 */
export function* repairStore(
  disk: Disk,
  directory: string,
  target: Target,
  options: RepairOptions,
): Steps<Repair> {
  if (!isStore(disk, directory)) throw new EnvelopeError('USAGE', `${directory} holds no store`);
  try {
    yield* target.begin();
    const repair = yield* rebuild(disk, directory, target.partial, options);
    yield null;
    if (options.finish !== undefined) yield* options.finish();
    const { damage } = verify(disk, target.partial);
    assert(damage.length === 0, 'the repaired store has no damage', { damage: damage[0]?.what });
    yield* target.commit();
    return repair;
  } catch (error) {
    yield* target.discard();
    throw error;
  }
}

function* rebuild(disk: Disk, directory: string, partial: string, options: RepairOptions): Steps<Repair> {
  const first = yield* salvageGroup(disk, directory, partial, null, options);
  const hasShards =
    shardsWithDirectory(disk, directory).length > 0 || (isNodeDirectory(disk, directory) && first.isSplit());
  if (hasShards && options.as === 'store')
    throw new EnvelopeError(
      'USAGE',
      `${directory} has shards, which an embedded store cannot have: use --as server`,
    );
  const seams = { disk, clock: options.clock, logger: silentLogger };
  if (!hasShards) yield* writeLog(seams, `${partial}/log`, { ...first, group: GROUP, term: NEW_STORE_TERM });
  const { groups, losses, notes } = hasShards
    ? yield* repairShards({ ...options, disk, directory, partial }, first)
    : { groups: [first], losses: first.losses, notes: [...first.notes] };
  // Only a standalone server gets new vote files, since no peer relies on its old vote.
  if (options.as === 'server') {
    yield* writeVotes(disk, partial, STANDALONE.id, STANDALONE.id);
    notes.push('term and vote were written anew: no node of a cluster may be started with this directory');
  }
  const sum = (figure: (group: (typeof groups)[number]) => number): number =>
    groups.reduce((total, group) => total + figure(group), 0);
  return {
    losses,
    notes,
    tablesRead: sum(({ tablesRead }) => tablesRead),
    recordsKept: sum(({ recordsKept }) => recordsKept),
    entriesKept: sum(({ flushedIndex, lastIndex }) => Math.max(0, lastIndex - flushedIndex)),
  };
}
