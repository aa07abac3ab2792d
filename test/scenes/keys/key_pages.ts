/** Lists buckets and keys whose names begin with each other or have extreme bytes, over several pages (`docs/commands.md`). */

import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import type { Talk } from '../../../sim/database/explore/talks/talk.ts';
import { ANY_ERROR } from '../../../sim/database/model/execute.ts';
import { groupsOf, type Reply } from '../../../sim/database/model/reply.ts';
import { type Case, expectAll } from '../rigs/cases.ts';
import { type Check, type Place, type Scene, scene } from '../rigs/scene.ts';
import { inOwnBucket } from '../rigs/scratch.ts';
import { inUtf8 } from '../rigs/tables.ts';

const BUCKETS = [
  'paged',
  'paged!',
  'paged1',
  'paged10',
  'pagedA',
  'pageda',
  inUtf8('pagedé').padEnd(255, '_'),
];
const ODD_KEYS = [
  '',
  '\0',
  '\0\0',
  '+a',
  '-a',
  'k',
  'k\0',
  'k\xff',
  'k\xff\xff',
  'l',
  '\x80',
  '\xff',
  '\xff\xff',
];
const REFUSED =
  `SCAN 0 COUNT 0; SCAN 0 MATCH; SCAN x; RANGE - + LIMIT 10001; RANGE - + LIMIT 0; RANGE - + LIMIT; KEYS k${'?'.repeat(1025)}
  FLUSHDB NOW; DROP KEY paged; LIST KEYS; MOVE k 16; MOVE k -1; COPY k l DB 16; COPY k l DB; COPY k k REPLACE; MEMORY USAGE k SAMPLES
  EXPIRE k 0 NX LT; EXPIRE k 0 GT LT; EXPIRE k 0 LT NOW; EXPIRE k 9223372036854776; EXPIRE k 1.5`.split(
    /[;\n] +/,
  );

const SPLIT = { splits: [5000, 11_000] };

export const SCENES = [
  paging('buckets whose names begin with each other stay apart', listBuckets),
  paging('pages list each key once, in both directions', listKeys),
  paging('pages merge the keys of several shards', listKeys, SPLIT),
  paging('pages merge the keys of several shards through the proxy', listKeys, {
    ...SPLIT,
    client: 'a@proxy',
  }),
  paging('a page ends at 1 MiB, whether one shard fills it or several', listLongValues, SPLIT),
  paging('RANDOMKEY can draw every key', drawKeys, { tiny: ['random-key'] }),
  paging('RANDOMKEY can draw every key through the proxy', drawKeys, {
    client: 'a@proxy',
    tiny: ['random-key'],
  }),
];

function paging(title: string, check: Check, place?: Place): Scene {
  return scene(title, inOwnBucket(check, BUCKETS[0]), place);
}

function fill(t: Talk, keys: readonly string[], value = 'v'): void {
  t.expect('OK', ['MSET', ...keys.flatMap((key) => [key, value])]);
}

function listBuckets(t: Talk): void {
  t.askAll(
    BUCKETS.flatMap((bucket, at) => [
      ['USE', bucket],
      ['SET', at % 2 ? '' : '\xff', bucket],
    ]),
  );
  for (const [at, bucket] of BUCKETS.entries()) {
    t.compare(
      [t.ask(['LIST', 'BUCKETS'])].flat().filter((name) => `${name}`.startsWith(BUCKETS[0])),
      BUCKETS.slice(at),
    );
    t.compare(t.askAll([['USE', bucket], ['DBSIZE'], ['RANGE', '-', '+', 'REVERSE']]), [
      'OK',
      1,
      [null, [at % 2 ? '' : '\xff', bucket]],
    ]);
    t.expect('OK', ['DROP', 'BUCKET', bucket]);
  }
}

/** Pages through all keys in both directions. */
function expectRanges(t: Talk, keys: readonly string[], pageKeys: number, options: readonly string[]): void {
  const expectPage = (words: readonly string[], next: string | null, page: readonly string[]): void => {
    const [found, entries] = t.ask(['RANGE', ...words, ...options]) as [Reply, Reply[]];
    t.compare([found, groupsOf(entries, 2).map(([key]) => key)], [next, page], words);
  };
  for (let at = 0; at < keys.length; at += pageKeys) {
    const [start, end] = [Math.max(0, keys.length - at - pageKeys), keys.length - at];
    expectPage([at === 0 ? '-' : keys[at], '+'], keys[at + pageKeys] ?? null, keys.slice(at, at + pageKeys));
    expectPage(
      ['-', keys[end] ?? '+', 'REVERSE'],
      start > 0 ? keys[start] : null,
      keys.slice(start, end).reverse(),
    );
  }
}

function listKeys(t: Talk): void {
  const keys = [...ODD_KEYS, ...times(90, (at) => `many keys ${at}`)].sort();
  fill(t, ODD_KEYS);
  expectRanges(t, ODD_KEYS, 3, ['LIMIT', '3']);
  const scans = [
    ['*', '1', /^/],
    ['*\xff', '2', /\xff$/],
    ['k\xff*', '1', /^k\xff/],
    ['\xff*', '99999', /^\xff/],
    ['', '9', /^$/],
  ] as const;
  for (const [pattern, count, wanted] of scans) {
    const [found, matching]: string[][] = [[], ODD_KEYS.filter((key) => wanted.test(key))];
    let [cursor, pages] = ['0', 0];
    do {
      const [next, page] = t.ask([
        'SCAN',
        cursor,
        'TYPE',
        'none',
        'MATCH',
        '?',
        'MATCH',
        pattern,
        'COUNT',
        count,
        'TYPE',
        'STRING',
      ]) as [string, string[]];
      found.push(...page);
      cursor = next;
    } while (cursor !== '0' && pages++ < keys.length);
    t.compare([cursor, found, t.ask(['KEYS', pattern])], ['0', matching, matching], [pattern]);
  }
  fill(t, keys);
  expectAll(t, [
    ...REFUSED.map((command): Case => [command, ANY_ERROR]),
    [['KEYS', `k${'?'.repeat(1024)}`], []],
    [
      ['RANGE', '-a', '+a', 'LIMIT', '10000'],
      [null, []],
    ],
    [
      ['RANGE', '-', ''],
      [null, []],
    ],
    [['EXPIRE', 'k', '0', 'lt', 'xx', 'xx'], 0],
    [['DBSIZE'], keys.length],
  ]);
  expectRanges(t, keys, 100, []);
}

/** A page ends at 1 MiB, whether one shard fills it or several. */
function listLongValues(t: Talk): void {
  const keys = ['a', 'b', '{a}', '{a}1'];
  for (const key of keys) t.expect(0, ['SETBIT', key, `${8 * 530_000}`, '1']);
  expectRanges(t, keys, 2, []);
}

/** Every key can be drawn. */
function drawKeys(t: Talk): void {
  const [keys, drawn] = [['', 'k', 'k\0', 'k\x01', '\xff'], new Set<Reply>()];
  fill(t, keys);
  for (let left = 50; left > 0 && drawn.size < keys.length; left--)
    for (const key of t.askAll(times(20, () => ['RANDOMKEY']))) drawn.add(key);
  t.compare([...drawn].sort(), keys);
}
