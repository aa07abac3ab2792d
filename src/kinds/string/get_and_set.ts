/** GET, SET and their variants: commands that read or replace a whole value. */

import {
  conditionField,
  expiryField,
  holds,
  isFixed,
  peerRevisionOfExpiry,
  resolveExpiry,
} from '../../kv/operations/conditions.ts';
import { IN_PIECES, inOnePiece } from '../../kv/reads/long_answer.ts';
import { CHUNKED_TAG, stringLength } from '../../kv/records/chunked_strings.ts';
import { type LiveKeys, WrongType } from '../../kv/records/live_keys.ts';
import { NEVER, PLAIN, type StoredValue } from '../../kv/records/stored_value.ts';
import { NO_VALUE, OK, ONE, ZERO } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { Condition, Expiry, RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { isWork, type ResultOrWork } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import type { Invalid } from '../../protocol/arguments.ts';
import {
  badRevision,
  checkKeys,
  checkValue,
  integerIn,
  invalid,
  isInvalid,
  isWord,
  printable,
  syntaxError,
  wrongCount,
} from '../../protocol/arguments.ts';
import type { ClientCommand, CommandContext } from '../../protocol/command.ts';
import { ask } from '../../protocol/command.ts';
import { parseDeadline } from '../../protocol/deadlines.ts';
import { ANY, define, fast, oneKey, valueLength } from '../../protocol/definition.ts';
import { takesArgument } from '../../protocol/text_arguments.ts';
import { READS, WRITES } from './categories.ts';
import { readWhole } from './chunks.ts';
import { type Comparison, comparisonOf } from './comparisons.ts';
import { answerRange, findOld, isLongerThanAValue, LISTS_OLD_VALUE, WRITE_IN_PIECES } from './long_ranges.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    get: OfKey & InPieces;
    /** Answers the revision and the value, or nothing if the key is missing. */
    'get-revision': OfKey;
  }
  interface PointWrites {
    'get-delete': OfKey & WriteInPieces;
    /** Reads a value and changes its expiry. */
    'get-expire': OfKey & WriteInPieces & { readonly expiry: Expiry };
  }
}

const SECOND = 1000;
const NO_EXPIRY: Expiry = { type: 'never' };
const ALWAYS: Condition = { type: 'always' };
const ABSENT: Condition = { type: 'absent' };
const PRESENT: Condition = { type: 'present' };
const NOTHING: Result = { type: 'nothing' };
const EXPIRY_OPTIONS = ['EX', 'PX', 'EXAT', 'PXAT'] as const;

