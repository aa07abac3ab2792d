/**
 * Search indexes. The family writes hashes and JSON values that fill all their fields, and an index also covers the keys of the other
 * families. The model stores only definitions, in the `CATALOGUE`, and answers each read by a scan of all keys.
 *
 * An index has a tag `T` and a number `N`. It may have the texts `W` and `X`, a vector `V`, a place `G` and a shape `S`.
 */
import { type Command, type Draws, type Family, type Run, read, type Trait, write } from '../command.ts';
import { CATALOGUE, Database, type Draft, type Stored } from '../database.ts';
import { type Expected, Refusal } from '../reply.ts';
import type { Arguments, Words } from '../syntax.ts';
import { FIELD_EXPIRY } from './field_expiry.ts';
import { JSON_VALUES } from './json.ts';
import { JSON_PATHS } from './json_paths.ts';
import { KEYS, TRANSFERS } from './keys.ts';
import { DOCUMENT_SLOTS, nearest, oneOf, onIndexDrawn, QUERY_SLOTS } from './search_draws.ts';
import { explainReply } from './search_explain.ts';
import { expandedReply, searchReply } from './search_hits.ts';
import { hybridReply } from './search_hybrid.ts';
import { infoReply } from './search_info.ts';
import { Reader } from './search_options.ts';
import { pairsInAnyOrder } from './search_pages.ts';
import { aggregateReply } from './search_pipeline.ts';
import { documentsOf, isStringOfJson, PATHS, type Scan, scan } from './search_scan.ts';
import { type Definition, definitionOf, fieldNamed, fieldsOf, type SearchIndex } from './search_schema.ts';
import { unlessUndecided } from './search_values.ts';
import { blobOf, dimensionsOf, typeOf, VECTOR_TYPES } from './search_vectors.ts';
import { setTo } from './strings.ts';

declare module '../database.ts' {
  interface Contents {
    search: SearchIndex;
  }
}

/** A name tells what its index is on, so that FT.ALTER can be drawn with a path that fits. */
const NAMES = { HASH: ['hashes', 'hashes2'], JSON: ['values', 'values2'] } as const;
const ALIASES = ['alias', 'alias2'];
const TRAITS: readonly Trait[] = ['scans', 'newly-nested'];

const PAIRS = [
  'member:fieldT content:tags',
  'member:fieldN content:number',
  'member:fieldW content:words',
  'member:fieldV content:vector',
];
const FURTHER_PAIRS = [
  'member:fieldX content:words',
  'member:fieldG content:place',
  'member:fieldS content:shape',
  'member:fieldLanguage content:ownLanguage',
  'member:fieldScore content:score',
  'member:fieldPayload content:payload',
];
/** A hash has one blob of twelve bytes for all types. */
const VECTOR_SIZES = {
  HASH: '(TYPE float DIM 3|TYPE float DIM 3|TYPE (FLOAT16|BFLOAT16) DIM 6|TYPE (INT8|UINT8) DIM 12)',
  JSON: 'TYPE vectorType DIM 3',
};

