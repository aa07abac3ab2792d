/** The commands `BF.*`, with Redis' answers and error texts. */

import { utf8 } from '../../codec/bytes.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { type Invalid, invalid, isInvalid, isWord, wrongCount } from '../../protocol/arguments.ts';
import type { ClientCommand, CommandContext, Description } from '../../protocol/command.ts';
import { ANY, define, fast, oneKey, readsKey, writesKey } from '../../protocol/definition.ts';
import { itemsOf } from '../../protocol/kind_exchange.ts';
import { byProtocol } from '../../protocol/script_forms.ts';
import { countResult, listResult, valueResult } from '../collection/answer_list.ts';
import { OK, setBytes, setHead } from '../collection/array_transfer.ts';
import { bytesOfReply } from '../collection/exchange.ts';
import { parseDouble, parseIndex } from '../collection/member_arguments.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';
import { BloomFilter, type BloomSettings } from './bloom_filter.ts';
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
} from './filter_parts.ts';
import { checkedHead, decodeHead, itemsIn, lengthOf, Option } from './head.ts';

const INFO_FIELDS = ['CAPACITY', 'SIZE', 'FILTERS', 'ITEMS', 'EXPANSION'] as const;

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'bloom-reserve': OfKey & BloomSettings;
    'bloom-add': OfItems & BloomSettings & { readonly creates: boolean; readonly isList: boolean };
    'bloom-load': OfKey & { readonly cursor: number; readonly bytes: Uint8Array };
  }
  interface PointReads {
    'bloom-find': OfItems & { readonly isList: boolean };
    'bloom-count': OfKey;
    'bloom-info': OfKey & { readonly only: (typeof INFO_FIELDS)[number] | 'all' | 'unknown' };
    'bloom-debug': OfKey;
    'bloom-dump': OfKey & { readonly cursor: number };
  }
}

export const BLOOM_TYPE: FilterType = {
  name: 'MBbloom--',
  prefix: 'BF',
  category: 'bloom',
  marker: 'bloom',
  lengthOf(encoded) {
    const head = checkedHead(encoded);
    return head && lengthOf(head);
  },
  cutsOf: (encoded) => checkedHead(encoded)?.tables.map(({ start, bytes }) => start + bytes) ?? [],
  *readHead(key) {
    return bytesOfReply(itemsOf((yield { ask: [['BF.SCANDUMP', key, '0']] })[0])[1]);
  },
};

const LAYOUT = LAYOUTS['MBbloom--'];
const READS = readsKey('sketches', 'bloom');
const WRITES = writesKey('sketches', 'bloom');
const SETTINGS = {
  errorRate: field.double,
  capacity: field.number,
  expansion: field.number,
  scales: field.flag,
  sizing: field.oneOf('safe', 'redis'),
};
const DEFAULTS: BloomSettings = {
  errorRate: 0.01,
  capacity: 100,
  expansion: 2,
  scales: true,
  sizing: 'safe',
};
/** As in Redis, a higher rate is lowered to this. */
const ERROR_RATE_MAX = 0.25;
/** What Redis counts in a filter's size besides the bits. */
const FILTER_OVERHEAD_BYTES = 32;
const TABLE_OVERHEAD_BYTES = 64;
const NOT_NUMERIC = invalid('Second argument must be numeric');
const BAD_DATA = 'received bad data';

