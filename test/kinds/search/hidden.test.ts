/** What a restricted user gets, its limits included, is the same whatever the documents that it may not read. */
import { expect, it } from 'vitest';
import { blobOf, searcher } from './searcher.ts';
import { stepped, times } from './stepped.ts';

function storeWith(hidden: readonly string[][]) {
  const { rig, client } = searcher();
  const own = times(30, (at) => {
    const text = `wa${at % 4} common ${at % 3 === 0 ? 'running red' : 'red runs'}`;
    return ['HSET', `own:${at}`, 't', text, 'g', `u${at % 5}`, 'n', `${at % 9}`, 'v', blobOf(at)];
  });
  client.pipeline(
    'FT.CREATE i SCHEMA t TEXT g TAG n NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2',
    ...hidden,
    ...own,
  );
  return rig;
}

const alone = storeWith([]);
const amidOthers = storeWith([
  [
    'HSET',
    'other:many',
    't',
    times(9000, (at) => `wa${at}x`).join(' '),
    'g',
    times(3000, (at) => `u${at}x`).join(),
  ],
  ...[1000, 1900, 20_000, 30_000].map((count) => [
    'HSET',
    `other:${count}x`,
    't',
    'red common '.repeat(count),
  ]),
  ...times(300, (at) => [
    'HSET',
    `other:${at}`,
    't',
    'secret red common run',
    'g',
    'u1',
    'n',
    `${at % 9}`,
    'v',
    'abcd',
  ]),
]);
const VECTOR = ['PARAMS', '2', 'v', blobOf(3)];

it.each([
  [['FT.SEARCH', 'i', 'wa*', 'TIMEOUT', '1']],
  [['FT.SEARCH', 'i', 'secret | running', 'SCORER', 'TFIDF']],
  [['FT.SEARCH', 'i', '"common red" -secret ~%wa1%']],
  [['FT.SEARCH', 'i', '@g:{u*} @n:[2 7]', 'SORTBY', 'n', 'LIMIT', '0', '2']],
  [['FT.SEARCH', 'i', '*', 'SORTBY', 'n', 'DESC', 'LIMIT', '0', '1']],
  [['FT.SEARCH', 'i', 'wa* common', 'SLOP', '0', 'HIGHLIGHT']],
  [['FT.SEARCH', 'i', '@g:{u1}=>[KNN 3 @v $v]', ...VECTOR]],
  [['FT.SEARCH', 'i', '*=>[KNN 3 @v $v]', ...VECTOR]],
  [['FT.SEARCH', 'i', '@v:[VECTOR_RANGE 9 $v]', ...VECTOR]],
  [['FT.AGGREGATE', 'i', 'red', 'GROUPBY', '1', '@g', 'REDUCE', 'COUNT', '0']],
  [['FT.TAGVALS', 'i', 'g']],
])('%j has the same answer, and is as near to its limits', (words) => {
  const [one, other] = [alone, amidOthers].map((rig) => {
    const { answer, billedWork, refusableBytesMax } = stepped(
      rig,
      words[0] === 'FT.TAGVALS' ? words : [...words, 'DIALECT', '2'],
      { visible: 'own:*' },
    );
    expect(answer).toBeInstanceOf(Array);
    // A hit has its id in third place, which the client does not get.
    const [total, hits] = answer as [number, unknown[][]];
    return {
      billedWork,
      refusableBytesMax,
      answer: words[0] === 'FT.SEARCH' ? [total, hits.map((hit) => hit.with(2, 0))] : answer,
    };
  });
  expect(other).toEqual(one);
});

it('its own matches still count towards its timeout', () => {
  const query = ['FT.SEARCH', 'i', times(30, () => 'wa*').join('|'), 'TIMEOUT', '1'];
  expect(stepped(alone, query, { visible: 'own:*' }).answer).toMatch(/Timeout limit/);
});
