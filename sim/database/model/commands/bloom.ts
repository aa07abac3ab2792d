/** Scalable Bloom filters. The model has Redis' hash and the product's sizes, so it also knows each false positive. */
import { isDeepStrictEqual } from 'node:util';
import { sufficientBytes } from '../../../../src/kinds/bloom/table_size.ts';
import { type Draws, type Family, read, write } from '../command.ts';
import type { Database } from '../database.ts';
import { bytesOf, type Expected, integerIn, Matcher, Refusal, textOf } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { cursorsOf, dumpSlots, type Layers, packed, pieceAt, withPiece } from './filter_dumps.ts';
import { murmur64 } from './murmur.ts';

interface Layer {
  readonly capacity: number;
  readonly error: number;
  readonly items: number;
  readonly bits: Uint8Array;
}

export interface Bloom {
  readonly isScaling: boolean;
  readonly expansion: number;
  readonly layers: readonly Layer[];
}

declare module '../database.ts' {
  interface Contents {
    'MBbloom--': Bloom;
  }
}

const TYPE = 'MBbloom--';
const SEED = 0xc6a4a7935bd1e995n;
const ERROR_MAX = 0.25;
const LAYERS_MAX = 10;
/** The bits of a header's options: exact sizes with hashes of 64 bits, and no further layers. */
const [USUAL_OPTIONS, NOT_SCALING] = [5, 8];
const GROWTH = '[EXPANSION expansion|NONSCALING]';

export const BLOOM: Family = {
  name: 'bloom',
  type: TYPE,
  slots: {
    error: ({ random }) => random.pick(['0.5', '0.2', '0.01', '0.0001']),
    capacity: ({ random }) => `${random.pick([1, 3, 10, 50, 2000])}`,
    expansion: ({ random }) => `${random.pick([0, 1, 2, 3])}`,
    header: drawHeader,
    ...dumpSlots(({ stored }) => (stored?.type === TYPE ? bitsOf(stored.content) : [])),
  },
  dump: ({ key, type, content }) => [
    ['BF.DEBUG', key],
    ...[...cursorsOf(type === TYPE ? bitsOf(content) : []), 0].map((at) => ['BF.SCANDUMP', key, `${at}`]),
  ],
  isOvergrown: ({ type, content }) => type === TYPE && content.layers.length > LAYERS_MAX,
  commands: [
    write(
      `BF.RESERVE key error capacity ${GROWTH} [REDISSIZE]`,
      (args, db) => create(args, db, filterFor(args)),
      'newest',
    ),
    write('BF.ADD key item', addOne, 'newest'),
    write('BF.MADD key item...', add, 'newest'),
    write(
      `BF.INSERT key [CAPACITY capacity] [ERROR error] ${GROWTH} [NOCREATE] [REDISSIZE] ITEMS item...`,
      add,
      'newest',
    ),
    read('BF.EXISTS key item', (args, db) => exist(args, db)[0], 'newest'),
    read('BF.MEXISTS key item...', exist, 'newest'),
    read('BF.CARD key', (args, db) => sumOf(db.get(args.one('key'), TYPE), 'items'), 'newest'),
    read('BF.INFO key [CAPACITY|SIZE|FILTERS|ITEMS|EXPANSION]', info, 'newest'),
    read('BF.DEBUG key', debug, 'newest'),
    read('BF.SCANDUMP key 0', (args, db) => [1, headerOf(existing(args, db))], 'newest'),
    read(
      'BF.SCANDUMP key cursor',
      (args, db) => pieceAt(bitsOf(existing(args, db)), args.number('cursor')) ?? [0, ''],
      'newest',
    ),
    write('BF.LOADCHUNK key 1 header', loadHeader, 'newest'),
    write('BF.LOADCHUNK key end piece', loadPiece, 'newest'),
  ],
};

function existing(args: Arguments, db: Database): Bloom {
  return db.existing(args.one('key'), TYPE, 'not found');
}

function bitsOf({ layers }: Bloom): Layers {
  return layers.map(({ bits }) => bits);
}

function sumOf(filter: Bloom | undefined, field: 'items' | 'capacity'): number {
  return filter?.layers.reduce((sum, layer) => sum + layer[field], 0) ?? 0;
}

