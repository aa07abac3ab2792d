/** Commands that list the keys of a bucket, of any kind: SCAN, KEYS, RANDOMKEY and RANGE. */

import { copyRange, equalBytes } from '../../codec/bytes.ts';
import { slabBytes } from '../../codec/slab.ts';
import type { ScanContext } from '../../kv/operations/operation.ts';
import { storeRange } from '../../kv/operations/scanned_keys.ts';
import { GLOB_REST_BYTES_MAX, Glob, matchesAnything, splitGlob } from '../../kv/reads/glob.ts';
import { IN_PIECES } from '../../kv/reads/long_answer.ts';
import type { KeyCollector } from '../../kv/reads/long_reads.ts';
import { Walk } from '../../kv/reads/long_reads.ts';
import { Visibility } from '../../kv/reads/visibility.ts';
import { readableString } from '../../kv/records/chunked_strings.ts';
import { prefixRange, storeKey } from '../../kv/records/key_space.ts';
import { kindOfValue, valueKinds } from '../../kv/records/kind.ts';
import { LiveKeys } from '../../kv/records/live_keys.ts';
import type { SteppedRead } from '../../kv/records/reading.ts';
import { Reading } from '../../kv/records/reading.ts';
import { isDocument, type StoredValue } from '../../kv/records/stored_value.ts';
import { answerTooLong } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import { ANSWER_BYTES_MAX, ITEM_BYTES } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { UNDER_LOCK } from '../../kv/shard/scan_check.ts';
import type { Invalid } from '../../protocol/arguments.ts';
import {
  checkKeys,
  integerIn,
  invalid,
  isInvalid,
  isWord,
  printable,
  syntaxError,
} from '../../protocol/arguments.ts';
import type { ClientCommand, CommandContext } from '../../protocol/command.ts';
import { ask } from '../../protocol/command.ts';
import { ANY, define, readsKey } from '../../protocol/definition.ts';
import { parseCursor } from '../../protocol/scan_cursor.ts';
import { JSON_TYPE, redisTypeOf } from '../json/document_type.ts';
import { listKeys } from './listed_keys.ts';
import { mergeKeys, mergePages, mergeRandomKeys, narrowToPage, PAGE_BYTES } from './merged_scans.ts';
import { drawKey } from './random_key.ts';

declare module '../../kv/requests/request.ts' {
  interface KeyScans {
    /** RANDOMKEY. The node that receives the command chooses the random seed. */
    'random-key': UnderLock & { readonly bucket: string; readonly seed: number };
  }
}

const SCAN_COUNT = 10;
const RANGE_LIMIT = 100;
const PAGE_KEYS_MAX = 10_000;
const EMPTY: Uint8Array = new Uint8Array(0);
const FIRST = new Uint8Array([0x2d]);
const LAST = new Uint8Array([0x2b]);
const READS = { ...readsKey('keyspace', 'keyspace'), keys: 'none' } as const;

/** What a `range` may ask for besides the name of a kind. */
const STRING_FILTERS = ['document', 'plain-string'];

const kindName: field.Codec<string> = {
  encode: (name) => name,
  decode: (raw) => field.oneOf(...valueKinds().map(({ name }) => name), ...STRING_FILTERS).decode(raw),
};

export const SCANS = [
  define('range', {
    commands: {
      SCAN: {
        ...READS,
        help: ['cursor [MATCH pattern] [COUNT n] [TYPE type]', 'A page of keys'],
        args: [1, ANY],
        parse: parseScan,
      },
      RANGE: {
        ...READS,
        help: ['from to [LIMIT n] [REVERSE]', 'A page of keys and values'],
        args: [2, 5],
        parse: parseRange,
      },
    },
    is: 'key-scan',
    fields: {
      bucket: field.text,
      from: field.bytes,
      to: field.bytesOrNull,
      prefix: field.bytes,
      limit: field.number,
      answer: field.oneOf('keys', 'entries'),
      order: field.oneOf('ascending', 'descending'),
      match: field.optional(field.bytes),
      visible: field.patterns,
      kind: field.optional(kindName),
      ...UNDER_LOCK,
    },
    merge: mergePages,
    narrow: narrowToPage,
    start: startPage,
  }),
  define('keys', {
    commands: {
      KEYS: {
        ...READS,
        help: ['pattern', 'All keys that match'],
        categories: ['read', 'keyspace', 'dangerous'],
        args: [1, 1],
        parse: parseKeys,
      },
    },
    is: 'key-scan',
    fields: {
      bucket: field.text,
      prefix: field.bytes,
      match: field.optional(field.bytes),
      visible: field.patterns,
      ...IN_PIECES,
      ...UNDER_LOCK,
    },
    list: listKeys,
    merge: mergeKeys,
    start(scanning, read) {
      const visibility = new Visibility(read.visible);
      const range = prefixRange(read.bucket, visibility.narrow(read.prefix));
      return new Walk(scanning, range, visibility, new KeyNames(read));
    },
  }),
  define('random-key', {
    commands: {
      RANDOMKEY: {
        ...READS,
        help: ['', 'Some key of the bucket'],
        args: [0, 0],
        parse: (_none, { bucket }) => ask({ type: 'random-key', bucket, seed: 0 }),
      },
    },
    is: 'key-scan',
    fields: { bucket: field.text, seed: field.number, visible: field.patterns, ...UNDER_LOCK },
    merge: mergeRandomKeys,
    start: (scanning, read) => chainReads(drawKey(scanning.store, read), (page) => startPage(scanning, page)),
  }),
];

