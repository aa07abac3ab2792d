/**
 * Makes an ordinary backup of one moment of a history, which `restore` then turns into a cluster, a server or a store.
 *
 * The base's files are downloaded into `files`, each under a name made of its content, so another attempt finds them there.
 * The log is replayed on links to them, in `backup`. If a base is damaged, an earlier one and a longer replay take its place.
 */

import { CorruptionError, EnvelopeError } from '../../base/errors.ts';
import { assertKnownMark } from '../../base/peer_revision.ts';
import { utf8 } from '../../codec/bytes.ts';
import { linkOrCopy } from '../../directory/file_copy.ts';
import { listStore } from '../../directory/file_list.ts';
import { DIRECTORIES, MOMENT_FILE, parentOf, removeTree } from '../../directory/paths.ts';
import { writeFile } from '../../directory/write_file.ts';
import type { AppendFile } from '../../io/disk.ts';
import type { Steps } from '../../io/steps.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import type { BaseFile, BaseObject, LogObject } from '../history/contents.ts';
import { type HistoryStore, hasCode } from '../history/history_store.ts';
import { originOf } from '../history/lines.ts';
import { type BaseName, baseName, logName, stampText } from '../history/names.ts';
import { basesOf, type Moment, namesOf, pathTo } from '../history/outline.ts';
import { type Expired, expiredKeys } from './expired_keys.ts';
import { Replay, type ReplayOptions } from './replay.ts';

/** How many objects are fetched at a time. Most log objects are small. */
const PIECES_AHEAD = 4;
export const LOGS_AHEAD = 16;
const PLAIN_PATH = /^([\w-]+\/)*\w[\w.-]*$/;

export interface MomentOptions extends Omit<ReplayOptions, 'directory' | 'groups'> {
  readonly store: HistoryStore;
  /** Keep it for the next attempt, and delete it after a success. */
  readonly scratch: string;
  /** Counts bytes for `downloading`, and objects for `replaying`. */
  readonly onProgress: (what: 'downloading' | 'replaying', done: number, of: number) => void;
  /** An earlier base is tried next. */
  readonly onDamagedBase?: (base: BaseName, error: Error) => void;
}

type DownloadOptions = Pick<MomentOptions, 'store' | 'disk' | 'scratch' | 'onProgress'>;

export interface MomentBackup {
  readonly directory: string;
  /** Between the moment and now. Null for a stopped store. */
  readonly expired: Expired | null;
}

/** @throws EnvelopeError `DAMAGED_OBJECT`, `WRONG_KEY`, `FORMAT`, `STORE_…`; CorruptionError, DiskError */
export function* restoreMoment(moment: Moment, options: MomentOptions): Steps<MomentBackup> {
  const { store, onDamagedBase } = options;
  const last = yield* store.read<LogObject>(logName(moment.log));
  assertKnownMark(store.objects.address, last.mark);
  const bases = basesOf(moment.stretch);
  for (let at = 0; ; at++) {
    let isDownloaded = false;
    try {
      const base = yield* store.read<BaseObject>(baseName(bases[at]));
      yield* downloadBase(base, options);
      isDownloaded = true;
      return yield* replayOn(base, bases[at].firstSequence, { ...moment, ...last }, options);
    } catch (error) {
      // An earlier base would need a damaged log object too.
      const isOfBase =
        error instanceof CorruptionError || (!isDownloaded && hasCode(error, 'DAMAGED_OBJECT'));
      if (!isOfBase || at === bases.length - 1) throw error;
      onDamagedBase?.(bases[at], error);
    }
  }
}

/** Returns the directory that has the base's files. */
export function* downloadBase(base: BaseObject, options: DownloadOptions): Steps<string> {
  const { disk, scratch } = options;
  const directory = `${scratch}/backup`;
  if (disk.exists(directory)) removeTree(disk, directory);
  for (const name of DIRECTORIES) disk.makeDirectory(`${directory}/${name}`);
  yield* download(base.files, directory, options);
  return directory;
}

function* replayOn(
  base: BaseObject,
  firstSequence: number,
  moment: Moment & LogObject,
  options: MomentOptions,
): Steps<MomentBackup> {
  const { store, disk, clock, scratch, onProgress } = options;
  const { positions, mark } = moment;
  const directory = `${scratch}/backup`;
  if (base.groups.length === 0) return { directory, expired: null };

  const held = base.groups.map(({ group, index, tables }) => ({ shard: shardOfGroup(group), index, tables }));
  using replay = new Replay({ ...options, directory, groups: positions.length });
  yield* replay.open(held);
  let done = 0;
  for (const part of pathTo(moment.stretch, moment.log.sequence, firstSequence)) {
    const names = (yield* namesOf(store, part)).map(logName);
    for (const [name, getting] of store.readAhead(names, LOGS_AHEAD)) {
      for (const run of (yield* store.read<LogObject>(name, getting)).runs)
        yield* replay.apply(run, store.addressOf(name));
      onProgress('replaying', ++done, moment.log.sequence - firstSequence + 1);
    }
  }
  replay.assertAt(positions, store.addressOf(logName(moment.log)));
  replay.endTransactions();
  const id = stampText(moment.log);
  const expired = yield* expiredKeys(replay.groups.values(), moment.log.timeMs, Math.floor(clock.wallMs()));
  yield* replay.finish(id, mark);
  const text = `${id} ${originOf(store, moment.log.history, positions)}`;
  yield* writeFile(disk, `${directory}/${MOMENT_FILE}`, utf8(text));
  yield* listStore(disk, directory);
  return { directory, expired };
}

function* download(files: readonly BaseFile[], directory: string, options: DownloadOptions): Steps<void> {
  const { store, disk, scratch, onProgress } = options;
  const invalid = files.find(({ path }) => !PLAIN_PATH.test(path));
  if (invalid !== undefined)
    throw new EnvelopeError('FORMAT', `a base has the invalid path '${invalid.path}'`);
  const folder = `${scratch}/files`;
  const copyOf = ({ pieces }: BaseFile): string => `${folder}/${store.objects.fingerprint(pieces.join(' '))}`;
  const wanted = new Map(files.map((file) => [copyOf(file), file]));
  disk.makeDirectory(folder);
  for (const name of disk.list(folder))
    if (!wanted.has(`${folder}/${name}`)) disk.remove(`${folder}/${name}`);
  const lacking = [...wanted].filter(([copy]) => !disk.exists(copy));
  const totalBytes = lacking.reduce((sum, [, { bytes }]) => sum + bytes, 0);
  const gettings = store.readAhead(
    lacking.flatMap(([, { pieces }]) => pieces),
    PIECES_AHEAD,
  );
  let doneBytes = 0;
  function* fill(file: AppendFile, { pieces }: BaseFile): Steps<void> {
    for (let left = pieces.length; left > 0; left--) {
      const [, getting] = gettings.next().value as [string, Steps<Uint8Array>];
      const bytes = yield* getting;
      file.append(bytes);
      doneBytes += bytes.length;
      onProgress('downloading', doneBytes, totalBytes);
    }
  }
  for (const [copy, baseFile] of lacking) {
    // A file gets its name only after its sync, so one that is found under it is whole.
    yield* writeFile(disk, `${copy}.new`, (file) => fill(file, baseFile));
    disk.rename(`${copy}.new`, copy);
  }
  for (const file of files) {
    disk.makeDirectory(parentOf(`${directory}/${file.path}`));
    yield* linkOrCopy(disk, copyOf(file), `${directory}/${file.path}`);
  }
}
