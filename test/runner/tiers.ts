/**
 * The three tiers of the tests. Each has the files of the one before it too.
 *
 * A file's path names its suite, as a folder (`deploy/compose.test.ts`) or as a tag before `.test.ts` (`server/watch.slow.test.ts`).
 * The last such word counts. Two more tags, which come last, say how a file runs, see `vitest.config.ts`: `isolated` and `alone`.
 */
import { globSync } from 'node:fs';
import { basename, dirname, sep } from 'node:path';
import { isSuiteName, SUITES, type SuiteName } from './suites.ts';

/**
 * - `quick`, which is `npm test`: a file of no suite, or with the tag `quick`.
 * - `ci`: a file of a suite.
 * - `release`: a file that its suite keeps for the release run, or with the tag `long`.
 */
export type Tier = 'quick' | 'ci' | 'release';

/** All paths here are from the root of the project, with slashes. */
export function tierOf(file: string): Tier {
  const group = groupOf(file);
  if (group === 'quick') return 'quick';
  return group === 'long' || SUITES[group].release.includes(file) ? 'release' : 'ci';
}

export type Group = SuiteName | 'quick' | 'long';

export function isGroup(word: string): word is Group {
  return word === 'quick' || word === 'long' || isSuiteName(word);
}

/** The file's suite, or the tag that takes the place of one. */
export function groupOf(file: string): Group {
  const [_subject, ...tags] = basename(file).split('.');
  return [...dirname(file).split('/'), ...tags].findLast(isGroup) ?? 'quick';
}

export function testFiles(root: string): string[] {
  return globSync('test/**/*.test.ts', { cwd: root })
    .map((name) => name.replaceAll(sep, '/'))
    .sort();
}