export const BLOOM_COMMANDS = [
  define('bloom-reserve', {
    commands: {
      'BF.RESERVE': {
        ...fast(WRITES),
        help: [
          'key error_rate capacity [EXPANSION factor] [NONSCALING] [REDISSIZE]',
          'Creates a Bloom filter',
        ],
        args: [3, 7],
        parse([key, ...args], context) {
          const settings = parseReserve(args);
          if (isInvalid(settings)) return settings;
          return askAbout({ type: 'bloom-reserve', bucket: context.bucket, key, ...settings }, [], context);
        },
      },
    },
    is: 'point-write',
    label: 'bf.reserve',
    fields: { ...field.ofKey, ...SETTINGS },
    *run(keys, write) {
      yield* BloomFilter.create(fresh(keys, write, BLOOM_TYPE), write).save();
      return OK;
    },
  }),
  define('bloom-add', {
    commands: {
      'BF.ADD': {
        ...WRITES,
        help: ['key item', 'Adds an item to a Bloom filter, and answers whether it is new'],
        args: [2, 2],
        parse: ([key, item], context) =>
          askToAdd(key, [item], DEFAULTS, { creates: true, isList: false }, context),
      },
      'BF.MADD': {
        ...WRITES,
        help: ['key item...', 'Adds items to a Bloom filter'],
        args: [2, ANY],
        parse: (args, context) =>
          askToAdd(args[0], args.slice(1), DEFAULTS, { creates: true, isList: true }, context),
      },
      'BF.INSERT': {
        ...WRITES,
        help: [
          'key [CAPACITY n] [ERROR rate] [EXPANSION factor] [NOCREATE] [NONSCALING] [REDISSIZE] ITEMS item...',
          'Adds items, with the settings for a new Bloom filter',
        ],
        args: [3, ANY],
        parse: parseInsert,
      },
    },
    is: 'point-write',
    label: 'bf.add',
    fields: {
      ...field.ofKey,
      items: field.list(field.bytes),
      ...SETTINGS,
      creates: field.flag,
      isList: field.flag,
    },
    answersValues: ({ isList }) => isList,
    *run(keys, write) {
      const stored = StoredCollection.find(keys, write, LAYOUT);
      if (stored === null && !write.creates) throw new Refused(NOT_FOUND);
      const filter =
        stored === null
          ? BloomFilter.create(StoredCollection.create(keys, write, LAYOUT), write)
          : new BloomFilter(stored);
      const answers = yield* filter.each(write.items, write.sizing);
      yield* filter.save();
      return write.isList ? listResult(answers) : answers[0];
    },
  }),
  define('bloom-find', {
    commands: {
      'BF.EXISTS': {
        ...READS,
        help: ['key item', 'Whether an item may have been added to a Bloom filter'],
        args: [2, 2],
        parse: parseFind({ isList: false }),
      },
      'BF.MEXISTS': {
        ...READS,
        help: ['key item...', 'Whether each item may have been added to a Bloom filter'],
        args: [2, ANY],
        parse: parseFind({ isList: true }),
      },
    },
    is: 'point-read',
    label: 'bf.exists',
    fields: { ...field.ofKey, items: field.list(field.bytes), isList: field.flag },
    answersValues: ({ isList }) => isList,
    *run(keys, read) {
      const stored = ifOfType(keys, read, BLOOM_TYPE);
      const answers =
        stored === null ? read.items.map(() => NO) : yield* new BloomFilter(stored).each(read.items, 'find');
      return read.isList ? listResult(answers) : answers[0];
    },
  }),
  define('bloom-count', {
    commands: {
      'BF.CARD': {
        ...fast(READS),
        help: ['key', 'The number of items that were new to a Bloom filter'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'bloom-count', bucket, key })),
      },
    },
    is: 'point-read',
    label: 'bf.card',
    fields: field.ofKey,
    run(keys, read) {
      const stored = StoredCollection.find(keys, read, LAYOUT);
      return countResult(stored === null ? 0 : itemsIn(decodeHead(stored.extra)));
    },
  }),
  define('bloom-info', {
    commands: {
      'BF.INFO': {
        ...fast(READS),
        help: ['key [CAPACITY|SIZE|FILTERS|ITEMS|EXPANSION]', 'The sizes and counters of a Bloom filter'],
        args: [1, 2],
        parse([key, word], context) {
          const only =
            word === undefined ? 'all' : (INFO_FIELDS.find((name) => isWord(word, name)) ?? 'unknown');
          return askAbout({ type: 'bloom-info', bucket: context.bucket, key, only }, [], context);
        },
      },
    },
    is: 'point-read',
    label: 'bf.info',
    fields: { ...field.ofKey, only: field.oneOf(...INFO_FIELDS, 'all', 'unknown') },
    run: info,
  }),
  define('bloom-debug', {
    commands: {
      'BF.DEBUG': {
        ...READS,
        help: ['key', 'A line about each table of a Bloom filter'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'bloom-debug', bucket, key })),
      },
    },
    is: 'point-read',
    label: 'bf.debug',
    fields: field.ofKey,
    run(keys, read) {
      const head = decodeHead(existing(keys, read, BLOOM_TYPE).extra);
      const lines = head.tables.map(
        ({ bytes, hashes, capacity, items, errorRate }) =>
          `bytes:${bytes} bits:${8 * bytes} hashes:${hashes} hashwidth:64 capacity:${capacity} size:${items} ratio:${printRate(errorRate)}`,
      );
      return listResult([`size:${itemsIn(head)}`, ...lines].map((line) => valueResult(utf8(line))));
    },
  }),
  define('bloom-dump', {
    commands: {
      'BF.SCANDUMP': {
        ...READS,
        help: [
          'key cursor',
          'The next cursor and a part of a Bloom filter, from cursor 0 until 0 comes again',
        ],
        args: [2, 2],
        parse([key, given], context) {
          const cursor = parseIndex(given);
          if (cursor === null) return NOT_NUMERIC;
          return askAbout({ type: 'bloom-dump', bucket: context.bucket, key, cursor }, [], context);
        },
      },
    },
    is: 'point-read',
    label: 'bf.scandump',
    fields: { ...field.ofKey, cursor: field.number },
    answersValues: true,
    *run(keys, read) {
      const stored = existing(keys, read, BLOOM_TYPE);
      if (read.cursor === 0) return dumpResult(1, stored.extra.slice());
      return (yield* dumpPage(BLOOM_TYPE, stored, read.cursor)) ?? dumpResult(0, new Uint8Array(0));
    },
  }),
  define('bloom-load', {
    commands: {
      'BF.LOADCHUNK': {
        ...WRITES,
        help: ['key cursor bytes', 'Restores an answer of BF.SCANDUMP'],
        args: [3, 3],
        parse([key, given, bytes], context) {
          const cursor = parseIndex(given);
          if (cursor === null) return NOT_NUMERIC;
          return askAbout(
            { type: 'bloom-load', bucket: context.bucket, key, cursor, bytes },
            [bytes],
            context,
          );
        },
      },
    },
    is: 'point-write',
    label: 'bf.loadchunk',
    fields: { ...field.ofKey, cursor: field.number, bytes: field.bytes },
    run: load,
  }),
];

