/** Commands at the limits that docs/commands.md, docs/redis.md, docs/search.md and docs/vectors.md state. See `test/process/limits`. */
import type { FoundCommand } from '../../src/protocol/command.ts';
import type { Words } from './raw_connection.ts';

export interface LimitCase {
  readonly name: string;
  /** Pipelines, sent one after the other over one connection, which starts in an empty bucket. */
  readonly pipelines: () => Iterable<readonly (Words | string)[]>;
  /** The acceptable errors. If omitted, every reply must be a success. */
  readonly errors?: RegExp;
  /** Whether the case is also sent through a follower, which encodes the commands and decodes the results. */
  readonly isForwarded?: boolean;
}

const MIB = 1024 * 1024;
const WORDS_MAX = 131_072;
const VALUE_BYTES = 16 * MIB;
const KEY = 'k'.repeat(65_536);
const OTHER_KEY = 'o'.repeat(65_536);
/** Each queued command counts about 150 bytes towards a transaction's limit of 17 MiB. */
const QUEUED_MAX = 110_000;
/** A command over this many members takes about a second, so it must pause. */
const MEMBERS = 60_000;

const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));
/** Generates distinct keys in unsorted order. */
const keyAt = (at: number): string => (Math.imul(at + 1, 0x9e3779b1) >>> 0).toString(36);
const keys = (count: number, first = 0): string[] => times(count, (at) => keyAt(first + at));
const pairs = (count: number, first = 0): string[] => keys(count, first).flatMap((key) => [key, 'v']);
const value = (bytes = VALUE_BYTES): Buffer => Buffer.alloc(bytes, 'v');
/** Short commands that make long values. */
const longValues = (count: number, bytes: number): Words[] =>
  keys(count).map((key) => ['SETRANGE', key, String(bytes - 1), 'x']);
const floats = (count: number, seed: number): Uint8Array =>
  new Uint8Array(Float32Array.from({ length: count }, (_, at) => Math.sin(seed * 7.3 + at * seed)).buffer);
const fill = (item: string, bytes = VALUE_BYTES - 4096): string =>
  item.repeat(Math.floor(bytes / item.length));

function oneByOne(name: string, commands: () => readonly (Words | string)[], errors?: RegExp): LimitCase {
  return { name, pipelines: () => commands().map((command) => [command]), ...(errors && { errors }) };
}

function forwarded(limitCase: LimitCase): LimitCase {
  return { ...limitCase, isForwarded: true };
}

/** Yields each command with the most arguments that it accepts, and with the longest word as its last required argument. */
export function* extremesOf(commands: readonly FoundCommand[]): Generator<Words[]> {
  const [many, long] = [keys(WORDS_MAX), value()];
  for (const { verb, args, keys: keyPlaces } of commands) {
    const words = verb.split(' ');
    const [least, most] = args;
    // The cases below cover the short key commands, with valid arguments.
    if (most === 0 || (keyPlaces !== 'none' && most <= 3)) continue;
    // These have a reply for each argument.
    if (verb.endsWith('UNSUBSCRIBE')) continue;
    yield [[...words, ...many.slice(0, Math.min(most, WORDS_MAX - words.length))]];
    yield [[...words, ...many.slice(0, Math.max(0, least - 1)), long], ['RESET']];
  }
}

