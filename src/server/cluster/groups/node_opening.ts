/** Opens a node's files in this order: each group's term and vote, the log, each group's tables. */

import { CorruptionError, type Outcome, toError } from '../../../base/errors.ts';
import { assertComplete } from '../../../directory/paths.ts';
import { groupOfShard, shardOfGroup } from '../../../kv/shard/shard_group.ts';
import type { GroupId } from '../../../log/entry.ts';
import { Log } from '../../../log/log.ts';
import { holdsLog } from '../../../log/log_presence.ts';
import { Store, type StoreOptions } from '../../../lsm/store.ts';
import { blockCacheBytesOf } from '../../../lsm/store_options.ts';
import type { LinkedReaders } from '../../../lsm/table_reader.ts';
import { assertNoFixedGroups } from '../../../migrate/fixed_groups.ts';
import { HardStateFile } from '../../../replica/hard_state_file.ts';
import { FIRST_GROUP, type NodeOptions, type Tuning } from '../../options/node_options.ts';
import { markFiles } from '../../peers/mark_files.ts';
import { PEER_REVISION } from '../../peers/peer_protocol.ts';
import { isFounding } from '../../peers/upgrade.ts';
import type { GroupParts } from './hosted_group.ts';
import { hasReplica, removeLeftovers, shardsIn } from './shard_files.ts';

export interface NodeParts {
  readonly log: Log;
  /** The first group, and then the shards. */
  readonly groups: readonly GroupParts[];
}

/** Fails if a file cannot be opened, or if the files are inconsistent with each other. */
export function openParts(options: NodeOptions, done: (outcome: Outcome<NodeParts>) => void): void {
  const { disk, directory, clock, logger } = options;
  const groups = [FIRST_GROUP];
  const fail = (error: Error): void => done({ ok: false, error });
  try {
    assertComplete(disk, directory);
    assertNoFixedGroups(disk, directory);
    groups.push(
      ...shardGroupsOnDisk(options).filter((group) => hasReplica(disk, directoryOf(directory, group))),
    );
  } catch (error) {
    clock.later(() => fail(toError(error)));
    return;
  }
  openEach<HardStateFile>(
    groups,
    (group, opened) => openHardState(options, group, 'as-found', opened),
    fail,
    (hardStates) => {
      const missing = missingLog(options, hardStates);
      if (missing !== null) return fail(missing);
      try {
        // The vote files have shown that no later version wrote these directories.
        for (const group of shardGroupsOnDisk(options)) removeLeftovers(disk, directoryOf(directory, group));
      } catch (error) {
        return fail(toError(error));
      }
      const logOptions = { disk, directory: `${directory}/log`, clock, logger, ...options.log };
      Log.open({ damage: 'name', ...logOptions }, (log) => {
        if (!log.ok) return fail(log.error);
        // What the log has of a group without a replica is left from a removal, or from a creation that was interrupted.
        for (const group of log.value.knownGroups()) if (!groups.includes(group)) log.value.forget(group);
        openEach<Store>(
          groups,
          (group, opened) => openStore(options, group, groups.length, opened),
          fail,
          (stores) => {
            const parts = groups.map((group, at) => ({
              group,
              hardState: hardStates[at],
              store: stores[at],
            }));
            const value = { log: log.value, groups: parts };
            markLoneFounder(options, parts[0], (error) => {
              if (error === null) return done({ ok: true, value });
              releaseParts(value);
              fail(error);
            });
          },
        );
      });
    },
  );
}

/** A cluster's only founder leads as soon as it starts, so it needs its mark before that. */
function markLoneFounder(
  { members }: NodeOptions,
  first: GroupParts,
  done: (error: Error | null) => void,
): void {
  const { commonRevision: common, mark, hold } = first.hardState;
  if (members.length === 1 && isFounding({ common, mark, hold })) {
    first.store.onFailure = done;
    markFiles(first, common, done);
  } else done(null);
}

