/**
 * What may come of each command. Each is a mark: a campaign in which one was never reached has a hole (`--require-marks`).
 */
import { type Answer, isRefusal } from '../../spec/answer.ts';
import type { ExplorerVerb } from './connection_commands.ts';

const TIMES = 'invalid expire time';
const SET = ['OK', 'nothing', 'a value', 'a number', TIMES, 'takes one condition', 'takes one expiry'];
const SUM = ['a number', 'not an integer', 'would overflow'];
const FOUND = ['a value', 'nothing'];
const HELD = ['0', 'a number'];
const TIME_LEFT = ['a number', '-1', '-2'];
const NO_DOCUMENT = ['invalid path', 'invalid JSON'];
const PAGE = ['a page', 'the last page'];

export const OUTCOMES: Readonly<Record<ExplorerVerb, readonly string[]>> = {
  SET,
  SETX: SET,
  SETNX: HELD,
  SETEX: ['OK', TIMES],
  PSETEX: ['OK'],
  GET: FOUND,
  GETREV: ['a list', 'nothing'],
  GETSET: FOUND,
  GETDEL: FOUND,
  GETEX: [...FOUND, TIMES],
  STRLEN: HELD,
  TYPE: ['string', 'none'],
  APPEND: ['a number'],
  INCR: SUM,
  DECR: SUM,
  INCRBY: SUM,
  DECRBY: SUM,
  MGET: ['a list'],
  MSET: ['OK'],
  MSETNX: HELD,
  DEL: ['OK', ...HELD],
  EXISTS: HELD,
  UNLINK: ['OK', ...HELD],
  TOUCH: HELD,
  RENAME: ['OK', 'no such key'],
  RENAMENX: [...HELD, 'no such key'],
  COPY: [...HELD, 'objects are the same'],
  GETRANGE: ['a value'],
  SETRANGE: ['a number'],
  INCRBYFLOAT: ['a value', 'not a valid float'],
  OBJECT: FOUND,
  MEMORY: ['a number', 'nothing'],
  RANDOMKEY: FOUND,
  EVAL: ['a list', 'not an integer'],
  HELLO: ['a list'],
  EXPIRE: [...HELD, 'are not compatible'],
  PEXPIRE: [...HELD, TIMES],
  EXPIREAT: HELD,
  PEXPIREAT: HELD,
  PERSIST: HELD,
  TTL: TIME_LEFT,
  PTTL: TIME_LEFT,
  EXPIRETIME: TIME_LEFT,
  PEXPIRETIME: TIME_LEFT,
  JGET: [...FOUND, ...NO_DOCUMENT, 'field not found'],
  JSET: ['OK', ...NO_DOCUMENT, 'there is no such key', 'field not found', 'is behind the end'],
  JDEL: [...HELD, ...NO_DOCUMENT, 'a whole value is deleted with DEL'],
  JINCR: [...FOUND, ...NO_DOCUMENT, 'field not found', 'is not a number'],
  RANGE: PAGE,
  SCAN: [...PAGE, 'invalid cursor'],
  KEYS: ['a list', 'an empty list'],
  DBSIZE: HELD,
  FEED: ['changes', 'no changes', 'are not kept any more', 'is in the future'],
  LIST: ['a list', 'a value'],
  DROP: ['OK'],
  FLUSHDB: ['OK'],
  PING: ['a value'],
  ECHO: ['a value'],
  CONFIG: ['a list', 'unknown subcommand'],
  COMMAND: ['an empty list', 'a list', 'a number'],
  MULTI: ['OK', 'MULTI calls can not be nested', 'QUEUED', 'is not allowed in a transaction'],
  EXEC: [
    'a list',
    'nothing',
    'command n of the transaction failed',
    'Transaction discarded',
    'without MULTI',
  ],
  DISCARD: ['OK', 'without MULTI'],
  WATCH: ['OK'],
  UNWATCH: ['OK'],
  TXN: ['then', 'else', 'command n of the transaction failed'],
  SESSION: ['OPEN', 'CLOSE', 'DO', 'is not open', 'is too old', 'SESSION DO takes a write'],
  READ: ['LINEARIZABLE', 'LEASE', 'STALE', 'READ takes a read'],
  CONSISTENCY: ['OK', 'a value', 'is not LINEARIZABLE, LEASE or STALE'],
  USE: ['OK'],
  SELECT: ['OK', 'invalid DB index', 'DB index is out of range'],
  GROUP: ['OK', 'does not host group', 'UNWATCH first'],
};

/** Conditions of SET and of the commands that set an expiry, each of which has held and has not. */
const OPTIONS = [
  ...['NX', 'XX', 'IFEQ', 'IFREV'].map((option) => `SET ${option}`),
  ...['NX', 'XX', 'GT', 'LT'].map((option) => `EXPIRE ${option}`),
];

/** All marks. */
export function explorerMarks(): string[] {
  const conditions = OPTIONS.flatMap((option) => [`${option}: held`, `${option}: did not hold`]);
  const outcomes = Object.entries(OUTCOMES).flatMap(([verb, kinds]) =>
    kinds.map((kind) => `${verb}: ${kind}`),
  );
  return [...outcomes, ...conditions];
}

/** Those that a command has reached by its answer. */
export function marksOf(words: readonly string[], told: Answer): string[] {
  const [verb] = words;
  // Behind MULTI it has not been asked yet.
  if (told === 'QUEUED' || told === '!is not allowed in a transaction')
    return [`MULTI: ${told.replace('!', '')}`];
  const kind = kindOf(words, told);
  // Only the errors that are listed as outcomes count.
  if (isRefusal(told)) return OUTCOMES[verb as ExplorerVerb]?.includes(kind) ? [`${verb}: ${kind}`] : [];
  const marks = [`${verb}: ${kind}`];
  const family = /^P?EXPIRE/.test(verb) ? 'EXPIRE' : 'SET';
  for (const option of OPTIONS) {
    const [name, condition] = option.split(' ');
    const options = verb === 'SETX' ? words.slice(2, -2) : words.slice(family === 'SET' ? 3 : 2);
    if (name !== family || !/^(SETX?|P?EXPIRE(AT)?)$/.test(verb) || !options.includes(condition)) continue;
    if (!options.includes('GET'))
      marks.push(`${option}: ${told === null || told === 0 ? 'did not hold' : 'held'}`);
  }
  return marks;
}

function kindOf([verb, word]: readonly string[], told: Answer): string {
  if (isRefusal(told)) return told.slice(1).replace(/command \d+/, 'command n');
  if (verb === 'SESSION' || verb === 'READ') return word;
  if (verb === 'TYPE') return String(told);
  if (told === null) return 'nothing';
  if (typeof told === 'string') return told === 'OK' ? told : 'a value';
  if (!Array.isArray(told)) {
    const isSum = /^(INCR|DECR|SETRANGE)/.test(verb);
    return isSum || Number(told) > 0 ? 'a number' : String(told);
  }
  if (verb === 'TXN') return told[0] === 1 ? 'then' : 'else';
  if (verb === 'RANGE' || verb === 'SCAN')
    return told[0] === null || told[0] === '0' ? 'the last page' : 'a page';
  if (verb === 'FEED') return sizeOf(told[1]) > 0 ? 'changes' : 'no changes';
  return told.length === 0 ? 'an empty list' : 'a list';
}

function sizeOf(list: Answer): number {
  return Array.isArray(list) ? list.length : 0;
}
