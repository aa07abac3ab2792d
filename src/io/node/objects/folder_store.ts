/**
 * Keeps each object as a file below a folder. A put writes a draft in `.incoming`, syncs it, renames it and syncs the folders
 * above it. Several processes may share the folder, so nothing about its content is cached.
 */
import { randomUUID } from 'node:crypto';
import { mkdir, open, opendir, readdir, readFile, rename, rm, rmdir, stat, unlink } from 'node:fs/promises';
import { dirname, join, posix, resolve } from 'node:path';
import { EnvelopeError, toError } from '../../../base/errors.ts';
import type { ObjectPage } from '../../object_store.ts';
import { syncDirectoryNow } from '../directory_names.ts';
import { wallMs } from '../timers.ts';
import { addressOf, isObjectName, type RawStore, within } from './raw_store.ts';

const DRAFTS = '.incoming';
const OWNER_ONLY = { recursive: true, mode: 0o700 } as const;
/** Only a hung mount takes this long. */
const CALL_MS_MAX = 10 * 60_000;
/** No put lasts this long, so an older draft is left from a crash. */
const STALE_DRAFT_MS = 60 * 60_000;
const REMOVALS_AT_ONCE = 64;
const ENTRIES_PER_READ = 4096;
/** Any page costs a read of the whole directory, so pages are long. */
const PAGE_NAMES = 250_000;
const RENAME_ATTEMPTS_MAX = 5;

const ADVICE: Readonly<Record<string, string>> = {
  EACCES: 'give this user access to the folder',
  EPERM: 'give this user access to the folder',
  EROFS: 'mount the folder for writing',
  ENOTDIR: 'a file is in the place of a folder',
  EEXIST: 'a file is in the place of a folder',
  EISDIR: 'a folder is in the place of a file',
  ELOOP: 'correct the symbolic links in the path',
  ENAMETOOLONG: 'choose a shorter path',
  EXDEV: 'keep the whole folder on one file system',
};

/** The lowest names that a listing has found so far. */
interface Page {
  readonly names: string[];
  /** Null until later names than this one have been dropped. */
  last: string | null;
}

export class FolderStore implements RawStore {
  readonly #address: string;
  readonly #root: string;
  readonly #pageNames: number;
  /** Zero until the first put, which also makes the path to the root durable. */
  #preparedAtMs = 0;
  #isClosed = false;

  constructor(address: string, { pageNames = PAGE_NAMES } = {}) {
    this.#pageNames = pageNames;
    this.#address = address;
    this.#root = resolve(address);
  }

  put(name: string, bytes: Uint8Array): Promise<void> {
    return this.#attempt('write', name, this.#write(name, bytes));
  }

  get(name: string): Promise<Uint8Array | null> {
    return this.#attempt('read', name, readFile(join(this.#root, name)).catch(ifMissing(null)));
  }

  async list(folder: string, after: string): Promise<ObjectPage> {
    const page: Page = { names: [], last: null };
    await this.#attempt('list', folder, this.#collect(folder, after, page));
    return { names: page.names.sort(), hasMore: page.last !== null };
  }

  async remove(names: readonly string[]): Promise<void> {
    const removeOne = (name: string): Promise<void> =>
      this.#attempt('remove', name, unlink(join(this.#root, name)).catch(ifMissing(undefined)));
    for (let start = 0; start < names.length && !this.#isClosed; start += REMOVALS_AT_ONCE) {
      await Promise.all(names.slice(start, start + REMOVALS_AT_ONCE).map(removeOne));
    }
    for (const folder of new Set(names.map((name) => posix.dirname(name)))) {
      await this.#attempt('remove', folder, this.#settleRemoval(folder));
    }
  }

  close(): void {
    this.#isClosed = true;
  }