/** @param state `may-be-new` for a replica that is about to be created. Otherwise missing files are checked against the log. */
export function openHardState(
  options: NodeOptions,
  group: GroupId,
  state: 'as-found' | 'may-be-new',
  opened: (outcome: Outcome<HardStateFile>) => void,
): void {
  const { disk, clock, directory, id: node } = options;
  const assertMayBeNew = (): void => {
    if (state === 'as-found') assertHasNoLog(options, group);
  };
  // The founders of a cluster run one version. A node that joins learns the common revision from its peers.
  const isFounder = group === FIRST_GROUP && options.members.length > 0;
  const knownRevision = options.peerRevision ?? PEER_REVISION;
  const firstRevision = isFounder ? Math.min(knownRevision, options.holdRevision || knownRevision) : 0;
  HardStateFile.open(
    {
      disk,
      clock,
      directory: directoryOf(directory, group),
      group,
      node,
      assertMayBeNew,
      firstRevision,
      knownRevision,
    },
    opened,
  );
}

/** @param sharers The number of groups on this node. Shards divide one group's block cache and scrubbing rate among them. */
export function openStore(
  options: NodeOptions,
  group: GroupId,
  sharers: number,
  opened: (outcome: Outcome<Store>) => void,
  linked?: LinkedReaders,
): void {
  const { disk, clock, logger, directory } = options;
  const store: Tuning<StoreOptions> = { damagedTables: 'quarantine', ...options.store };
  const share = (amount = 0): number => Math.ceil(amount / sharers);
  const shares = group !== FIRST_GROUP && {
    blockCacheBytes: share(blockCacheBytesOf(store)),
    scrubBytesPerSecond: share(store.scrubBytesPerSecond),
  };
  Store.open(
    { disk, directory: `${directoryOf(directory, group)}/tables`, clock, logger, ...store, ...shares },
    opened,
    linked,
  );
}

/** @throws DiskError */
function shardGroupsOnDisk({ disk, directory }: NodeOptions): GroupId[] {
  return shardsIn(disk, directory).map(groupOfShard);
}

/**
 * Closes the files after a failed start. Otherwise their timers would keep the process alive and the directory locked. The
 * log stays open: closing writes an end mark, and an operator may still restore a missing last segment.
 */
export function releaseParts({ groups }: NodeParts): void {
  for (const { store, hardState } of groups) {
    store.close();
    hardState.close();
  }
}

type Opener<T> = (group: GroupId, opened: (outcome: Outcome<T>) => void) => void;

/** Opens one item per group, sequentially, and passes them to `done` in the same order. */
function openEach<T>(
  groups: readonly GroupId[],
  open: Opener<T>,
  fail: (error: Error) => void,
  done: (opened: readonly T[]) => void,
): void {
  const all: T[] = [];
  const next = (): void => {
    if (all.length === groups.length) {
      done(all);
      return;
    }
    open(groups[all.length], (outcome) => {
      if (!outcome.ok) fail(outcome.error);
      else {
        all.push(outcome.value);
        next();
      }
    });
  };
  next();
}

/**
 * Returns an error if the node has a term but no log. The log is durable before the node takes part in any term, so such a
 * node has lost entries that it acknowledged.
 */
function missingLog({ disk, directory }: NodeOptions, hardStates: readonly HardStateFile[]): Error | null {
  try {
    const path = `${directory}/log`;
    const term = Math.max(...hardStates.map(({ initial }) => initial.term));
    if (term === 0 || holdsLog(disk, path)) return null;
    const what = `the log is missing beside a vote of term ${term}: put it back, or replace the node`;
    return new CorruptionError(path, 0, what);
  } catch (error) {
    return toError(error);
  }
}

/**
 * Checks that a group without term and vote files is really new. Those files are written before the log is
 * created, so no log may exist.
 * @throws CorruptionError if the group is not new; DiskError
 */
function assertHasNoLog({ disk, directory }: NodeOptions, group: GroupId): void {
  if (!holdsLog(disk, `${directory}/log`)) return;
  throw new CorruptionError(
    directoryOf(directory, group),
    0,
    'the files of term and vote are missing beside a log: this node could vote twice, it must be replaced',
  );
}

/** The first group uses the node's directory itself. */
export function directoryOf(directory: string, group: GroupId): string {
  const first = shardOfGroup(group);
  return first === null ? directory : `${directory}/shard-${first}`;
}
