/** JSON values that hold a vector, and the indexes over them. Each index always has the same definition. */
import { type Command, type Draws, type Family, read, write } from '../command.ts';
import { CATALOGUE, Database } from '../database.ts';
import { type Expected, matches, Refusal, type Reply } from '../reply.ts';
import { Arguments, type Words } from '../syntax.ts';
import { JSON_VALUES } from './json.ts';
import { TRANSFERS } from './keys.ts';
import { GET, setTo } from './strings.ts';
import { type Element, matcher, search } from './vector_search.ts';
import { VECTORS } from './vectors.ts';

declare module '../database.ts' {
  interface Contents {
    index: Index;
  }
}

interface Index {
  readonly database: number;
  readonly prefix: string;
  readonly metric: string;
}

const DIMENSIONS = 3;
const INDEXES: Readonly<Record<string, Index>> = {
  A: { database: 1, prefix: '', metric: 'cosine' },
  B: { database: 1, prefix: '{t}', metric: 'l2' },
  C: { database: 2, prefix: '{t}', metric: 'ip' },
};
const UNUSABLE = ['text', '{"n":1}', '{"n":1,"V":[1]}', '{"V":[1,2,"3"]}'];
const SEARCH = read(
  'VSEARCH index [K count] VECTOR VALUES 3 x x x [FILTER filter] [TRUTH|EF effort] [NOCONTENT]',
  searchIndex,
  'scans',
  'alone',
);

export const DOCUMENTS: Family = {
  name: 'document',
  type: 'string',
  isIsolated: true,
  slots: {
    ...VECTORS.slots,
    ms: ({ random }) => `${random.pick([5, 20, 20, 100])}`,
    document: (draws) =>
      draws.random.chance(100)
        ? draws.random.pick(UNUSABLE)
        : `{"n":${draws.word('n')},"V":${drawArray(draws)},"text":"${draws.word('value')}"}`,
    array: drawArray,
    n: ({ random }) => `${random.below(4)}`,
    field: () => 'n',
    index: ({ random }) => random.pick(['A', 'A', 'B', 'C']),
    db1: () => 'db1',
    db2: () => 'db2',
  },
  commands: [
    GET,
    setTo('document'),
    setTo('document PX ms'),
    setTo('document PX ms'),
    ...TRANSFERS,
    ...JSON_VALUES.commands
      .filter(({ syntax }) => syntax === 'JSET key path json')
      .map((command) => ({ ...command, syntax: 'JSET key (V json:array|path:field json:n)' })),
    ...[...'AAABC'].map((name) => create(name, INDEXES[name])),
    write(
      'VINDEX DROP index',
      (args, db) => {
        indexOf(args, db);
        catalogueOf(db).delete(args.one('index'));
        return 'OK';
      },
      'scans',
      'alone',
    ),
    read(
      'VINDEX LIST',
      (_args, db) => Object.keys(INDEXES).filter((name) => find(name, db)),
      'scans',
      'alone',
    ),
    read(
      'VINDEX INFO index [RECALL]',
      (args, db) => {
        const { metric } = indexOf(args, db);
        const fits = (reply: Reply): boolean =>
          Array.isArray(reply) && matches(metric, reply[reply.indexOf('metric') + 1]);
        return matcher(`the fields of an index by ${metric}`, fits);
      },
      'scans',
      'alone',
    ),
    SEARCH,
    SEARCH,
    SEARCH,
  ],
};

/** A search that shows all that the index covers. */
export function searchOf(index: string): Words {
  return ['VSEARCH', index, 'K', '100', 'VECTOR', 'VALUES', '3', '1', '2', '3'];
}

function create(name: string, index: Index): Command {
  const place = `ON bucket:db${index.database} ${index.prefix && `PREFIX ${index.prefix}`}`;
  const settings = `METRIC ${index.metric.toUpperCase()} [NOQUANT|PQ] [M 4]`;
  const run = (_args: Arguments, db: Database): Expected => {
    if (catalogueOf(db).find(name)) throw new Refusal('exists already');
    catalogueOf(db).put(name, { type: 'index', content: index });
    return 'OK';
  };
  return write(`VINDEX CREATE ${name} ${place} PATH V DIM ${DIMENSIONS} ${settings}`, run, 'scans', 'alone');
}

function drawArray(draws: Draws): string {
  return `[${Array.from({ length: DIMENSIONS }, () => draws.word('x'))}]`;
}

function catalogueOf({ draft }: Database): Database {
  return new Database(draft, CATALOGUE);
}

/** A user does not see the indexes of a bucket that it may not use. */
function find(name: string, db: Database): Index | undefined {
  const index = catalogueOf(db).get(name, 'index');
  return index && db.draft.rights.mayUse(index.database) ? index : undefined;
}

function indexOf(args: Arguments, db: Database): Index {
  const index = find(args.one('index'), db);
  if (index === undefined) throw new Refusal('no such vector index');
  return index;
}

/** It answers what VSIM would for a set of the values, but in rows, and with the plain cosine. */
function searchIndex(args: Arguments, db: Database): Expected {
  const { database, prefix, metric } = indexOf(args, db);
  const elements = new Map<string, Element>();
  for (const { key, type, content } of new Database(db.draft, database).visible()) {
    const [, numbers] = (type === 'string' && /"V":\[(-?\d,-?\d,-?\d)\]/.exec(content)) || [];
    if (numbers !== undefined && key.startsWith(prefix))
      elements.set(key, { vector: numbers.split(',').map(Number), attributes: `${content}` });
  }
  const options = ['WITHSCORES', ...(args.has('NOCONTENT') ? [] : ['WITHATTRIBS'])];
  const hits = search(
    {
      elements,
      dimensions: DIMENSIONS,
      inputDimensions: 0,
      settings: { metric, quantization: '', links: '', effort: '' },
    },
    new Arguments([...args.list, ...options.map((word) => ({ name: word, slot: null, word }))]),
  );
  const asOfSet = ([key, score, ...value]: Reply[]): Reply[] => [
    key,
    metric === 'cosine' ? `${(1 + Number(score)) / 2}` : score,
    ...value,
  ];
  return matcher(hits.describe(), (reply) => Array.isArray(reply) && hits.test(reply.flatMap(asOfSet)));
}
