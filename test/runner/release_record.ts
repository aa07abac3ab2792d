/**
 * Which steps of the release run have passed at a commit. Each is a file in git's own folder, so it outlives `npm ci` and
 * `git clean`, and all worktrees of a clone share it.
 */
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { changesSince, git, headOf } from './changes.ts';

export class ReleaseRecord {
  readonly commit: string;
  readonly #root: string;
  readonly #folder: string;

  /** Returns null unless the files are those of a commit. */
  static of(root: string): ReleaseRecord | null {
    const commit = cleanCommitOf(root);
    return commit === null ? null : new ReleaseRecord(root, commit);
  }

  private constructor(root: string, commit: string) {
    this.commit = commit;
    this.#root = root;
    this.#folder = resolve(root, git(root, 'rev-parse', '--git-common-dir') ?? '.git', 'release-run', commit);
  }

  hasPassed(step: string): boolean {
    return existsSync(this.#fileOf(step));
  }

  /** The last outcome of a step counts. Returns false, and notes nothing, if the files are no longer those of the commit. */
  note(step: string, outcome: 'passed' | 'failed'): boolean {
    if (cleanCommitOf(this.#root) !== this.commit) return false;
    mkdirSync(this.#folder, { recursive: true });
    if (outcome === 'passed') writeFileSync(this.#fileOf(step), `Node ${process.version}\n`);
    else rmSync(this.#fileOf(step), { force: true });
    return true;
  }

  #fileOf(step: string): string {
    return join(this.#folder, encodeURIComponent(step));
  }
}

/** Why the files at `root` must not be released, or null if they may. */
export function releaseRefusal(root: string, steps: readonly string[]): string | null {
  const record = ReleaseRecord.of(root);
  if (record === null) return 'the files are not those of a commit: see `git status`';
  const missing = steps.filter((step) => !record.hasPassed(step));
  if (missing.length === 0) return null;
  const commit = record.commit.slice(0, 8);
  return `\`npm run test:long\` has not passed these steps at ${commit}: ${missing.join(', ')}`;
}

function cleanCommitOf(root: string): string | null {
  return changesSince(root, 'HEAD')?.length === 0 ? headOf(root) : null;
}
