/** Commands that read or write named keys, beyond the plainest: options of SET, counters, expiries, JSON parts. */
import { fromUtf8, strictUtf8 } from '../codec/bytes.ts';
import { parseInteger } from '../kv/integer.ts';
import {
  type Condition,
  type Expiry,
  type ExpiryTime,
  type Point,
  type PointWrite,
  TIME_MS_MAX,
} from '../kv/request.ts';
import {
  checkKeys,
  checkValue,
  type Invalid,
  integerIn,
  invalid,
  isInvalid,
  isWord,
  NOT_AN_INTEGER,
  printable,
  syntaxError,
  wrongCount,
} from './arguments.ts';
import { ask, type ClientCommand, type CommandContext } from './command.ts';

type SetIf = Extract<PointWrite, { type: 'set-if' }>;

const SECOND = 1000;

const NEVER: Expiry = { type: 'never' };
const ALWAYS: Condition = { type: 'always' };

/** Options that are followed by an argument. */
const EXPIRY_OPTIONS = ['EX', 'PX', 'EXAT', 'PXAT'] as const;
const WITH_ARGUMENT = [...EXPIRY_OPTIONS, 'IFEQ', 'IFREV'] as const;

export function takesArgument(option: Uint8Array): boolean {
  return WITH_ARGUMENT.some((word) => isWord(option, word));
}

/** `SET key value [options]` */
export function set(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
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
  let condition: Condition = ALWAYS;
  let expiry: Expiry = NEVER;
  /** As in Redis an option may be repeated, and the last one counts. */
  let expiryName = '';
  let answer: SetIf['answer'] = 'status';
  for (let at = 0; at < options.length; at++) {
    const option = options[at];
    const argument = takesArgument(option) ? options[++at] : undefined;
    if (takesArgument(option) && argument === undefined) return syntaxError('SET', undefined);
    const nextCondition = conditionOf(option, argument, context);
    const nextExpiry = expiryOption('SET', option, argument);
    if (nextCondition !== null) {
      if (isInvalid(nextCondition)) return nextCondition;
      if (condition !== ALWAYS && (condition.type !== nextCondition.type || argument !== undefined))
        return invalid('SET takes one condition: NX, XX, IFEQ or IFREV');
      condition = nextCondition;
    } else if (nextExpiry !== null) {
      if (isInvalid(nextExpiry)) return nextExpiry;
      if (expiry !== NEVER && !isWord(option, expiryName))
        return invalid('SET takes one expiry: EX, PX, EXAT, PXAT or KEEPTTL');
      expiry = nextExpiry;
      expiryName = printable(option).toUpperCase();
    } else if (isWord(option, 'GET') && answer !== 'revision') answer = 'old';
    else if (isWord(option, 'REV') && answer !== 'old') answer = 'revision';
    else return syntaxError('SET', option);
  }
  return ask({ type: 'set-if', bucket: context.bucket, key, value, condition, expiry, answer });
}

