/**
 * Copies search indexes and suggestions from a scripted Redis into a simulated node. No package has a recent RediSearch, so the
 * replies follow its source: `info_command.c` of 2.6, 2.10 and 8.8.
 */
import { beforeEach, expect, it } from 'vitest';
import type { ReadReply, Words } from '../../src/protocol/kind_exchange.ts';
import type { Link } from '../../src/tools/exchange/export_run.ts';
import { copyIndexes } from '../../src/tools/exchange/from_redis/copy_indexes.ts';
import { readKeys } from '../../src/tools/exchange/from_redis/read_keys.ts';
import { objectOf, searcher } from '../kinds/search/searcher.ts';
import { DUMP_OF_REDIS } from '../kinds/suggestions_dump.ts';

type Plain = string | number | null | Buffer | readonly Plain[];

const { client, keys } = searcher();
const words = (text: string): string[] => text.split(' ');

/** A text is a simple string after `+`, and an error after `-`. */
function replyOf(plain: Plain): ReadReply {
  if (Array.isArray(plain)) return { type: 'array', items: plain.map(replyOf) };
  if (typeof plain === 'number') return { type: 'integer', value: plain };
  if (typeof plain === 'string' && /^[-+]/.test(plain))
    return { type: plain[0] === '-' ? 'error' : 'simple', text: plain.slice(1) };
  return { type: 'bulk', value: plain === null ? null : Buffer.from(plain as string) };
}

function linkOf(answer: (command: Words) => Plain): Link {
  const send = async (commands: readonly Words[]) => commands.map((command) => replyOf(answer(command)));
  return { send, ask: send } as Link;
}

const redisWith = (replies: Readonly<Record<string, Plain>>): Link =>
  linkOf((command) => replies[command.join(' ')] ?? '-ERR unknown command');
const node = linkOf((command) => client.ask([...command]));

function infoOf(definition: Plain[], fields: Plain[][], ...rest: Plain[]): Plain {
  const attributes = fields.map(([path, name, ...more]) => [
    '+identifier',
    path,
    '+attribute',
    name,
    '+type',
    ...more,
  ]);
  return [
    '+index_name',
    '+i',
    '+index_options',
    ['+NOFREQS'],
    '+index_definition',
    definition,
    '+attributes',
    attributes,
    '+num_docs',
    1,
    ...rest,
  ];
}

async function copy(replies: Readonly<Record<string, Plain>>, target: Link | null = node): Promise<string[]> {
  const warnings: string[] = [];
  const masterLinks = [
    redisWith({
      'FT._LIST': ['+i'],
      'FT.SYNDUMP i': [],
      'FT.ALIASLIST i': [],
      'FT.EXPLAIN i sounding': 'sounding\n',
      ...replies,
    }),
  ];
  await copyIndexes({ info: 'search_number_of_indexes:1', masterLinks }, target, (one) => warnings.push(one));
  return warnings;
}

const HASH = ['+key_type', '+HASH', '+prefixes', ['+'], '+default_score', '1'];
const PLAIN = infoOf(HASH, [['+t', '+t', '+TEXT', '+WEIGHT', '1']]);
const definitionOf = (name: string) => objectOf(client.ask(`FT.INFO ${name}`)).create_arguments;

beforeEach(() => void client.pipeline('FLUSHALL', 'HSET k t car'));

it.each<[Plain, string]>([
  [
    infoOf(
      [
        ...words('+key_type +HASH +prefixes'),
        ['+a:', '+b:'],
        ...words('+filter +@n>1 +default_language +german +score_field +s +indexes_all +false'),
      ],
      [
        words('+t +NOSTEM +TEXT +WEIGHT 2.5 +SORTABLE +UNF +NOSTEM +WITHSUFFIXTRIE'),
        words('+g +g +TAG +SEPARATOR +\\n +CASESENSITIVE +INDEXEMPTY +INDEXMISSING'),
        words('+n +n +NUMERIC +SORTABLE +UNF +NOINDEX'),
        [
          ...words('+v +v +VECTOR +algorithm +HNSW +data_type +FLOAT32 +dim'),
          2,
          '+distance_metric',
          '+L2',
          '+M',
          8,
          '+ef_construction',
          50,
          '+ef_runtime',
          20,
        ],
      ],
      '+stopwords_list',
      ['der'],
    ),
    `PREFIX 2 a: b: FILTER @n>1 LANGUAGE german SCORE 0 SCORE_FIELD s STOPWORDS 1 der NOFREQS SCHEMA t AS NOSTEM TEXT WEIGHT 2.5 NOSTEM WITHSUFFIXTRIE SORTABLE UNF g TAG SEPARATOR \n CASESENSITIVE INDEXEMPTY INDEXMISSING n NUMERIC NOINDEX SORTABLE UNF v VECTOR HNSW 12 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 M 8 EF_CONSTRUCTION 50 EF_RUNTIME 20`,
  ],
  [
    infoOf(
      HASH.with(1, '+JSON'),
      [
        words('+$.a[*] +a +TAG +SEPARATOR +'),
        words('+$.at +at +GEO'),
        words('+$.s +s +GEOSHAPE +coord_system +FLAT'),
      ],
      '+stopwords_list',
      [],
    ),
    'ON JSON STOPWORDS 0 NOFREQS SCHEMA $.a[*] AS a TAG $.at AS at GEO $.s AS s GEOSHAPE FLAT',
  ],
])('defines an index as its FT.CREATE did (%#)', async (info, created) => {
  expect(client.ask(`FT.CREATE same ${created}`)).toBe('OK');
  expect(await copy({ 'FT.INFO i': info })).toEqual([]);
  expect(definitionOf('i')).toEqual(definitionOf('same'));
});

