/**
 * Top-k lists (Gong et al. 2018, "HeavyKeeper"). An item lowers the count of another one in its cell with a chance that the decay
 * gives. The drawn decays make that certain or practically impossible, so the model's answers are exact.
 */
import { type Family, read, write } from '../command.ts';
import type { Database } from '../database.ts';
import {
  describe,
  type Expected,
  groupsOf,
  inAnyOrder,
  Matcher,
  numeral,
  Refusal,
  type Reply,
} from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { cellsOf, murmur32 } from './murmur.ts';

interface Cell {
  readonly fingerprint: number;
  readonly count: number;
}

interface Entry {
  /** Null: the place is free. */
  readonly item: string | null;
  readonly count: number;
}

/** A write changes a copy. */
export interface TopK {
  readonly width: number;
  readonly depth: number;
  readonly decay: number;
  readonly cells: Map<number, Cell>;
  /** A binary heap of k places, with the lowest count first. Among equal counts its order decides who is expelled. */
  readonly heap: Entry[];
}

declare module '../database.ts' {
  interface Contents {
    'TopK-TYPE': TopK;
  }
}

const TYPE = 'TopK-TYPE';
const FINGERPRINT_SEED = 1919;
const DUMPED_ITEMS = Array.from({ length: 24 }, (_none, at) => `m${at}`);

export const TOP_K: Family = {
  name: 'top-k',
  type: TYPE,
  slots: {
    k: ({ random }) => `${random.pick([1, 2, 3, 7, 40])}`,
    width: ({ random }) => `${random.pick([2, 8, 500])}`,
    depth: ({ random }) => `${random.between(1, 4)}`,
    decay: ({ random }) => random.pick(['1', '1', '1e-30']),
    increment: ({ random }) => `${random.between(0, random.pick([3, 3, 300]))}`,
  },
  dump: ({ key }) => [
    ['TOPK.LIST', key, 'WITHCOUNT'],
    ['TOPK.COUNT', key, ...DUMPED_ITEMS],
    ['TOPK.INFO', key],
  ],
  commands: [
    write('TOPK.RESERVE key k width depth decay', reserve, 'newest'),
    write('TOPK.ADD key item...', add, 'newest'),
    write('TOPK.INCRBY key (item increment)...', add, 'newest'),
    read(
      'TOPK.QUERY key item...',
      (args, db) => each(args, db, (list, item) => Number(placeOf(list, item) >= 0)),
      'newest',
    ),
    read('TOPK.COUNT key item...', (args, db) => each(args, db, countOf), 'newest'),
    read('TOPK.LIST key [WITHCOUNT]', listed, 'newest'),
    read('TOPK.INFO key', info, 'newest'),
  ],
};

function existing(args: Arguments, db: Database): TopK {
  return db.existing(args.one('key'), TYPE, 'key does not exist');
}

function each(args: Arguments, db: Database, answer: (list: TopK, item: string) => number): Expected {
  const list = existing(args, db);
  return args.all('item').map((item) => answer(list, item));
}

function reserve(args: Arguments, db: Database): Expected {
  if (db.find(args.one('key'))) throw new Refusal('key already exists');
  const [k, width, depth, decay] = ['k', 'width', 'depth', 'decay'].map((name) => args.number(name));
  const heap = Array<Entry>(k).fill({ item: null, count: 0 });
  db.put(args.one('key'), { type: TYPE, content: { width, depth, decay, cells: new Map(), heap } });
  return 'OK';
}

function add(args: Arguments, db: Database): Expected {
  const before = existing(args, db);
  const content = { ...before, cells: new Map(before.cells), heap: [...before.heap] };
  const increments = args.all('increment');
  const expelled = args.all('item').map((item, at) => {
    const count = increase(content, item, Number(increments[at] ?? 1));
    if (count < content.heap[0].count) return null;
    const [place, lowest] = [placeOf(content, item), content.heap[0].item];
    sink(content.heap, Math.max(0, place), { item, count });
    return place < 0 ? lowest : null;
  });
  db.put(args.one('key'), { type: TYPE, content });
  return expelled;
}

function placeOf({ heap }: TopK, item: string): number {
  return heap.findIndex((entry) => entry.item === item);
}

/** Returns the highest count among the cells that the item then holds. */
function increase(list: TopK, item: string, increment: number): number {
  const fingerprint = murmur32(item, FINGERPRINT_SEED);
  const counts = cellsOf(item, list).map((at) => {
    const { fingerprint: holder, count } = list.cells.get(at) ?? { fingerprint, count: 0 };
    const isOwn = holder === fingerprint || count === 0;
    if (!isOwn && list.decay < 1) return 0;
    if (!isOwn && increment < count) {
      list.cells.set(at, { fingerprint: holder, count: count - increment });
      return 0;
    }
    // The step that empties another item's cell also counts for this one.
    const own = isOwn ? count + increment : increment - count + 1;
    list.cells.set(at, { fingerprint, count: own });
    return own;
  });
  return Math.max(...counts);
}

/** Puts the entry at this place or below it. Only in its first step does it pass an equal count. */
function sink(heap: Entry[], from: number, entry: Entry): void {
  let at = from;
  for (let left = 2 * at + 1; left < heap.length; left = 2 * at + 1) {
    const lower = heap[left + 1]?.count < heap[left].count ? left + 1 : left;
    if (heap[lower].count >= entry.count + Number(at === from)) break;
    heap[at] = heap[lower];
    at = lower;
  }
  heap[at] = entry;
}

/** For a listed item, a cell that has decayed below the list's lowest count does not count. */
function countOf(list: TopK, item: string): number {
  const [fingerprint, least] = [
    murmur32(item, FINGERPRINT_SEED),
    placeOf(list, item) < 0 ? 0 : list.heap[0].count,
  ];
  const cells = cellsOf(item, list).flatMap((at) => list.cells.get(at) ?? []);
  return Math.max(
    0,
    ...cells.map((cell) => (cell.fingerprint === fingerprint && cell.count >= least ? cell.count : 0)),
  );
}

/** By falling count. Equal counts may come in any order. */
function listed(args: Arguments, db: Database): Expected {
  const counts = new Map<Reply, number>(
    existing(args, db).heap.flatMap(({ item, count }) => (count > 0 ? [[item, count]] : [])),
  );
  const width = args.has('WITHCOUNT') ? 2 : 1;
  const entries = inAnyOrder([...counts].map((entry) => entry.slice(0, width)));
  const falling = [...counts.values()].sort((one, other) => other - one);
  return new Matcher(
    () => `${describe([...counts])} by falling count`,
    (reply) =>
      entries.test(reply) &&
      groupsOf(reply as Reply[], width).every(([item], at) => counts.get(item) === falling[at]),
  );
}

function info(args: Arguments, db: Database): Expected {
  const { heap, width, depth, decay } = existing(args, db);
  return [
    'k',
    heap.length,
    'width',
    width,
    'depth',
    depth,
    'decay',
    numeral(decay * (1 - 1e-15), decay * (1 + 1e-15)),
  ];
}
