/**
 * How each command is written, told from docs/commands.md and not from the server's parsers. What does not keep to it must be
 * refused, whatever it would mean.
 *
 * `[A|B n]`: at most one of these options; `(A|B n)`: one of them, any number of times;
 * `{A n}`: an option that may be repeated; options that follow each other come in any
 * order. A word in capitals stands for itself, any other names a kind of argument.
 */
import type { Dialect } from '../clients/dialect.ts';
import type { ExplorerVerb } from './connection_commands.ts';

const EXPIRY = 'EX time|PX time|EXAT time|PXAT time';
const CONDITION = '(NX|XX|IFEQ any|IFREV revision)';
const SET_OPTIONS = `${CONDITION} (${EXPIRY}|KEEPTTL) (GET|REV)`;
const EXPIRE = 'any offset {NX|XX|GT|LT}';
const STALE = 'STALE [MAXAGE positive] [MINREV revision] {REV}';

/** Each way to write it. */
const USAGES: Readonly<Record<ExplorerVerb, string | readonly string[]>> = {
  SET: `any any ${SET_OPTIONS}`,
  SETX: `any ${SET_OPTIONS} VALUE value`,
  SETNX: 'any value',
  SETEX: 'any time value',
  PSETEX: 'any time value',
  GET: 'any',
  GETREV: 'any',
  GETSET: 'any value',
  GETDEL: 'any',
  GETEX: `any (${EXPIRY}|PERSIST)`,
  STRLEN: 'any',
  TYPE: 'any',
  APPEND: 'any value',
  INCR: 'any',
  DECR: 'any',
  INCRBY: 'any integer',
  DECRBY: 'any integer',
  MGET: 'many',
  MSET: 'pairs',
  MSETNX: 'pairs',
  DEL: 'many',
  EXISTS: 'many',
  UNLINK: 'many',
  TOUCH: 'many',
  RENAME: 'any any',
  RENAMENX: 'any any',
  COPY: 'any any {REPLACE}',
  GETRANGE: 'any integer integer',
  SETRANGE: 'any revision value',
  INCRBYFLOAT: 'any decimal',
  OBJECT: 'ENCODING any',
  MEMORY: 'USAGE any',
  RANDOMKEY: '',
  EVAL: ['any revision', 'any revision many'],
  HELLO: ['', 'many'],
  EXPIRE,
  PEXPIRE: EXPIRE,
  EXPIREAT: EXPIRE,
  PEXPIREAT: EXPIRE,
  PERSIST: 'any',
  TTL: 'any',
  PTTL: 'any',
  EXPIRETIME: 'any',
  PEXPIRETIME: 'any',
  JGET: 'any any',
  JSET: 'any any value',
  JDEL: 'any any',
  JINCR: 'any any any',
  RANGE: 'any any [LIMIT page] [REVERSE]',
  SCAN: 'cursor {MATCH any} {TYPE any} {COUNT positive}',
  KEYS: 'any',
  DBSIZE: '',
  FEED: 'since {PREFIX any} {LIMIT page} {WAIT wait}',
  LIST: 'BUCKETS',
  DROP: 'BUCKET any',
  FLUSHDB: '[ASYNC|SYNC]',
  PING: ['', 'any'],
  ECHO: 'any',
  CONFIG: 'GET many',
  COMMAND: ['', 'many'],
  MULTI: '',
  EXEC: '',
  DISCARD: '',
  WATCH: 'many',
  UNWATCH: '',
  // Of these some that are wrong are known, see `mistakes.ts`.
  TXN: 'many',
  SESSION: ['OPEN [PX idle]', 'CLOSE positive', 'DO positive positive command'],
  READ: ['LINEARIZABLE words', 'LEASE words', `${STALE} words`],
  CONSISTENCY: ['', 'LINEARIZABLE', 'LEASE', STALE],
  USE: 'any',
  SELECT: 'database',
  GROUP: 'positive',
};

/** In lines of text. */
const TEXT_USAGES: Partial<Record<string, string>> = {
  SET: 'any value',
  DEL: 'any',
  EXISTS: 'any',
  UNLINK: 'any',
  TOUCH: 'any',
};

const whole =
  (least: number, most = Number.MAX_SAFE_INTEGER) =>
  (word: string): boolean =>
    /^-?\d+$/.test(word) && Number(word) >= least && Number(word) <= most;

const KINDS: Readonly<Record<string, (word: string) => boolean>> = {
  any: () => true,
  time: whole(1),
  offset: whole(Number.MIN_SAFE_INTEGER),
  positive: whole(1),
  revision: whole(0),
  page: whole(1, 10_000),
  wait: whole(0, 60_000),
  idle: whole(1000),
  database: whole(0, 15),
  integer: (word) => /^(0|-?[1-9]\d*)$/.test(word) && BigInt.asIntN(64, BigInt(word)) === BigInt(word),
  cursor: (word) => /^\d+$/.test(word),
  since: (word) => word === '$' || KINDS.revision(word),
  decimal: (word) => word !== '' && Number.isFinite(Number(word)),
};

/** One that is put in when the command is sent is right wherever it is drawn. */
const LATER = /^<.+>$/;

/** Whether a command is written as it should be. */
export function isUsage([verb, ...args]: readonly string[], as: Dialect): boolean {
  const usages = (as === 'text' ? TEXT_USAGES[verb] : undefined) ?? USAGES[verb as ExplorerVerb];
  if (usages === undefined) return false;
  return [usages].flat().some((usage) => fits(usage.match(/\[.*?\]|\{.*?\}|\(.*?\)|\S+/g) ?? [], args, as));
}

/** Options that follow each other are taken as they come. */
function fits(parts: readonly string[], args: readonly string[], as: Dialect): boolean {
  const [part] = parts;
  if (part === undefined) return args.length === 0;
  if (/^[[{(]/.test(part)) {
    const count = parts.findIndex((next) => !/^[[{(]/.test(next));
    const options = parts.slice(0, count < 0 ? parts.length : count);
    return fits(parts.slice(options.length), behindOptions(options, args), as);
  }
  switch (part) {
    case 'many':
      return args.length > 0;
    case 'pairs':
      return args.length > 0 && args.length % 2 === 0;
    case 'command':
      return args.length > 0 && isUsage(args, as);
    case 'words':
      // What READ carries is cut into words in text, too.
      return args.length > 0 && isUsage(args, 'resp');
    case 'value':
      // In text it is the rest of the line.
      return as === 'text' ? args.length > 0 : args.length === 1;
  }
  const [word, ...rest] = args;
  return word !== undefined && isOfKind(part, word) && fits(parts.slice(1), rest, as);
}

function behindOptions(options: readonly string[], args: readonly string[]): readonly string[] {
  for (const option of options) {
    for (const alternative of option.slice(1, -1).split('|')) {
      const [name, kind] = alternative.split(' ');
      if (args[0] !== name) continue;
      const length = kind === undefined ? 1 : 2;
      if (kind !== undefined && (args[1] === undefined || !isOfKind(kind, args[1]))) return args;
      const left = option.startsWith('{') ? options : options.filter((other) => other !== option);
      return behindOptions(
        option.startsWith('(') && !name.startsWith('IF') ? [...left, `{${alternative}}`] : left,
        args.slice(length),
      );
    }
  }
  return args;
}

function isOfKind(kind: string, word: string): boolean {
  return /^[A-Z]+$/.test(kind) ? word === kind : LATER.test(word) || KINDS[kind](word);
}
