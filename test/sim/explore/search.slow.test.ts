/** Orders of events around a search index that drawn scenarios seldom have. The oracle judges each answer. */
import { expect, it } from 'vitest';
import { playShortScenario } from '../../../sim/database/explore/run/short_run.ts';
import type { Setup, Step } from '../../../sim/database/explore/short_scenario.ts';
import { readsOfIndex } from '../../../sim/database/model/commands/search.ts';
import { definitionOf } from '../../../sim/database/model/commands/search_schema.ts';
import { blobOf } from '../../../sim/database/model/commands/search_vectors.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { say, scenarioOf, send } from './steps.ts';

const CREATE = 'FT.CREATE hashes ON HASH STOPWORDS 0 SCHEMA m0 AS T TAG m1 AS N NUMERIC';
const SEARCH = 'FT.SEARCH hashes @T:{red} NOCONTENT DIALECT 2';
const SPLIT = { splits: [8000] };

function hashes(length: number): Step {
  return send('w@1', ...Array.from({ length }, (_none, at) => `HSET search${at} m0 red m1 ${at} m2 ant`));
}

/** Each run ends with reads of all indexes. Without a fault, a refusal fails it too. */
function expectToHold(setup: Setup, ...steps: Step[]): void {
  expect(playShortScenario(scenarioOf(setup, ...steps)).result.failure).toBeNull();
}

it.each([
  ['a@2', {}],
  ['a@proxy', SPLIT],
])('a search of %s waits until a new index has read the older keys, with %j', (client, setup) => {
  const alter = 'FT.ALTER hashes SCHEMA ADD m2 AS W TEXT NOSTEM';
  const steps = [CREATE, SEARCH, alter, SEARCH.replace('@T:{red}', '@W:ant')].map((one) => send(client, one));
  expectToHold({ nodes: 3, tiny: ['search'], ...setup }, hashes(12), ...steps);
});

it.each([{}, SPLIT])('FT.DROPINDEX DD sends events and invalidates caches, with %j', (setup) => {
  expectToHold(
    { nodes: 1, events: 'KEA', ...setup },
    say('e@1', 'PSUBSCRIBE __key*'),
    hashes(6),
    send('w@1', CREATE),
    say('c@1', 'HELLO 3'),
    say('c@1', 'CLIENT TRACKING ON'),
    send('c@1', 'HGETALL search0', 'HGETALL search1', 'HGETALL search2'),
    send('w@1', 'FT.DROPINDEX hashes DD'),
  );
});

it.each([{}, SPLIT])('FLUSHDB in a transaction empties an index and keeps it, with %j', (setup) => {
  const flush: Step = { client: 'w@1', send: [{ database: 1, action: { multi: [['FLUSHDB']] } }] };
  expectToHold({ nodes: 1, ...setup }, hashes(6), send('w@1', CREATE), flush, send('w@1', SEARCH), hashes(2));
});

it('groups by the whole first tag of a JSON array, even if that is too long for its row', () => {
  const create = 'FT.CREATE values ON JSON STOPWORDS 0 SCHEMA $.a AS T TAG $.n AS N NUMERIC';
  expectToHold(
    { nodes: 1 },
    send('a@1', create, `JSON.SET search0 $ {"a":[null,"${'x'.repeat(300)}","red"]}`),
  );
});

const VECTOR = 'vector AS V VECTOR HNSW 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2';
const READS = readsOfIndex({
  name: 'hashes',
  definition: definitionOf(`${CREATE} ${VECTOR}`.split(' ').slice(2)),
});

it.each(
  [...READS, ['FT.DROPINDEX', 'hashes', 'DD']].map((words) => ({ name: words.slice(0, 3).join(' '), words })),
)('before the sweep, $name sees no expired key, and a hash whose unfit field has expired', ({ words }) => {
  const pipeline = (...actions: Words[]): Step => ({
    client: 'w@1',
    send: actions.map((action) => ({ database: 1, action })),
  });
  const write = (key: string, number: string): Words => [
    'HSET',
    key,
    'm0',
    'red',
    'm1',
    number,
    'vector',
    blobOf([1, 2, 3]),
  ];
  expectToHold(
    { nodes: 1, maybes: { 'slow-sweep': 1000 } },
    send('w@1', `${CREATE} ${VECTOR}`),
    pipeline(write('document', '1'), write('skipped', 'none'), write('corrected', 'none')),
    send('w@1', 'PEXPIRE document 5', 'PEXPIRE skipped 5', 'HPEXPIRE corrected 5 FIELDS 1 m1'),
    { waitMs: 7 },
    // The write moves the log's time past the expiries.
    pipeline(['SET', 'other', 'v'], words),
  );
});

it('before the sweep, FT.INFO counts no skipped key that has expired among many', () => {
  const keys = ['search1', 'search2', 'search3'];
  expectToHold(
    { nodes: 1, tiny: ['search-removed-keys'], maybes: { 'slow-sweep': 1000 } },
    send('w@1', CREATE, ...keys.map((key) => `HSET ${key} m1 none`)),
    send('w@1', ...keys.map((key) => `PEXPIRE ${key} 5`)),
    { waitMs: 7 },
    send('w@1', 'SET other v', 'FT.INFO hashes'),
  );
});
