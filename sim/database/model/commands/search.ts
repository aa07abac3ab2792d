/**
 * Search indexes. The family writes hashes and JSON values that fill all their fields, and an index also covers the keys of the other
 * families. The model stores only definitions, in the `CATALOGUE`, and `search_scan.ts` answers the reads.
 */
import { type Command, type Draws, type Family, type Run, read, type Trait, write } from '../command.ts';
import { CATALOGUE, Database, type Draft, type Stored } from '../database.ts';
import { type Expected, Refusal } from '../reply.ts';
import type { Arguments, Words } from '../syntax.ts';
import { FIELD_EXPIRY } from './field_expiry.ts';
import { JSON_VALUES } from './json.ts';
import { JSON_PATHS } from './json_paths.ts';
import { KEYS, TRANSFERS } from './keys.ts';
import {
  aggregate,
  blobOf,
  DIMENSIONS,
  infoOf,
  isStringOfJson,
  PATHS,
  type Scan,
  type SearchIndex,
  scan,
  searchMarked,
  searchNearest,
  searchPlainly,
  searchWithScores,
  tagsOf,
} from './search_scan.ts';
import { dumpOf, withSynonyms } from './search_words.ts';
import { setTo } from './strings.ts';

declare module '../database.ts' {
  interface Contents {
    search: SearchIndex;
  }
}

/** A name tells what its index is on, so that FT.ALTER can be drawn with a path that fits. */
const NAMES = { HASH: ['hashes', 'hashes2'], JSON: ['values', 'values2'] } as const;
const ALIASES = ['alias', 'alias2'];
const PREFIXES = ['', '{t}', '{t}', 's', 's', '{t}s', 'search1', 'h'];
const TAGS = ['red', 'green', 'blue'];
const WORDS = ['ant', 'antler', 'bee', 'cat'];
const TRAITS: readonly Trait[] = ['scans', 'newly-nested'];
const VECTOR = `VECTOR (FLAT|HNSW) 6 TYPE FLOAT32 DIM ${DIMENSIONS} DISTANCE_METRIC L2`;
const GROUPS = 'GROUPBY 1 @T REDUCE COUNT 0 AS C REDUCE SUM 1 @N AS S SORTBY 2 @T ASC MAX 1000 DIALECT 2';
const NEAREST = 'RETURN 1 D SORTBY D DIALECT 2';
const PAIRS = [
  'member:tagField content:tags',
  'member:numberField content:number',
  'member:wordField content:words',
  'member:vectorField content:vector',
];
const UNFIT_PERMILLE = 60;

const WRITES = [
  redrawn(FIELD_EXPIRY, '(HSET|', `HSET key (${PAIRS.join('|')})`),
  redrawn(FIELD_EXPIRY, '(HSET|', `HSET key ${PAIRS.join(' ')}`),
  redrawn(FIELD_EXPIRY, '(HSET|', `HMSET key ${PAIRS.join(' ')}`),
  redrawn(FIELD_EXPIRY, 'HDEL', 'HDEL key member'),
  redrawn(FIELD_EXPIRY, '(HEXPIRE', 'HPEXPIRE key ms FIELDS #(member [member])'),
  redrawn(FIELD_EXPIRY, '(HEXPIRE', 'HPEXPIRE key ms:soonMs FIELDS 2 member member'),
  redrawn(JSON_VALUES, 'JSET key path json', 'JSET key path:numberPath json:digit'),
  redrawn(KEYS, 'PEXPIRE ', 'PEXPIRE key ms'),
  redrawn(KEYS, 'PEXPIRE ', 'PEXPIRE key ms:soonMs'),
  setTo('document'),
  ...Array.from({ length: 3 }, () =>
    redrawn(JSON_PATHS, 'JSON.SET key path:root', 'JSON.SET key path:root json:document'),
  ),
];

