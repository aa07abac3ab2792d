/** The commands `CF.*`, with Redis' answers and error texts. */

import { utf8 } from '../../codec/bytes.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey, RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { type Invalid, invalid, isWord, wrongCount } from '../../protocol/arguments.ts';
import type { ClientCommand, CommandContext, Description } from '../../protocol/command.ts';
import { ANY, define, fast, oneKey, readsKey, writesKey } from '../../protocol/definition.ts';
import { integerOf, itemsOf } from '../../protocol/kind_exchange.ts';
import { byProtocol } from '../../protocol/script_forms.ts';
import {
  askAbout,
  CAPACITY_MAX,
  dumpPage,
  dumpResult,
  EXPANSION_MAX,
  existing,
  type FilterType,
  fresh,
  ifOfType,
  infoResult,
  NO,
  NOT_FOUND,
  type OfItems,
  tableEnd,
  YES,
} from '../bloom/filter_parts.ts';
import { countResult, listResult, valueResult } from '../collection/answer_list.ts';
import { OK, setBytes, setHead } from '../collection/array_transfer.ts';
import { ARRAY_BYTES_MAX } from '../collection/chunk_array.ts';
import { parseIndex } from '../collection/member_arguments.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';
import { type Addition, CuckooFilter } from './cuckoo_filter.ts';
import {
  BUCKET_SIZE_MAX,
  checkedBounds,
  decodeHead,
  encodeHead,
  HEAD_BYTES,
  ITERATIONS_MAX,
  roundedUp,
  TABLE_BYTES_MAX,
  TABLES_MAX,
} from './head.ts';

interface Settings {
  readonly capacity: number;
  readonly bucketSize: number;
  readonly iterations: number;
  readonly expansion: number;
}

type When = 'always' | 'if-missing';
type Answer = 'flag' | 'flags' | 'count';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'cuckoo-reserve': OfKey & Settings;
    'cuckoo-add': OfItems & {
      readonly when: When;
      /** That of a new filter. Null: the filter must exist. */
      readonly capacity: number | null;
      readonly isList: boolean;
    };
    'cuckoo-delete': OfKey & { readonly item: Uint8Array };
    'cuckoo-compact': OfKey;
    'cuckoo-load': OfKey & { readonly cursor: number; readonly bytes: Uint8Array };
  }
  interface PointReads {
    'cuckoo-find': OfItems & { readonly answer: Answer };
    'cuckoo-info': OfKey;
    'cuckoo-debug': OfKey;
    'cuckoo-dump': OfKey & { readonly cursor: number };
  }
}

/** What CF.INFO answers after the size. */
const INFO_FIELDS = [
  ['Number of buckets', 'buckets'],
  ['Number of filters', 'tables'],
  ['Number of items inserted', 'items'],
  ['Number of items deleted', 'deletes'],
  ['Bucket size', 'bucketSize'],
  ['Expansion rate', 'expansion'],
  ['Max iterations', 'iterations'],
] as const;

export const CUCKOO_TYPE: FilterType = {
  name: 'MBbloomCF',
  prefix: 'CF',
  category: 'cuckoo',
  marker: 'cuckoo',
  lengthOf: (head) => endsOf(head).at(-1) ?? null,
  cutsOf: endsOf,
  // CF.SCANDUMP gives no head for a filter without items.
  *readHead(key) {
    const info = itemsOf((yield { ask: [['CF.INFO', key]] })[0]);
    const [buckets, tables, items, deletes, bucketSize, expansion, iterations] = INFO_FIELDS.map(
      (_field, at) => integerOf(info[2 * at + 3]),
    );
    return encodeHead({ items, buckets, deletes, tables, bucketSize, iterations, expansion });
  },
};

const LAYOUT = LAYOUTS.MBbloomCF;
const READS = readsKey('sketches', 'cuckoo');
const WRITES = writesKey('sketches', 'cuckoo');
const DEFAULTS: Settings = { capacity: 1024, bucketSize: 2, iterations: 20, expansion: 1 };
/** As in Redis, a filter with so many tables takes no more commands that add. */
const GROWN_TABLES = 32;
/** What Redis counts in a filter's size besides the slots. */
const FILTER_OVERHEAD_BYTES = 40;
const TABLE_OVERHEAD_BYTES = 16;
const INSERT_USAGE = 'key [CAPACITY n] [NOCREATE] ITEMS item...';
const BAD_CURSOR = invalid('Invalid position');
const TOO_LARGE = `Filter is full: it has at most ${ARRAY_BYTES_MAX} bytes in ${TABLES_MAX} tables, and a table at most ${TABLE_BYTES_MAX} (max filter bytes)`;
const NOT_INSERTED = byProtocol(countResult(-1), NO);

