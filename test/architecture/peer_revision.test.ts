/** The code speaks to one past release. CONTRIBUTING.md, "Add a peer revision", has the steps that these tests enforce. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import {
  LAST_RELEASE,
  OLDEST_PEER_REVISION,
  PEER_REVISION,
  PeerRevision,
} from '../../src/base/peer_revision.ts';
import { VERSIONS } from '../earlier.ts';

const SRC = join(import.meta.dirname, '../../src');

it('all that is new since the last release shares one peer revision', () => {
  expect([0, 1]).toContain(PEER_REVISION - OLDEST_PEER_REVISION);
});

it('no gate is left for a capability that the last release has', () => {
  const revisions = Object.entries(PeerRevision);
  const isNew = (revision: number): boolean => revision > OLDEST_PEER_REVISION && revision <= PEER_REVISION;
  expect(revisions.filter(([, revision]) => !isNew(revision))).toEqual([]);
});

it('only src/migrate names a release before the last', () => {
  expect(VERSIONS).toContain(LAST_RELEASE);
  const retired = VERSIONS.slice(0, VERSIONS.indexOf(LAST_RELEASE));
  const named = new RegExp(`(?<![\\w.])(${retired.join('|').replaceAll('.', '\\.')})(?!\\w|\\.\\d)`);
  const paths = readdirSync(SRC, { recursive: true, encoding: 'utf8' }).filter(
    (path) => path.endsWith('.ts') && !path.startsWith('migrate/'),
  );
  expect(paths.filter((path) => named.test(readFileSync(join(SRC, path), 'utf8')))).toEqual([]);
});
