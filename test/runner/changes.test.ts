import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { firstSeed, recentChanges } from './changes.ts';

const FIRST_HOUR = 480_000;
let root: string;

function git(hour: number, ...args: string[]): void {
  const settings = ['user.name=test', 'user.email=test@localhost', 'commit.gpgsign=false'];
  const env = { ...process.env, GIT_COMMITTER_DATE: `@${(FIRST_HOUR + hour) * 3600} +0100` };
  execFileSync('git', [...settings.flatMap((one) => ['-c', one]), ...args], {
    cwd: root,
    env,
    stdio: 'pipe',
  });
}

/** @param files Their new texts. Null removes a file. */
function commit(hour: number, files: Record<string, string | null>): void {
  for (const [name, text] of Object.entries(files))
    if (text === null) rmSync(join(root, name));
    else writeFileSync(join(root, name), text);
  git(hour, 'add', '--all');
  git(hour, 'commit', '--message=Change');
}

describe.skipIf(spawnSync('git', ['--version']).status !== 0)('the history', () => {
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'envelopedb-history-'));
    git(0, 'init');
    commit(0, { old: 'old', moved: 'a text that moves', 'taken back': 'first' });
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));

  it('gives what has changed in the 12 hours up to the last commit, and since', () => {
    commit(7, { old: 'too early' });
    commit(9, { 'taken back': 'second', moved: null, 'größe.ts': 'a text that moves' });
    commit(20, { 'taken back': 'first' });
    expect(recentChanges(root)).toEqual({
      paths: ['größe.ts', 'moved', 'taken back'],
      hour: FIRST_HOUR + 20,
    });
    for (const name of ['old', 'new']) writeFileSync(join(root, name), 'not committed');
    expect(recentChanges(root)?.paths).toEqual(['größe.ts', 'moved', 'new', 'old', 'taken back']);
  });

  it("cannot tell without an older commit, or in a folder of another project's repository", () => {
    commit(11, { old: 'changed' });
    expect(recentChanges(root)).toBeNull();
    commit(30, { old: 'changed again' });
    mkdirSync(join(root, 'folder'));
    expect([recentChanges(root)?.paths, recentChanges(join(root, 'folder'))]).toEqual([['old'], null]);
  });

  it('gives each commit other seeds', () => {
    const before = firstSeed(root);
    commit(1, { old: 'changed' });
    expect(firstSeed(root)).not.toBe(before);
  });
});
