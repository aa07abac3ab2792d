/** Asks git what has changed. */
import { spawnSync } from 'node:child_process';

/**
 * The paths that differ from those of `base`, also where the change is not committed. They are from the root of the project,
 * with slashes, and a moved file has both its paths here. Returns null if git, the repository or that commit is missing.
 */
export function changesSince(root: string, base: string): string[] | null {
  if (headOf(root) === null) return null;
  const lists = [
    git(root, 'diff', '--name-only', '--no-renames', '-z', base, '--'),
    git(root, 'ls-files', '--others', '--exclude-standard', '-z'),
  ];
  return lists.includes(null) ? null : lists.join('\0').split('\0').filter(Boolean).sort();
}

/** The hash of the last commit. It is null outside a repository, and in a folder of another project's. */
export function headOf(root: string): string | null {
  if (git(root, 'rev-parse', '--show-prefix') !== '') return null;
  return git(root, 'rev-parse', 'HEAD');
}

/** A number from the last commit's hash, so that each commit gets other seeds. It is 1 outside a repository. */
export function firstSeed(root: string): number {
  return Number.parseInt(headOf(root)?.slice(0, 7) ?? '1', 16);
}

/** Returns what it prints, or null if it fails. */
export function git(cwd: string, ...args: string[]): string | null {
  const { status, stdout } = spawnSync('git', args, { cwd, encoding: 'utf8', maxBuffer: 1 << 26 });
  return status === 0 ? stdout.trimEnd() : null;
}
