/** Cuckoo filters. Redis leaves nothing to chance in them, so the model knows the slot of each fingerprint. */
import { isDeepStrictEqual } from 'node:util';
import { type Draws, type Family, read, write } from '../command.ts';
import type { Database } from '../database.ts';
import { bytesOf, type Expected, integerIn, Refusal } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { cursorsOf, dumpSlots, packed, pieceAt, withPiece } from './filter_dumps.ts';
import { murmur64 } from './murmur.ts';

/** A write changes a clone. */
export interface Cuckoo {
  readonly bucketSize: number;
  readonly iterations: number;
  readonly expansion: number;
  items: number;
  deletions: number;
  /** A byte for each slot. 0 is free. */
  readonly layers: Uint8Array[];
}

/** An item as a filter knows it. Its buckets follow from `hash`, modulo the buckets of a layer. */
interface Print {
  readonly fingerprint: number;
  readonly hash: number;
}

declare module '../database.ts' {
  interface Contents {
    MBbloomCF: Cuckoo;
  }
}

const TYPE = 'MBbloomCF';
const LAYERS_MAX = 32;
const SLOTS_MAX = 8192;
const FULL = -1;

export const CUCKOO: Family = {
  name: 'cuckoo',
  type: TYPE,
  slots: {
    capacity: ({ random }) => `${random.pick([8, 8, 20, 100, 3000])}`,
    bucketSize: ({ random }) => `${random.between(1, 4)}`,
    iterations: ({ random }) => `${random.pick([1, 3, 50])}`,
    expansion: ({ random }) => `${random.between(0, 3)}`,
    header: drawHeader,
    /** Fingerprints that no addition has counted would let deletions take the count below 0. */
    zeros: (draws) => '\0'.repeat(draws.word('piece').length),
    ...dumpSlots(({ stored }) => (stored?.type === TYPE ? stored.content.layers : [])),
  },
  dump: ({ key, type, content }) => [
    ['CF.DEBUG', key],
    ...[...cursorsOf(type === TYPE ? content.layers : []), 0].map((at) => ['CF.SCANDUMP', key, `${at}`]),
  ],
  isOvergrown: ({ type, content }) =>
    type === TYPE && content.layers.some(({ length }) => length > SLOTS_MAX),
  commands: [
    write(
      'CF.RESERVE key capacity [BUCKETSIZE bucketSize] [MAXITERATIONS iterations] [EXPANSION expansion]',
      (args, db) => create(args, db, filterFor(args)),
      'newest',
    ),
    write('(CF.ADD|CF.ADDNX) key item', addOne, 'newest'),
    write('(CF.INSERT|CF.INSERTNX) key [CAPACITY capacity] [NOCREATE] ITEMS item...', add, 'newest'),
    write('CF.DEL key item', remove, 'newest'),
    write('CF.COMPACT key', compactAll, 'newest'),
    read('CF.COUNT key item', (args, db) => countsOf(args, db)[0], 'newest'),
    read('CF.EXISTS key item', (args, db) => Math.sign(countsOf(args, db)[0]), 'newest'),
    read('CF.MEXISTS key item...', (args, db) => countsOf(args, db).map(Math.sign), 'newest'),
    read('CF.INFO key', info, 'newest'),
    read('CF.DEBUG key', debug, 'newest'),
    read('CF.SCANDUMP key (0|cursor)', scanDump, 'newest'),
    write('CF.LOADCHUNK key 1 header', loadHeader, 'newest'),
    write('CF.LOADCHUNK key end piece:zeros', loadPiece, 'newest'),
  ],
};

function existing(args: Arguments, db: Database): Cuckoo {
  return db.existing(args.one('key'), TYPE, 'not found');
}

/** These commands take a key of another type for a missing one. */
function lenient(args: Arguments, db: Database): Cuckoo | undefined {
  const stored = db.find(args.one('key'));
  return stored?.type === TYPE ? stored.content : undefined;
}

/** A filter that stays the same is not written. */
function put(args: Arguments, db: Database, content: Cuckoo): Expected {
  if (!isDeepStrictEqual(content, lenient(args, db))) db.put(args.one('key'), { type: TYPE, content });
  return 'OK';
}

function create(args: Arguments, db: Database, filter: Cuckoo): Expected {
  if (db.get(args.one('key'), TYPE)) throw new Refusal('item exists');
  return put(args, db, filter);
}

