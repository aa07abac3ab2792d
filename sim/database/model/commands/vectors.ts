/**
 * Vector sets, with vectors of a few small whole numbers. The manual does not give the projection of `REDUCE`, so the model
 * does not know a vector that went through it, and checks everything about such an element but its components and score.
 */
import { type Draws, type Family, type Run, read, type Slots, type Trait, write } from '../command.ts';
import type { Database } from '../database.ts';
import { type Expected, Refusal, textOf } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import {
  about,
  type Element,
  FILTERS,
  links,
  matcher,
  OFFSET_DIMENSIONS,
  projected,
  search,
  type Vector,
  type VectorSet,
  vectorIn,
} from './vector_search.ts';

type Setting = (typeof SETTINGS)[number];

const SETTINGS = ['metric', 'quantization', 'links'] as const;
const DEFAULTS = { metric: 'cosine', quantization: 'Q8', links: '16', effort: '200' };
export const FORMATS: Readonly<Record<string, string>> = { Q8: 'int8', NOQUANT: 'f32', BIN: 'bin', PQ: 'pq' };
const VECTOR = '(VALUES 3 x x x|VALUES 2 x x|FP32 blob|FP32 blob)';
const ADDED = `${VECTOR} member [SETATTR json] [CAS] [quantization] [METRIC metric] [M links] [EF effort]`;
/** These reads are executed like scripts. */
const SEARCHES: Trait[] = ['not-in-txn', 'not-in-session', 'evaluated'];
const SEARCHED_ELEMENTS = 4;
const OFFSET = 8;
const INTEGER = matcher('an integer', (reply) => typeof reply === 'number');

const SLOTS: Slots = {
  x: ({ random }) => `${random.between(-3, 3)}`,
  blob: (draws) => {
    const set = setOf(draws);
    const length = set?.inputDimensions || set?.dimensions || draws.random.pick([1, 2, 3, 9, 17, 33]);
    const offset = length > OFFSET_DIMENSIONS ? OFFSET : 0;
    return textOf(
      new Uint8Array(Float32Array.from({ length }, () => offset + Number(draws.word('x'))).buffer),
    );
  },
  element: (draws) => {
    const names = [...(setOf(draws)?.elements.keys() ?? [])];
    return names.length > 0 && draws.random.chance(750) ? draws.random.pick(names) : draws.word('member');
  },
  json: ({ random }) => (random.chance(750) ? `{"n":${random.below(4)}}` : random.pick(['', '{}', 'text'])),
  metric: (draws) => drawSetting(draws, 'metric', ['cosine', 'l2', 'ip']),
  quantization: (draws) => drawSetting(draws, 'quantization', Object.keys(FORMATS)),
  links: (draws) => drawSetting(draws, 'links', ['4', '16']),
  effort: ({ random }) => random.pick(['10', '200']),
  dimensions: ({ random }) => `${random.between(1, 4)}`,
  filter: ({ random }) => random.pick(Object.keys(FILTERS)),
  /** No score is close to these, so rounding does not matter. */
  epsilon: ({ random }) => random.pick(['0.0001', '0.377', '2.1']),
  start: (draws) => draws.random.pick(['-', `[${draws.word('element')}`, `(${draws.word('element')}`]),
  end: (draws) => draws.random.pick(['+', `[${draws.word('element')}`, `(${draws.word('element')}`]),
};