function bitsPerItem(error: number): number {
  return -Math.log(error) / 0.480453013918201;
}

function hashCountOf({ error }: Layer): number {
  // biome-ignore lint/suspicious/noApproximativeNumericConstant: Redis' rounding decides at rates such as 1/8.
  return Math.ceil(0.693147180559945 * bitsPerItem(error));
}

function emptyLayer(capacity: number, error: number): Layer {
  const words = Math.ceil(Math.floor(capacity * bitsPerItem(error)) / 64);
  return { capacity, error, items: 0, bits: new Uint8Array(8 * words) };
}

/** The rule of the sizes is the product's own. `test/kinds/filters` checks the rates that it gives. */
function nextLayer(layers: readonly Layer[], capacity: number, error: number, args: Arguments): Layer {
  const layer = emptyLayer(capacity, error);
  if (args.has('REDISSIZE')) return layer;
  const sizeOf = (one: Layer) => ({
    bytes: one.bits.length,
    hashes: hashCountOf(one),
    capacity: one.capacity,
    errorRate: one.error,
  });
  return { ...layer, bits: new Uint8Array(sufficientBytes(layers.map(sizeOf), sizeOf(layer))) };
}

export function hasRedisSizes({ layers }: Bloom): boolean {
  return layers.every(({ capacity, error, bits }) => bits.length === emptyLayer(capacity, error).bits.length);
}

/** The error rates of all layers add up to the one that was asked for. */
function filterFor(args: Arguments): Bloom {
  const expansion = args.number('expansion', 2);
  const isScaling = expansion > 0 && !args.has('NONSCALING');
  const error = Math.min(ERROR_MAX, args.number('error', 0.01)) / (isScaling ? 2 : 1);
  return { isScaling, expansion, layers: [nextLayer([], args.number('capacity', 100), error, args)] };
}

function create(args: Arguments, db: Database, content: Bloom, ifThere = 'item exists'): Expected {
  if (db.get(args.one('key'), TYPE)) throw new Refusal(ifThere);
  db.put(args.one('key'), { type: TYPE, content });
  return 'OK';
}

function positionsOf(item: string, layer: Layer): number[] {
  const first = murmur64(item, SEED);
  const step = murmur64(item, first);
  return Array.from({ length: hashCountOf(layer) }, (_none, at) =>
    Number(BigInt.asUintN(64, first + BigInt(at) * step) % BigInt(8 * layer.bits.length)),
  );
}

function has({ layers }: Bloom, item: string): boolean {
  return layers.some((layer) =>
    positionsOf(item, layer).every((at) => layer.bits[at >> 3] & (1 << (at & 7))),
  );
}

/** A key of another type has no items. */
function exist(args: Arguments, db: Database): number[] {
  const stored = db.find(args.one('key'));
  return args.all('item').map((item) => Number(stored?.type === TYPE && has(stored.content, item)));
}

/** Null if the filter is full. */
function withItem(filter: Bloom, item: string, args: Arguments): Bloom | null {
  const layers = [...filter.layers];
  const { items, capacity, error } = layers[layers.length - 1];
  if (items >= capacity) {
    if (!filter.isScaling) return null;
    layers.push(nextLayer(layers, capacity * filter.expansion, error / 2, args));
  }
  const last = layers[layers.length - 1];
  const bits = last.bits.slice();
  for (const at of positionsOf(item, last)) bits[at >> 3] |= 1 << (at & 7);
  return { ...filter, layers: layers.with(-1, { ...last, bits, items: last.items + 1 }) };
}

/** The answers end with the first item that does not fit. */
function add(args: Arguments, db: Database): Expected[] {
  const before = args.has('NOCREATE') ? existing(args, db) : db.get(args.one('key'), TYPE);
  let content = before ?? filterFor(args);
  const answers: Expected[] = [];
  for (const item of args.all('item')) {
    const after = has(content, item) ? content : withItem(content, item, args);
    answers.push(after === null ? new Refusal('non scaling filter is full') : Number(after !== content));
    if (after === null) break;
    content = after;
  }
  if (content !== before) db.put(args.one('key'), { type: TYPE, content });
  return answers;
}

