/** Folders that tests make once and then keep, such as an installed library or the build of an earlier release. */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';

/** If `directory` is missing, `make` fills a draft, which then gets that name. So another process never sees half of it. */
export async function madeOnce(directory: string, make: (draft: string) => Promise<unknown>): Promise<void> {
  if (existsSync(directory)) return;
  mkdirSync(dirname(directory), { recursive: true });
  const draft = mkdtempSync(`${directory}-`);
  try {
    await make(draft);
    renameSync(draft, directory);
  } catch (error) {
    // Another process may have finished first.
    if (!existsSync(directory)) throw error;
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}