export const CUCKOO_COMMANDS = [
  define('cuckoo-reserve', {
    commands: {
      'CF.RESERVE': {
        ...fast(WRITES),
        help: ['key capacity [BUCKETSIZE n] [MAXITERATIONS n] [EXPANSION factor]', 'Creates a cuckoo filter'],
        args: [2, ANY],
        parse: parseReserve,
      },
    },
    is: 'point-write',
    label: 'cf.reserve',
    fields: {
      ...field.ofKey,
      capacity: field.number,
      bucketSize: field.number,
      iterations: field.number,
      expansion: field.number,
    },
    *run(keys, write) {
      yield* create(fresh(keys, write, CUCKOO_TYPE), write).save();
      return OK;
    },
  }),
  define('cuckoo-add', {
    commands: {
      'CF.ADD': {
        ...WRITES,
        help: ['key item', 'Adds an item to a cuckoo filter, also if it is there'],
        args: [2, 2],
        parse: parseAdd('always'),
      },
      'CF.ADDNX': {
        ...WRITES,
        help: ['key item', 'Adds an item to a cuckoo filter, unless it may be there'],
        args: [2, 2],
        parse: parseAdd('if-missing'),
      },
      'CF.INSERT': {
        ...WRITES,
        help: [INSERT_USAGE, 'Adds items to a cuckoo filter'],
        args: [3, ANY],
        parse: parseInsert('always'),
      },
      'CF.INSERTNX': {
        ...WRITES,
        help: [INSERT_USAGE, 'Adds the items that a cuckoo filter lacks'],
        args: [3, ANY],
        parse: parseInsert('if-missing'),
      },
    },
    is: 'point-write',
    label: 'cf.add',
    fields: {
      ...field.ofKey,
      items: field.list(field.bytes),
      when: field.oneOf('always', 'if-missing'),
      capacity: field.numberOrNull,
      isList: field.flag,
    },
    answersValues: ({ isList }) => isList,
    run: add,
  }),
  define('cuckoo-find', {
    commands: {
      'CF.EXISTS': {
        ...READS,
        help: ['key item', 'Whether an item may be in a cuckoo filter'],
        args: [2, 2],
        parse: parseFind('flag'),
      },
      'CF.MEXISTS': {
        ...READS,
        help: ['key item...', 'Whether each item may be in a cuckoo filter'],
        args: [2, ANY],
        parse: parseFind('flags'),
      },
      'CF.COUNT': {
        ...READS,
        help: ['key item', 'How often an item may be in a cuckoo filter'],
        args: [2, 2],
        parse: parseFind('count'),
      },
    },
    is: 'point-read',
    label: 'cf.exists',
    fields: { ...field.ofKey, items: field.list(field.bytes), answer: field.oneOf('flag', 'flags', 'count') },
    answersValues: ({ answer }) => answer === 'flags',
    *run(keys, read) {
      const stored = ifOfType(keys, read, CUCKOO_TYPE);
      const filter = stored && new CuckooFilter(stored);
      if (read.answer === 'count')
        return countResult(filter === null ? 0 : yield* filter.count(read.items[0]));
      const answers: Result[] = [];
      for (const item of read.items)
        answers.push(filter !== null && (yield* filter.count(item, 1)) > 0 ? YES : NO);
      return read.answer === 'flags' ? listResult(answers) : answers[0];
    },
  }),
  define('cuckoo-delete', {
    commands: {
      'CF.DEL': {
        ...WRITES,
        help: ['key item', 'Deletes one copy of an item that was added to a cuckoo filter'],
        args: [2, 2],
        parse: ([key, item], context) =>
          askAbout({ type: 'cuckoo-delete', bucket: context.bucket, key, item }, [item], context),
      },
    },
    is: 'point-write',
    label: 'cf.del',
    fields: { ...field.ofKey, item: field.bytes },
    *run(keys, write) {
      const filter = open(keys, write, 'Not found');
      const isFound = yield* filter.delete(write.item);
      yield* filter.save();
      return isFound ? YES : NO;
    },
  }),
  define('cuckoo-compact', {
    commands: {
      'CF.COMPACT': {
        ...WRITES,
        help: ['key', 'Moves the items of a cuckoo filter to its first tables, and drops empty ones'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'cuckoo-compact', bucket, key })),
      },
    },
    is: 'point-write',
    label: 'cf.compact',
    fields: field.ofKey,
    *run(keys, write) {
      const filter = open(keys, write, 'Cuckoo filter was not found');
      yield* filter.compact('all-tables');
      yield* filter.save();
      return OK;
    },
  }),
  define('cuckoo-info', {
    commands: {
      'CF.INFO': {
        ...fast(READS),
        help: ['key', 'The sizes and counters of a cuckoo filter'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'cuckoo-info', bucket, key })),
      },
    },
    is: 'point-read',
    label: 'cf.info',
    fields: field.ofKey,
    run(keys, read) {
      const { extra } = existing(keys, read, CUCKOO_TYPE);
      const head = decodeHead(extra);
      const bytes =
        FILTER_OVERHEAD_BYTES + TABLE_OVERHEAD_BYTES * head.tables + (CUCKOO_TYPE.lengthOf(extra) ?? 0);
      const counters = INFO_FIELDS.map(([name, counter]) => [name, countResult(head[counter])] as const);
      return infoResult([['Size', countResult(bytes)], ...counters]);
    },
  }),
  define('cuckoo-debug', {
    commands: {
      'CF.DEBUG': {
        ...READS,
        help: ['key', 'The sizes and counters of a cuckoo filter in one line'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'cuckoo-debug', bucket, key })),
      },
    },
    is: 'point-read',
    label: 'cf.debug',
    fields: field.ofKey,
    run(keys, read) {
      const { bucketSize, buckets, items, deletes, tables, iterations, expansion } = decodeHead(
        existing(keys, read, CUCKOO_TYPE).extra,
      );
      const line = `bktsize:${bucketSize} buckets:${buckets} items:${items} deletes:${deletes} filters:${tables} max_iterations:${iterations} expansion:${expansion}`;
      return valueResult(utf8(line));
    },
  }),
  define('cuckoo-dump', {
    commands: {
      'CF.SCANDUMP': {
        ...READS,
        help: [
          'key cursor',
          'The next cursor and a part of a cuckoo filter, from cursor 0 until 0 comes again',
        ],
        args: [2, 2],
        parse([key, given], context) {
          const cursor = parseIndex(given);
          if (cursor === null || cursor < 0) return BAD_CURSOR;
          return askAbout({ type: 'cuckoo-dump', bucket: context.bucket, key, cursor }, [], context);
        },
      },
    },
    is: 'point-read',
    label: 'cf.scandump',
    fields: { ...field.ofKey, cursor: field.number },
    answersValues: true,
    *run(keys, read) {
      const stored = existing(keys, read, CUCKOO_TYPE);
      if (decodeHead(stored.extra).items === 0) return dumpResult(0, null);
      if (read.cursor === 0) return dumpResult(1, stored.extra.slice());
      return (yield* dumpPage(CUCKOO_TYPE, stored, read.cursor)) ?? dumpResult(0, null);
    },
  }),
  define('cuckoo-load', {
    commands: {
      'CF.LOADCHUNK': {
        ...WRITES,
        help: ['key cursor bytes', 'Restores an answer of CF.SCANDUMP'],
        args: [3, 3],
        parse([key, given, bytes], context) {
          const cursor = parseIndex(given);
          if (cursor === null || cursor === 0) return BAD_CURSOR;
          return askAbout(
            { type: 'cuckoo-load', bucket: context.bucket, key, cursor, bytes },
            [bytes],
            context,
          );
        },
      },
    },
    is: 'point-write',
    label: 'cf.loadchunk',
    fields: { ...field.ofKey, cursor: field.number, bytes: field.bytes },
    run: load,
  }),
];

