import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { changesSince, firstSeed } from './changes.ts';
import { ReleaseRecord, releaseRefusal } from './release_record.ts';

let root: string;

function git(...args: string[]): void {
  const settings = ['user.name=test', 'user.email=test@localhost', 'commit.gpgsign=false'];
  execFileSync('git', [...settings.flatMap((one) => ['-c', one]), ...args], {
    cwd: root,
    stdio: 'pipe',
  });
}

/** @param files Their new texts. Null removes a file. */
function commit(files: Record<string, string | null>): void {
  for (const [name, text] of Object.entries(files))
    if (text === null) rmSync(join(root, name));
    else writeFileSync(join(root, name), text);
  git('add', '--all');
  git('commit', '--message=Change');
}

describe.skipIf(spawnSync('git', ['--version']).status !== 0)('the history', () => {
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'envelopedb-history-'));
    git('init');
    commit({ old: 'old', moved: 'a text that moves', 'taken back': 'first' });
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));

  it('gives what differs from a commit, also if it is not committed', () => {
    commit({ 'taken back': 'second', moved: null, 'größe.ts': 'a text that moves' });
    commit({ 'taken back': 'first' });
    expect(changesSince(root, 'HEAD~2')).toEqual(['größe.ts', 'moved']);
    for (const name of ['old', 'new']) writeFileSync(join(root, name), 'not committed');
    expect(changesSince(root, 'HEAD~2')).toEqual(['größe.ts', 'moved', 'new', 'old']);
  });

  it("cannot tell without that commit, or in a folder of another project's repository", () => {
    mkdirSync(join(root, 'folder'));
    expect([changesSince(root, '2105d1cc'), changesSince(join(root, 'folder'), 'HEAD')]).toEqual([
      null,
      null,
    ]);
  });

  it('allows a release once every step has passed at its commit, in any number of runs', () => {
    const note = (step: string, outcome: 'passed' | 'failed') => ReleaseRecord.of(root)?.note(step, outcome);
    const refusal = () => releaseRefusal(root, ['seeds', 'process/limits']);
    note('seeds', 'passed');
    expect(refusal()).toMatch(/has not passed these steps at \w{8}: process\/limits$/);
    note('process/limits', 'passed');
    expect(refusal()).toBeNull();
    note('seeds', 'failed');
    expect(refusal()).toMatch(/: seeds$/);
    commit({ old: 'changed' });
    expect(refusal()).toMatch(/: seeds, process\/limits$/);
  });

  it('neither records a step nor allows a release while the files differ from the commit', () => {
    const record = ReleaseRecord.of(root);
    record?.note('early', 'passed');
    writeFileSync(join(root, 'new'), 'not committed');
    expect(record?.note('dirty', 'passed')).toBe(false);
    expect(releaseRefusal(root, ['early'])).toMatch(/not those of a commit/);
    commit({});
    expect(record?.note('moved', 'passed')).toBe(false);
    git('checkout', 'HEAD~');
    expect(releaseRefusal(root, ['early', 'dirty', 'moved'])).toMatch(/: dirty, moved$/);
  });

  it('gives each commit other seeds', () => {
    const before = firstSeed(root);
    commit({ old: 'changed' });
    expect(firstSeed(root)).not.toBe(before);
  });
});
