/** Identifies the sources that a report was made from. */
import { execFileSync } from 'node:child_process';
import { IS_BUILT, ROOT } from '../root.ts';

/** The commit that is checked out, with `+` when files differ from it; null when this is not a checkout. */
export function readCommit(): string | null {
  // An installed package may lie inside another project's checkout.
  if (IS_BUILT) return null;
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