/** `SETX key [options] VALUE value`: for the text dialect, where a value is the rest of the line. */
export function setOptionsFirst(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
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

/** Null: it is no condition. */
function conditionOf(
  option: Uint8Array,
  argument: Uint8Array | undefined,
  context: CommandContext,
): Condition | Invalid | null {
  if (isWord(option, 'NX')) return { type: 'absent' };
  if (isWord(option, 'XX')) return { type: 'present' };
  if (argument === undefined) return null;
  if (isWord(option, 'IFEQ')) return checkValue(argument, context) ?? { type: 'value', value: argument };
  if (!isWord(option, 'IFREV')) return null;
  const revision = integerIn(argument, 0, Number.MAX_SAFE_INTEGER);
  return revision === null ? badRevision(argument) : { type: 'revision', revision };
}

export function badRevision(argument: Uint8Array): Invalid {
  return invalid(`revision '${printable(argument)}' is not a whole number from 0 on`);
}

/** Null: it is no expiry. */
function expiryOption(
  verb: string,
  option: Uint8Array,
  argument: Uint8Array | undefined,
): Expiry | Invalid | null {
  if (isWord(option, 'KEEPTTL')) return { type: 'keep' };
  const name = EXPIRY_OPTIONS.find((word) => isWord(option, word));
  if (name === undefined || argument === undefined) return null;
  const unit = name.startsWith('P') ? 1 : SECOND;
  const amount = integerIn(argument, 1, TIME_MS_MAX / unit);
  if (amount === null) return badTime(verb, argument);
  return { type: name.endsWith('AT') ? 'at' : 'after', ms: amount * unit };
}

function badTime(verb: string, argument: Uint8Array): Invalid {
  return invalid(`invalid expire time '${printable(argument)}' in '${verb}'`);
}

/** SETEX and PSETEX. */
export function setExpiring(
  args: readonly Uint8Array[],
  context: CommandContext,
  verb: string,
): ClientCommand {
  const [key, time, value] = args;
  const { bucket } = context;
  const unit = verb === 'SETEX' ? SECOND : 1;
  const amount = integerIn(time, 1, TIME_MS_MAX / unit);
  if (amount === null) return badTime(verb, time);
  const expiry: Expiry = { type: 'after', ms: amount * unit };
  return (
    checkKeys([key], context) ??
    checkValue(value, context) ??
    ask({ type: 'set-if', bucket, key, value, condition: ALWAYS, expiry, answer: 'status' })
  );
}

/** SETNX and GETSET. */
export function setAnswering(
  args: readonly Uint8Array[],
  context: CommandContext,
  verb: string,
): ClientCommand {
  const [key, value] = args;
  const { bucket } = context;
  const answer = verb === 'SETNX' ? 'flag' : 'old';
  const condition: Condition = verb === 'SETNX' ? { type: 'absent' } : ALWAYS;
  return (
    checkKeys([key], context) ??
    checkValue(value, context) ??
    ask({ type: 'set-if', bucket, key, value, condition, expiry: NEVER, answer })
  );
}

/** `GETEX key [EX s | PX ms | EXAT s | PXAT ms | PERSIST]` */
export function getExpiring(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, first] = args;
  let expiry: Expiry = { type: 'keep' };
  for (let at = 1; at < args.length; at++) {
    const option = args[at];
    const next = isWord(option, 'PERSIST') ? NEVER : expiryOption('GETEX', option, args[++at]);
    if (next !== null && isInvalid(next)) return next;
    if (next === null || next.type === 'keep' || !isWord(option, printable(first).toUpperCase()))
      return syntaxError('GETEX', option);
    expiry = next;
  }
  return checkKeys([key], context) ?? ask({ type: 'get-expire', bucket: context.bucket, key, expiry });
}

/** INCR, DECR (no amount), INCRBY, DECRBY. */
export function add(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const [key, amount] = args;
  const { bucket } = context;
  const sign = verb.startsWith('DECR') ? -1n : 1n;
  const by = amount === undefined ? 1n : parseInteger(amount);
  if (by === null) return NOT_AN_INTEGER;
  return checkKeys([key], context) ?? ask({ type: 'add', bucket, key, by: sign * by });
}

export function append(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, value] = args;
  const { bucket } = context;
  return (
    checkKeys([key], context) ?? checkValue(value, context) ?? ask({ type: 'append', bucket, key, value })
  );
}

/** MSET and MSETNX. */
export function setMany(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  if (args.length % 2 !== 0) return wrongCount(verb);
  const keys = args.filter((_arg, at) => at % 2 === 0);
  const values = args.filter((_arg, at) => at % 2 === 1);
  const bad = checkKeys(keys, context);
  if (bad !== null) return bad;
  for (const value of values) {
    const badValue = checkValue(value, context);
    if (badValue !== null) return badValue;
  }
  const condition = verb === 'MSET' ? 'always' : 'all-absent';
  return ask({ type: 'set-many', bucket: context.bucket, keys, values, condition });
}

