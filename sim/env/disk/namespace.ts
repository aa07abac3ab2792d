/**
 * The directories of a simulated disk: the file that each name refers to, now and after a crash.
 *
 * A name operation sets a name (create), unsets one (remove), or does both (rename). It stays pending until a later sync of
 * its directory completes. A crash keeps or loses each pending operation independently, in order. A torn rename leaves the
 * file under both names, never under neither. When an operation becomes durable, older pending operations on its names are
 * dropped.
 *
 * Creating or renaming a directory is pending in the same way, and a crash that undoes a creation loses the directory's
 * contents. Removing a directory is durable at once.
 */
import type { SimRandom } from '../random.ts';
import { type CrashShape, drawFates } from './crash_model.ts';
import type { SimFile } from './file.ts';

/** A name and the file that it refers to after the operation. Null means that the name is removed. */
interface NameChange {
  readonly directory: Directory;
  readonly name: string;
  readonly file: SimFile | null;
}

interface NameOperation {
  /** Position among all operations of the disk. */
  readonly order: number;
  readonly changes: readonly NameChange[];
  /** Its sync failed, and no later sync covers it. */
  isForgotten: boolean;
}

/** A pending rename of a directory. */
interface DirectoryRename {
  readonly order: number;
  /** The directory that contains both names. */
  readonly parent: Directory;
  readonly from: string;
  readonly to: string;
  isForgotten: boolean;
}

/**
 * A new directory that a crash may still undo. If its sync fails, a later successful sync still makes it durable. That is
 * realistic because directories are journalled: a file system that loses a journal write fails all syncs until it is
 * remounted.
 */
interface DirectoryCreation {
  readonly order: number;
  readonly parent: Directory;
  readonly made: Directory;
}

export interface Directory {
  path: string;
  readonly files: Map<string, SimFile>;
  readonly durableFiles: Map<string, SimFile>;
  readonly subdirectories: Set<string>;
}

/** A path split into its directory and its name. */
export interface Place {
  readonly directory: Directory;
  readonly name: string;
}

export class SimNamespace {
  #directories = new Map<string, Directory>();
  #pending: NameOperation[] = [];
  /** The pending directory renames, oldest first. */
  #renames: DirectoryRename[] = [];
  /** The pending directory creations, oldest first. */
  #makings: DirectoryCreation[] = [];
  #operations = 0;

  constructor() {
    this.#directories.set('', makeDirectory(''));
  }

  /** The directory, or null. */
  directory(path: string): Directory | null {
    return this.#directories.get(normalize(path)) ?? null;
  }

  /** Returns null for the root. */
  parentOf(path: string): string | null {
    const whole = normalize(path);
    return whole === '' ? null : whole.slice(0, whole.lastIndexOf('/'));
  }

  makeDirectory(path: string): void {
    let parent = this.#directories.get('');
    let whole = '';
    for (const part of normalize(path).split('/')) {
      if (part === '' || parent === undefined) continue;
      whole += `/${part}`;
      parent.subdirectories.add(part);
      let directory = this.#directories.get(whole);
      if (directory === undefined) {
        directory = makeDirectory(whole);
        this.#directories.set(whole, directory);
        this.#makings.push({ order: this.#operations++, parent, made: directory });
      }
      parent = directory;
    }
  }

  /** Splits a path, or returns null if its directory is missing. The name need not exist. */
  locate(path: string): Place | null {
    const whole = normalize(path);
    const slash = whole.lastIndexOf('/');
    const directory = this.#directories.get(whole.slice(0, Math.max(slash, 0)));
    return directory === undefined ? null : { directory, name: whole.slice(slash + 1) };
  }

  file(path: string): SimFile | null {
    const place = this.locate(path);
    return place?.directory.files.get(place.name) ?? null;
  }

  set(place: Place, file: SimFile): void {
    this.#change([{ ...place, file }]);
  }

  unset(place: Place): void {
    this.#change([{ ...place, file: null }]);
  }

