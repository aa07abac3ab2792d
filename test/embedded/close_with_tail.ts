import { cpSync, renameSync, rmSync } from 'node:fs';
import type { Database } from '../../src/index.ts';

/** Closes the store, and leaves its directory as a killed process would: with writes that only the log has. */
export async function closeWithTail(db: Database, directory: string): Promise<void> {
  const image = `${directory}.image`;
  cpSync(directory, image, { recursive: true, filter: (path) => !path.endsWith('LOCK') });
  await db.close();
  rmSync(directory, { recursive: true });
  renameSync(image, directory);
}
