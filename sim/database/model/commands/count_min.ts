/** Count-min sketches. The model has Redis' hash, so it also knows each overestimate. */
import { type Family, read, write } from '../command.ts';
import type { Database } from '../database.ts';
import { type Expected, Refusal } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { cellsOf } from './murmur.ts';

export interface CountMin {
  readonly width: number;
  readonly depth: number;
  readonly count: number;
  /** The others are 0. */
  readonly cells: ReadonlyMap<number, number>;
}

declare module '../database.ts' {
  interface Contents {
    'CMSk-TYPE': CountMin;
  }
}

const TYPE = 'CMSk-TYPE';
const CELL_MAX = 2 ** 32 - 1;
const DUMPED_ITEMS = Array.from({ length: 24 }, (_none, at) => `m${at}`);

export const COUNT_MIN: Family = {
  name: 'count-min',
  type: TYPE,
  slots: {
    // Sketches merge only if their sizes are equal, so one size is common.
    width: ({ random }) => `${random.pick([8, 8, 8, 8, 1, 700])}`,
    depth: ({ random }) => `${random.pick([2, 2, 2, 2, 5])}`,
    error: ({ random }) => random.pick(['0.25', '0.25', '0.003']),
    probability: ({ random }) => random.pick(['0.3', '0.3', '0.01']),
    increment: ({ random }) => `${random.chance(10) ? 2 ** 31 : random.between(0, 9)}`,
    decrement: ({ random }) => `${-random.between(1, 9)}`,
    weight: ({ random }) => `${random.pick([0, 1, 1, 2, 7, -1])}`,
  },
  dump: ({ key }) => [
    ['CMS.QUERY', key, ...DUMPED_ITEMS],
    ['CMS.INFO', key],
  ],
  isOvergrown: ({ type, content }) => type === TYPE && content.count > 2 ** 40,
  commands: [
    write(
      'CMS.INITBYDIM key width depth',
      (args, db) => create(args, db, args.number('width'), args.number('depth')),
      'newest',
    ),
    write('CMS.INITBYPROB key error probability', createForError, 'newest'),
    write('CMS.INCRBY key (item increment)...', increase, 'newest'),
    write('CMS.INCRBY key item decrement', increase, 'newest'),
    write(
      'CMS.MERGE destination (1 source [WEIGHTS weight]|2 source source [WEIGHTS weight weight])',
      merge,
      'newest',
    ),
    read('CMS.QUERY key item...', query, 'newest'),
    read('CMS.INFO key', info, 'newest'),
  ],
};

function existing(db: Database, key: string): CountMin {
  return db.existing(key, TYPE, 'key does not exist');
}

function create(args: Arguments, db: Database, width: number, depth: number): Expected {
  if (db.find(args.one('key'))) throw new Refusal('key already exists');
  db.put(args.one('key'), { type: TYPE, content: { width, depth, count: 0, cells: new Map() } });
  return 'OK';
}

function createForError(args: Arguments, db: Database): Expected {
  return create(
    args,
    db,
    Math.ceil(2 / args.number('error')),
    Math.ceil(-Math.log2(args.number('probability'))),
  );
}

function estimateOf(sketch: CountMin, item: string): number {
  return Math.min(...cellsOf(item, sketch).map((cell) => sketch.cells.get(cell) ?? 0));
}

function increase(args: Arguments, db: Database): Expected {
  const before = existing(db, args.one('key'));
  const [content, increments] = [
    { ...before, cells: new Map(before.cells) },
    args.all('increment').map(Number),
  ];
  const answers = args.all('item').map((item, at) => {
    if (increments[at] < -Math.min(content.count, estimateOf(content, item)))
      return new Refusal('INCRBY underflow');
    for (const cell of cellsOf(item, content))
      content.cells.set(cell, Math.min(CELL_MAX, (content.cells.get(cell) ?? 0) + increments[at]));
    content.count += increments[at];
    const estimate = estimateOf(content, item);
    return estimate === CELL_MAX ? new Refusal('INCRBY overflow') : estimate;
  });
  db.put(args.one('key'), { type: TYPE, content });
  return answers;
}

function merge(args: Arguments, db: Database): Expected {
  const { width, depth } = existing(db, args.one('destination'));
  const content = { width, depth, count: 0, cells: new Map<number, number>() };
  for (const [at, key] of args.all('source').entries()) {
    const [source, weight] = [existing(db, key), Number(args.all('weight')[at] ?? 1)];
    if (source.width !== width || source.depth !== depth) throw new Refusal('width/depth is not equal');
    for (const [cell, count] of source.cells)
      content.cells.set(cell, (content.cells.get(cell) ?? 0) + weight * count);
    content.count += weight * source.count;
  }
  if (content.count < 0 || [...content.cells.values()].some((count) => count < 0 || count > CELL_MAX))
    throw new Refusal('MERGE overflow');
  db.put(args.one('destination'), { type: TYPE, content });
  return 'OK';
}

function query(args: Arguments, db: Database): Expected {
  const sketch = existing(db, args.one('key'));
  return args.all('item').map((item) => estimateOf(sketch, item));
}

function info(args: Arguments, db: Database): Expected {
  const { width, depth, count } = existing(db, args.one('key'));
  return ['width', width, 'depth', depth, 'count', count];
}