function endsOf(head: Uint8Array): number[] {
  return head.length === HEAD_BYTES ? (checkedBounds(decodeHead(head))?.slice(1) ?? []) : [];
}

/** Like Redis, it passes over options that it does not know. */
function parseReserve(
  [key, size, ...options]: readonly Uint8Array[],
  context: CommandContext,
  verb: string,
): ClientCommand {
  if (options.length % 2 === 1) return wrongCount(verb);
  const capacity = parseIndex(size);
  if (capacity === null) return invalid('Bad capacity');
  const option = (name: string, usual: number, min: number, max: number): number | Invalid => {
    const at = options.findIndex((word) => isWord(word, name));
    const value = at < 0 ? usual : at + 1 < options.length ? parseIndex(options[at + 1]) : null;
    if (value === null) return invalid(`Couldn't parse ${name}`);
    return value < min || value > max
      ? invalid(`${name}: value must be in the range [${min}, ${max}]`)
      : value;
  };
  const iterations = option('MAXITERATIONS', DEFAULTS.iterations, 1, ITERATIONS_MAX);
  if (typeof iterations !== 'number') return iterations;
  const bucketSize = option('BUCKETSIZE', DEFAULTS.bucketSize, 1, BUCKET_SIZE_MAX);
  if (typeof bucketSize !== 'number') return bucketSize;
  const expansion = option('EXPANSION', DEFAULTS.expansion, 0, EXPANSION_MAX);
  if (typeof expansion !== 'number') return expansion;
  if (capacity < 2 * bucketSize || capacity > CAPACITY_MAX)
    return invalid(`Capacity must be in the range [2 * BUCKETSIZE, ${CAPACITY_MAX}]`);
  const { bucket } = context;
  return askAbout(
    { type: 'cuckoo-reserve', bucket, key, capacity, bucketSize, iterations, expansion },
    [],
    context,
  );
}