function startPage(scanning: ScanContext, read: RequestOf<'range'>): SteppedRead {
  const visibility = new Visibility(read.visible);
  const range = storeRange(read.bucket, visibility.narrow(read.prefix), read.from, read.to);
  return new Walk(
    scanning,
    { ...range, reverse: read.order === 'descending' },
    visibility,
    new Page(scanning, read),
  );
}

function parseScan(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const cursor = parseCursor(args[0], context);
  if (cursor === null) return invalid(`invalid cursor '${printable(args[0])}'`);
  let pattern: Pattern = { prefix: EMPTY };
  let to: Uint8Array | null = null;
  let kind: string | undefined;
  let limit = SCAN_COUNT;
  for (let at = 1; at < args.length; at += 2) {
    const argument = args[at + 1];
    if (argument === undefined) return syntaxError('SCAN', undefined);
    if (isWord(args[at], 'MATCH')) {
      const parsed = parsePattern(argument, context);
      if (isInvalid(parsed)) return parsed;
      pattern = parsed;
    } else if (isWord(args[at], 'TYPE')) {
      kind = parseType(argument);
      // An unknown type matches no key.
      to = kind === undefined ? EMPTY : null;
    } else if (isWord(args[at], 'COUNT')) {
      const count = integerIn(argument, 1, Number.MAX_SAFE_INTEGER);
      if (count === null) return invalid(`COUNT '${printable(argument)}' is not a whole number from 1 on`);
      limit = Math.min(count, PAGE_KEYS_MAX);
    } else return syntaxError('SCAN', args[at]);
  }
  const { bucket } = context;
  const isRemembered = typeof cursor === 'bigint';
  const from = isRemembered ? EMPTY : cursor;
  const request = {
    type: 'range',
    bucket,
    from,
    to,
    ...pattern,
    ...(kind && { kind }),
    limit,
    answer: 'keys',
    order: 'ascending',
  } as const;
  return isRemembered ? { verb: 'scan-on', cursor, request } : ask(request, 'page');
}

function parseType(word: Uint8Array): string | undefined {
  const kind = valueKinds().find(({ name }) => isWord(word, name.toUpperCase()))?.name;
  if (printable(word).toUpperCase() === JSON_TYPE.toUpperCase()) return 'document';
  return kind === 'string' ? 'plain-string' : kind;
}

function parseKeys([word]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const pattern = parsePattern(word, context);
  return isInvalid(pattern) ? pattern : ask({ type: 'keys', bucket: context.bucket, ...pattern });
}

/** `from` is inclusive and `to` exclusive; `-` and `+` are the ends. REVERSE changes the order, not the bounds. */
function parseRange(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [first, last] = args;
  const bad = checkKeys([first, last], context);
  if (bad !== null) return bad;
  let limit: number | null = null;
  let order: 'ascending' | 'descending' = 'ascending';
  for (let at = 2; at < args.length; at++) {
    if (isWord(args[at], 'REVERSE') && order === 'ascending') order = 'descending';
    else if (isWord(args[at], 'LIMIT') && limit === null) {
      const parsed = parseLimit(args[++at]);
      if (typeof parsed !== 'number') return parsed;
      limit = parsed;
    } else return syntaxError('RANGE', args[at]);
  }
  const from = equalBytes(first, FIRST) ? EMPTY : first;
  const to = equalBytes(last, LAST) ? null : last;
  return ask({
    type: 'range',
    bucket: context.bucket,
    from,
    to,
    prefix: EMPTY,
    limit: limit ?? RANGE_LIMIT,
    answer: 'entries',
    order,
  });
}

function parseLimit(argument: Uint8Array | undefined): number | Invalid {
  if (argument === undefined) return syntaxError('RANGE', undefined);
  const number = integerIn(argument, 1, Number.MAX_SAFE_INTEGER);
  if (number === null) return invalid(`LIMIT '${printable(argument)}' is not a whole number from 1 on`);
  if (number > PAGE_KEYS_MAX) {
    return invalid(`LIMIT is ${number}, the limit is ${PAGE_KEYS_MAX} (max range entries)`);
  }
  return number;
}

/** A glob pattern: the literal prefix that bounds the scan, and `match` unless the prefix alone is equivalent. */
interface Pattern {
  readonly prefix: Uint8Array;
  readonly match?: Uint8Array;
}

function parsePattern(match: Uint8Array, context: CommandContext): Pattern | Invalid {
  // Each byte of a prefix may be escaped. Splitting the longest word would hold the event loop.
  const bytesMax = 2 * context.keyBytes + GLOB_REST_BYTES_MAX;
  if (match.length > bytesMax)
    return invalid(`the pattern has ${match.length} bytes, the limit is ${bytesMax} (max pattern bytes)`);
  const { prefix, rest } = splitGlob(match);
  if (rest.length > GLOB_REST_BYTES_MAX) {
    return invalid(
      `the pattern has ${rest.length} bytes from its first wildcard on, the limit is ${GLOB_REST_BYTES_MAX} (max pattern bytes)`,
    );
  }
  return checkKeys([prefix], context) ?? (matchesAnything(rest) ? { prefix } : { prefix, match });
}

