/** Two search indexes, for the tests of tools that must keep them. */

const NUMBERS = Array.from({ length: 24 }, (_none, at) => at);
/** Two letters are a vector of INT8. */
const vectorOf = (n: number): string => String.fromCharCode(65 + n, 65 + ((7 * n) % 24));

export const SEARCH_WRITES = [
  'FT.CREATE books PREFIX 1 book: SCHEMA title TEXT kind TAG v VECTOR HNSW 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2',
  'FT.CREATE shops ON JSON PREFIX 1 shop: SCHEMA $.place AS place GEO',
  ...NUMBERS.flatMap((n) => [
    `HSET book:${n} title ${'running,'.repeat(1 + (n % 5))}dogs kind k${n % 3} year ${n} v ${vectorOf(n)}`,
    `JSON.SET shop:${n} $ {"place":"${n},0"}`,
  ]),
  'FT.ALTER books SCHEMA ADD year NUMERIC SORTABLE',
  'FT.ALIASADD library books',
  'FT.SYNUPDATE books pets dogs hounds',
];

export const SEARCHES = [
  'FT._LIST',
  'FT.SYNDUMP books',
  'FT.SEARCH books hounds NOCONTENT SORTBY year',
  ['FT.SEARCH', 'library', '@year:[4 12]', 'NOCONTENT', 'SORTBY', 'year'],
  'FT.SEARCH books run NOCONTENT WITHSCORES SORTBY year LIMIT 0 30',
  'FT.SEARCH books @kind:{k1} NOCONTENT SORTBY year',
  ['FT.SEARCH', 'books', '*=>[KNN 1 @v $v]', 'NOCONTENT', 'PARAMS', '2', 'v', vectorOf(5), 'DIALECT', '2'],
  ['FT.SEARCH', 'shops', '@place:[3 0 50 km]', 'NOCONTENT'],
].map((words) => (typeof words === 'string' ? words.split(' ') : words));
