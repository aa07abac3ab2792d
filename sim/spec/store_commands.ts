/**
 * The commands that read or write stored data, one entry each. Their meaning is written independently of the server's
 * parsers. `connection_commands.ts` has the commands that depend on the connection's state.
 */
import { utf8 } from '../../src/codec/bytes.ts';
import { COMMANDS, type Verb } from '../../src/kinds/index.ts';
import { type Answer, refused } from './answer.ts';
import { type Behaviour, commandBuilder } from './command.ts';
import type { Draws } from './draws.ts';
import { expiryOf, type Meaning, says, setIf } from './meaning.ts';

type StoreCommand = Behaviour<Meaning>;

const command = commandBuilder<Meaning>();

// Argument syntax that several commands share, in the notation of `usage.ts`.
const EXPIRY = 'EX time|PX time|EXAT time|PXAT time';
const CONDITION = '(NX|XX|IFEQ any|IFREV revision)';
const SET_OPTIONS = `${CONDITION} (${EXPIRY}|KEEPTTL) (GET|REV)`;
const EXPIRE_USAGE = 'any offset {NX|XX|GT|LT}';
const ONE_KEY_IN_TEXT = { resp: 'many', text: 'any' };

// Kinds of answer that several commands share.
const TIMES = 'invalid expire time';
const SET_OUTCOMES = [
  'OK',
  'nothing',
  'a value',
  'a number',
  TIMES,
  'takes one condition',
  'takes one expiry',
];
const SUM = ['a number', 'not an integer', 'would overflow'];
const FOUND = ['a value', 'nothing'];
const HELD = ['0', 'a number'];
const TIME_LEFT = ['a number', '-1', '-2'];
const NO_DOCUMENT = ['invalid path', 'invalid JSON'];
export const PAGE = ['a page', 'the last page'];

const WHENS = {
  NX: 'never-expires',
  XX: 'expires',
  GT: 'later',
  LT: 'sooner',
  'XX GT': 'later',
  'LT XX': 'expires-and-sooner',
  'NX NX': 'never-expires',
} as const;
const VALUE = 'VALUE';
/** What COMMAND GETKEYS answers for one command of each shape. */
const KEYS_OF: Readonly<Record<string, Answer>> = {
  'GET a': ['a'],
  'DEL a b': ['a', 'b'],
  'MSET a 1 b 2': ['a', 'b'],
  'TXN THEN 2 GET a': ['a'],
};

/** A command whose only argument is a key. */
function singleKeyCommand(make: (key: Uint8Array) => Meaning): StoreCommand {
  return { draw: (draws) => [draws.key()], means: ([key]) => make(utf8(key)) };
}

/** `sign`: 1 adds, -1 subtracts. */
function add(sign: bigint, by: 'one' | 'given'): StoreCommand {
  return {
    draw: (draws) => {
      const key = draws.key('number');
      return by === 'one' ? [key] : [key, draws.chance(100) ? 'x' : draws.integer()];
    },
    means: ([key, amount = '1']) =>
      amount === 'x'
        ? says(refused('not an integer'))
        : { type: 'add', key: utf8(key), by: sign * BigInt(amount) },
  };
}

function expire(option: 'EX' | 'PX' | 'EXAT' | 'PXAT'): StoreCommand {
  return {
    draw: (draws) => {
      const time = {
        EX: draws.pick(['1', '9', '100', '1000', '-1']),
        PX: draws.chance(60) ? 'soon' : draws.shortMs(),
        EXAT: draws.pick(['<seconds+2>', '<seconds+9>', '<seconds+500>', '<seconds-1>']),
        PXAT: draws.pick([`<ms+${draws.shortMs()}>`, '<ms+5000>', '<ms+50000>', '<ms-1>']),
      }[option];
      return [
        draws.key(),
        time,
        ...draws.pick([[], [], ['GT', 'LT'], ...Object.keys(WHENS).map((options) => options.split(' '))]),
      ];
    },
    means: ([key, time, ...options]) => {
      const expiry = expiryOf(option, time, Number.NEGATIVE_INFINITY);
      if (expiry === null) return says(refused('invalid expire time'));
      const when = options.length === 0 ? 'always' : WHENS[options.join(' ') as 'NX'];
      if (when === undefined) return says(refused('are not compatible'));
      return {
        type: 'expire',
        key: utf8(key),
        expiry,
        when,
      };
    },
  };
}