// Parentheses around a list of options keep their order, which clients otherwise shuffle.
const GROUPS = 'GROUPBY 1 @T REDUCE COUNT 0 AS C REDUCE SUM 1 @N AS S SORTBY 2 @T ASC MAX 1000 DIALECT 2';
const NEAREST = 'RETURN 1 D SORTBY D DIALECT 2';
const PARAMS = 'PARAMS 8 from origin wordName word digitName digit shapeName shape';
const LIMIT = '[LIMIT (offset count|offset count|0 0)]';
const WORDING = '[[VERBATIM|EXPANDER expander|NOSTOPWORDS|LANGUAGE language]] [[SLOP digit]] [[INORDER]]';
const NARROWING = `[[INKEYS #(hitKey [hitKey] [hitKey])]] [[INFIELDS #(textName [textName])]] [[FILTER nameN bound bound|GEOFILTER nameG longitude latitude kilometers unit]]`;
const SCORING = '[SCORER scorer] [[BM25STD_TANH_FACTOR count]] [PAYLOAD payload]';
const RETURN = '[RETURN #(returned [returned] [returned AS R]|returned [returned]|[returned])]';
const SHOWING = `[NOCONTENT] [WITHSCORES [EXPLAINSCORE]] [[WITHPAYLOADS]] [WITHSORTKEYS] [SORTBY sorted [ASC|DESC]] ${RETURN} ${LIMIT} [[WITHCOUNT|WITHOUTCOUNT]]`;
const IDLE = '[[TIMEOUT 0|FORMAT STRING]]';
const HIGHLIGHT = 'HIGHLIGHT [TAGS open close]';
const SUMMARIZE = 'SUMMARIZE [FRAGS count] [LEN context] [SEPARATOR close]';
const LOAD = '[LOAD (*|#(loaded [loaded] [loaded AS R]))]';
const COMPUTED = `${LOAD} APPLY numeric AS A APPLY textual AS B [FILTER condition]`;
const REDUCERS = `REDUCE COUNT 0 AS C REDUCE (reducer 1 column|reducer 1 columnN|QUANTILE 2 column quantile) AS S
  [REDUCE (TOLIST 1 column|FIRST_VALUE #(column [BY column [ASC|DESC]])|RANDOM_SAMPLE 2 column count) AS L]`;
const REGROUPED = 'GROUPBY 1 columnC REDUCE sum 1 columnC AS S';
const COUNTING = `[WITHCOUNT|WITHOUTCOUNT] ${PARAMS} DIALECT dialect`;
const SIDES = `SEARCH query [SCORER scorer] [YIELD_SCORE_AS A] VSIM columnV fromValue [KNN #(K count [SHARD_K_RATIO 1])|RANGE 2 RADIUS radius]
  [FILTER unweighted] [YIELD_SCORE_AS B]`;
const FUSION =
  '[COMBINE (RRF #([CONSTANT digit] [WINDOW count])|LINEAR #(ALPHA weight BETA weight [WINDOW count])) [YIELD_SCORE_AS F]]';

/** Each writes a whole document. */
export const DOCUMENT_WRITES = [
  `HSET key ${[...PAIRS, ...FURTHER_PAIRS].join(' ')}`,
  'JSON.SET key path:root json:document',
];
const WRITES = [
  redrawn(FIELD_EXPIRY, '(HSET|', `HSET key (${[...PAIRS, ...PAIRS, ...FURTHER_PAIRS].join('|')})`),
  redrawn(FIELD_EXPIRY, '(HSET|', DOCUMENT_WRITES[0]),
  redrawn(
    FIELD_EXPIRY,
    '(HSET|',
    `HMSET key ${PAIRS.join(' ')} ${FURTHER_PAIRS.map((pair) => `[${pair}]`).join(' ')}`,
  ),
  redrawn(FIELD_EXPIRY, 'HDEL', 'HDEL key member'),
  redrawn(FIELD_EXPIRY, '(HEXPIRE', 'HPEXPIRE key ms FIELDS #(member [member])'),
  redrawn(FIELD_EXPIRY, '(HEXPIRE', 'HPEXPIRE key ms:soonMs FIELDS 2 member member'),
  redrawn(JSON_VALUES, 'JSET key path json', 'JSET key path:memberN json:digit'),
  redrawn(KEYS, 'PEXPIRE ', 'PEXPIRE key ms'),
  redrawn(KEYS, 'PEXPIRE ', 'PEXPIRE key ms:soonMs'),
  setTo('document'),
  ...Array.from({ length: 3 }, () => redrawn(JSON_PATHS, 'JSON.SET key path:root', DOCUMENT_WRITES[1])),
];

