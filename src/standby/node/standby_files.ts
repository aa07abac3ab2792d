/**
 * A standby's files in the node's directory:
 *
 * - `standby/STAGE`: how far a promotion has come. The directory is a standby's exactly while this file exists;
 * - `standby/ID`: tells this standby from any other at its address;
 * - `standby/FORMER`: the node was a primary, and has become a standby by itself (`former_primary.ts`);
 * - `standby/LOCKOUT`: see `lockout.ts`;
 * - `standby/copy`: the follower's;
 * - `standby/front`: those of the node that serves the copy;
 * - `standby/indexes`: the checkpoints of vector indexes, laid out as in a node's directory;
 * - `standby/next`: the files of the promoted node, until they are linked into the node's directory;
 * - `.promoted`: the settings that made the node a standby. They have no effect any more;
 * - `set-aside-N`: the data that the node had before it became a standby. Only the operator deletes it.
 */

import { DiskError, EnvelopeError } from '../../base/errors.ts';
import type { Retirement } from '../../base/retirement.ts';
import { fromUtf8 } from '../../codec/bytes.ts';
import { readCheckedFile, replaceCheckedFile } from '../../directory/checked_file.ts';
import { linkOrCopy } from '../../directory/file_copy.ts';
import {
  DIRECTORIES,
  FORMER_FILE,
  PROMOTED_FILE,
  parentOf,
  RETIRED_FILE,
  removeInSteps,
  STAGE_FILE,
  STANDBY_DIRECTORY,
  shardDirectory,
  shardsWithDirectory,
  storeFiles,
} from '../../directory/paths.ts';
import type { Disk } from '../../io/disk.ts';
import type { Steps } from '../../io/steps.ts';
import { DiscoveryFiles } from '../../server/discovery/discovery_files.ts';
import { keepOrigin } from '../../server/features/backup/origin_tables.ts';
import { type NodeOptions, secretsOf } from '../../server/options/node_options.ts';
import { withFile } from '../../tools/inspect/read_around.ts';
import type { Plan } from '../../wire/backup/promotion.ts';

const VERSION = 1;
const ID_FILE = 'ID';
const ID_BYTES = 12;
const SET_ASIDE = 'set-aside-';

export type Stage =
  /** `clearing`: a node's data has been set aside, and may still be in its old place. `held`: the copy stays at its checkpoint. */
  | { readonly name: 'clearing' | 'following' | 'held' }
  /** The copy is held, and `next` is durable. Once `committed`, other nodes may serve as that cluster. */
  | { readonly name: 'prepared' | 'committed'; readonly plan: Plan };

/** The operator's settings, as `.promoted` keeps them. */
export interface StandbySettings {
  readonly source: string;
  /** A word that gives up the node's data, once. Empty without `--set-aside`. */
  readonly setAside: string;
}

export interface FormerPrimary {
  readonly retirement: Retirement;
  /** The node's own address, and those of all members. */
  readonly address: string;
  readonly peers: readonly string[];
}