function setExpiring(option: 'EX' | 'PX'): StoreCommand {
  return {
    draw: (draws) => {
      const [key, value] = draws.pair();
      return [key, option === 'EX' ? draws.pick(['1', '2', '0']) : draws.shortMs(), value];
    },
    means: ([key, time, value]) => setIf(key, value, [option, time]),
  };
}

function timeToLive(from: 'now' | 'epoch', unit: 's' | 'ms'): StoreCommand {
  return singleKeyCommand((key) => ({ type: 'expiry', key, from, unit }));
}

function setMany(condition: 'always' | 'all-absent'): StoreCommand {
  return {
    draw: (draws) => draws.some(() => draws.pair()).flat(),
    means: (args) => ({
      type: 'set-many',
      keys: args.filter((_word, at) => at % 2 === 0).map(utf8),
      values: args.filter((_word, at) => at % 2 === 1).map(utf8),
      condition,
    }),
  };
}

/** A command that takes several keys, or only one in the text protocol. */
function multiKeyCommand(make: (keys: Uint8Array[]) => Meaning): StoreCommand {
  return {
    draw: (draws) => (draws.as === 'text' ? [draws.key()] : draws.keys()),
    means: (keys) => make(keys.map(utf8)),
  };
}

function rename(target: 'any' | 'absent'): StoreCommand {
  return {
    draw: (draws) => [draws.key(), draws.key()],
    means: ([key, to]) => ({ type: 'rename', key: utf8(key), to: utf8(to), target }),
  };
}

function describe(word: string, aspect: 'encoding' | 'bytes'): StoreCommand {
  return {
    draw: (draws) => [word, draws.key()],
    means: ([, key]) => ({ type: 'describe', key: utf8(key), aspect }),
  };
}

