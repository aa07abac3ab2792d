/** Transactions and scripts search and define indexes, and see their own earlier writes there. */

import { SCRATCH, type Talk } from '../../../sim/database/explore/talks/talk.ts';
import { type Expected, Refusal, type Reply } from '../../../sim/database/model/reply.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { THREE_SHARDS } from '../rigs/cluster.ts';
import { type Check, type Place, scene } from '../rigs/scene.ts';

const PLACES: readonly (readonly [string, Place])[] = [
  ['at a follower', { nodes: 3, client: 'a@2' }],
  ['on shards', { nodes: 3, splits: THREE_SHARDS }],
  ['on shards through the proxy', { splits: THREE_SHARDS, client: 'a@proxy' }],
];
const SORTED = 'NOCONTENT SORTBY n';
const CREATE = 'FT.CREATE i SCHEMA w TEXT n NUMERIC';

const wordsOf = (command: string): Words => command.split(' ');

export const SCENES = [
  ...everywhere('a search in a transaction sees the earlier writes', (t) => {
    run(t, CREATE, 'HSET a w ant n 1', 'HSET b w ant n 2');
    const scored = 'FT.SEARCH i ant NOCONTENT WITHSCORES SORTBY n';
    const replies = exec(t, 'HSET c w ant n 3', `FT.SEARCH i ant ${SORTED}`, 'DEL a', 'HSET b w bee', scored);
    t.compare(replies, [2, [3, 'a', 'b', 'c'], 1, 0, t.ask(wordsOf(scored)) as Expected]);
    t.compare(exec(t, 'FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 @n AS s', 'FT._LIST'), [
      [1, ['s', '5']],
      ['i'],
    ]);
  }),
  ...everywhere('a transaction defines, fills, searches and drops indexes', (t) => {
    const steps = ['HSET a w ant n 1', CREATE, 'HSET b w ant n 2 t red', 'FT.ALIASADD now i'];
    const found = exec(
      t,
      ...steps,
      'FT.ALTER i SCHEMA ADD t TAG',
      'HSET c n 3 t red',
      `FT.SEARCH now @t:{red} ${SORTED}`,
    );
    t.compare(found, [2, 'OK', 3, 'OK', 'OK', 2, [2, 'b', 'c']]);
    t.expect([3, 'a', 'b', 'c'], wordsOf(`FT.SEARCH now * ${SORTED}`));
    const dropped = exec(t, 'HSET d n 4', 'FT.DROPINDEX i DD', 'HSET a n 5', 'KEYS *', CREATE);
    t.compare(dropped, [1, 'OK', 1, ['a'], 'OK']);
    t.compare(run(t, 'KEYS *', `FT.SEARCH i * ${SORTED}`), [['a'], [1, 'a']]);
  }),
  ...everywhere('a transaction that fails or is aborted defines nothing', (t) => {
    t.compare(exec(t, CREATE, 'HSET a n 1', 'FT.SEARCH none *'), new Refusal('command 3'));
    run(t, 'WATCH b');
    const other = t.as('other@1');
    run(other, `SELECT ${SCRATCH}`, 'HSET b n 2');
    t.compare(exec(t, CREATE, 'HSET a n 1'), null);
    t.compare(run(t, 'FT._LIST', 'EXISTS a', 'WATCH b'), [[], 0, 'OK']);
    t.compare(exec(t, CREATE, `FT.SEARCH i * ${SORTED}`), ['OK', [1, 'b']]);
  }),
  ...everywhere('a script defines an index, and finds the vector that it has written', (t) => {
    const create = 'FT.CREATE v SCHEMA n NUMERIC e VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2';
    const call = (words: Words) => `redis.call('${words.join("', '")}')`;
    const nearest = ['FT.SEARCH', 'v', '*=>[KNN 1 @e $q]', ...wordsOf('PARAMS 2 q bbbb NOCONTENT DIALECT 2')];
    const writes = [create, 'HSET a e aaaa', 'HSET b e bbbb'].map((one) => call(wordsOf(one))).join(' ');
    t.expect([1, 'b'], ['EVAL', `${writes} return ${call(nearest)}`, '0']);
    t.expect([1, 'a'], ['EVAL', `${call(['DEL', 'b'])} return ${call(nearest)}`, '0']);
    t.expect([1, 'a'], nearest);
  }),
];

function everywhere(title: string, check: Check) {
  return PLACES.map(([where, place]) => scene(`${title}, ${where}`, (t) => check(t.aside()), place));
}

function run(t: Talk, ...commands: string[]): Reply[] {
  return t.askAll(commands.map(wordsOf));
}

function exec(t: Talk, ...commands: string[]): Reply {
  return run(t, 'MULTI', ...commands, 'EXEC')[commands.length + 1];
}
