/** FT.SYNUPDATE and FT.SYNDUMP. `test/shards/search_sample.ts` takes synonyms through exports, backups and repairs. */
import { beforeEach, expect, it } from 'vitest';
import { objectOf, searcher } from './searcher.ts';

const { rig, client, keys } = searcher();

beforeEach(() => {
  client.pipeline(
    'FLUSHALL',
    'FT.CREATE i SCHEMA t TEXT u TEXT',
    ...['auto t red,auto', 'car t car,red', 'cars t cars', 'coach u coach', 'tutor t tutor'].map(
      (words) => `HSET ${words}`,
    ),
    'FT.SYNUPDATE i vehicles Car auto',
    'FT.SYNUPDATE i vehicles SKIPINITIALSCAN coach car',
    'FT.SYNUPDATE i teachers coach tutor',
  );
});

it.each([
  ['auto', '', 'auto car coach'],
  ['CAR', '', 'auto car cars coach'],
  ['coach', '', 'auto car coach tutor'],
  ['tutor', '', 'coach tutor'],
  ['@u:auto', '', 'coach'],
  ['-auto', '', 'cars tutor'],
  ['red car', 'SLOP 0 INORDER', 'auto'],
  ['"red car"', '', ''],
  ['aut*', '', 'auto'],
  ['auto', 'VERBATIM', 'auto'],
  ['car', 'EXPANDER SYNONYM', 'auto car coach'],
  ['car', 'EXPANDER SBSTEM', 'car cars'],
])('%s %s finds %j, also among older documents', (query, options, found) => {
  expect(keys(query, options).split(' ').sort().join(' ')).toBe(found);
});

it('lists each word once with its groups, and forgets them with the index', () => {
  expect(objectOf(client.ask('FT.SYNDUMP i'))).toEqual({
    auto: ['vehicles'],
    car: ['vehicles'],
    coach: ['teachers', 'vehicles'],
    tutor: ['teachers'],
  });
  const replies = client.pipeline(
    'FT.DROPINDEX i',
    'FT.SYNUPDATE i g a',
    'FT.CREATE i SCHEMA t TEXT',
    'FT.SYNDUMP i',
  );
  expect(replies).toEqual(['OK', expect.stringMatching(/^-.*index/i), 'OK', []]);
});

it('needs the right to write all keys', () => {
  const replies = rig
    .client()
    .pipeline(
      'ACL SETUSER ann on nopass ~car* +@all',
      'AUTH ann any',
      'FT.SYNUPDATE i g a b',
      'FT.SEARCH i tutor',
    );
  expect(replies.slice(2)).toEqual([expect.stringMatching(/^-NOPERM/), [0]]);
});

it('refuses an update beyond the limits whole', () => {
  const update = (group: string) => [
    'FT.SYNUPDATE',
    'i',
    group.repeat(1024),
    ...Array.from({ length: 4100 }, (_none, at) => `w${at}`),
  ];
  const replies = client.pipeline(update('a'), update('b'), `FT.SYNUPDATE i g ${'x'.repeat(1025)}`);
  expect(replies).toEqual([
    'OK',
    expect.stringMatching(/limit reached/),
    expect.stringMatching(/1024 bytes/),
  ]);
  expect(objectOf(client.ask('FT.SYNDUMP i')).w0).toHaveLength(1);
});

it('ranks the word itself above a rare synonym, with the same scores after a split', () => {
  const cluster = searcher(3);
  const cars = Array.from({ length: 9 }, (_none, at) => `HSET car${at} t car`);
  cluster.client.pipeline(
    'FT.CREATE i SCHEMA t TEXT',
    'HSET auto t auto',
    ...cars,
    'FT.SYNUPDATE i g car auto',
  );
  const scores = () => objectOf(cluster.search('car', 'NOCONTENT WITHSCORES').slice(1));
  const before = scores();
  expect(Number(before.car0)).toBe(2 * Number(before.auto));
  cluster.rig.operate('SHARD SPLIT INTO 8');
  expect(scores()).toEqual(before);
  expect(cluster.client.ask('FT.SYNUPDATE i g bus')).toBe('OK');
  expect(cluster.search('bus', 'LIMIT 0 0')).toEqual([10]);
});