function parseAdd(when: When): Description['parse'] {
  const { capacity } = DEFAULTS;
  return ([key, item], context) => {
    const items = [item];
    return askAbout(
      { type: 'cuckoo-add', bucket: context.bucket, key, items, when, capacity, isList: false },
      items,
      context,
    );
  };
}

function parseInsert(when: When): Description['parse'] {
  return (args, context, verb) => {
    let wanted: number | null = DEFAULTS.capacity;
    let creates = true;
    let at = 1;
    for (; at < args.length && !isWord(args[at], 'ITEMS'); at++) {
      if (isWord(args[at], 'NOCREATE')) creates = false;
      else if (!isWord(args[at], 'CAPACITY')) return invalid('Unknown argument received');
      else if (++at < args.length) wanted = parseIndex(args[at]);
      if (wanted === null) return invalid('Bad capacity');
      if (wanted < 2 * DEFAULTS.bucketSize || wanted > CAPACITY_MAX)
        return invalid(`Capacity must be in the range [cf-bucket-size * 2, ${CAPACITY_MAX}]`);
    }
    if (at + 1 >= args.length) return wrongCount(verb);
    const [key, items, capacity] = [args[0], args.slice(at + 1), creates ? wanted : null];
    return askAbout(
      { type: 'cuckoo-add', bucket: context.bucket, key, items, when, capacity, isList: true },
      items,
      context,
    );
  };
}

function parseFind(answer: Answer): Description['parse'] {
  return (args, context) => {
    const items = args.slice(1);
    return askAbout(
      { type: 'cuckoo-find', bucket: context.bucket, key: args[0], items, answer },
      items,
      context,
    );
  };
}

function create(
  stored: StoredCollection,
  { capacity, bucketSize, iterations, expansion }: Settings,
): CuckooFilter {
  return new CuckooFilter(stored, {
    items: 0,
    buckets: roundedUp(Math.floor(capacity / bucketSize)),
    deletes: 0,
    tables: 1,
    bucketSize,
    iterations,
    expansion: roundedUp(expansion),
  });
}

/** @throws Refused with that message unless the key holds a cuckoo filter. */
function open(keys: LiveKeys, key: OfKey, ifMissing: string): CuckooFilter {
  const stored = ifOfType(keys, key, CUCKOO_TYPE);
  if (stored === null) throw new Refused(ifMissing);
  return new CuckooFilter(stored);
}

function* add(keys: LiveKeys, write: RequestOf<'cuckoo-add'>): Work<Result> {
  const { items, when, capacity, isList } = write;
  const stored = StoredCollection.find(keys, write, LAYOUT);
  let filter: CuckooFilter;
  if (stored !== null) filter = new CuckooFilter(stored);
  else if (capacity === null) throw new Refused(NOT_FOUND);
  else filter = create(StoredCollection.create(keys, write, LAYOUT), { ...DEFAULTS, capacity });
  if (filter.head.tables >= GROWN_TABLES) throw new Refused('Maximum expansions reached');
  const answers: Result[] = [];
  for (const item of items) answers.push(answerTo(yield* filter.add(item, when), write));
  yield* filter.save();
  return isList ? listResult(answers) : answers[0];
}

function answerTo(addition: Addition, { when, isList }: RequestOf<'cuckoo-add'>): Result {
  if (isList && when === 'if-missing')
    return countResult(addition === 'added' ? 1 : addition === 'present' ? 0 : -1);
  if (addition === 'added') return YES;
  if (addition === 'present') return NO;
  if (isList) return NOT_INSERTED;
  throw new Refused(addition === 'full' ? 'Filter is full' : TOO_LARGE);
}

function load(keys: LiveKeys, write: RequestOf<'cuckoo-load'>): Work<Result> {
  const { cursor, bytes } = write;
  if (cursor === 1) {
    const stored = fresh(keys, write, CUCKOO_TYPE);
    if (bytes.length !== HEAD_BYTES) throw new Refused('Invalid header');
    if (CUCKOO_TYPE.lengthOf(bytes) === null) throw new Refused("Couldn't create filter!");
    return setHead(CUCKOO_TYPE, stored, bytes);
  }
  const stored = existing(keys, write, CUCKOO_TYPE);
  const offset = cursor - 1 - bytes.length;
  const end = tableEnd(CUCKOO_TYPE, stored, offset);
  if (bytes.length === 0 || end === null || offset + bytes.length > end)
    throw new Refused("Couldn't load chunk!");
  return setBytes(stored, { offset, bytes });
}
