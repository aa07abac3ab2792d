/**
 * A standby's files in the node's directory:
 *
 * - `standby/stage.json`: how far a promotion has come. The directory is a standby's exactly while this file exists;
 * - `standby/copy`: the follower's;
 * - `standby/front`: those of the node that serves the copy;
 * - `standby/indexes`: the checkpoints of vector indexes, laid out as in a node's directory;
 * - `standby/next`: the files of the promoted node, until they are linked into the node's directory;
 * - `.promoted.json`: the settings that made the node a standby. They have no effect any more;
 * - `set-aside-N`: the data that the node had before it became a standby. Only the operator deletes it.
 */

import { DiskError, EnvelopeError, toError } from '../../base/errors.ts';
import { fromUtf8, utf8 } from '../../codec/bytes.ts';
import { linkOrCopy } from '../../directory/file_copy.ts';
import {
  DIRECTORIES,
  PROMOTED_FILE,
  parentOf,
  RETIRED_FILE,
  STAGE_FILE,
  STANDBY_DIRECTORY,
  shardDirectory,
  shardsWithDirectory,
  storeFiles,
} from '../../directory/paths.ts';
import type { Disk } from '../../io/disk.ts';
import { replaceFile } from '../../io/replace_file.ts';
import type { Steps } from '../../io/steps.ts';
import { DiscoveryFiles } from '../../server/discovery/discovery_files.ts';
import { readWhole } from '../../tools/inspect/read_around.ts';
import type { Plan } from '../../wire/backup/promotion.ts';
import { removeInSteps } from '../follower/copy.ts';

const SET_ASIDE = 'set-aside-';

export type Stage =
  /** `clearing`: a node's data has been set aside, and may still be in its old place. `held`: the copy stays at its checkpoint. */
  | { readonly name: 'clearing' | 'following' | 'held' }
  /** The copy is held, and `next` is durable. Once `committed`, other nodes may serve as that cluster. */
  | { readonly name: 'prepared' | 'committed'; readonly plan: Plan };

/** The operator's settings, as `.promoted.json` keeps them. */
export interface StandbySettings {
  readonly source: string;
  /** A word that gives up the node's data, once. Empty without `--set-aside`. */
  readonly setAside: string;
}

export class StandbyFiles {
  readonly directory: string;
  readonly copy: string;
  readonly front: string;
  readonly indexes: string;
  readonly next: string;
  readonly #own: string;
  readonly #disk: Disk;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.directory = directory;
    this.#own = `${directory}/${STANDBY_DIRECTORY}`;
    this.copy = `${this.#own}/copy`;
    this.front = `${this.#own}/front`;
    this.indexes = `${this.#own}/indexes`;
    this.next = `${this.#own}/next`;
  }

  get hasNodeData(): boolean {
    return new DiscoveryFiles(this.#disk, this.directory).hasData;
  }

  get isRetired(): boolean {
    return this.#disk.exists(`${this.directory}/${RETIRED_FILE}`);
  }

  /** Null unless the directory is a standby's. */
  readStage(): Stage | null {
    return this.#read(`${this.#own}/${STAGE_FILE}`);
  }

  *writeStage(stage: Stage): Steps<void> {
    this.#disk.makeDirectory(this.#own);
    yield* this.#write(this.#own, STAGE_FILE, stage);
  }

  /** Makes durable what the last process has done to the stage, before anything depends on it. */
  *syncStage(): Steps<void> {
    if (this.#disk.exists(this.#own)) yield (done) => this.#disk.syncDirectory(this.#own, done);
  }

  readPromoted(): StandbySettings | null {
    return this.#read(`${this.directory}/${PROMOTED_FILE}`);
  }

  *writePromoted({ source, setAside }: StandbySettings): Steps<void> {
    yield* this.#write(this.directory, PROMOTED_FILE, { source, setAside });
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

  /** Makes the cleared directory that of the promoted node. It can be repeated until the stage is gone. */
  *install(settings: StandbySettings): Steps<void> {
    yield* linkStore(this.#disk, this.next, this.directory);
    this.#linkIndexes();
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

  *#write(directory: string, name: string, content: object): Steps<void> {
    yield (done) => replaceFile(this.#disk, directory, name, utf8(`${JSON.stringify(content)}\n`), done);
  }

  #read<Content>(path: string): Content | null {
    if (!this.#disk.exists(path)) return null;
    const bytes = readWhole(this.#disk, path);
    try {
      return JSON.parse(fromUtf8(bytes));
    } catch (error) {
      throw new EnvelopeError('FORMAT', `${path} is damaged: ${toError(error).message}`);
    }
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