export const VECTORS: Family = {
  name: 'vector',
  type: 'vectorset',
  slots: SLOTS,
  dump: (stored) => [
    ['VINFO', stored.key],
    ['VRANGE', stored.key, '-', '+'],
    ...(stored.type === 'vectorset' ? [...stored.content.elements.keys()] : []).flatMap((name, at) => [
      ['VEMB', stored.key, name],
      ['VGETATTR', stored.key, name],
      ...(at < SEARCHED_ELEMENTS
        ? [['VSIM', stored.key, 'ELE', name, at % 2 === 0 ? 'NORERANK' : 'WITHSCORES']]
        : []),
    ]),
  ],
  commands: [
    // Two rows, because a command adds only one element.
    write('VADD key FP32 blob member', add),
    write(`VADD key ${ADDED}`, add),
    write(`VADD key REDUCE dimensions ${ADDED}`, add, 'rare'),
    write(
      'VREM key element',
      ofElement(0, (_element, set, args, db) => {
        const elements = new Map(set.elements);
        elements.delete(args.one('element'));
        return save(db, args, { ...set, elements });
      }),
    ),
    write(
      'VSETATTR key element json',
      ofElement(0, ({ vector }, set, args, db) => {
        const element = { vector, attributes: args.one('json') };
        return save(db, args, { ...set, elements: new Map(set.elements).set(args.one('element'), element) });
      }),
    ),
    write(
      'VPROJECT key dimensions',
      ofSet(0, (set, args, db) => {
        const inputDimensions = args.number('dimensions');
        if (inputDimensions < set.dimensions) throw new Refusal('a projection cannot add any');
        if (![0, inputDimensions].includes(set.inputDimensions)) throw new Refusal('already reduces vectors');
        return save(db, args, { ...set, inputDimensions });
      }),
      'rare',
    ),
    read(
      'VCARD key',
      ofSet(0, ({ elements }) => elements.size),
    ),
    read('VDIM key', (args, db) => {
      const set = db.get(args.one('key'), 'vectorset');
      if (set === undefined) throw new Refusal('key does not exist');
      return set.dimensions;
    }),
    read(
      'VISMEMBER key element',
      ofElement(0, () => 1),
    ),
    read(
      'VGETATTR key element',
      ofElement(null, ({ attributes }) => attributes || null),
    ),
    read(
      'VEMB key element [RAW]',
      ofElement(null, ({ vector }, set, args) => (args.has('RAW') ? rawOf(vector, set) : vector.map(about))),
    ),
    read('VRANGE key start end [index]', ofSet([], range), ...SEARCHES),
    read(
      'VRANDMEMBER key',
      ofSet(null, (set) =>
        matcher(`one of ${namesOf(set)}`, (reply) => namesOf(set).some((name) => name === reply)),
      ),
      ...SEARCHES,
    ),
    read('VRANDMEMBER key index', ofSet([], sample), ...SEARCHES),
    read('VINFO key [RECALL [EF effort]]', ofSet(null, info), ...SEARCHES),
    read('VLINKS key element [WITHSCORES]', ofElement(null, links), ...SEARCHES),
    read(
      `VSIM key (ELE element|${VECTOR}) [COUNT count] [WITHSCORES] [WITHATTRIBS] [EPSILON epsilon] [NOTHREAD] [FILTER filter] [TRUTH] [NORERANK|EF effort|FILTER-EF effort]`,
      ofSet([], search),
      ...SEARCHES,
    ),
  ],
};

function ofSet(missing: Expected, run: (set: VectorSet, args: Arguments, db: Database) => Expected): Run {
  return (args, db) => {
    const set = db.get(args.one('key'), 'vectorset');
    return set === undefined ? missing : run(set, args, db);
  };
}

function ofElement(
  missing: Expected,
  run: (element: Element, set: VectorSet, args: Arguments, db: Database) => Expected,
): Run {
  return ofSet(missing, (set, args, db) => {
    const element = set.elements.get(args.one('element'));
    return element === undefined ? missing : run(element, set, args, db);
  });
}

/** Returns 1, which is what most writes answer. */
function save(db: Database, args: Arguments, content: VectorSet): number {
  if (content.elements.size === 0) db.delete(args.one('key'));
  else db.put(args.one('key'), { type: 'vectorset', content });
  return 1;
}