/** Splits off the pattern's literal prefix. Only keys with that prefix count towards the size of a page. */
export function patternOf(pattern: string): { prefix: Uint8Array; match: Uint8Array } {
  return { prefix: utf8(pattern.split(/[*?[]/)[0]), match: utf8(pattern) };
}

/** Draws at most one condition, one expiry and one reply option. Sometimes adds a conflicting option. */
function setOptions(draws: Draws, key: string): string[] {
  const condition = draws.pick([
    [],
    [],
    ['NX'],
    ['XX'],
    ['IFEQ', draws.chance(700) ? `<value:${key}>` : 'other'],
    ['IFREV', draws.chance(700) ? `<revision:${key}>` : '3'],
  ]);
  const expiry = draws.pick([[], [], ['KEEPTTL'], draws.expiry()]);
  const answer = draws.pick([[], [], ['GET'], ['REV']]);
  return [
    ...condition,
    ...expiry,
    ...answer,
    ...(draws.chance(100) ? draws.pick([['XX'], ['PX', '50']]) : []),
  ];
}

export const STORE_COMMANDS = {
  SET: command({ resp: `any any ${SET_OPTIONS}`, text: 'any value' }, SET_OUTCOMES, {
    draw: (draws) => {
      const [key, value] = draws.pair();
      return draws.as === 'text' ? [key, value] : [key, value, ...setOptions(draws, key)];
    },
    means: ([key, value, ...options]) =>
      options.length === 0 ? { type: 'set', key: utf8(key), value: utf8(value) } : setIf(key, value, options),
  }),
  SETX: command(`any ${SET_OPTIONS} VALUE value`, SET_OUTCOMES, {
    draw: (draws) => {
      const [key, value] = draws.pair();
      return [key, ...setOptions(draws, key), VALUE, value];
    },
    means: (args) => setIf(args[0], args[args.length - 1], args.slice(1, -2)),
  }),
  SETNX: command('any value', HELD, {
    draw: (draws) => draws.pair(),
    means: ([key, value]) => setIf(key, value, ['NX'], 'flag'),
  }),
  SETEX: command('any time value', ['OK', TIMES], setExpiring('EX')),
  PSETEX: command('any time value', ['OK'], setExpiring('PX')),
  GET: command(
    'any',
    FOUND,
    singleKeyCommand((key) => ({ type: 'get', key })),
  ),
  GETREV: command(
    'any',
    ['a list', 'nothing'],
    singleKeyCommand((key) => ({ type: 'get-revision', key })),
  ),
  GETSET: command('any value', FOUND, {
    draw: (draws) => draws.pair(),
    means: ([key, value]) => setIf(key, value, [], 'old'),
  }),
  GETDEL: command(
    'any',
    FOUND,
    singleKeyCommand((key) => ({ type: 'get-delete', key })),
  ),
  GETEX: command(`any (${EXPIRY}|PERSIST)`, [...FOUND, TIMES], {
    draw: (draws) => [draws.key(), ...draws.pick([[], ['PERSIST'], draws.expiry(), draws.expiry()])],
    means: ([key, option, time]) => {
      const of = { type: 'get-expire', key: utf8(key) } as const;
      if (option === undefined) return { ...of, expiry: { type: 'keep' } };
      if (option === 'PERSIST') return { ...of, expiry: { type: 'never' } };
      const expiry = expiryOf(option, time);
      return expiry === null ? says(refused('invalid expire time')) : { ...of, expiry };
    },
  }),
  STRLEN: command(
    'any',
    HELD,
    singleKeyCommand((key) => ({ type: 'length', key })),
  ),
  TYPE: command(
    'any',
    ['string', 'none'],
    singleKeyCommand((key) => ({ type: 'kind', key })),
  ),
  APPEND: command('any value', ['a number'], {
    draw: (draws) => [draws.key('text'), draws.pick(['+', '1', '.'.repeat(30)])],
    means: ([key, value]) => ({ type: 'append', key: utf8(key), value: utf8(value) }),
  }),
  INCR: command('any', SUM, add(1n, 'one')),
  DECR: command('any', SUM, add(-1n, 'one')),
  INCRBY: command('any integer', SUM, add(1n, 'given')),
  DECRBY: command('any integer', SUM, add(-1n, 'given')),
  MGET: command('many', ['a list'], {
    draw: (draws) => draws.keys(),
    means: (keys) => ({ type: 'get-many', keys: keys.map(utf8) }),
  }),
  MSET: command('pairs', ['OK'], setMany('always')),
  MSETNX: command('pairs', HELD, setMany('all-absent')),
  DEL: command(
    ONE_KEY_IN_TEXT,
    ['OK', ...HELD],
    multiKeyCommand((keys) => ({ type: 'delete', keys })),
  ),
  EXISTS: command(
    ONE_KEY_IN_TEXT,
    HELD,
    multiKeyCommand((keys) => ({ type: 'exists', keys })),
  ),
  UNLINK: command(
    ONE_KEY_IN_TEXT,
    ['OK', ...HELD],
    multiKeyCommand((keys) => ({ type: 'delete', keys })),
  ),
  TOUCH: command(
    ONE_KEY_IN_TEXT,
    HELD,
    multiKeyCommand((keys) => ({ type: 'exists', keys })),
  ),
  RENAME: command('any any', ['OK', 'no such key'], rename('any')),
  RENAMENX: command('any any', [...HELD, 'no such key'], rename('absent')),
  COPY: command('any any {REPLACE}', [...HELD, 'objects are the same'], {
    draw: (draws) => [draws.key(), draws.key(), ...draws.pick([[], ['REPLACE']])],
    means: ([key, to, option]) =>
      key === to
        ? says(refused('objects are the same'))
        : { type: 'copy', key: utf8(key), to: utf8(to), target: option === undefined ? 'absent' : 'any' },
  }),
  GETRANGE: command('any integer integer', ['a value'], {
    draw: (draws) => [draws.key(), draws.integer(), draws.integer()],
    means: ([key, start, end]) => ({
      type: 'get-range',
      key: utf8(key),
      start: Number(start),
      end: Number(end),
    }),
  }),
  SETRANGE: command('any revision value', ['a number'], {
    draw: (draws) => [draws.key('text'), draws.pick(['0', '2', '40']), draws.text()],
    means: ([key, offset, value]) => ({
      type: 'set-range',
      key: utf8(key),
      offset: Number(offset),
      value: utf8(value),
    }),
  }),
  INCRBYFLOAT: command('any decimal', ['a value', 'not a valid float'], {
    draw: (draws) => [draws.key('number'), draws.pick(['0.5', '-1.5', '3.0', '-2'])],
    means: ([key, by]) => ({ type: 'add-decimal', key: utf8(key), by: utf8(by) }),
  }),
  OBJECT: command('ENCODING any', FOUND, describe('ENCODING', 'encoding')),
  MEMORY: command('USAGE any', ['a number', 'nothing'], describe('USAGE', 'bytes')),
  EXPIRE: command(EXPIRE_USAGE, [...HELD, 'are not compatible'], expire('EX')),
  PEXPIRE: command(EXPIRE_USAGE, [...HELD, TIMES], expire('PX')),
  EXPIREAT: command(EXPIRE_USAGE, HELD, expire('EXAT')),
  PEXPIREAT: command(EXPIRE_USAGE, HELD, expire('PXAT')),
  PERSIST: command(
    'any',
    HELD,
    singleKeyCommand((key) => ({ type: 'persist', key })),
  ),
  TTL: command('any', TIME_LEFT, timeToLive('now', 's')),
  PTTL: command('any', TIME_LEFT, timeToLive('now', 'ms')),
  EXPIRETIME: command('any', TIME_LEFT, timeToLive('epoch', 's')),
  PEXPIRETIME: command('any', TIME_LEFT, timeToLive('epoch', 'ms')),
  JGET: command('any any', [...FOUND, ...NO_DOCUMENT, 'field not found'], {
    draw: (draws) => [draws.key('json'), draws.path()],
    means: ([key, path]) => ({ type: 'json-get', key: utf8(key), path }),
  }),
  JSET: command(
    'any any value',
    ['OK', ...NO_DOCUMENT, 'there is no such key', 'field not found', 'is behind the end'],
    {
      draw: (draws) => [draws.key('json'), draws.path(), draws.jsonPart()],
      means: ([key, path, json]) => ({ type: 'json-set', key: utf8(key), path, json }),
    },
  ),
  JDEL: command('any any', [...HELD, ...NO_DOCUMENT, 'a whole value is deleted with DEL'], {
    draw: (draws) => [draws.key('json'), draws.path()],
    means: ([key, path]) => ({ type: 'json-delete', key: utf8(key), path }),
  }),
  JINCR: command('any any any', [...FOUND, ...NO_DOCUMENT, 'field not found', 'is not a number'], {
    draw: (draws) => [draws.key('json'), draws.path(), draws.pick(['1', '-3', '0.5', 'x'])],
    means: ([key, path, by]) => ({ type: 'json-add', key: utf8(key), path, by }),
  }),
  RANGE: command('any any [LIMIT page] [REVERSE]', PAGE, {
    draw: (draws) => {
      const [from, to] = [
        draws.pick(['-', draws.key(), 'j', '<page>']),
        draws.pick(['+', draws.key(), 'tb']),
      ];
      const limit = draws.pick([[], ['LIMIT', '1'], ['LIMIT', '2'], ['LIMIT', '4']]);
      return [from, to, ...limit, ...(draws.chance(500) ? ['REVERSE'] : [])];
    },
    means: ([from, to, ...options]) => ({
      type: 'range',
      from: utf8(from === '-' ? '' : from),
      to: to === '+' ? null : utf8(to),
      prefix: utf8(''),
      limit: options[0] === 'LIMIT' ? Number(options[1]) : 100,
      answer: 'entries',
      order: options.includes('REVERSE') ? 'descending' : 'ascending',
    }),
  }),
  KEYS: command('any', ['a list', 'an empty list'], {
    draw: (draws) => [draws.pattern()],
    means: ([pattern]) => ({ type: 'keys', ...patternOf(pattern) }),
  }),
  RANDOMKEY: command('', FOUND, { draw: () => [], means: () => ({ type: 'random-key', seed: 0 }) }),
  DBSIZE: command('', HELD, { draw: () => [], means: () => ({ type: 'count' }) }),
  FEED: command(
    'since {PREFIX any} {LIMIT page} {WAIT wait} {WITHTYPES}',
    ['changes', 'no changes', 'are not kept any more', 'is in the future'],
    {
      draw: (draws) => [
        draws.pick(['$', '<told>', '<told>', `<revision:${draws.key()}>`, '<oldest>', '999999999']),
        ...draws.pick([[], [], ['PREFIX', 't']]),
        ...draws.pick([[], ['LIMIT', '1'], ['LIMIT', '3']]),
        ...(draws.chance(100) ? ['WAIT', '60'] : []),
        ...(draws.chance(300) ? ['WITHTYPES'] : []),
      ],
      means: ([since, ...options]) => {
        const optionOf = (name: string): string | undefined =>
          options.includes(name) ? options[options.indexOf(name) + 1] : undefined;
        return {
          type: 'feed',
          since: since === '$' ? null : Number(since),
          prefix: utf8(optionOf('PREFIX') ?? ''),
          limit: Number(optionOf('LIMIT') ?? 100),
          ...(options.includes('WITHTYPES') && { withTypes: true }),
        };
      },
    },
  ),
  LIST: command('BUCKETS', ['a list', 'a value'], {
    draw: () => ['BUCKETS'],
    means: () => ({ type: 'list-buckets' }),
  }),
  DROP: command('BUCKET any', ['OK'], {
    draw: (draws) => ['BUCKET', draws.pick(['<main>', '<side>', '<side>', '<side>'])],
    means: ([, bucket]) => ({ type: 'drop-bucket', bucket }),
  }),
  FLUSHDB: command('[ASYNC|SYNC]', ['OK'], {
    draw: (draws) => draws.pick([[], ['ASYNC']]),
    means: () => ({ type: 'drop-bucket' }),
  }),
  PING: command(['', 'any'], ['a value'], {
    draw: (draws) => (draws.chance(500) ? [] : [draws.text()]),
    means: ([message = 'PONG']) => says(message),
  }),
  ECHO: command('any', ['a value'], { draw: (draws) => [draws.text()], means: ([message]) => says(message) }),
  CONFIG: command('GET many', ['a list', 'unknown subcommand'], {
    draw: (draws) => [draws.pick(['GET', 'GET', 'REWRITE']), 'sav?'],
    means: ([word]) => says(word === 'GET' ? ['save', ''] : refused('unknown subcommand')),
  }),
  COMMAND: command(['', 'many'], ['a list', 'a number', 'unknown subcommand'], {
    draw: (draws) =>
      draws.pick([['NONE'], ['COUNT'], ['GETKEYS', ...draws.pick(Object.keys(KEYS_OF)).split(' ')]]),
    means: ([word, ...words]) => {
      if (word === 'COUNT') return says(Object.keys(COMMANDS).length);
      return says(word === 'GETKEYS' ? KEYS_OF[words.join(' ')] : refused('unknown subcommand'));
    },
  }),
} as const satisfies Partial<Record<Verb, unknown>>;

export type StoreVerb = keyof typeof STORE_COMMANDS;