/** Like Redis, it passes over words that it does not know. */
function parseReserve([rate, size, ...options]: readonly Uint8Array[]): BloomSettings | Invalid {
  const [errorRate, capacity] = [parseDouble(rate), parseIndex(size)];
  if (errorRate === null) return invalid('bad error rate');
  if (!(errorRate > 0 && errorRate < 1))
    return invalid('error rate must be in the range (0.000000, 1.000000)');
  if (capacity === null) return invalid('bad capacity');
  if (capacity < 1 || capacity > CAPACITY_MAX)
    return invalid(`capacity must be in the range [1, ${CAPACITY_MAX}]`);
  const isFixed = options.some((word) => isWord(word, 'NONSCALING'));
  const at = options.findIndex((word) => isWord(word, 'EXPANSION'));
  if (at >= 0 && at === options.length - 1) return invalid('no expansion');
  const expansion = at < 0 ? DEFAULTS.expansion : parseIndex(options[at + 1]);
  if (expansion === null) return invalid('bad expansion');
  if (isFixed && at >= 0 && expansion !== 0) return invalid('Nonscaling filters cannot expand');
  if (expansion < 0 || expansion > EXPANSION_MAX)
    return invalid(`expansion must be in the range [0, ${EXPANSION_MAX}]`);
  return {
    errorRate: Math.min(errorRate, ERROR_RATE_MAX),
    capacity,
    expansion,
    scales: !isFixed && expansion > 0,
    sizing: options.some((word) => isWord(word, 'REDISSIZE')) ? 'redis' : 'safe',
  };
}