export const SEARCH: Family = {
  name: 'search',
  type: 'hash',
  keysFactor: 3,
  slots: {
    ...DOCUMENT_SLOTS,
    ...QUERY_SLOTS,
    index: (draws) => drawIndex(draws, () => true),
    textIndex: (draws) => drawIndex(draws, (one) => one.on === 'HASH' && fieldNamed(one, 'W') !== undefined),
    documentIndex: (draws) => drawIndex(draws, (one) => one.on === 'JSON'),
    vectorIndex: (draws) => drawIndex(draws, (one) => fieldNamed(one, 'V') !== undefined),
    hashIndex: oneOf(...NAMES.HASH),
    jsonIndex: oneOf(...NAMES.JSON),
    alias: oneOf(...ALIASES),
    group: oneOf('g1', 'g2'),
    prefix: oneOf('', '{t}', '{t}', 's', 's', 's', '{t}s', 'search1', 'h'),
    ...constants('field', { ...PATHS.HASH, Language: 'language', Score: 'score', Payload: 'payload' }),
    ...constants('path', { ...PATHS.JSON, Language: '$.language', Score: '$.score', Payload: '$.payload' }),
    pathT: oneOf(PATHS.JSON.T, PATHS.JSON.T, `${PATHS.JSON.T}[*]`),
    pathN: oneOf(PATHS.JSON.N, PATHS.JSON.N, `${PATHS.JSON.N}[*]`),
    pathV: oneOf(PATHS.JSON.V, '$.vectors[*]'),
    // As slots, these keep their letter case.
    ...constants('column', { T: '@T', N: '@N', V: '@V', C: '@C', Key: '@__key', Score: '@__score' }),
    ...constants('', {
      root: '$',
      memberN: 'n',
      nameN: 'N',
      nameG: 'G',
      unit: 'km',
      float: 'FLOAT32',
      sound: 'dm:en',
    }),
    ...constants('', {
      from: 'from',
      fromValue: '$from',
      wordName: 'word',
      digitName: 'digit',
      shapeName: 'shape',
    }),
    ...constants('', { open: '<<', close: '>>', sum: 'SUM' }),
    vectorType: oneOf(...VECTOR_TYPES),
    context: oneOf(0, 1, 2, 5, 20),
    member: oneOf(
      ...Object.values(PATHS.HASH),
      PATHS.HASH.T,
      PATHS.HASH.N,
      PATHS.HASH.W,
      'language',
      'score',
    ),
    ms: oneOf(5, 20, 20, 100, 1500, 1_000_000),
    // A key that expires just after another waits for the next sweep, and searches meet it meanwhile.
    soonMs: ({ random }) => `${random.between(1, 30)}`,
  },
  commands: [
    ...WRITES,
    ...TRANSFERS,
    ...definitions('HASH', 'index:hashIndex', 'field'),
    ...definitions('JSON', 'index:jsonIndex', 'path'),
    write('FT.DROPINDEX index [DD]', dropIndex, ...TRAITS),
    write('(FT.ALIASADD|FT.ALIASUPDATE) alias index', moveAlias, ...TRAITS),
    write('FT.ALIASDEL alias', moveAlias, ...TRAITS),
    write('FT.SYNUPDATE index group synonym [synonym]', addSynonyms, ...TRAITS, 'newest'),
    reading('FT.SYNDUMP index', synonymsReply, 'newest'),
    read('FT._LIST', (_args, db) => indexesIn(db).map(({ name }) => name), ...TRAITS),
    reading('FT.INFO index', infoReply),
    reading('FT.EXPLAIN index explained:query INORDER DIALECT 2', explainReply),
    reading('FT.TAGVALS index T', (found) =>
      [...new Set(documentsOf(found).flatMap(({ fields }) => fields.T.tags))].sort(),
    ),
    reading(
      'FT.SEARCH index query [NOCONTENT] [WITHSCORES] [SORTBY N (ASC|DESC)] [LIMIT 0 count] DIALECT 2',
      searchReply,
    ),
    reading(`FT.SEARCH index:vectorIndex query:nearest PARAMS 2 from origin ${NEAREST}`, searchReply),
    reading(
      `FT.SEARCH index query:fullQuery NOCONTENT WITHSCORES ${SCORING} ${WORDING} ${NARROWING} ${PARAMS} DIALECT 2`,
      searchReply,
    ),
    reading(
      `FT.SEARCH index query:fullQuery ${SHOWING} [${SCORING} ${WORDING} ${NARROWING}] ${IDLE} ${PARAMS} DIALECT dialect`,
      searchReply,
    ),
    reading(`FT.SEARCH index query:firstQuery ${SHOWING} [${SCORING}] ${WORDING} ${NARROWING}`, searchReply),
    reading(
      `FT.SEARCH index:textIndex query [WITHSCORES] [SORTBY nameN] ${RETURN} ${LIMIT} (${HIGHLIGHT}|HIGHLIGHT FIELDS 1 textName|${SUMMARIZE} [${HIGHLIGHT}]) ${WORDING} DIALECT 2`,
      searchReply,
      'newest',
    ),
    reading(`FT.SEARCH index:documentIndex query ${LIMIT} FORMAT EXPAND DIALECT 3`, expandedReply, 'alone'),
    reading(`FT.AGGREGATE index query ${GROUPS.replaceAll(/@(\w)/g, 'column$1')}`, aggregateReply),
    reading(
      `FT.AGGREGATE index query:fullQuery [${SCORING} ${WORDING}] (${COMPUTED} [APPLY inexact AS E]
        [SORTBY #(column [ASC|DESC] [column DESC]) [MAX count]|ADDSCORES [SORTBY 2 columnScore DESC]] ${LIMIT}) ${COUNTING}`,
      aggregateReply,
    ),
    reading(
      `FT.AGGREGATE index query:fullQuery (${COMPUTED} [[SORTBY 3 column DESC columnKey LIMIT offset count]]
        GROUPBY #([textColumn] [otherColumn]|column) ${REDUCERS} [FILTER groupCondition] [[${REGROUPED}]]
        [SORTBY #(groupColumn [ASC|DESC] [groupColumn])] ${LIMIT}) ${COUNTING}`,
      aggregateReply,
    ),
    reading(
      `FT.HYBRID index:vectorIndex (${SIDES} ${FUSION} [LOAD #(columnKey [columnScore] [columnT])]
        [[SORTBY 2 columnN DESC|GROUPBY 1 columnN REDUCE COUNT 0 AS C]] [LIMIT offset count]) PARAMS 2 from origin`,
      hybridReply,
    ),
  ],
};

