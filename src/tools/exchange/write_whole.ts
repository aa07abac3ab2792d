/** Writes a file that appears whole or not at all: into a temporary file beside it, synced, then renamed. */
import { randomBytes } from 'node:crypto';
import { realpathSync, rmSync, statSync } from 'node:fs';
import { open, rename, writeFile } from 'node:fs/promises';

export async function writeWhole(path: string, chunks: AsyncIterable<Buffer>): Promise<void> {
  const existing = statSync(path, { throwIfNoEntry: false });
  // A rename would replace a pipe or a device.
  if (existing?.isFile() === false) return await writeFile(path, chunks);
  const target = existing === undefined ? path : realpathSync(path);
  const temporary = `${target}.${randomBytes(4).toString('hex')}.partial`;
  const discard = (): void => rmSync(temporary, { force: true });
  process.once('exit', discard);
  try {
    const file = await open(temporary, 'wx', existing?.mode);
    try {
      await writeFile(file, chunks);
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(temporary, target);
  } finally {
    process.off('exit', discard);
    discard();
  }
}