function parseInsert(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  let { errorRate, capacity, expansion, scales, sizing } = DEFAULTS;
  let creates = true;
  let at = 1;
  for (; at < args.length && !isWord(args[at], 'ITEMS'); at++) {
    const word = args[at];
    if (isWord(word, 'NOCREATE')) creates = false;
    else if (isWord(word, 'NONSCALING')) scales = false;
    else if (isWord(word, 'REDISSIZE')) sizing = 'redis';
    else if (!['ERROR', 'CAPACITY', 'EXPANSION'].some((name) => isWord(word, name)))
      return invalid('Unknown argument received');
    else if (++at === args.length) break;
    else if (isWord(word, 'ERROR')) {
      errorRate = parseDouble(args[at]) ?? 0;
      if (!(errorRate > 0 && errorRate < 1)) return invalid('Bad error rate');
    } else if (isWord(word, 'CAPACITY')) {
      capacity = parseIndex(args[at]) ?? 0;
      if (capacity < 1 || capacity > CAPACITY_MAX) return invalid('Bad capacity');
    } else {
      expansion = parseIndex(args[at]) ?? -1;
      if (expansion < 0 || expansion > EXPANSION_MAX) return invalid('Bad expansion');
    }
  }
  if (at + 1 >= args.length) return wrongCount(verb);
  errorRate = Math.min(errorRate, ERROR_RATE_MAX);
  const settings = { errorRate, capacity, expansion, scales: scales && expansion > 0, sizing };
  return askToAdd(args[0], args.slice(at + 1), settings, { creates, isList: true }, context);
}

function askToAdd(
  key: Uint8Array,
  items: readonly Uint8Array[],
  { errorRate, capacity, expansion, scales, sizing }: BloomSettings,
  { creates, isList }: { readonly creates: boolean; readonly isList: boolean },
  context: CommandContext,
): ClientCommand {
  const { bucket } = context;
  return askAbout(
    {
      type: 'bloom-add',
      bucket,
      key,
      items,
      errorRate,
      capacity,
      expansion,
      scales,
      sizing,
      creates,
      isList,
    },
    items,
    context,
  );
}

function parseFind({ isList }: { readonly isList: boolean }): Description['parse'] {
  return (args, context) => {
    const items = args.slice(1);
    return askAbout(
      { type: 'bloom-find', bucket: context.bucket, key: args[0], items, isList },
      items,
      context,
    );
  };
}

function info(keys: LiveKeys, read: RequestOf<'bloom-info'>): Result {
  const head = decodeHead(existing(keys, read, BLOOM_TYPE).extra);
  const { tables, options, expansion } = head;
  const fields = [
    ['Capacity', countResult(tables.reduce((sum, { capacity }) => sum + capacity, 0))],
    ['Size', countResult(FILTER_OVERHEAD_BYTES + TABLE_OVERHEAD_BYTES * tables.length + lengthOf(head))],
    ['Number of filters', countResult(tables.length)],
    ['Number of items inserted', countResult(itemsIn(head))],
    ['Expansion rate', options & Option.NonScaling ? valueResult(null) : countResult(expansion)],
  ] as const;
  if (read.only === 'all') return infoResult(fields);
  if (read.only === 'unknown') throw new Refused('Invalid information value');
  const one = fields[INFO_FIELDS.indexOf(read.only)];
  return byProtocol(listResult([one[1]]), infoResult([one]));
}

/** With six digits, like C's `%g` below 1. */
function printRate(rate: number): string {
  const rounded = Number(rate.toPrecision(6));
  return rounded < 1e-4 ? rounded.toExponential().replace(/-(\d)$/, '-0$1') : String(rounded);
}

function load(keys: LiveKeys, write: RequestOf<'bloom-load'>): Work<Result> {
  const { cursor, bytes } = write;
  const stored = StoredCollection.find(keys, write, LAYOUT);
  if (stored === null) {
    if (cursor !== 1) throw new Refused(NOT_FOUND);
    if (checkedHead(bytes) === null) throw new Refused(BAD_DATA);
    return setHead(BLOOM_TYPE, StoredCollection.create(keys, write, LAYOUT), bytes);
  }
  if (cursor < Math.max(1, bytes.length)) throw new Refused(BAD_DATA);
  const offset = cursor - 1 - bytes.length;
  const end = tableEnd(BLOOM_TYPE, stored, offset);
  if (end === null) throw new Refused('invalid offset - no link found');
  if (offset + bytes.length > end) throw new Refused('invalid chunk - Too big for current filter');
  return setBytes(stored, { offset, bytes });
}