function add(args: Arguments, db: Database): Expected {
  const [given, name] = [vectorIn(args), args.one('member')];
  const named = Object.entries(DEFAULTS).map(([setting, word]) => [setting, args.optional(setting) ?? word]);
  const set: VectorSet = db.get(args.one('key'), 'vectorset') ?? {
    elements: new Map(),
    dimensions: args.number('dimensions', given.length),
    inputDimensions: args.has('REDUCE') ? given.length : 0,
    settings: Object.fromEntries(named),
  };
  if (set.settings.quantization === 'BIN' && set.settings.metric !== 'cosine')
    throw new Refusal('needs the cosine metric');
  if (SETTINGS.some((setting) => args.has(setting) && args.one(setting) !== set.settings[setting]))
    throw new Refusal('mismatch with existing vector set');
  if (
    args.has('REDUCE') &&
    (args.number('dimensions') !== set.dimensions || set.inputDimensions < set.dimensions)
  )
    throw new Refusal('REDUCE');
  const attributes = args.optional('json') ?? set.elements.get(name)?.attributes ?? '';
  save(db, args, {
    ...set,
    elements: new Map(set.elements).set(name, { vector: projected(given, set), attributes }),
  });
  return Number(!set.elements.has(name));
}

function namesOf({ elements }: VectorSet): string[] {
  return [...elements.keys()].sort();
}

function range(set: VectorSet, args: Arguments): Expected {
  const [start, end, count] = [args.one('start'), args.one('end'), args.number('index', -1)];
  return namesOf(set)
    .filter((name) => start === '-' || start === `[${name}` || name > start.slice(1))
    .filter((name) => end === '+' || end === `[${name}` || name < end.slice(1))
    .slice(0, count < 0 ? Infinity : count);
}

function sample(set: VectorSet, args: Arguments): Expected {
  const [names, count] = [namesOf(set), args.number('index')];
  const length = count < 0 ? -count : Math.min(count, names.length);
  return matcher(
    `${length} of ${names}`,
    (reply) =>
      Array.isArray(reply) &&
      reply.length === length &&
      reply.every((name) => names.includes(name)) &&
      (count < 0 || new Set(reply).size === length),
  );
}

/** The format, the normalized components, the norm, and for `int8` the largest normalized component. */
function rawOf(vector: Vector, { settings, dimensions }: VectorSet): Expected {
  const format = settings.quantization === 'PQ' ? 'f32' : FORMATS[settings.quantization];
  const length = { int8: dimensions, bin: 8 * Math.ceil(dimensions / 64) }[format] ?? 4 * dimensions;
  const bytes = matcher(`${length} bytes`, (reply) => typeof reply === 'string' && reply.length === length);
  const norm = Math.hypot(...vector);
  const largest = Math.max(...vector.map(Math.abs)) / (norm || 1);
  return [format, bytes, about(norm), ...(format === 'int8' ? [about(largest)] : [])];
}

function info({ elements, dimensions, inputDimensions, settings }: VectorSet, args: Arguments): Expected {
  const share = matcher(
    '0 to 1',
    (reply) => typeof reply === 'string' && Math.abs(Number(reply) - 0.5) <= 0.5,
  );
  return [
    ...['quant-type', FORMATS[settings.quantization], 'hnsw-m', Number(settings.links)],
    ...['vector-dim', dimensions, 'projection-input-dim', inputDimensions, 'size', elements.size],
    ...[
      'max-level',
      INTEGER,
      'attributes-count',
      [...elements.values()].filter((one) => one.attributes).length,
    ],
    ...['vset-uid', INTEGER, 'hnsw-max-node-uid', INTEGER],
    ...['metric', settings.metric, 'ef-construction', Number(settings.effort)],
    ...['pending', 'memory-bytes', 'generation', 'built', 'digest'].flatMap((name) => [name, INTEGER]),
    ...(args.has('RECALL') ? ['recall', share] : []),
  ];
}

function setOf({ stored }: Draws): VectorSet | undefined {
  return stored?.type === 'vectorset' ? stored.content : undefined;
}

function drawSetting(draws: Draws, setting: Setting, words: readonly string[]): string {
  const current = setOf(draws)?.settings[setting];
  return current !== undefined && draws.random.chance(900) ? current : draws.random.pick(words);
}
