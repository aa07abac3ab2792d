/** A search of all shards shows one instant, beside transactions, renames and changes of its index. */

import { SCRATCH, type Talk } from '../../../sim/database/explore/talks/talk.ts';
import type { Expected, Reply } from '../../../sim/database/model/reply.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import type { Request } from '../../../src/kv/requests/request.ts';
import { THREE_SHARDS } from '../rigs/cluster.ts';
import { type Scene, scene } from '../rigs/scene.ts';

/** One in each shard. */
const KEYS = ['a', 'b', 'c'];
const SEARCHES = 24;
const wordsOf = (command: string): Words => command.split(' ');

export const SCENES = [
  onShards('a sum sees no half of a transfer', (t) => {
    run(t, 'FT.CREATE i SCHEMA n NUMERIC', ...KEYS.map((key) => `HSET ${key} n 100`));
    const transfer = (turn: number) => [
      'MULTI',
      `HINCRBY ${KEYS[turn % 3]} n -7`,
      `HINCRBY ${KEYS[(turn + 1) % 3]} n 7`,
      'EXEC',
    ];
    const sum = 'FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 @n AS sum';
    searchBeside(t, transfer, sum, [1, ['sum', '300']]);
  }),
  onShards('a hash that is only renamed is found once, and scores alike', (t) => {
    run(t, 'FT.CREATE i SCHEMA w TEXT t TAG', 'HSET a w ant t red', 'HSET other w bee');
    const search = 'FT.AGGREGATE i ant ADDSCORES GROUPBY 0 REDUCE COUNT 0 AS n REDUCE SUM 1 @__score AS s';
    searchBeside(t, rename, search, t.ask(wordsOf(search)) as Expected);
  }),
  onShards('the tags of a hash that is only renamed stay', (t) => {
    run(t, 'FT.CREATE i SCHEMA t TAG', 'HSET a t red');
    searchBeside(t, rename, 'FT.TAGVALS i t', ['red']);
  }),
  onShards('a vector that is only renamed is found once', (t) => {
    run(t, 'VINDEX CREATE v PATH V DIM 2', 'SET a {"V":[1,2]}');
    searchBeside(t, rename, 'VSEARCH v VECTOR VALUES 2 1 2 NOCONTENT', 1, (hits) => (hits as Reply[]).length);
  }),
  onShards('a search never mixes the two indexes of an alias', (t) => {
    makeTwoIndexes(t);
    searchBeside(t, (turn) => [`FT.ALIASUPDATE now i${(turn + 1) % 2}`], 'FT.SEARCH now * LIMIT 0 0', [3]);
  }),
  onShards(
    'a search sees an alias move in all shards, if it has moved before the search reaches the last',
    (t) => {
      makeTwoIndexes(t);
      t.compare(searchAround(t, 'search-pin', 'FT.SEARCH now * LIMIT 0 0', 'FT.ALIASUPDATE now i1'), [3]);
    },
  ),
  onShards('a search that has its instant holds up no write, and sees none', (t) => {
    run(t, 'FT.CREATE i SCHEMA w TEXT', 'HSET a w ant');
    t.compare(searchAround(t, 'search-pinned', 'FT.SEARCH i ant NOCONTENT', 'RENAME a b'), [1, 'a']);
  }),
  onShards('VINDEX INFO counts a transaction that is acknowledged, but not finished in all shards', (t) => {
    run(t, 'VINDEX CREATE v PATH V DIM 2');
    delay(t, 'txn-finish', 100);
    t.expect('OK', ['MSET', ...KEYS.flatMap((key) => [key, '{"V":[1,2]}'])]);
    const info = t.ask(wordsOf('VINDEX INFO v')) as Reply[];
    t.compare(info[info.indexOf('size') + 1], KEYS.length);
  }),
];

/** From now on, requests of that type start late in every shard. */
function delay(t: Talk, type: Request['type'], ms: number): void {
  for (const { node } of t.state.world.machines) {
    const { map, options } = node?.internals.shards ?? t.fail('has no node');
    for (const { router } of map.all) {
      const route = router.route.bind(router);
      router.route = (batch, ...rest) =>
        batch.some((request) => request.type === type)
          ? void options.clock.after(ms, () => route(batch, ...rest))
          : route(batch, ...rest);
    }
  }
}

function makeTwoIndexes(t: Talk): void {
  run(t, 'FT.CREATE i0 PREFIX 1 x SCHEMA n NUMERIC', 'FT.CREATE i1 PREFIX 1 y SCHEMA n NUMERIC');
  // Only a mix of the two indexes has another count than 3.
  run(
    t,
    'FT.ALIASADD now i0',
    ...['x{a}', 'x{b}', 'x{b}2', 'y{a}', 'y{a}2', 'y{c}'].map((key) => `HSET ${key} n 1`),
  );
}

/** Executes the write while the search's first request of that type is on its way to the last shard. */
function searchAround(t: Talk, type: Request['type'], search: string, write: string): Reply {
  const { router } = t.state.world.machines[0].node?.internals.shards.map.all[2] ?? t.fail('has no node');
  const route = router.route.bind(router);
  const [held, replies]: [(() => void)[], Reply[]] = [[], []];
  const writer = t.as('w@2');
  run(writer, `SELECT ${SCRATCH}`);
  t.state.world.advance(100);
  router.route = (batch, ...rest) =>
    batch[0].type === type ? void held.push(() => route(batch, ...rest)) : route(batch, ...rest);
  t.line.add({ commands: [wordsOf(search)], onReplies: (some) => replies.push(...some) });
  t.line.flush();
  t.state.runUntil(1000, () => held.length > 0);
  writer.expect('OK', wordsOf(write));
  t.state.world.advance(100);
  router.route = route;
  held[0]();
  t.state.runUntil(1000, () => replies.length > 0);
  return replies[0];
}

function rename(turn: number): string[] {
  return [`RENAME ${KEYS[turn % 3]} ${KEYS[(turn + 1) % 3]}`];
}

function onShards(title: string, check: (t: Talk) => void): Scene {
  return scene(title, (t) => check(t.aside()), { nodes: 3, splits: THREE_SHARDS });
}

function run(t: Talk, ...commands: string[]): void {
  t.askAll(commands.map(wordsOf));
}

/** One client writes without a pause, while a client at each node searches. */
function searchBeside(
  t: Talk,
  writesOf: (turn: number) => string[],
  search: string,
  expected: Expected,
  shapeOf = (reply: Reply): Reply => reply,
): void {
  const [writer, ...readers] = ['w@2', 'r@1', 'r@2', 'r@3'].map((name) => t.as(name));
  for (const one of [writer, ...readers]) one.expect('OK', ['SELECT', `${SCRATCH}`]);
  let [turns, isWriting, isWanted] = [0, true, true];
  const write = (): void => {
    isWriting = isWanted;
    if (!isWanted) return;
    writer.line.add({ commands: writesOf(turns++).map(wordsOf), onReplies: write });
    writer.line.flush();
  };
  write();
  for (let at = 0; at < SEARCHES; at++)
    t.compare(shapeOf(readers[at % 3].ask(wordsOf(search))), expected, wordsOf(search));
  isWanted = false;
  t.state.runUntil(1000, () => !isWriting);
  if (turns < 5) t.fail(`has let only ${turns} writes pass`);
}
