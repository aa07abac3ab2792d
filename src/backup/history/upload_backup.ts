/** Stores the backup of a stopped store as one moment: a base that has all its files, and a log object without entries. */
import { LIST, storeFiles } from '../../directory/paths.ts';
import type { Disk } from '../../io/disk.ts';
import type { Random } from '../../io/random.ts';
import type { Secrets } from '../../io/secrets.ts';
import type { Steps } from '../../io/steps.ts';
import { sizeOf, withFile } from '../../tools/inspect/read_around.ts';
import { type BaseFile, encodeContent } from './contents.ts';
import type { HistoryStore } from './history_store.ts';
import { type BaseName, baseName, drawWriter, logName, NO_WRITER } from './names.ts';
import { GRACE_MS, Pieces, piecesIn } from './pieces.ts';

const HISTORY_DIGITS = 12;

export interface UploadOptions {
  readonly store: HistoryStore;
  readonly disk: Disk;
  readonly random: Random;
  readonly secrets: Pick<Secrets, 'sha256'>;
  /** Tells the store from others, as its full path does. */
  readonly source: string;
  readonly timeMs: number;
  readonly onProgress: (bytes: number, of: number) => void;
}

export interface Uploaded {
  readonly base: BaseName;
  readonly bytes: number;
  readonly uploadedBytes: number;
}

/** @param directory A backup, which has its list of files. */
export function* uploadBackup(directory: string, options: UploadOptions): Steps<Uploaded> {
  const { store, disk, random, secrets, timeMs, onProgress } = options;
  const pieces = new Pieces(store, timeMs);
  yield* pieces.load(GRACE_MS);
  const paths = [...storeFiles(disk, directory).files, LIST];
  const sizes = paths.map((path) => sizeOf(disk, `${directory}/${path}`));
  const bytes = sizes.reduce((sum, size) => sum + size, 0);
  const files: BaseFile[] = [];
  let doneBytes = 0;
  for (const [at, path] of paths.entries()) {
    const names: string[] = [];
    for (const parts of piecesIn(sizes[at])) {
      const [start, length] = [parts[0].offset, parts.reduce((sum, part) => sum + part.length, 0)];
      const piece = withFile(disk, `${directory}/${path}`, (file) => file.view(start, length).slice());
      const fingerprint = pieces.fingerprintOf(
        parts.map((part) => secrets.sha256(piece.subarray(part.offset - start).subarray(0, part.length))),
      );
      if (pieces.has(fingerprint)) yield null;
      else yield* pieces.upload(fingerprint, piece);
      names.push(pieces.nameOf(fingerprint));
      doneBytes += length;
      onProgress(doneBytes, bytes);
    }
    files.push({ path, bytes: sizes[at], pieces: names });
  }
  const history = store.objects.fingerprint(options.source).slice(0, HISTORY_DIGITS);
  const stamp = { timeMs, history, writer: drawWriter(random), sequence: 1 };
  const log = logName({ ...stamp, previousWriter: NO_WRITER, isMoment: true });
  yield* store.put(log, encodeContent({ previous: null, mark: 0, positions: [], runs: [] }));
  const base = { ...stamp, firstSequence: 1 };
  yield* store.put(baseName(base), encodeContent({ groups: [], files }));
  return { base, bytes, uploadedBytes: pieces.uploadedBytes };
}