export const SEARCH: Family = {
  name: 'search',
  type: 'hash',
  slots: {
    index: drawIndex,
    hashIndex: ({ random }) => random.pick(NAMES.HASH),
    jsonIndex: ({ random }) => random.pick(NAMES.JSON),
    alias: ({ random }) => random.pick(ALIASES),
    group: ({ random }) => random.pick(['g1', 'g2']),
    synonym: ({ random }) => random.pick([...WORDS, 'insect']),
    prefix: ({ random }) => random.pick(PREFIXES),
    ...constants({ tagField: PATHS.HASH.T, numberField: PATHS.HASH.N, wordField: PATHS.HASH.W }),
    ...constants({ root: '$', vectorField: PATHS.HASH.V, tagPath: PATHS.JSON.T, numberPath: PATHS.JSON.N }),
    ...constants({ wordPath: PATHS.JSON.W, vectorPath: PATHS.JSON.V, parameter: 'from' }),
    // As slots, they keep their letter case.
    ...constants({ columnT: '@T', columnN: '@N' }),
    member: ({ random }) => random.pick(Object.values(PATHS.HASH)),
    ms: ({ random }) => `${random.pick([5, 20, 20, 100, 1500, 1_000_000])}`,
    // A key that expires just after another waits for the next sweep, and searches meet it meanwhile.
    soonMs: ({ random }) => `${random.between(1, 30)}`,
    digit: ({ random }) => `${random.below(6)}`,
    number: (draws) => (draws.random.chance(UNFIT_PERMILLE) ? 'none' : draws.word('digit')),
    tags: (draws) => some(draws, [...TAGS, ' Red'], 2).join(),
    words: (draws) => some(draws, WORDS, 5).join(' '),
    vector: (draws) => blobOf(drawVector(draws)),
    document: drawDocument,
    query: drawQuery,
    word: ({ random }) => `@W:${random.pick(WORDS)}`,
    nearest: (draws) => nearest(draws.random.pick([1, 2, 10]), draws.word('query')),
  },
  commands: [
    ...WRITES,
    ...TRANSFERS,
    ...definitions('HASH', 'index:hashIndex', 'Field'),
    ...definitions('JSON', 'index:jsonIndex', 'Path'),
    write('FT.DROPINDEX index [DD]', dropIndex, ...TRAITS),
    write('(FT.ALIASADD|FT.ALIASUPDATE) alias index', moveAlias, ...TRAITS),
    write('FT.ALIASDEL alias', moveAlias, ...TRAITS),
    write('FT.SYNUPDATE index group synonym [synonym]', addSynonyms, ...TRAITS, 'newest'),
    reading('FT.SYNDUMP index', ({ index }) => dumpOf(index.synonyms), 'newest'),
    reading(
      'FT.SEARCH index:hashIndex query:word RETURN 1 W (HIGHLIGHT|SUMMARIZE FRAGS 1000 LEN 0) DIALECT 2',
      searchMarked,
      'newest',
    ),
    read('FT._LIST', (_args, db) => indexesIn(db).map(({ name }) => name), ...TRAITS),
    reading('FT.INFO index', infoOf),
    reading('FT.TAGVALS index T', tagsOf),
    reading('FT.SEARCH index query [NOCONTENT] [LIMIT 0 count] DIALECT 2', searchPlainly),
    reading('FT.SEARCH index query NOCONTENT SORTBY N (ASC|DESC) [LIMIT 0 count] DIALECT 2', searchPlainly),
    reading(`FT.SEARCH index query:nearest PARAMS 2 parameter vector ${NEAREST}`, searchNearest),
    reading('FT.SEARCH index query:word NOCONTENT WITHSCORES DIALECT 2', searchWithScores),
    reading(`FT.AGGREGATE index query ${GROUPS.replaceAll(/@(\w)/g, 'column$1')}`, aggregate),
  ],
};