/** Reads that together show all that the index holds. */
export function readsOfIndex({ name, definition }: Pick<SearchIndex, 'name' | 'definition'>): Words[] {
  const search = (query: string, options = 'NOCONTENT'): Words => [
    'FT.SEARCH',
    name,
    query,
    ...`${options} LIMIT 0 100 DIALECT 2`.split(' '),
  ];
  const vector = fieldNamed(definition, 'V');
  const origin = blobOf(
    Array.from({ length: dimensionsOf(vector) }, (_none, at) => at + 1),
    typeOf(vector),
  );
  return [
    ...(fieldNamed(definition, 'W') ? [search('@W:an* | bee | runs', 'NOCONTENT WITHSCORES')] : []),
    search('*'),
    search('@N:[-inf 2]'),
    search('@T:{red}'),
    ['FT.AGGREGATE', name, '*', ...GROUPS.split(' ')],
    ['FT.TAGVALS', name, 'T'],
    ['FT.INFO', name],
    ...(vector
      ? [['FT.SEARCH', name, nearest(10, '*'), 'PARAMS', '2', 'from', origin, ...NEAREST.split(' ')]]
      : []),
  ];
}

/** In the order of their names. */
export function indexesIn({ draft, number }: Database): SearchIndex[] {
  return [...NAMES.HASH, ...NAMES.JSON].flatMap(
    (name) => catalogueOf(draft).get(keyOf({ database: number, name }), 'search') ?? [],
  );
}

/** A flush drops the indexes of its database, unless a script or a transaction runs it. */
export function onFlushed(db: Database): void {
  if (!db.draft.isNested) for (const index of indexesIn(db)) catalogueOf(db.draft).delete(keyOf(index));
}

