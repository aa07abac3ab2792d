/**
 * The requests of two clients that race on shards. One changes several documents or an index at once, and the other searches. Drawn
 * among all other commands, a search seldom overlaps a change that it would show in two shards.
 */

import type { SimRandom } from '../../../env/random.ts';
import { DATABASES } from '../../model/command.ts';
import { indexesIn, readsOfIndex } from '../../model/commands/search.ts';
import { PATHS } from '../../model/commands/search_scan.ts';
import { Database } from '../../model/database.ts';
import type { Action, Request } from '../../model/request.ts';
import type { Words } from '../../model/syntax.ts';
import type { Audited } from './audited.ts';

export type Racer = 'mover' | 'searcher';

const [DATABASE] = DATABASES;
const INDEX = 'hashes';
const { T, N, W } = PATHS.HASH;
const CREATE: Words =
  `FT.CREATE ${INDEX} ON HASH STOPWORDS 0 SCHEMA ${T} AS T TAG ${N} AS N NUMERIC ${W} AS W TEXT NOSTEM`.split(
    ' ',
  );
const REDEFINE_PERMILLE = 300;

export function drawRace(racer: Racer, { oracle, keys }: Audited, random: SimRandom): Request[] {
  const indexes = indexesIn(new Database(oracle.latest(), DATABASE));
  const actions = (): Action[] => {
    if (!indexes.some(({ name }) => name === INDEX)) return [CREATE];
    const index = random.pick(indexes);
    if (racer === 'searcher')
      return [random.pick(readsOfIndex({ ...index, name: random.pick([index.name, ...index.aliases]) }))];
    if (random.chance(REDEFINE_PERMILLE)) return [['FT.ALIASUPDATE', 'alias', index.name]];
    const documents = keys.filter((key) => key.includes('search'));
    const write = (key: string): Words => [
      'HSET',
      key,
      T,
      random.pick(['red', 'blue']),
      N,
      `${random.below(6)}`,
      W,
      'ant',
    ];
    return [{ multi: [['DEL', ...documents], ...documents.filter(() => random.chance(600)).map(write)] }];
  };
  return actions().map((action) => ({ database: DATABASE, action }));
}