export const LIMIT_CASES: readonly LimitCase[] = [
  oneByOne('writes of the longest key and value', () => [
    ['SETNX', KEY, value()],
    ['SETEX', KEY, '1000', value()],
    ['PSETEX', KEY, '1000000', value()],
    ['SETX', KEY, 'XX', 'GET', 'VALUE', value()],
    ['GETSET', KEY, value()],
    ['SET', KEY, 'v', 'IFEQ', value()],
    ['APPEND', KEY, value(VALUE_BYTES - 1)],
    ['SETRANGE', KEY, '0', value()],
    `SET k ${value()}`,
  ]),
  oneByOne(
    'commands that meet the longest key and value',
    () => [
      ['SET', KEY, value()],
      ...['GET', 'GETREV', 'STRLEN', 'TYPE', 'TTL', 'PTTL', 'EXPIRETIME', 'PEXPIRETIME', 'INCR', 'DECR'].map(
        (verb) => [verb, KEY],
      ),
      ...['INCRBY', 'DECRBY', 'INCRBYFLOAT', 'EXPIRE', 'PEXPIRE'].map((verb) => [verb, KEY, '1000000']),
      ['EXPIREAT', KEY, '9000000000'],
      ['PEXPIREAT', KEY, '9000000000000'],
      ['PERSIST', KEY],
      ['GETEX', KEY, 'EX', '1000'],
      ['GETRANGE', KEY, '0', '-1'],
      ['OBJECT', 'ENCODING', KEY],
      ['MEMORY', 'USAGE', KEY],
      ['RENAME', KEY, OTHER_KEY],
      ['RENAMENX', OTHER_KEY, KEY],
      ['COPY', KEY, OTHER_KEY],
      ['READ', 'STALE', 'GET', KEY],
      ['GETDEL', KEY],
      ['ECHO', value()],
      ['PING', value()],
    ],
    /not an integer|not a valid float/,
  ),
  forwarded(
    oneByOne('commands of the most keys', () => [
      ['MSETNX', ...pairs(WORDS_MAX / 2 - 1)],
      ['MSET', ...pairs(WORDS_MAX / 2 - 1, WORDS_MAX / 2)],
      ['FEED', '$', 'LIMIT', '10000'],
      ...['MGET', 'EXISTS', 'TOUCH', 'DEL', 'UNLINK'].map((verb) => [verb, ...keys(WORDS_MAX - 1)]),
      `MGET ${keys(WORDS_MAX - 1).join(' ')}`,
    ]),
  ),
  oneByOne('commands of the longest keys', () => {
    const long = times(270, (at) => KEY.slice(8) + keyAt(at));
    const pattern = `${'*k?'.repeat(340)}x`;
    return [
      ['MSET', ...long.flatMap((key) => [key, 'v'])],
      ['MGET', ...long],
      ['KEYS', pattern],
      ['SCAN', '0', 'MATCH', pattern, 'COUNT', '10000'],
      ['DEL', ...long],
    ];
  }),
  {
    name: 'commands that meet many long values',
    pipelines: () => [
      // A write that waits for longer than ten seconds is answered `unknown outcome`.
      ...times(10, (at) => longValues(380, MIB).slice(38 * at, 38 * (at + 1))),
      [['FLUSH']],
      keys(380).map((key) => ['STRLEN', key]),
      [['EXISTS', ...keys(250)]],
      [['KEYS', '*'], ['DBSIZE'], ['RANDOMKEY'], ['LIST', 'BUCKETS'], ['INFO', 'keyspace']],
      keys(190).map((key) => ['DEL', key]),
      [['DEL', ...times(2000, () => keyAt(200)), ...keys(380)]],
      [['DBSIZE']],
    ],
  },
  forwarded({
    name: 'the longest transactions',
    pipelines: () => [
      [['MULTI'], ...keys(QUEUED_MAX).map((key) => ['INCR', key]), ['EXEC']],
      [['WATCH', ...keys(QUEUED_MAX)]],
      [['MULTI'], ['INCR', 'n'], ['EXEC']],
      [['TXN', 'THEN', ...keys(1024).flatMap((key) => ['3', 'SET', key, value(16_000)])]],
      ...longValues(15, VALUE_BYTES - 1024).map((command) => [command]),
      [['MULTI'], ...keys(15).map((key) => ['STRLEN', key]), ['EXEC']],
      [['MULTI'], ...keys(2).map((key) => ['APPEND', key, 'x']), ['EXEC']],
    ],
  }),
  oneByOne('JSON commands on the longest documents', () =>
    [
      `{"a":[${fill('{"b":1},')}0],"n":1}`,
      `{${fill('"a": 1, ')}"a":[0],"n":1}`,
      `{"n":1,"a":${'['.repeat(500)}${fill('0,')}0${']'.repeat(500)}}`,
    ].flatMap((document, at) => [
      ['JSET', 'doc', '$', document],
      ['JINCR', 'doc', 'n', '1'],
      ['JGET', 'doc', at === 2 ? `a${'[0]'.repeat(500)}` : '$'],
      ['JSET', 'doc', 'm', '2'],
      ['JDEL', 'doc', at === 0 ? 'a[5]' : 'a'],
    ]),
  ),
  {
    name: 'the longest scans',
    pipelines: () => [
      ...times(12, (at) => [['MSET', ...pairs(60_000, at * 60_000)]]),
      [['KEYS', '*']],
      [['DBSIZE'], ['SCAN', '0', 'COUNT', '10000'], ['RANGE', '-', '+', 'LIMIT', '10000', 'REVERSE']],
      [['MERGE']],
      [['FLUSHDB'], ['DBSIZE']],
    ],
  },
  oneByOne(
    'the longest scripts',
    () => [
      ['EVAL', 'return #KEYS', String(WORDS_MAX - 3), ...keys(WORDS_MAX - 3)],
      ['EVAL', "return redis.call('set', KEYS[1], ARGV[1])", '1', KEY, value(VALUE_BYTES - 1024)],
      ['EVAL', "for i = 1, 5000 do redis.call('set', 'k' .. i, 'v') end", '0'],
      ['EVAL_RO', 'while true do end', '0'],
      ['JSET', 'doc', '$', `{"a":[${fill('{"b":1},')}0],"n":1}`],
      ['EVAL', "return redis.call('jincr', 'doc', 'n', 1)", '0'],
    ],
    /max script steps/,
  ),
  oneByOne('commands over whole collections', () => [
    ['SADD', 'set', ...keys(MEMBERS)],
    ['SADD', 'other', ...keys(MEMBERS, MEMBERS / 2)],
    ['RPUSH', 'list', ...keys(MEMBERS)],
    ['SUNIONSTORE', 'union', 'set', 'other'],
    ['ZUNIONSTORE', 'zset', '2', 'set', 'other'],
    ['SDIFF', 'union', 'other'],
    ['ZRANGE', 'zset', '0', '-1', 'WITHSCORES'],
    ['SORT', 'list', 'ALPHA', 'STORE', 'sorted'],
    ['LREM', 'list', '0', 'missing'],
    ['SPOP', 'union', String(MEMBERS / 2)],
    ['ZREMRANGEBYRANK', 'zset', '1', String(MEMBERS)],
    ['DEL', 'set', 'other', 'list', 'union', 'zset', 'sorted'],
  ]),
  {
    name: 'many buckets',
    pipelines: () => [
      [
        ['MULTI'],
        ...keys(30_000).flatMap((name) => [
          ['USE', name],
          ['SET', 'k', 'v'],
        ]),
        ['EXEC'],
      ],
      [
        ['LIST', 'BUCKETS'],
        ['INFO', 'keyspace'],
      ],
      [['DROP', 'BUCKET', keyAt(0)], ['FLUSHALL'], ['SET', 'k', 'v'], ['LIST', 'BUCKETS']],
    ],
  },
  {
    name: 'the longest vectors',
    pipelines: () => [
      times(20, (at) => ['VADD', 'set', 'FP32', floats(65_536, at + 1), keyAt(at)]),
      [['VADD', 'set', 'VALUES', '65536', ...times(65_536, (at) => `0.${at}`), 'text']],
      [
        ['VSETATTR', 'set', 'text', `{"a":[${fill('{"b":1},')}0]}`],
        ['VGETATTR', 'set', 'text'],
        ['MEMORY', 'USAGE', 'set'],
        ['COPY', 'set', 'copy'],
      ],
      [
        [
          'VSIM',
          'set',
          'ELE',
          'text',
          'COUNT',
          '100000',
          'TRUTH',
          'FILTER',
          times(8000, (at) => `.a==${at}`).join(' or '),
        ],
      ],
      [['VSIM', 'set', 'ELE', 'text', 'COUNT', '100000', 'WITHSCORES']],
      [
        ['VEMB', 'set', 'text'],
        ['VLINKS', 'set', 'text'],
        ['VISMEMBER', 'set', 'text'],
        ['VREM', 'set', 'text'],
      ],
      ['VCARD', 'VDIM', 'VINFO'].map((verb) => [verb, 'set']),
      [
        ['VRANDMEMBER', 'set', '-1000'],
        ['VRANGE', 'set', '-', '+'],
        ['DEL', 'set'],
      ],
    ],
  },
  {
    name: 'the most vector indexes',
    pipelines: () => [
      keys(256).map((name) => ['VINDEX', 'CREATE', name, 'ON', 'indexed', 'PATH', 'v', 'DIM', '2']),
      [['USE', 'indexed']],
      [['MSET', ...keys(100).flatMap((key, at) => [key, `{"v":[1,${at}]}`])]],
      [
        ['VINDEX', 'LIST'],
        ['VINDEX', 'INFO', keyAt(0)],
      ],
      keys(255, 1).map((name) => ['VINDEX', 'DROP', name]),
      [['SET', 'long', `{"v":[1,2],"a":[${fill('{"b":1},')}0]}`]],
      [['MSET', ...keys(20_000).flatMap((key, at) => [key, `{"v":[2,${at}]}`])]],
      [['VSEARCH', keyAt(0), 'K', '100000', 'VECTOR', '[1,2]']],
      [['VINDEX', 'DROP', keyAt(0)]],
    ],
    // An interrupted earlier attempt may have left this behind.
    errors: /exists already/,
  },
  oneByOne(
    'the longest documents and queries of a search index',
    () => [
      'FT.CREATE long PREFIX 1 text: SCHEMA t TEXT g TAG n NUMERIC'.split(' '),
      ['HSET', 'text:words', 't', keys(100_000).join(' '), 'g', keys(30_000).join()],
      ['HSET', 'text:repeats', 't', fill('go on ', 4 * MIB)],
      ['HSET', 'text:word', 't', value(8 * MIB)],
      ...[
        '"go go"',
        '*1*',
        '%%%abcde%%%',
        '@g:{*a*}',
        keys(30_000).join('|'),
        fill('go ', 20_000),
        `@g:{${keys(30_000).join('|')}}`,
      ].map((query) => ['FT.SEARCH', 'long', query, 'NOCONTENT', 'SLOP', '0', 'TIMEOUT', '3000']),
      ['FT.TAGVALS', 'long', 'g'],
      ['FT.DROPINDEX', 'long', 'DD'],
    ],
    /max query|Timeout limit|already exists/,
  ),
  {
    name: 'a search index of many documents',
    pipelines: () => [
      ['FT.CREATE many PREFIX 1 many: SCHEMA g TAG n NUMERIC'.split(' ')],
      keys(30_000).map((key, at) => ['HSET', `many:${key}`, 'g', key, 'n', `${at}`]),
      ...[
        'FT.SEARCH many * SORTBY g LIMIT 0 1000000',
        'FT.AGGREGATE many * GROUPBY 1 @g REDUCE TOLIST 1 @n SORTBY 1 @g LIMIT 0 1000000',
        'FT.AGGREGATE many * GROUPBY 0 REDUCE QUANTILE 2 @n 0.5 REDUCE COUNT_DISTINCT 1 @g',
        'FT.DROPINDEX many DD',
      ].map((line) => [line.split(' ')]),
    ],
    errors: /already exists/,
    isForwarded: true,
  },
];