function filterFor(args: Arguments): Cuckoo {
  const roundedUp = (count: number): number => count && 2 ** (32 - Math.clz32(count - 1));
  const bucketSize = args.number('bucketSize', 2);
  const buckets = roundedUp(Math.floor(args.number('capacity', 1024) / bucketSize));
  return {
    bucketSize,
    iterations: args.number('iterations', 20),
    expansion: roundedUp(args.number('expansion', 1)),
    items: 0,
    deletions: 0,
    layers: [new Uint8Array(buckets * bucketSize)],
  };
}

function printOf(item: string): Print {
  const hash = murmur64(item, 0n);
  return { fingerprint: Number(hash % 255n) + 1, hash: Number(BigInt.asUintN(32, hash)) };
}

function otherHashOf({ fingerprint, hash }: Print): number {
  return (hash ^ Math.imul(fingerprint, 0x5bd1e995)) >>> 0;
}

function bucketOf({ bucketSize }: Cuckoo, layer: Uint8Array, hash: number): Uint8Array {
  const first = (hash * bucketSize) % layer.length;
  return layer.subarray(first, first + bucketSize);
}

/** Both buckets in each of these layers, even if they are the same one. */
function bucketsOf(filter: Cuckoo, layers: readonly Uint8Array[], print: Print): Uint8Array[] {
  return layers.flatMap((layer) =>
    [print.hash, otherHashOf(print)].map((hash) => bucketOf(filter, layer, hash)),
  );
}

/** Replaces the first such byte, and returns whether there was one. */
function replace(buckets: readonly Uint8Array[], from: number, to: number): boolean {
  const bucket = buckets.find((one) => one.includes(from));
  bucket?.set([to], bucket.indexOf(from));
  return bucket !== undefined;
}

function countOf(filter: Cuckoo, print: Print): number {
  const slots = bucketsOf(filter, filter.layers, print).flatMap((bucket) => [...bucket]);
  return slots.filter((fingerprint) => fingerprint === print.fingerprint).length;
}

function countsOf(args: Arguments, db: Database): number[] {
  const filter = lenient(args, db);
  return args.all('item').map((item) => (filter ? countOf(filter, printOf(item)) : 0));
}

/** Makes room in the newest layer: each fingerprint takes the next one's slot, which moves to its other bucket. */
function displace(filter: Cuckoo, print: Print): boolean {
  const layer = filter.layers[filter.layers.length - 1].slice();
  let { fingerprint, hash } = print;
  for (let round = 0; round < filter.iterations; round++) {
    const [bucket, slot] = [bucketOf(filter, layer, hash), round % filter.bucketSize];
    [bucket[slot], fingerprint] = [fingerprint, bucket[slot]];
    hash = otherHashOf({ fingerprint, hash });
    if (!replace([bucketOf(filter, layer, hash)], 0, fingerprint)) continue;
    filter.layers.splice(-1, 1, layer);
    return true;
  }
  return false;
}

function insert(filter: Cuckoo, print: Print): boolean {
  const { layers, expansion } = filter;
  while (
    !replace(bucketsOf(filter, layers.toReversed(), print), 0, print.fingerprint) &&
    !displace(filter, print)
  ) {
    if (expansion === 0) return false;
    layers.push(new Uint8Array(layers[layers.length - 1].length * expansion));
  }
  filter.items++;
  return true;
}

function add(args: Arguments, db: Database): number[] {
  const before = args.has('NOCREATE') ? existing(args, db) : db.get(args.one('key'), TYPE);
  const filter = structuredClone(before) ?? filterFor(args);
  if (filter.layers.length >= LAYERS_MAX) throw new Refusal('Maximum expansions reached');
  const answers = args.all('item').map((item) => {
    if (args.list[0].word.endsWith('NX') && countOf(filter, printOf(item)) > 0) return 0;
    return insert(filter, printOf(item)) ? 1 : FULL;
  });
  put(args, db, filter);
  return answers;
}

function addOne(args: Arguments, db: Database): Expected {
  const [answer] = add(args, db);
  if (answer === FULL) throw new Refusal('Filter is full');
  return answer;
}

