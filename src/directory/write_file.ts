/** Creates, fills and syncs a file. The caller syncs the directory. */
import type { AppendFile, Disk } from '../io/disk.ts';
import type { Steps } from '../io/steps.ts';

/** @param content The bytes, or steps that append them. @throws DiskError */
export function* writeFile(
  disk: Disk,
  path: string,
  content: Uint8Array | ((file: AppendFile) => Steps<void>),
): Steps<void> {
  const file = disk.create(path);
  try {
    if (typeof content === 'function') yield* content(file);
    else file.append(content);
    yield (done) => file.sync(done);
  } finally {
    file.close();
  }
}