export class StandbyFiles {
  readonly directory: string;
  readonly copy: string;
  readonly front: string;
  readonly indexes: string;
  readonly next: string;
  readonly lockout: string;
  readonly #own: string;
  readonly #disk: Disk;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.directory = directory;
    this.#own = `${directory}/${STANDBY_DIRECTORY}`;
    this.copy = `${this.#own}/copy`;
    this.front = `${this.#own}/front`;
    this.indexes = `${this.#own}/indexes`;
    this.lockout = `${this.#own}/LOCKOUT`;
    this.next = `${this.#own}/next`;
  }

  get hasNodeData(): boolean {
    return new DiscoveryFiles(this.#disk, this.directory).hasData;
  }

  /** The addresses of the cluster that has taken this node's place. Null unless that serves. */
  readSuccessor(): string[] | null {
    const path = `${this.directory}/${RETIRED_FILE}`;
    if (!this.#disk.exists(path)) return null;
    return withFile(this.#disk, path, (file) => fromUtf8(file.view(0, file.size)).trim().split(','));
  }

  readId(): string {
    return readCheckedFile<{ id: string }>(this.#disk, `${this.#own}/${ID_FILE}`, VERSION).id;
  }

  readFormer(): FormerPrimary | null {
    return this.#read(`${this.#own}/${FORMER_FILE}`);
  }

  /** Makes the directory a standby's. Its node's data are deleted from then on. */
  *begin(options: Pick<NodeOptions, 'secrets'>, former?: FormerPrimary): Steps<Stage> {
    const [disk, stage] = [this.#disk, { name: 'clearing' } as const];
    disk.makeDirectory(this.#own);
    yield* replaceCheckedFile(disk, `${this.#own}/${ID_FILE}`, VERSION, {
      id: secretsOf(options).random(ID_BYTES),
    });
    if (former !== undefined) yield* replaceCheckedFile(disk, `${this.#own}/${FORMER_FILE}`, VERSION, former);
    yield* this.writeStage(stage);
    return stage;
  }

  /** Clearing leaves `tables` if it is a mount point or a link. @throws EnvelopeError `REFUSED` if `install` would copy into it. */
  assertLinkable(): void {
    const tables = `${this.directory}/tables`;
    const probe = `${tables}/link.new`;
    if (!this.#disk.exists(tables)) return;
    try {
      if (this.#disk.exists(probe)) this.#disk.remove(probe);
      this.#disk.link(`${this.#own}/${ID_FILE}`, probe);
      this.#disk.remove(probe);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      throw new EnvelopeError(
        'REFUSED',
        `the tables would have to be copied while no cluster takes writes (${error.message}): put ${tables} and ${this.#own} on one file system`,
      );
    }
  }

  /** Null unless the directory is a standby's. */
  readStage(): Stage | null {
    return this.#read(`${this.#own}/${STAGE_FILE}`);
  }

  *writeStage(stage: Stage): Steps<void> {
    yield* replaceCheckedFile(this.#disk, `${this.#own}/${STAGE_FILE}`, VERSION, stage);
  }

  /** Makes durable what the last process has done to the stage, before anything depends on it. */
  *syncStage(): Steps<void> {
    if (this.#disk.exists(this.#own)) yield (done) => this.#disk.syncDirectory(this.#own, done);
  }

  readPromoted(): StandbySettings | null {
    return this.#read(`${this.directory}/${PROMOTED_FILE}`);
  }

  *writePromoted({ source, setAside }: StandbySettings): Steps<void> {
    yield* replaceCheckedFile(this.#disk, `${this.directory}/${PROMOTED_FILE}`, VERSION, {
      source,
      setAside,
    });
  }

  /** Links the node's files into a new directory, and returns its path. */
  *setAside(): Steps<string> {
    const disk = this.#disk;
    const base = `${this.directory}/${SET_ASIDE}`;
    let number = 1;
    while (disk.exists(`${base}${number}`)) number++;
    yield* removeInSteps(disk, `${base}next.new`);
    yield* linkStore(disk, this.directory, `${base}next.new`);
    disk.renameDirectory(`${base}next.new`, `${base}${number}`);
    yield (done) => disk.syncDirectory(this.directory, done);
    return `${base}${number}`;
  }

  /** Makes the cleared directory that of the promoted node. It can be repeated until `end`. */
  *install(plan: Plan): Steps<void> {
    yield* linkStore(this.#disk, this.next, this.directory);
    this.#linkIndexes();
    try {
      yield* keepOrigin(this.#disk, this.next, this.directory, plan);
    } catch (error) {
      // The cluster can start without it.
      if (!(error instanceof DiskError)) throw error;
    }
  }

  /** The directory is no standby's from now on. */
  *end(settings: StandbySettings): Steps<void> {
    yield* this.writePromoted(settings);
    this.#disk.remove(`${this.#own}/${STAGE_FILE}`);
    yield* this.syncStage();
  }

  /** Call it only while the directory is no standby's. */
  *removeRemains(): Steps<void> {
    if (!this.#disk.exists(this.#own)) return;
    yield* removeInSteps(this.#disk, this.#own);
    // A later standby must not find a part of this one.
    yield (done) => this.#disk.syncDirectory(this.directory, done);
  }

  /** They only save time, so they need no sync, and are not copied where they cannot be linked. */
  #linkIndexes(): void {
    const disk = this.#disk;
    for (const shard of [null, ...shardsWithDirectory(disk, this.directory)]) {
      const [from, to] = [this.indexes, this.directory].map((path) => shardDirectory(path, shard));
      try {
        for (const name of disk.list(from))
          if (/^vectors-\d+$/.test(name)) disk.link(`${from}/${name}`, `${to}/${name}`);
      } catch (error) {
        if (!(error instanceof DiskError)) throw error;
      }
    }
  }

  #read<Content>(path: string): Content | null {
    return this.#disk.exists(path) ? readCheckedFile<Content>(this.#disk, path, VERSION) : null;
  }
}

/** Gives another directory the files of a store that is not running, durably. */
function* linkStore(disk: Disk, from: string, to: string): Steps<void> {
  for (const name of DIRECTORIES) disk.makeDirectory(`${to}/${name}`);
  for (const file of storeFiles(disk, from).files) {
    disk.makeDirectory(parentOf(`${to}/${file}`));
    yield* linkOrCopy(disk, `${from}/${file}`, `${to}/${file}`);
    yield null;
  }
  yield* syncStore(disk, to);
}

/** Makes the names of a store's files durable. */
export function* syncStore(disk: Disk, directory: string): Steps<void> {
  const parents = storeFiles(disk, directory).files.map((file) => parentOf(`${directory}/${file}`));
  for (const parent of new Set(parents)) yield (done) => disk.syncDirectory(parent, done);
}