export const GET_AND_SET = [
  define('get', {
    commands: {
      GET: {
        ...fast(READS),
        help: ['key', 'The value of a key'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'get', bucket, key })),
      },
    },
    is: 'point-read',
    fields: { ...field.ofKey, ...IN_PIECES },
    answersValues: true,
    run: get,
    list: getInPieces,
  }),
  // Outside a transaction, SET takes a fast path in `write_codec.ts` and `state_machine.ts` instead.
  define('set', {
    commands: {
      SET: {
        ...WRITES,
        help: [
          'key value [NX|XX|IFEQ value|IFNE value|IFDEQ digest|IFDNE digest|IFREV n] [EX s|PX ms|EXAT s|PXAT ms|KEEPTTL] [GET|REV]',
          'Writes a key',
        ],
        args: [2, ANY],
        parse: set,
        text: { valueAfter: 1, inRedis: 'with-options' },
      },
    },
    is: 'point-write',
    fields: { ...field.ofKey, value: field.bytes },
    isBlind: () => true,
    run(keys, { bucket, key, value }) {
      keys.put(bucket, key, value, NEVER);
      return OK;
    },
  }),
  define('set-if', {
    commands: {
      SETX: {
        ...WRITES,
        help: ['key [options] VALUE value', 'SET with its options first, for lines of text'],
        args: [3, ANY],
        parse: parseSetOptionsFirst,
        text: { valueAfter: 'VALUE', inRedis: 'missing' },
      },
      SETNX: {
        ...fast(WRITES),
        help: ['key value', 'Writes a key that is not there'],
        args: [2, 2],
        parse: parseSetNxOrGetSet,
        text: { valueAfter: 1 },
      },
      GETSET: {
        ...fast(WRITES),
        help: ['key value', 'Writes a key, and answers its old value'],
        args: [2, 2],
        parse: parseSetNxOrGetSet,
        text: { valueAfter: 1 },
      },
      SETEX: {
        ...WRITES,
        help: ['key seconds value', 'Writes a key that expires'],
        args: [3, 3],
        parse: parseSetEx,
        text: { valueAfter: 2 },
      },
      PSETEX: {
        ...WRITES,
        help: ['key ms value', 'Writes a key that expires'],
        args: [3, 3],
        parse: parseSetEx,
        text: { valueAfter: 2 },
      },
    },
    is: 'point-write',
    fields: {
      ...field.ofKey,
      value: field.bytes,
      condition: conditionField,
      expiry: expiryField,
      answer: field.oneOf('status', 'flag', 'old', 'revision'),
      ...WRITE_IN_PIECES,
    },
    ...LISTS_OLD_VALUE,
    answersValues: ({ answer }) => answer === 'old',
    isBlind: ({ condition, answer }) => condition.type === 'always' && answer !== 'old',
    peerRevision: peerRevisionOfExpiry,
    run: setIf,
  }),
  define('get-delete', {
    commands: {
      GETDEL: {
        ...fast(WRITES),
        help: ['key', 'Deletes a key, and answers its value'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'get-delete', bucket, key })),
      },
    },
    is: 'point-write',
    fields: { ...field.ofKey, ...WRITE_IN_PIECES },
    ...LISTS_OLD_VALUE,
    answersValues: true,
    run(keys, write) {
      const old = findOld(keys, write);
      if (old === null) return NO_VALUE;
      keys.delete(write.bucket, write.key);
      return old.result;
    },
  }),
  define('get-expire', {
    commands: {
      GETEX: {
        ...fast(WRITES),
        help: ['key [EX s|PX ms|EXAT s|PXAT ms|PERSIST]', 'Reads a key, and changes its expiry'],
        args: [1, ANY],
        parse: parseGetEx,
      },
    },
    is: 'point-write',
    fields: { ...field.ofKey, expiry: expiryField, ...WRITE_IN_PIECES },
    ...LISTS_OLD_VALUE,
    answersValues: true,
    wholeValueBytes: valueLength,
    peerRevision: peerRevisionOfExpiry,
    run: getExpire,
  }),
  define('get-revision', {
    commands: {
      GETREV: {
        ...fast(READS),
        help: ['key', 'Revision and value of a key'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'get-revision', bucket, key })),
      },
    },
    is: 'point-read',
    fields: field.ofKey,
    answersValues: true,
    run(keys, { bucket, key }) {
      const found = keys.findValue(bucket, key);
      if (found === null) return NOTHING;
      const revision: Result = { type: 'count', count: found.revision };
      return { type: 'list', items: [revision, { type: 'value', value: found.copy() }] };
    },
  }),
];

function setIf(keys: LiveKeys, write: RequestOf<'set-if'>): Result {
  const comparesValue = write.condition.type === 'value';
  const old = write.answer === 'old' ? findOld(keys, comparesValue ? inOnePiece(write) : write) : null;
  let found = old?.found ?? null;
  if (write.answer !== 'old')
    found = comparesValue ? keys.findValue(write.bucket, write.key) : keys.find(write.bucket, write.key);
  const isMet = holds(write.condition, found);
  if (isMet) {
    const expiresAtMs = resolveExpiry(write.expiry, keys.state, found);
    keys.replace(write.bucket, write.key, found, write.value, expiresAtMs);
    if (isFixed(write.expiry)) keys.fixDeadline(write, expiresAtMs);
  }
  switch (write.answer) {
    case 'status':
      return isMet ? OK : NO_VALUE;
    case 'flag':
      return isMet ? ONE : ZERO;
    case 'old':
      return old?.result ?? NO_VALUE;
    case 'revision':
      return isMet ? { type: 'count', count: keys.revision } : NO_VALUE;
  }
}