function definitions(on: Definition['on'], index: string, slot: 'field' | 'path'): Command[] {
  const create: Run = (args, db) => {
    if (find(args.one('index'), db)) throw new Refusal('Index already exists');
    const definition = definitionOf(wordsAfterIndex(args));
    return save({ database: db.number, name: args.one('index'), definition, aliases: [], synonyms: {} }, db);
  };
  const alter: Run = (args, db) => {
    const old = indexOf(args, db);
    const [{ fields, added }, more] = [old.definition, fieldsOf(new Reader(wordsAfterIndex(args).slice(2)))];
    if (more.some(({ name }) => fieldNamed(old.definition, name))) throw new Refusal('Duplicate field');
    db.draft.isIndexed = false;
    const definition = { ...old.definition, fields: [...fields, ...more], added: [...added, ...more] };
    return save({ ...old, definition }, db);
  };
  const text = (name: string): string =>
    `${slot}${name} AS ${name} TEXT [NOSTEM] [[WEIGHT weight]] [[PHONETIC sound]] [[WITHSUFFIXTRIE]] [INDEXEMPTY] [INDEXMISSING] [SORTABLE]`;
  const metric = 'DISTANCE_METRIC (L2|COSINE|IP)';
  const vector = `${slot}V AS V VECTOR (FLAT #(${VECTOR_SIZES[on]} ${metric} [INITIAL_CAP 10])
    |HNSW #(${VECTOR_SIZES[on]} ${metric} [M 12] [EF_CONSTRUCTION 100] [EF_RUNTIME 50])
    |SVS-VAMANA 6 TYPE float DIM 3 ${metric}) [INDEXMISSING]`;
  const plainVector = `${slot}V AS V VECTOR (FLAT|HNSW) 6 TYPE float DIM 3 ${metric}`;
  const [place, shape] = [`${slot}G AS G GEO [INDEXMISSING]`, `${slot}S AS S GEOSHAPE (FLAT|[SPHERICAL])`];
  const options = `[PREFIX #(prefix [prefix])] [STOPWORDS #[stopWord [stopWord]]] [[FILTER indexFilter]] [[LANGUAGE language]]
    [[LANGUAGE_FIELD ${slot}Language]] [[SCORE score]] [[SCORE_FIELD ${slot}Score]] [PAYLOAD_FIELD ${slot}Payload] [[NOFREQS|NOFREQS|NOHL|NOOFFSETS]]
    [[MAXTEXTFIELDS|NOFIELDS|ASYNC|NOSCOREIDX|INDEXALL ENABLE]]`;
  const texts = `${text('W')} [${text('X')}]`;
  const schema = `${slot}T AS T TAG [[SEPARATOR ;]] [[CASESENSITIVE]] [INDEXEMPTY] [INDEXMISSING|INDEXMISSING|[NOINDEX]] [SORTABLE [UNF]]
    ${slot}N AS N NUMERIC [INDEXMISSING|INDEXMISSING|[NOINDEX]] [SORTABLE] (${texts}|${texts}|[${texts}]) (${vector}|[${vector}])
    [${place}] [${shape}]`;
  return [
    write(`FT.CREATE ${index} ON ${on} ${options} SCHEMA ${schema}`, create, ...TRAITS),
    write(
      `FT.ALTER ${index} SCHEMA ADD (${texts}|${text('X')}|${plainVector}|${place} [${shape}]|${shape})`,
      alter,
      ...TRAITS,
    ),
  ];
}

/** DD deletes the documents, and not the keys that were skipped. */
function dropIndex(args: Arguments, db: Database): Expected {
  const index = indexOf(args, db);
  const { draft, number: database } = db;
  for (const { stored } of args.has('DD') ? scan(index, asDocuments(db.all(), draft)).documents : []) {
    db.delete(stored.key);
    draft.events?.push({ database, key: stored.key, name: 'del', flag: 'g', isIdle: false });
  }
  catalogueOf(draft).delete(keyOf(index));
  return 'OK';
}

function addSynonyms(args: Arguments, db: Database): Expected {
  const [index, group] = [indexOf(args, db), args.one('group')];
  const words = [...new Set([...(index.synonyms[group] ?? []), ...args.all('synonym')])];
  return save({ ...index, synonyms: { ...index.synonyms, [group]: words } }, db);
}