it('learns from the plans of queries which fields are PHONETIC', async () => {
  const plan = (prefix: string) => `${prefix}UNION {\n  ${prefix}sounding\n  ${prefix}<SNTN(expanded)\n}\n`;
  const replies = {
    'FT.INFO i': infoOf(HASH, [words('+u +u +TEXT'), words('+t +t-1 +TEXT')]),
    'FT.EXPLAIN i sounding': plan(''),
    'FT.EXPLAIN i @u:(sounding)=>{$phonetic:true}': '-field does not support phonetics',
    'FT.EXPLAIN i @t\\-1:(sounding)=>{$phonetic:true}': plan('@t-1:'),
  };
  expect(await copy(replies)).toEqual([]);
  expect(definitionOf('i').join(' ')).toMatch(/SCHEMA u AS u TEXT t AS t-1 TEXT PHONETIC dm:en$/);
  expect(keys('kar')).toBe('k');
});

it('brings synonyms and aliases, and may be repeated', async () => {
  const replies = {
    'FT.INFO i': PLAIN,
    'FT.SYNDUMP i': ['car', ['g'], 'auto', ['g', 'h']],
    'FT.ALIASLIST i': ['j'],
  };
  expect([await copy(replies), await copy(replies)]).toEqual([[], []]);
  expect(keys('auto')).toBe('k');
  expect(objectOf(client.ask('FT.SYNDUMP j'))).toEqual({ car: ['g'], auto: ['g', 'h'] });
});

it.each<[Record<string, Plain>, RegExp, number]>([
  [{ 'FT._LIST': '-NOPERM no' }, /1 search index, because Redis refuses FT._LIST/, 0],
  [{ 'FT.INFO i': ['+index_name', '+i'] }, /'i': FT.INFO has no index_definition/, 0],
  [
    { 'FT.INFO i': infoOf([...HASH, '+default_language', '+klingon'], [words('+t +t +TEXT')]) },
    /'i': .*Invalid language/,
    0,
  ],
  [
    { 'FT.INFO i': infoOf(HASH, [words('+t +t +TEXT'), words('+s +s +<DYNAMIC>')]) },
    /field 's': <DYNAMIC>/,
    1,
  ],
  [
    { 'FT.INFO i': infoOf(HASH, [words('+t +t +TEXT'), words('+v +v +VECTOR')]) },
    /field 'v': .* does not show/,
    1,
  ],
  [{ 'FT.EXPLAIN i sounding': '-NOPERM no' }, /PHONETIC, if a field has it/, 1],
  [
    {
      'FT.INFO i': infoOf(HASH, [words('+t +t +TEXT'), words('+u +u +TEXT')]),
      'FT.EXPLAIN i sounding': '<SNTN(expanded)',
    },
    /PHONETIC may differ/,
    1,
  ],
  [
    {
      'FT.INFO i': infoOf(HASH, [
        words('+v +v +VECTOR +algorithm +HNSW +data_type +FLOAT32 +dim 2 +distance_metric +L2'),
      ]),
    },
    /the EF_RUNTIME of the field 'v'/,
    1,
  ],
  [{ 'FT.SYNDUMP i': '-NOPERM no' }, /synonyms of search index 'i' are left out/, 1],
  [{ 'FT.ALIASLIST i': '-ERR unknown command' }, /aliases of search indexes, if there are any/, 1],
])('says what it leaves out (%#)', async (replies, warning, indexes) => {
  expect(await copy({ 'FT.INFO i': PLAIN, ...replies })).toEqual([expect.stringMatching(warning)]);
  expect(client.ask('FT._LIST')).toHaveLength(indexes);
});

it("changes no index that has only the same name, and none in another database's bucket", async () => {
  client.ask('FT.CREATE i SCHEMA other TAG');
  const replies = { 'FT.INFO i': PLAIN, 'FT.SYNDUMP i': ['car', ['g']] };
  expect(await copy(replies)).toEqual([expect.stringContaining('another index of that name')]);
  expect(await copy(replies, null)).toEqual(['not copied: 1 search index of database 0']);
  expect(client.ask('FT.SYNDUMP i')).toEqual([]);
});

it('reads the same records of a dictionary from its dump in Redis, and from a node that cannot dump it', async () => {
  const redis = redisWith({ 'TYPE d': '+trietype0', 'PEXPIRETIME d': -1, 'DUMP d': DUMP_OF_REDIS });
  const full = linkOf((command) =>
    command[0] === 'DUMP' ? '-ERR too large (max value bytes)' : client.ask([...command]),
  );
  client.ask('FT.SUGADD d hello 2 PAYLOAD p');
  for (const link of [redis, full]) {
    const lines: string[] = [];
    for await (const { pages } of readKeys(link, [Buffer.from('d')], null))
      for await (const records of pages) lines.push(...records.map((record) => record.words.join(' ')));
    expect(lines).toEqual(['DEL d', 'FT.SUGADD d hello 2 PAYLOAD p']);
  }
});
