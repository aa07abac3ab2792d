/**
 * The requests of two clients that race on shards. One changes several documents or an index at once, and the other searches. Drawn
 * among all other commands, a search seldom overlaps a change that it would show in two shards.
 *
 * A search overlaps many changes, and the oracle accepts the state after any of them. So each change keeps an invariant that no mix of
 * two states has: all documents are alike, there is exactly one, or an alias has all or none of them.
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
const { T, N, W } = PATHS.HASH;
const SCHEMA = `STOPWORDS 0 SCHEMA ${T} AS T TAG ${N} AS N NUMERIC ${W} AS W TEXT NOSTEM`;
/** The second has none of the moved documents, so each shard's part of a search tells which index the alias named there. */
const CREATES = {
  hashes: `FT.CREATE hashes ON HASH ${SCHEMA}`,
  hashes2: `FT.CREATE hashes2 ON HASH PREFIX 1 h ${SCHEMA}`,
};
const ALIAS = 'alias';
/** The mover keeps to one kind of change for so long. A search that meets a write takes a lock, which would hide a moved alias. */
const PHASE_US = 250_000;
const PHASES = ['alias', 'transfer', 'alias', 'rename'] as const;

export function drawRace(racer: Racer, { oracle, keys, world }: Audited, random: SimRandom): Request[] {
  const db = new Database(oracle.latest(), DATABASE);
  const indexes = indexesIn(db);
  const aliased = indexes.find(({ aliases }) => aliases.includes(ALIAS));
  const phase = PHASES[Math.floor(world.scheduler.nowUs / PHASE_US) % PHASES.length];
  const documents = keys.filter((key) => key.includes('search'));
  const search = (): Action[] => {
    const index = (phase === 'alias' && aliased) || indexes.find(({ name }) => name === 'hashes');
    if (index === undefined) return [['FT._LIST']];
    const reads = readsOfIndex({ ...index, name: phase === 'alias' && aliased ? ALIAS : index.name });
    return [random.pick(reads.filter(([verb]) => verb !== 'FT.INFO'))];
  };
  const keepOnly = (kept: readonly string[]): Action => {
    const fields = [T, random.pick(['red', 'blue']), N, `${random.below(6)}`, W, 'ant'];
    return { multi: [['DEL', ...documents], ...kept.map((key): Words => ['HSET', key, ...fields])] };
  };
  const move = (): Action[] => {
    const missing = Object.entries(CREATES).filter(([name]) => !indexes.some((index) => index.name === name));
    if (missing.length > 0) return missing.map(([, create]) => create.split(' '));
    const present = documents.filter((key) => db.find(key)?.type === 'hash');
    if (phase === 'rename')
      return [
        present.length === 1 ? ['RENAME', present[0], random.pick(documents)] : keepOnly([documents[0]]),
      ];
    if (phase === 'transfer' || present.length < documents.length) return [keepOnly(documents)];
    return [['FT.ALIASUPDATE', ALIAS, aliased?.name === 'hashes' ? 'hashes2' : 'hashes']];
  };
  return (racer === 'searcher' ? search() : move()).map((action) => ({ database: DATABASE, action }));
}