function synonymsReply({ index: { synonyms } }: Scan): Expected {
  const groups = Object.keys(synonyms).sort();
  const words = [...new Set(Object.values(synonyms).flat())];
  return pairsInAnyOrder(
    words.map((word) => [word, groups.filter((group) => synonyms[group].includes(word))]),
  );
}

function moveAlias(args: Arguments, db: Database): Expected {
  const alias = args.one('alias');
  const [holder, target] = [find(alias, db), args.has('index') ? indexOf(args, db) : undefined];
  if (holder && args.has('FT.ALIASADD')) throw new Refusal('Alias already exists');
  if (!holder && !target) throw new Refusal('Alias does not exist');
  if (holder === target) return 'OK';
  if (holder) save({ ...holder, aliases: holder.aliases.filter((one) => one !== alias) }, db);
  if (target) save({ ...target, aliases: [...target.aliases, alias] }, db);
  return 'OK';
}

function reading(
  syntax: string,
  answer: (found: Scan, words: Words) => Expected,
  ...traits: Trait[]
): Command {
  const run: Run = (args, db) => {
    const [index, records] = [indexOf(args, db), asDocuments(db.visible(), db.draft)];
    return unlessUndecided(() =>
      answer(scan(index, records, db.draft.isIndexed ? [] : undefined), wordsAfterIndex(args)),
    );
  };
  return read(syntax, run, ...TRAITS, ...traits);
}

function wordsAfterIndex({ list }: Arguments): Words {
  return list.slice(2).map(({ word }) => word);
}

function asDocuments(records: Stored[], { findsStrings }: Draft): Stored[] {
  if (!findsStrings) return records;
  return records.map((stored) => (isStringOfJson(stored) ? { ...stored, isDocument: true } : stored));
}

function find(name: string, db: Database): SearchIndex | undefined {
  return indexesIn(db).find((index) => index.name === name || index.aliases.includes(name));
}

function indexOf(args: Arguments, db: Database): SearchIndex {
  const index = find(args.one('index'), db);
  if (index === undefined && args.has('explained')) throw new Refusal('Index not found');
  if (index === undefined)
    throw new Refusal(
      ['query', 'FT.SYNUPDATE', 'FT.SYNDUMP'].some((name) => args.has(name))
        ? 'No such index'
        : 'Unknown index name',
    );
  return index;
}

function save(index: SearchIndex, { draft }: Database): Expected {
  catalogueOf(draft).put(keyOf(index), { type: 'search', content: index });
  return 'OK';
}

function catalogueOf(draft: Draft): Database {
  return new Database(draft, CATALOGUE);
}

function keyOf({ database, name }: Pick<SearchIndex, 'database' | 'name'>): string {
  return `${name} of db${database}`;
}

/** A command of another family, with the arguments of this one. */
function redrawn({ commands }: Family, start: string, syntax: string): Command {
  const [command] = commands.filter((one) => one.syntax.startsWith(start));
  return { ...command, syntax };
}

function constants(prefix: string, words: Readonly<Record<string, string>>): Family['slots'] {
  return Object.fromEntries(Object.entries(words).map(([slot, word]) => [prefix + slot, () => word]));
}

/** Mostly a name that the database has, of an index that suits the command and has documents. */
function drawIndex(draws: Draws, suits: (definition: Definition) => boolean): string {
  const { random, db } = draws;
  const records = db?.all() ?? [];
  const all = (db ? indexesIn(db) : []).map((index) => scan(index, records));
  const suited = all.filter(({ index }) => suits(index.definition));
  const filled = random.chance(900) ? suited.filter(({ documents }) => documents.length > 0) : [];
  const among = random.chance(970) ? [filled, suited, all].find(({ length }) => length > 0) : undefined;
  const found = among && random.pick(among);
  onIndexDrawn(draws, found);
  return random.pick(
    found ? [found.index.name, ...found.index.aliases] : [...NAMES.HASH, ...NAMES.JSON, ...ALIASES],
  );
}