function remove(args: Arguments, db: Database): Expected {
  const [filter, print] = [structuredClone(lenient(args, db)), printOf(args.one('item'))];
  if (filter === undefined) throw new Refusal('Not found');
  if (!replace(bucketsOf(filter, filter.layers.toReversed(), print), print.fingerprint, 0)) return 0;
  filter.items--;
  filter.deletions++;
  if (filter.layers.length > 1 && filter.deletions > 0.1 * filter.items) compact(filter, 'newest');
  put(args, db, filter);
  return 1;
}

/**
 * Moves fingerprints to free slots of older layers, and drops the newest layers that become empty.
 * @param reach With `newest`, it ends at the first layer that stays.
 */
function compact(filter: Cuckoo, reach: 'newest' | 'all'): void {
  const { layers, bucketSize } = filter;
  filter.deletions = 0;
  for (let at = layers.length - 1; at > 0; at--) {
    const [layer, older] = [layers[at], layers.slice(0, at)];
    for (const [slot, fingerprint] of layer.entries()) {
      const print = { fingerprint, hash: Math.floor(slot / bucketSize) };
      if (fingerprint !== 0 && replace(bucketsOf(filter, older, print), 0, fingerprint)) layer[slot] = 0;
    }
    if (at === layers.length - 1 && !layer.some(Boolean)) layers.pop();
    else if (reach === 'newest') return;
  }
}

function compactAll(args: Arguments, db: Database): Expected {
  const filter = structuredClone(lenient(args, db));
  if (filter === undefined) throw new Refusal('not found');
  compact(filter, 'all');
  return put(args, db, filter);
}

function bucketCountOf({ layers, bucketSize }: Cuckoo): number {
  return layers[0].length / bucketSize;
}

function info(args: Arguments, db: Database): Expected {
  const filter = existing(args, db);
  return Object.entries<Expected>({
    Size: integerIn(Math.max(...cursorsOf(filter.layers)) - 1),
    'Number of buckets': bucketCountOf(filter),
    'Number of filters': filter.layers.length,
    'Number of items inserted': filter.items,
    'Number of items deleted': filter.deletions,
    'Bucket size': filter.bucketSize,
    'Expansion rate': filter.expansion,
    'Max iterations': filter.iterations,
  }).flat();
}

function debug(args: Arguments, db: Database): Expected {
  const filter = existing(args, db);
  const { bucketSize, items, deletions, layers, iterations, expansion } = filter;
  const counts = `buckets:${bucketCountOf(filter)} items:${items} deletes:${deletions} filters:${layers.length}`;
  return `bktsize:${bucketSize} ${counts} max_iterations:${iterations} expansion:${expansion}`;
}

function headerOf(filter: Cuckoo): string {
  const { items, deletions, layers, bucketSize, iterations, expansion } = filter;
  const counts = packed([8, items], [8, bucketCountOf(filter)], [8, deletions], [8, layers.length]);
  return counts + packed([2, bucketSize], [2, iterations], [2, expansion]);
}

/** A filter without items has no dump. */
function scanDump(args: Arguments, db: Database): Expected {
  const filter = existing(args, db);
  if (filter.items === 0) return [0, null];
  return args.has('0') ? [1, headerOf(filter)] : (pieceAt(filter.layers, args.number('cursor')) ?? [0, null]);
}

function drawHeader(draws: Draws): string {
  const [bucketSize, iterations] = ['bucketSize', 'iterations'].map((slot) => Number(draws.word(slot)));
  const layers = [new Uint8Array(4 * bucketSize)];
  return headerOf({
    bucketSize,
    iterations,
    expansion: 1,
    items: draws.random.below(3),
    deletions: 0,
    layers,
  });
}

/** A drawn header has one layer. */
function loadHeader(args: Arguments, db: Database): Expected {
  const header = Buffer.from(bytesOf(args.one('header')));
  const [items, buckets, deletions, bucketSize, iterations, expansion] = [0, 8, 16, 32, 34, 36].map((at) =>
    header.readUInt16LE(at),
  );
  const layers = [new Uint8Array(buckets * bucketSize)];
  return create(args, db, { bucketSize, iterations, expansion, items, deletions, layers });
}

function loadPiece(args: Arguments, db: Database): Expected {
  const filter = existing(args, db);
  return put(args, db, { ...filter, layers: [...withPiece(filter.layers, args)] });
}