function addOne(args: Arguments, db: Database): Expected {
  const [answer] = add(args, db);
  if (answer instanceof Refusal) throw answer;
  return answer;
}

function info(args: Arguments, db: Database): Expected {
  const filter = existing(args, db);
  const fields: [option: string, name: string, value: Expected][] = [
    ['CAPACITY', 'Capacity', sumOf(filter, 'capacity')],
    ['SIZE', 'Size', integerIn(Math.max(...cursorsOf(bitsOf(filter))) - 1)],
    ['FILTERS', 'Number of filters', filter.layers.length],
    ['ITEMS', 'Number of items inserted', sumOf(filter, 'items')],
    ['EXPANSION', 'Expansion rate', filter.isScaling ? filter.expansion : null],
  ];
  const chosen = fields.find(([option]) => args.has(option));
  return chosen ? [chosen[2]] : fields.flatMap(([, name, value]) => [name, value]);
}

function debug(args: Arguments, db: Database): Expected {
  const filter = existing(args, db);
  const lineOf = (layer: Layer): Matcher => {
    const { bits, capacity, items, error } = layer;
    const sizes = `bytes:${bits.length} bits:${8 * bits.length} hashes:${hashCountOf(layer)} hashwidth:64`;
    const start = `${sizes} capacity:${capacity} size:${items} ratio:`;
    return new Matcher(
      () => `${start}${error}`,
      // The rate has six digits.
      (reply) =>
        `${reply}`.startsWith(start) && Math.abs(Number(`${reply}`.slice(start.length)) / error - 1) < 1e-5,
    );
  };
  return [`size:${sumOf(filter, 'items')}`, ...filter.layers.map(lineOf)];
}

function headerTextOf(filter: Bloom): string {
  const { isScaling, expansion, layers } = filter;
  const options = USUAL_OPTIONS + (isScaling ? 0 : NOT_SCALING);
  const described = layers.map((layer) => {
    const { bits, items, error, capacity } = layer;
    const doubles = textOf(new Uint8Array(Float64Array.of(error, bitsPerItem(error)).buffer));
    const sizes = packed([8, bits.length], [8, 8 * bits.length], [8, items]);
    return sizes + doubles + packed([4, hashCountOf(layer)], [8, capacity], [1, 0]);
  });
  return (
    packed([8, sumOf(filter, 'items')], [4, layers.length], [4, options], [4, expansion]) + described.join('')
  );
}

/** The last digits of a logarithm depend on the library, so a layer's bits per item count only as a float. */
function headerOf(filter: Bloom): Matcher {
  const rounded = (header: string): string => {
    const bytes = Buffer.from(header, 'latin1');
    for (let at = 52; at + 8 <= bytes.length; at += 53)
      bytes.writeDoubleLE(Math.fround(bytes.readDoubleLE(at)), at);
    return bytes.toString('hex');
  };
  const expected = rounded(headerTextOf(filter));
  return new Matcher(
    () => expected,
    (reply) => rounded(`${reply}`) === expected,
  );
}

function drawHeader(draws: Draws): string {
  const { random } = draws;
  const layer = emptyLayer(Number(draws.word('capacity')), random.pick([0.125, 0.005]));
  const layers = [{ ...layer, items: random.pick([0, 1, layer.capacity]) }];
  return headerTextOf({ isScaling: random.chance(700), expansion: 2, layers });
}

/** A drawn header has one layer. */
function loadHeader(args: Arguments, db: Database): Expected {
  const header = Buffer.from(bytesOf(args.one('header')));
  const layer = {
    ...emptyLayer(header.readUInt32LE(64), header.readDoubleLE(44)),
    items: header.readUInt32LE(0),
  };
  const isScaling = (header.readUInt32LE(12) & NOT_SCALING) === 0;
  return create(args, db, { isScaling, expansion: header.readUInt32LE(16), layers: [layer] }, '');
}

function loadPiece(args: Arguments, db: Database): Expected {
  const filter = existing(args, db);
  const layers = withPiece(bitsOf(filter), args).map((bits, at) => ({ ...filter.layers[at], bits }));
  if (!isDeepStrictEqual(layers, filter.layers))
    db.put(args.one('key'), { type: TYPE, content: { ...filter, layers } });
  return 'OK';
}