  async #write(name: string, bytes: Uint8Array): Promise<void> {
    await this.#prepare();
    const draft = join(this.#root, DRAFTS, randomUUID());
    try {
      const file = await open(draft, 'wx', 0o600);
      try {
        await file.writeFile(bytes);
        await file.sync();
      } finally {
        await file.close();
      }
      await moveIntoPlace(draft, join(this.#root, name));
    } catch (error) {
      await rm(draft, { force: true }).catch(() => {});
      throw error;
    }
    // Another put may have made one of these folders, and not synced it yet.
    for (const folder of foldersUpFrom(posix.dirname(name))) await syncFolder(join(this.#root, folder));
  }

  async #prepare(): Promise<void> {
    const drafts = join(this.#root, DRAFTS);
    const made = await mkdir(drafts, OWNER_ONLY);
    if (made === undefined && wallMs() - this.#preparedAtMs < STALE_DRAFT_MS) return;
    syncDirectoryNow(this.#root);
    this.#preparedAtMs = wallMs();
    for (const name of await readdir(drafts)) {
      const found = await stat(join(drafts, name)).catch(ifMissing(null));
      if (found?.isFile() && wallMs() - found.mtimeMs > STALE_DRAFT_MS) {
        await rm(join(drafts, name), { force: true });
      }
    }
  }

  async #collect(folder: string, after: string, page: Page): Promise<void> {
    const directory = await opendir(join(this.#root, folder), { bufferSize: ENTRIES_PER_READ }).catch(
      ifMissing(null),
    );
    for await (const entry of directory ?? []) {
      const name = folder + entry.name;
      if (!isObjectName(entry.name) || (page.last !== null && name > page.last)) continue;
      const target = entry.isSymbolicLink()
        ? await stat(join(this.#root, name)).catch(ifMissing(entry))
        : entry;
      if (target.isFile() && name > after && page.names.push(name) >= 2 * this.#pageNames) {
        page.names.sort().length = this.#pageNames;
        page.last = page.names[this.#pageNames - 1];
      }
      // All names in a subfolder sort before its name with a `0`, the character after the slash.
      if (target.isDirectory() && `${name}0` > after) await this.#collect(`${name}/`, after, page);
    }
  }

  /** Removes the folders that have become empty, and syncs the first that remains. */
  async #settleRemoval(start: string): Promise<void> {
    for (const folder of foldersUpFrom(start)) {
      const path = join(this.#root, folder);
      const isGone = folder !== '.' && (await rmdir(path).then(() => true, isMissing));
      if (!isGone) return syncFolder(path);
    }
  }

  async #attempt<Value>(verb: string, name: string, work: Promise<Value>): Promise<Value> {
    try {
      return await within(CALL_MS_MAX, work);
    } catch (thrown) {
      const { code = '', message } = toError(thrown) as NodeJS.ErrnoException;
      const text = `cannot ${verb} ${addressOf(this.#address, name)}: ${message}`;
      if (code in ADVICE) throw new EnvelopeError('STORE_REFUSED', `${text}: ${ADVICE[code]}`);
      throw new EnvelopeError('STORE_UNAVAILABLE', text);
    }
  }
}

/** A removal may delete the empty folder between the two steps. */
async function moveIntoPlace(draft: string, path: string): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await mkdir(dirname(path), OWNER_ONLY);
      return await rename(draft, path);
    } catch (error) {
      if (!isMissing(error) || attempt === RENAME_ATTEMPTS_MAX) throw error;
    }
  }
}

/** `a/b` gives `a/b`, `a` and `.`. */
function foldersUpFrom(folder: string): string[] {
  return folder === '.' ? [folder] : [folder, ...foldersUpFrom(posix.dirname(folder))];
}

/** Windows cannot sync a directory. NTFS journals names in order instead. */
async function syncFolder(path: string): Promise<void> {
  if (process.platform === 'win32') return;
  await using folder = await open(path, 'r').catch(ifMissing(null));
  await folder?.sync();
}

function isMissing(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'ENOENT';
}

function ifMissing<Value>(value: Value): (error: unknown) => Value {
  return (error) => {
    if (isMissing(error)) return value;
    throw error;
  };
}