function getExpire(keys: LiveKeys, write: RequestOf<'get-expire'>): Result {
  const old = findOld(keys, write);
  if (old === null) return NO_VALUE;
  const { found, result } = old;
  const expiresAtMs = resolveExpiry(write.expiry, keys.state, found);
  if (expiresAtMs !== found.expiresAtMs) keys.setExpiry(write.bucket, write.key, found, expiresAtMs);
  if (isFixed(write.expiry)) keys.fixDeadline(write, expiresAtMs);
  return result;
}

/** `SET key value [options]` */
function set(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, value] = args;
  const { bucket } = context;
  const bad = checkKeys([key], context) ?? checkValue(value, context);
  if (bad !== null) return bad;
  return args.length === 2
    ? ask({ type: 'set', bucket, key, value })
    : setWithOptions(key, value, args.slice(2), context);
}

function setWithOptions(
  key: Uint8Array,
  value: Uint8Array,
  options: readonly Uint8Array[],
  context: CommandContext,
): ClientCommand {
  let condition: Condition | Comparison = ALWAYS;
  let expiry: Expiry = NO_EXPIRY;
  /** As in Redis an option may be repeated, and the last one counts. */
  let expiryName = '';
  let answer: RequestOf<'set-compared'>['answer'] = 'status';
  for (let at = 0; at < options.length; at++) {
    const option = options[at];
    const argument = takesArgument(option) ? options[++at] : undefined;
    if (takesArgument(option) && argument === undefined) return syntaxError('SET', undefined);
    const nextCondition = conditionOf(option, argument, context);
    const nextExpiry = expiryOption('SET', option, argument, context);
    if (nextCondition !== null) {
      if (isInvalid(nextCondition)) return nextCondition;
      if (condition !== ALWAYS && condition !== nextCondition)
        return invalid(
          `SET takes one condition${'test' in condition || 'test' in nextCondition ? '' : ': NX, XX, IFEQ or IFREV'}`,
        );
      condition = nextCondition;
    } else if (nextExpiry !== null) {
      if (isInvalid(nextExpiry)) return nextExpiry;
      if (expiry !== NO_EXPIRY && !isWord(option, expiryName))
        return invalid('SET takes one expiry: EX, PX, EXAT, PXAT or KEEPTTL');
      expiry = nextExpiry;
      expiryName = printable(option).toUpperCase();
    } else if (isWord(option, 'GET') && answer !== 'revision') answer = 'old';
    else if (isWord(option, 'REV') && answer !== 'old') answer = 'revision';
    else return syntaxError('SET', option);
  }
  const { bucket } = context;
  return 'test' in condition
    ? ask({ type: 'set-compared', bucket, key, value, ...condition, expiry, answer })
    : ask({ type: 'set-if', bucket, key, value, condition, expiry, answer });
}

/** `SETX key [options] VALUE value`: for the text dialect, where a value is the rest of the line. */
function parseSetOptionsFirst(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  let at = 1;
  while (at < args.length && !isWord(args[at], 'VALUE')) at += takesArgument(args[at]) ? 2 : 1;
  if (at >= args.length) return invalid("'SETX' ends in VALUE and the value");
  if (at !== args.length - 2) return wrongCount('SETX');
  const [key] = args;
  const value = args[at + 1];
  return (
    checkKeys([key], context) ??
    checkValue(value, context) ??
    setWithOptions(key, value, args.slice(1, at), context)
  );
}

