/** Identifies the sources that a report was made from. */
import { execFileSync } from 'node:child_process';
import { ROOT } from '../root.ts';

/** The commit that is checked out, with `+` when files differ from it; null when this is not a checkout. */
export function readCommit(): string | null {
  try {
    const commit = git('rev-parse', 'HEAD').trim();
    const isChanged = git('status', '--porcelain', '--untracked-files=no') !== '';
    return isChanged ? `${commit}+` : commit;
  } catch {
    return null;
  }
}

function git(...args: string[]): string {
  return execFileSync('git', args, { cwd: ROOT, encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
}