/** Of commands that name nothing but keys. */
export function ofKeys(
  request: (keys: readonly Uint8Array[], bucket: string) => ClientCommand,
): (args: readonly Uint8Array[], context: CommandContext) => ClientCommand {
  return (args, context) => checkKeys(args, context) ?? request(args, context.bucket);
}

const EXPIRE_OPTIONS = ['NX', 'XX', 'GT', 'LT'];
/** By the options that are given, in that order. No expiry is later than none, so GT implies XX. */
const WHENS: Readonly<Partial<Record<string, Extract<PointWrite, { type: 'expire' }>['when']>>> = {
  '': 'always',
  NX: 'never-expires',
  XX: 'expires',
  GT: 'later',
  LT: 'sooner',
  'XX GT': 'later',
  'XX LT': 'expires-and-sooner',
};

/** `EXPIRE key seconds [NX|XX|GT|LT]` and its three sisters. */
export function expire(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const [key, time, ...options] = args;
  const { bucket } = context;
  const unit = verb.startsWith('P') ? 1 : SECOND;
  const amount = integerIn(time, -TIME_MS_MAX / unit, TIME_MS_MAX / unit);
  if (amount === null) return badTime(verb, time);
  const unknown = options.find((option) => !EXPIRE_OPTIONS.some((word) => isWord(option, word)));
  if (unknown !== undefined) return syntaxError(verb, unknown);
  const given = EXPIRE_OPTIONS.filter((word) => options.some((option) => isWord(option, word)));
  const when = WHENS[given.join(' ')];
  if (when === undefined)
    return invalid(
      `${given[0] === 'NX' ? 'NX and XX, GT or LT' : 'GT and LT'} options at the same time are not compatible`,
    );
  const expiry: ExpiryTime = { type: verb.endsWith('AT') ? 'at' : 'after', ms: amount * unit };
  return checkKeys([key], context) ?? ask({ type: 'expire', bucket, key, expiry, when });
}

/** Of commands of one key and nothing else. */
export function ofKey(
  request: (key: Uint8Array, bucket: string) => Point,
): (args: readonly Uint8Array[], context: CommandContext) => ClientCommand {
  return (args, context) => checkKeys(args, context) ?? ask(request(args[0], context.bucket));
}

/** TTL and its sisters. */
export function expiry(
  from: 'now' | 'epoch',
  unit: 's' | 'ms',
): (args: readonly Uint8Array[], context: CommandContext) => ClientCommand {
  return ofKey((key, bucket) => ({ type: 'expiry', bucket, key, from, unit }));
}

export function jsonGet(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, bytes] = args;
  const { bucket } = context;
  const path = strictUtf8(bytes);
  if (path === null) return badPath();
  return checkKeys([key], context) ?? ask({ type: 'json-get', bucket, key, path });
}

export function jsonSet(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, bytes, value] = args;
  const { bucket } = context;
  const path = strictUtf8(bytes);
  if (path === null) return badPath();
  const json = strictUtf8(value);
  if (json === null) return invalid('invalid JSON value: not UTF-8');
  return (
    checkKeys([key], context) ??
    checkValue(value, context) ??
    ask({ type: 'json-set', bucket, key, path, json })
  );
}

export function jsonDelete(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, bytes] = args;
  const { bucket } = context;
  const path = strictUtf8(bytes);
  if (path === null) return badPath();
  return checkKeys([key], context) ?? ask({ type: 'json-delete', bucket, key, path });
}

export function jsonAdd(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, bytes, by] = args;
  const { bucket } = context;
  const path = strictUtf8(bytes);
  if (path === null) return badPath();
  // Whether it is a number is found out where it is added.
  return checkKeys([key], context) ?? ask({ type: 'json-add', bucket, key, path, by: fromUtf8(by) });
}

function badPath(): Invalid {
  return invalid('invalid path: not UTF-8');
}