/** Parses a condition option of SET, such as NX or IFREV. Returns null for any other option. */
function conditionOf(
  option: Uint8Array,
  argument: Uint8Array | undefined,
  context: CommandContext,
): Condition | Comparison | Invalid | null {
  if (isWord(option, 'NX')) return ABSENT;
  if (isWord(option, 'XX')) return PRESENT;
  if (argument === undefined) return null;
  if (isWord(option, 'IFEQ')) return checkValue(argument, context) ?? { type: 'value', value: argument };
  if (!isWord(option, 'IFREV')) return comparisonOf(option, argument, context);
  const revision = integerIn(argument, 0, Number.MAX_SAFE_INTEGER);
  return revision === null ? badRevision(argument) : { type: 'revision', revision };
}

/** Parses an expiry option, such as EX or KEEPTTL. Returns null for any other option. */
export function expiryOption(
  verb: string,
  option: Uint8Array,
  argument: Uint8Array | undefined,
  context: CommandContext,
): Expiry | Invalid | null {
  if (isWord(option, 'KEEPTTL')) return { type: 'keep' };
  const name = EXPIRY_OPTIONS.find((word) => isWord(option, word));
  if (name === undefined || argument === undefined) return null;
  const unitMs = name.startsWith('P') ? 1 : SECOND;
  const type = name.endsWith('AT') ? 'at' : 'after';
  return parseDeadline(argument, { verb, type, unitMs, sign: 'positive' }, context);
}

/** SETEX and PSETEX. */
function parseSetEx(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const [key, time, value] = args;
  const { bucket } = context;
  const unitMs = verb === 'SETEX' ? SECOND : 1;
  const expiry = parseDeadline(time, { verb, type: 'after', unitMs, sign: 'positive' }, context);
  if (isInvalid(expiry)) return expiry;
  return (
    checkKeys([key], context) ??
    checkValue(value, context) ??
    ask({ type: 'set-if', bucket, key, value, condition: ALWAYS, expiry, answer: 'status' })
  );
}

/** SETNX and GETSET. */
function parseSetNxOrGetSet(
  args: readonly Uint8Array[],
  context: CommandContext,
  verb: string,
): ClientCommand {
  const [key, value] = args;
  const { bucket } = context;
  const answer = verb === 'SETNX' ? 'flag' : 'old';
  const condition: Condition = verb === 'SETNX' ? ABSENT : ALWAYS;
  return (
    checkKeys([key], context) ??
    checkValue(value, context) ??
    ask({ type: 'set-if', bucket, key, value, condition, expiry: NO_EXPIRY, answer })
  );
}

/** `GETEX key [EX s | PX ms | EXAT s | PXAT ms | PERSIST]` */
function parseGetEx(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, first] = args;
  let expiry: Expiry = { type: 'keep' };
  for (let at = 1; at < args.length; at++) {
    const option = args[at];
    const next = isWord(option, 'PERSIST') ? NO_EXPIRY : expiryOption('GETEX', option, args[++at], context);
    if (next !== null && isInvalid(next)) return next;
    if (next === null || next.type === 'keep' || !isWord(option, printable(first).toUpperCase()))
      return syntaxError('GETEX', option);
    expiry = next;
  }
  return checkKeys([key], context) ?? ask({ type: 'get-expire', bucket: context.bucket, key, expiry });
}

function get(keys: LiveKeys, { bucket, key }: RequestOf<'get'>): ResultOrWork {
  const found = keys.find(bucket, key);
  if (found === null) return NO_VALUE;
  if (found.tag === PLAIN.tag) return { type: 'value', value: found.copy() };
  if (found.tag !== CHUNKED_TAG) throw new WrongType();
  return getChunked(keys, found);
}

function* getInPieces(keys: LiveKeys, read: RequestOf<'get'>): Work<Result> {
  const found = keys.find(read.bucket, read.key);
  if (found !== null && isLongerThanAValue(found))
    return yield* answerRange(keys, read, 0, stringLength(found));
  const started = get(keys, read);
  return isWork(started) ? yield* started : started;
}

function* getChunked(keys: LiveKeys, found: StoredValue): Work<Result> {
  return { type: 'value', value: yield* readWhole(keys, found) };
}
