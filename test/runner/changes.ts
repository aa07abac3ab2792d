/**
 * Finds what has changed lately. CI gets a fresh clone with many new commits and no base commit, so the changes are those of
 * the hours up to the last commit, and those that are not committed yet.
 */
import { spawnSync } from 'node:child_process';

export const WINDOW_HOURS = 12;
const HOUR_SECONDS = 3600;

export interface Changes {
  /** From the root of the project, with slashes. A moved file has both its paths here. */
  readonly paths: readonly string[];
  /** The hour of the last commit, counted from 1970. */
  readonly hour: number;
}

/** Returns null if the history cannot tell: git or the repository is missing, or it has no commit from before the window. */
export function recentChanges(root: string): Changes | null {
  // In a folder of another project's repository, the history would be that project's.
  if (git(root, 'rev-parse', '--show-prefix')?.trim() !== '') return null;
  const lastSeconds = Number(git(root, 'log', '-1', '--format=%ct') ?? Number.NaN);
  if (Number.isNaN(lastSeconds)) return null;
  const before = `--before=@${lastSeconds - WINDOW_HOURS * HOUR_SECONDS} +0000`;
  const base = git(root, 'rev-list', '-1', '--first-parent', before, 'HEAD')?.trim();
  if (!base) return null;
  const names = ['--name-only', '--no-renames', '-z'];
  const lists = [
    // The difference alone would miss a change that a later commit has taken back.
    git(root, 'log', '--format=', ...names, `${base}..HEAD`),
    git(root, 'diff', ...names, base),
    git(root, 'ls-files', '--others', '--exclude-standard', '-z'),
  ];
  if (lists.includes(null)) return null;
  const paths = new Set(lists.join('\0').split('\0').filter(Boolean));
  return { paths: [...paths].sort(), hour: Math.floor(lastSeconds / HOUR_SECONDS) };
}

/** A number from the last commit's hash, so that each commit gets other seeds. It is 1 outside a repository. */
export function firstSeed(root: string): number {
  const hash = git(root, 'rev-parse', 'HEAD');
  return hash === null ? 1 : Number.parseInt(hash.slice(0, 7), 16);
}

function git(cwd: string, ...args: string[]): string | null {
  const { status, stdout } = spawnSync('git', args, { cwd, encoding: 'utf8', maxBuffer: 1 << 26 });
  return status === 0 ? stdout : null;
}
