import type { Disk } from '../../io/disk.ts';
import { resultOf, type Steps } from '../../io/steps.ts';
import { NEW_STORE_TERM } from '../../log/entry.ts';
import { type OpenedFiles, readState, renewManifest } from '../../lsm/store_files.ts';
import type { Member } from '../../raft/configuration.ts';
import { HardStateFile } from '../../replica/hard_state_file.ts';

export const GROUP = 1;
/** A shard always records its members. A standalone server never dials itself, so its address here is not used. */
export const STANDALONE: Member = { id: 1, address: 'localhost:1', identity: 0 };

export function* writeManifest(
  disk: Disk,
  directory: string,
  state: Parameters<typeof renewManifest>[2],
): Steps<void> {
  const close = ({ manifest }: OpenedFiles): void => manifest.close();
  close(
    yield* resultOf<OpenedFiles>((done) => renewManifest(disk, `${directory}/tables`, state, done), close),
  );
}

/** For the first group, call it after its manifest is made. */
export function* writeVotes(
  disk: Disk,
  directory: string,
  node: number,
  vote: number | null,
  group = GROUP,
): Steps<void> {
  const file = yield* resultOf<HardStateFile>(
    (done) => HardStateFile.open({ disk, directory, group, node }, done),
    (opened) => opened.close(),
  );
  try {
    yield (done) => file.save({ term: NEW_STORE_TERM, vote }, done);
    const { mark } = group === GROUP ? readState(disk, `${directory}/tables`) : {};
    if (mark !== undefined) yield (done) => file.saveMark(mark, done);
  } finally {
    file.close();
  }
}
