/** The reads that show all that the model holds, and that the cluster holds no other key. */

import { DATABASES } from '../../model/command.ts';
import { searchOf } from '../../model/commands/documents.ts';
import { readsOfIndex } from '../../model/commands/search.ts';
import { CATALOGUE } from '../../model/database.ts';
import type { Request } from '../../model/request.ts';
import { dumpOf } from '../../model/table.ts';
import type { Oracle } from './oracle.ts';

const STALE_MS = 1000;

export function readsOfAll(oracle: Oracle): Request[] {
  const reads = oracle
    .latest()
    .all()
    .flatMap((stored) => {
      return [['PEXPIRETIME', stored.key], ...dumpOf(stored)].map((action) => ({
        database: stored.database,
        action,
      }));
    });
  const lists = DATABASES.map((database) => ({ database, action: ['KEYS', '*'] }));
  const searches = [...oracle.timeline.latest.records.values()]
    .filter(({ database }) => database === CATALOGUE)
    .flatMap(({ key, type, content }) =>
      type === 'search'
        ? readsOfIndex(content).map((action) => ({ database: content.database, action }))
        : { database: DATABASES[0], action: searchOf(key) },
    );
  return [...lists, ...reads, ...searches, { ...lists[0], level: STALE_MS }];
}