  rename(from: Place, to: Place, file: SimFile): void {
    this.#change([
      { ...to, file },
      { ...from, file: null },
    ]);
  }

  /** Both places must be in the same directory, and `to` must not exist. */
  renameDirectory(from: Place, to: Place): void {
    const parent = from.directory;
    this.#renames.push({
      order: this.#operations++,
      parent,
      from: from.name,
      to: to.name,
      isForgotten: false,
    });
    this.#moveDirectory(parent, from.name, to.name);
  }

  /** The directory must be empty. A later crash does not bring back its old contents. */
  removeDirectory({ directory, name }: Place): void {
    const path = `${directory.path}/${name}`;
    directory.subdirectories.delete(name);
    this.#makings = this.#makings.filter(({ made }) => made.path !== path);
    this.#directories.delete(path);
  }

  #moveDirectory(parent: Directory, from: string, to: string): void {
    const old = `${parent.path}/${from}`;
    parent.subdirectories.delete(from);
    parent.subdirectories.add(to);
    const moved = new Map<string, Directory>();
    for (const [path, directory] of this.#directories) {
      if (path === old || path.startsWith(`${old}/`)) {
        directory.path = `${parent.path}/${to}${path.slice(old.length)}`;
      }
      moved.set(directory.path, directory);
    }
    this.#directories = moved;
  }

  /** Removes the name durably, as if it had never existed. */
  lose({ directory, name }: Place): void {
    directory.files.delete(name);
    directory.durableFiles.delete(name);
    this.#pending = this.#pending.filter(
      ({ changes }) => !changes.some((change) => change.directory === directory && change.name === name),
    );
  }

  /** Removes all files and directories except the root. */
  wipe(): void {
    this.#directories.clear();
    this.#directories.set('', makeDirectory(''));
    this.#pending = [];
    this.#renames = [];
    this.#makings = [];
  }

  /** Returns a mark for the operations that a sync starting now covers. Pass it to `land` or `failSync`. */
  startSync(): number {
    return this.#operations;
  }

  /** Completes a directory sync that started at the mark `before`. */
  land(directory: Directory, before: number): void {
    const landed: NameOperation[] = [];
    const rest: NameOperation[] = [];
    for (const operation of this.#pending) {
      const isCovered = !operation.isForgotten && operation.order < before && touches(operation, directory);
      (isCovered ? landed : rest).push(operation);
    }
    for (const operation of landed) apply(operation.changes, 'durable');
    this.#renames = this.#renames.filter(
      ({ parent, order, isForgotten }) => parent !== directory || order >= before || isForgotten,
    );
    this.#makings = this.#makings.filter(({ parent, order }) => parent !== directory || order >= before);
    this.#pending = rest.filter((operation) => !landed.some((later) => supersedes(later, operation)));
  }

  failSync(directory: Directory, before: number): void {
    for (const operation of this.#pending) {
      if (operation.order < before && touches(operation, directory)) operation.isForgotten = true;
    }
    for (const rename of this.#renames) {
      if (rename.order < before && rename.parent === directory) rename.isForgotten = true;
    }
  }

  /** Replaces the names with a possible result of a crash. */
  crash(shape: CrashShape, random: SimRandom): void {
    const fates = drawFates(this.#pending.length, shape, random);
    for (let i = 0; i < this.#pending.length; i++) {
      const { changes } = this.#pending[i];
      if (fates[i] === 'kept') apply(changes, 'durable');
      // A torn rename: the new name exists and the old one remains.
      else if (fates[i] === 'torn' && changes.length > 1) apply(changes.slice(0, 1), 'durable');
    }
    this.#pending = [];
    if (this.#makings.length > 0) this.#crashMakings(shape, random);
    if (this.#renames.length > 0) this.#crashRenames(shape, random);
    for (const { files, durableFiles } of this.#directories.values()) {
      files.clear();
      for (const [name, file] of durableFiles) files.set(name, file);
    }
  }

  /** A crash keeps a prefix of consecutive renames, so a later rename never survives without the earlier ones. */
  #crashRenames(shape: CrashShape, random: SimRandom): void {
    const fates = drawFates(this.#renames.length, shape, random);
    const firstLost = fates.indexOf('lost');
    const lost = firstLost < 0 ? [] : this.#renames.slice(firstLost);
    for (const { parent, from, to } of lost.reverse()) {
      // Undo the rename, unless a surviving directory has taken the old name.
      if (!parent.subdirectories.has(from)) this.#moveDirectory(parent, to, from);
    }
    this.#renames = [];
  }

  #crashMakings(shape: CrashShape, random: SimRandom): void {
    const fates = drawFates(this.#makings.length, shape, random);
    for (const [at, { made }] of this.#makings.entries()) if (fates[at] === 'lost') this.#loseDirectory(made);
    this.#makings = [];
  }

  /** Removes a directory and all its contents. */
  #loseDirectory({ path }: Directory): void {
    const slash = path.lastIndexOf('/');
    this.#directories.get(path.slice(0, slash))?.subdirectories.delete(path.slice(slash + 1));
    for (const other of [...this.#directories.keys()]) {
      if (other === path || other.startsWith(`${path}/`)) this.#directories.delete(other);
    }
  }

  /** Every path and its file, sorted by the creation order of the directories and then by name. */
  *entries(): Generator<[string, SimFile]> {
    for (const { path, files } of this.#directories.values()) {
      for (const name of [...files.keys()].sort()) {
        const file = files.get(name);
        if (file !== undefined) yield [`${path}/${name}`, file];
      }
    }
  }

  /** As `entries`, after the worst crash. */
  *durableEntries(): Generator<[string, SimFile]> {
    for (const { path, durableFiles } of this.#directories.values()) {
      if (!this.#isDurable(path)) continue;
      const durablePath = this.#durablePath(path);
      for (const [name, file] of durableFiles) yield [`${durablePath}/${name}`, file];
    }
  }

  /** Paths of all directories, parents first, after the worst crash. */
  durableDirectories(): string[] {
    const durable = [...this.#directories.keys()].filter((path) => this.#isDurable(path));
    return durable.map((path) => this.#durablePath(path));
  }

  /** True if no crash can undo the directory or any of its ancestors. */
  #isDurable(path: string): boolean {
    return !this.#makings.some(({ made }) => path === made.path || path.startsWith(`${made.path}/`));
  }

  #durablePath(path: string): string {
    let before = path;
    for (const { parent, from, to } of [...this.#renames].reverse()) {
      const moved = `${parent.path}/${to}`;
      if (before === moved || before.startsWith(`${moved}/`)) {
        before = `${parent.path}/${from}${before.slice(moved.length)}`;
      }
    }
    return before;
  }

  #change(changes: readonly NameChange[]): void {
    apply(changes, 'current');
    this.#pending.push({ order: this.#operations++, changes, isForgotten: false });
  }
}

/** The names of the directory's files and subdirectories, sorted by code unit. */
export function namesIn(directory: Directory): string[] {
  return [...directory.files.keys(), ...directory.subdirectories].sort();
}

function makeDirectory(path: string): Directory {
  return { path, files: new Map(), durableFiles: new Map(), subdirectories: new Set() };
}

function apply(changes: readonly NameChange[], image: 'current' | 'durable'): void {
  for (const { directory, name, file } of changes) {
    const files = image === 'current' ? directory.files : directory.durableFiles;
    if (file === null) files.delete(name);
    else files.set(name, file);
  }
}

function touches(operation: NameOperation, directory: Directory): boolean {
  return operation.changes.some((change) => change.directory === directory);
}

/** True if `later` overrides a name that `earlier` also changes. */
function supersedes(later: NameOperation, earlier: NameOperation): boolean {
  if (later.order < earlier.order) return false;
  return later.changes.some((a) =>
    earlier.changes.some((b) => a.directory === b.directory && a.name === b.name),
  );
}

/** `/a/b` for `a/b`, `./a//b/` and the like; '' for the root. */
function normalize(path: string): string {
  // Nearly every path is in this form already.
  if (path.startsWith('/') && !path.endsWith('/') && !path.includes('//') && !path.includes('/.'))
    return path;
  const parts = path.split('/').filter((part) => part !== '' && part !== '.');
  return parts.map((part) => `/${part}`).join('');
}
