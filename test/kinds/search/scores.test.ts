/** Scorers, their explanations, and words that sound alike. */
import { expect, it } from 'vitest';
import { searcher } from './searcher.ts';

const { rig, client, search, keys } = searcher();
const NAMES = ['jon', 'John Smith', 'john john', 'Joy', 'Johan Smyth and sons'];
client.pipeline(
  'FT.CREATE i SCHEMA name TEXT PHONETIC dm:en plain TEXT',
  ...NAMES.map((name, at) => ['HSET', `k${at}`, 'name', name]),
  'HSET other plain Jonn',
);
const scores = (options: string): number[] =>
  search('john', `WITHSCORES NOCONTENT ${options}`)
    .filter((_item: unknown, at: number) => at > 0 && at % 2 === 0)
    .map(Number);

it('a PHONETIC field finds words that sound alike, after the word itself', () => {
  expect(keys('jon')).toBe('k0 k2 k1');
  expect(['jon=>{$phonetic:false}', '@plain:jon', '"jon"'].map((query) => keys(query))).toEqual([
    'k0',
    '',
    'k0',
  ]);
  expect(search('@plain:jon=>{$phonetic:true}')).toMatch(/does not support phonetics/);
  expect(search('smithe sons', 'HIGHLIGHT')[2]).toEqual(['name', 'Johan <b>Smyth</b> and <b>sons</b>']);
});

it('words without a sound do not sound alike in a highlight', () => {
  client.pipeline('FT.CREATE codes PREFIX 1 code SCHEMA t TEXT PHONETIC dm:en', [
    'HSET',
    'code',
    't',
    'ab cd 1234',
  ]);
  expect(client.ask('FT.SEARCH codes ab HIGHLIGHT')[2]).toEqual(['t', '<b>ab</b> cd 1234']);
  client.ask('DEL code');
});

it("the distance between a word's synonyms does not count, also where no document has the word", () => {
  client.pipeline('FT.CREATE pets PREFIX 1 pet SCHEMA t TEXT', 'FT.SYNUPDATE pets g ant bee cat', [
    'HSET',
    'pet',
    't',
    'bee x y cat',
  ]);
  expect(client.ask('FT.SEARCH pets ant NOCONTENT WITHSCORES SCORER TFIDF')).toEqual([1, 'pet', '2']);
  client.ask('DEL pet');
});

it('NOSTOPWORDS seeks a stop word too', () =>
  expect(['', 'NOSTOPWORDS'].map((option) => keys('the joy', option))).toEqual(['k3', '']));

it('with NOFREQS, a repeated word scores no higher', () => {
  client.ask('FT.CREATE once NOFREQS SCHEMA name TEXT');
  expect(client.ask('FT.SEARCH once john NOCONTENT WITHSCORES SCORER DISMAX')).toEqual([
    2,
    'k1',
    '1',
    'k2',
    '1',
  ]);
});

it('EXPLAINSCORE shows each word with its weight', () =>
  expect(
    search(
      '(joy | none)=>{$weight:2} ~"smith"',
      'WITHSCORES EXPLAINSCORE NOCONTENT VERBATIM SCORER DISMAX DIALECT 2',
    ),
  ).toEqual([
    1,
    'k3',
    [
      '2',
      [
        '2.00 = Weight 1.00 * children DISMAX 2.00',
        [
          ['2.00 = Weight 2.00 * children DISMAX 1.00', ['DISMAX 1.00 = Weight 1.00 * Frequency 1']],
          'Irrelevant token -> score is 0',
        ],
      ],
    ],
  ]));

it('normalized scores follow from the plain ones, however the keys are split', () => {
  const plain = scores('');
  const normalized = () => [
    scores('SCORER BM25STD.NORM LIMIT 1 2'),
    scores('SCORER BM25STD.TANH BM25STD_TANH_FACTOR 2'),
  ];
  const whole = normalized();
  expect(whole).toEqual([
    plain.slice(1).map((score) => score / plain[0]),
    plain.map((score) => expect.closeTo(Math.tanh(score / 2), 12)),
  ]);
  rig.operate('SHARD SPLIT INTO 3');
  expect(normalized()).toEqual(whole);
});