/** For a short key, `slice` costs several times as much. */
function copyOfRest(
  key: Uint8Array,
  start: number,
  rest: Uint8Array = new Uint8Array(key.length - start),
): Uint8Array {
  copyRange(rest, 0, key, start, key.length);
  return rest;
}

class KeyNames implements KeyCollector {
  readonly #match: Glob | null;
  readonly #bucket: string;
  readonly #prefixBytes: number;
  readonly #items: Result[] = [];
  #bytes = 0;

  constructor(read: RequestOf<'keys'>) {
    this.#bucket = read.bucket;
    this.#match = read.match === undefined ? null : new Glob(read.match);
    this.#prefixBytes = storeKey(read.bucket, new Uint8Array(0)).length;
  }

  bucketAt(): string {
    return this.#bucket;
  }

  take(key: Uint8Array): 'more' | 'end' {
    if (this.#match?.matches(key, this.#prefixBytes) === false) return 'more';
    this.#items.push({ type: 'value', value: copyOfRest(key, this.#prefixBytes) });
    this.#bytes += ITEM_BYTES + key.length;
    return this.#bytes > ANSWER_BYTES_MAX ? 'end' : 'more';
  }

  result(): Result {
    return this.#bytes > ANSWER_BYTES_MAX ? answerTooLong() : { type: 'list', items: this.#items };
  }
}

class Page implements KeyCollector {
  readonly #match: Glob | null;
  readonly #read: RequestOf<'range'>;
  readonly #prefixBytes: number;
  readonly #items: Result[] = [];
  #keys = 0;
  #bytes = 0;
  /** The last key of a descending page so far. */
  #last: Uint8Array | null = null;
  #next: Uint8Array | null = null;
  /** Reads the chunks of strings, which must be those that the walk's iterator would see. */
  readonly #live: LiveKeys;
  /** Null if the page needs no snapshot: it reads no values, or no value lies outside its key's record. */
  readonly #reading: Reading | null;

  constructor({ store, state }: ScanContext, read: RequestOf<'range'>) {
    this.#reading =
      read.answer === 'entries' && state.catalogue.sets > 0 ? new Reading(store, state, null) : null;
    this.#live = this.#reading?.keys ?? new LiveKeys(store, state);
    this.#read = read;
    this.#match = read.match === undefined ? null : new Glob(read.match);
    this.#prefixBytes = storeKey(read.bucket, new Uint8Array(0)).length;
  }

  bucketAt(): string {
    return this.#read.bucket;
  }

  take(key: Uint8Array, found: StoredValue): 'more' | 'end' {
    if (this.#keys >= this.#read.limit || this.#bytes >= PAGE_BYTES) {
      const name = this.#nameIn(key);
      this.#next = this.#read.order === 'ascending' ? name : this.#last;
      return 'end';
    }
    this.#keys++;
    if (this.#read.order === 'descending') this.#last = this.#nameIn(key);
    this.#bytes += key.length - this.#prefixBytes;
    if (this.#match?.matches(key, this.#prefixBytes) === false) return 'more';
    if (this.#read.kind !== undefined && !isOfKind(found, this.#read.kind)) return 'more';
    this.#items.push({ type: 'value', value: this.#last ?? this.#nameIn(key) });
    if (this.#read.answer === 'entries') {
      const string = readableString(this.#live, found);
      this.#bytes += (string ?? found).length;
      this.#items.push({ type: 'value', value: string?.copy() ?? null });
    }
    return 'more';
  }

  #nameIn(key: Uint8Array): Uint8Array {
    return copyOfRest(key, this.#prefixBytes, slabBytes(key.length - this.#prefixBytes));
  }

  release(): void {
    this.#reading?.view.release();
  }

  result(): Result {
    return {
      type: 'list',
      items: [
        { type: 'value', value: this.#next },
        { type: 'list', items: this.#items },
      ],
    };
  }
}

function isOfKind(stored: StoredValue, kind: string): boolean {
  if (kind === 'document') return isDocument(stored);
  return kind === 'plain-string' ? redisTypeOf(stored) === 'string' : kind === kindOfValue(stored).name;
}

/** Runs several reads as one. Each starts when the one before it has its result. */
function chainReads<Part>(
  parts: Generator<Part, Result, Result>,
  start: (part: Part) => SteppedRead,
): SteppedRead {
  let next = parts.next();
  let current: SteppedRead | null = null;
  return {
    step: (records) => {
      while (next.done !== true) {
        current ??= start(next.value);
        const result = current.step(records);
        if (result === null) return null;
        current = null;
        next = parts.next(result);
      }
      return next.value;
    },
    get unspent() {
      return current?.unspent ?? 0;
    },
    cancel: () => current?.cancel(),
  };
}