/** Reads that together show all that the index holds. */
export function readsOfIndex({ name, fields }: SearchIndex): Words[] {
  const search = (query: string): Words => [
    'FT.SEARCH',
    name,
    query,
    ...'NOCONTENT LIMIT 0 100 DIALECT 2'.split(' '),
  ];
  const neighbours = ['FT.SEARCH', name, nearest(10, '*'), 'PARAMS', '2', 'from', blobOf([1, 2, 3])];
  return [
    ...(fields.includes('W') ? [search('@W:an*')] : []),
    search('*'),
    search('@N:[-inf 2]'),
    search(`@T:{${TAGS[0]}}`),
    ['FT.AGGREGATE', name, '*', ...GROUPS.split(' ')],
    ['FT.TAGVALS', name, 'T'],
    ['FT.INFO', name],
    ...(fields.includes('V') ? [[...neighbours, ...NEAREST.split(' ')]] : []),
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

/** FT.ALTER adds only words: they fit any document, so the other fields answer the same while it reads the keys again. */
function definitions(on: SearchIndex['on'], index: string, slot: 'Field' | 'Path'): Command[] {
  const words = `word${slot} AS W TEXT NOSTEM`;
  const create: Run = (args, db) => {
    if (find(args.one('index'), db)) throw new Refusal('Index already exists');
    const fields = (['T', 'N', 'W', 'V'] as const).filter((field) => args.has(field));
    const prefixes = args.has('PREFIX') ? args.all('prefix') : [''];
    return save({ database: db.number, name: args.one('index'), on, prefixes, fields, aliases: [] }, db);
  };
  const alter: Run = (args, db) => {
    const old = indexOf(args, db);
    if (old.fields.includes('W')) throw new Refusal('Duplicate field');
    return save({ ...old, fields: [...old.fields, 'W'] }, db);
  };
  const vector = `vector${slot} AS V ${VECTOR}`;
  const scope = `ON ${on} [PREFIX #(prefix [prefix])] STOPWORDS 0`;
  const schema = `tag${slot} AS T TAG number${slot} AS N NUMERIC [SORTABLE] (${words}|[${words}]|[${words}]) (${vector}|[${vector}])`;
  return [
    write(`FT.CREATE ${index} ${scope} SCHEMA ${schema}`, create, ...TRAITS),
    write(`FT.ALTER ${index} SCHEMA ADD ${words}`, alter, ...TRAITS),
  ];
}

/** DD deletes the documents, and not the keys that were skipped. */
function dropIndex(args: Arguments, db: Database): Expected {
  const index = indexOf(args, db);
  const { draft, number: database } = db;
  for (const { stored } of args.has('DD') ? scan(index, db.all()).documents : []) {
    db.delete(stored.key);
    draft.events?.push({ database, key: stored.key, name: 'del', flag: 'g', isIdle: false });
  }
  catalogueOf(draft).delete(keyOf(index));
  return 'OK';
}

function addSynonyms(args: Arguments, db: Database): Expected {
  const index = indexOf(args, db);
  return save(
    { ...index, synonyms: withSynonyms(index.synonyms, args.one('group'), args.all('synonym')) },
    db,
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
  answer: (found: Scan, args: Arguments) => Expected,
  ...traits: Trait[]
): Command {
  return read(
    syntax,
    (args, db) => answer(scan(indexOf(args, db), searchedIn(db)), args),
    ...TRAITS,
    ...traits,
  );
}

function searchedIn(db: Database): Stored[] {
  if (!db.draft.findsStrings) return db.visible();
  return db.visible().map((stored) => (isStringOfJson(stored) ? { ...stored, isDocument: true } : stored));
}

function find(name: string, db: Database): SearchIndex | undefined {
  return indexesIn(db).find((index) => index.name === name || index.aliases.includes(name));
}

function indexOf(args: Arguments, db: Database): SearchIndex {
  const index = find(args.one('index'), db);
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

function constants(words: Readonly<Record<string, string>>): Family['slots'] {
  return Object.fromEntries(Object.entries(words).map(([slot, word]) => [slot, () => word]));
}

function some({ random }: Draws, words: readonly string[], most: number): string[] {
  return Array.from({ length: random.between(1, most) }, () => random.pick(words));
}

/** Mostly a name that the database has. */
function drawIndex({ random, db }: Draws): string {
  const known = (db ? indexesIn(db) : []).flatMap(({ name, aliases }) => [name, ...aliases]);
  return random.pick(
    known.length > 0 && random.chance(950) ? known : [...NAMES.HASH, ...NAMES.JSON, ...ALIASES],
  );
}

function drawVector({ random }: Draws): number[] {
  return Array.from({ length: DIMENSIONS }, () => random.between(-3, 3));
}

function drawDocument(draws: Draws): string {
  const { random } = draws;
  const digit = (): number => Number(draws.word('digit'));
  const members = Object.entries({
    a: random.pick([random.pick(TAGS), some(draws, TAGS, 3)]),
    n: random.chance(UNFIT_PERMILLE) ? 'none' : random.pick([digit(), digit(), [digit(), digit()]]),
    text: draws.word('words'),
    V: drawVector(draws),
  });
  return JSON.stringify(Object.fromEntries(members.filter(() => random.chance(850))));
}

function drawQuery(draws: Draws): string {
  const { random } = draws;
  if (random.chance(200)) return '*';
  const clause = (): string => {
    const least = random.below(5);
    const range = random.pick([`${least} ${least + random.below(3)}`, `-inf ${least}`, `${least} +inf`]);
    const word = random.pick([...WORDS, 'an*']);
    const term = random.pick([`@T:{${some(draws, TAGS, 2).join('|')}}`, `@N:[${range}]`, `@W:${word}`]);
    return `(${random.chance(250) ? '-' : ''}${term})`;
  };
  return Array.from({ length: random.pick([1, 1, 2]) }, clause).join(random.pick([' ', ' | ']));
}

function nearest(count: number, filter: string): string {
  return `${filter === '*' ? filter : `(${filter})`}=>[KNN ${count} @V $from AS D]`;
}
