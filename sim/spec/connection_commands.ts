/**
 * The commands that change a connection's state or wrap other commands, and the table of all modelled commands.
 * `sim/world/explorer/conversation.ts` models the connection's state.
 */

import { utf8 } from '../../src/codec/bytes.ts';
import type { Verb } from '../../src/kinds/index.ts';
import { isRefusal, refused } from './answer.ts';
import { type Behaviour, type Command, commandBuilder } from './command.ts';
import type { Dialect, Draws } from './draws.ts';
import { guardOf, isImmediateAnswer, isPoint, type Meaning, type Point, says } from './meaning.ts';
import { CALLS_SCRIPT } from './scripts.ts';
import { PAGE, STORE_COMMANDS, type StoreVerb } from './store_commands.ts';

/** The read level arguments of READ and CONSISTENCY. */
export type Terms = readonly string[];

export type ConnectionMeaning =
  | { readonly does: 'multi' | 'exec' | 'discard' | 'unwatch' }
  | { readonly does: 'watch'; readonly keys: readonly Uint8Array[] }
  | { readonly does: 'use'; readonly bucket: string }
  | { readonly does: 'group'; readonly group: number }
  /** CONSISTENCY sets the connection's read level, or reports it if `terms` is null. */
  | { readonly does: 'consistency'; readonly terms: Terms | null }
  | { readonly does: 'read'; readonly terms: Terms; readonly carried: AnyMeaning }
  | {
      readonly does: 'once';
      readonly session: number;
      readonly number: number;
      readonly carried: AnyMeaning;
    }
  | { readonly does: 'scan'; readonly cursor: string; readonly pattern: string; readonly limit: number }
  | { readonly does: 'script'; readonly calls: readonly Point[]; readonly verbs: readonly string[] }
  | { readonly does: 'hello'; readonly protocol: number };

export type AnyMeaning = Meaning | ConnectionMeaning;

const VECTOR_PROFILE = 'the vectors profile sends it, from sim/spec/vectors';
const ACCESS_PROFILE = 'the access profile sends it, to a cluster of its own';
const LOGIN = 'explorers send it only in a login, see sim/world/explorer/login.ts';
const PUBSUB = 'pub/sub stores nothing; test/server has it';
const OF_NODE = 'it is about the node, not about what is stored; test/server has it';

/** The commands that the simulator's random clients ("explorers") do not draw at random, each with the reason. */
export const LEFT_OUT = {
  ERRORS: 'it changes how failures begin, and nothing else; test/server has it',
  QUIT: 'it ends the connection; test/server has it',
  INFO: OF_NODE,
  ROLE: OF_NODE,
  SLOWLOG: OF_NODE,
  BACKUP: 'the backup profile sends it',
  SHARD: 'the operator of the audited world sends it',
  FLUSHALL: ACCESS_PROFILE,
  AUTH: LOGIN,
  ACL: LOGIN,
  RESET: ACCESS_PROFILE,
  SCRIPT: ACCESS_PROFILE,
  EVALSHA: ACCESS_PROFILE,
  EVAL_RO: ACCESS_PROFILE,
  EVALSHA_RO: ACCESS_PROFILE,
  VADD: VECTOR_PROFILE,
  VREM: VECTOR_PROFILE,
  VSIM: VECTOR_PROFILE,
  VCARD: VECTOR_PROFILE,
  VDIM: VECTOR_PROFILE,
  VEMB: VECTOR_PROFILE,
  VGETATTR: VECTOR_PROFILE,
  VSETATTR: VECTOR_PROFILE,
  VPROJECT: 'only import sends it: see test/process/exchange.test.ts',
  VINFO: VECTOR_PROFILE,
  VISMEMBER: VECTOR_PROFILE,
  VLINKS: VECTOR_PROFILE,
  VRANDMEMBER: VECTOR_PROFILE,
  VRANGE: VECTOR_PROFILE,
  VINDEX: VECTOR_PROFILE,
  VSEARCH: VECTOR_PROFILE,
  CLIENT: OF_NODE,
  CLUSTER: OF_NODE,
  TIME: OF_NODE,
  WAIT: OF_NODE,
  WAITAOF: OF_NODE,
  MODULE: OF_NODE,
  READONLY: OF_NODE,
  READWRITE: OF_NODE,
  ASKING: OF_NODE,
  PUBLISH: PUBSUB,
  SPUBLISH: PUBSUB,
  SUBSCRIBE: PUBSUB,
  PSUBSCRIBE: PUBSUB,
  SSUBSCRIBE: PUBSUB,
  UNSUBSCRIBE: PUBSUB,
  PUNSUBSCRIBE: PUBSUB,
  SUNSUBSCRIBE: PUBSUB,
  PUBSUB: PUBSUB,
  MEMBER: "the world's operator sends it, and checks what comes of it",
  MERGE: "the world's operator sends it",
  FLUSH: "the world's operator sends it",
} as const;

export type ExplorerVerb = Exclude<Verb, keyof typeof LEFT_OUT>;

type ConnectionCommand = Behaviour<AnyMeaning>;

const command = commandBuilder<AnyMeaning>();

const STALE = 'STALE [MAXAGE positive] [MINREV revision] {REV}';
const NOT_POINT = /^(RANGE|RANDOMKEY|KEYS|DBSIZE|FEED|LIST|DROP|FLUSHDB|PING|ECHO|CONFIG|COMMAND)$/;
const POINT_VERBS = (Object.keys(STORE_COMMANDS) as StoreVerb[]).filter((verb) => !NOT_POINT.test(verb));
const READ_VERBS = [
  'GET',
  'MGET',
  'GETREV',
  'EXISTS',
  'RANGE',
  'KEYS',
  'DBSIZE',
  'FEED',
  'JGET',
  'TTL',
] as const;
const TERMS_MAX_AGE = '9000';
const DEFAULT_SCAN = 10;

/** Draws a command on named keys, starting with its verb. */
export function drawKeyCommand(draws: Draws): string[] {
  const verb = draws.pick(POINT_VERBS);
  return [verb, ...STORE_COMMANDS[verb].draw(draws)];
}

function drawReadLevel(draws: Draws): string[] {
  const [age, least] = [
    ['MAXAGE', TERMS_MAX_AGE],
    ['MINREV', '<written>'],
  ];
  const bounds = draws.pick([[...age, ...least], [...least, ...age], least, age, []]);
  const stale = ['STALE', ...bounds];
  return draws.pick([['LINEARIZABLE'], ['LEASE'], stale, [...stale, 'REV']]);
}

/** Normalizes a read level: fills in the defaults of STALE and orders its options. */
function normalizeReadLevel([first, ...words]: readonly string[]): Terms {
  if (first !== 'STALE') return [first];
  const boundOf = (name: string, usual: string): string =>
    words.includes(name) ? words[words.indexOf(name) + 1] : usual;
  const bounds = ['MAXAGE', boundOf('MAXAGE', '10000'), 'MINREV', boundOf('MINREV', '0')];
  return [first, ...bounds, ...(words.includes('REV') ? ['REV'] : [])];
}

/** Counts the leading words that belong to the read level. */
function countReadLevelWords([first, ...rest]: readonly string[]): number {
  if (first !== 'STALE') return 1;
  let count = 1;
  while (rest[count - 1] === 'MAXAGE' || rest[count - 1] === 'MINREV') count += 2;
  return rest[count - 1] === 'REV' ? count + 1 : count;
}

const BARE = (does: 'multi' | 'exec' | 'discard' | 'unwatch'): ConnectionCommand => ({
  draw: () => [],
  means: () => ({ does }),
});

function drawGuard(draws: Draws): string[] {
  const key = draws.key();
  return draws.pick([
    ['EXISTS', key],
    ['ABSENT', key],
    ['REV', key, draws.pick(['=', '!=', '<', '>']), draws.chance(700) ? `<revision:${key}>` : '1'],
    ['VALUE', key, draws.pick(['=', '!=']), `<value:${key}>`],
  ]);
}

function drawSteps(draws: Draws): string[] {
  return draws.some(() => drawKeyCommand(draws)).flatMap((words) => [String(words.length), ...words]);
}

/** Splits a list of commands, each preceded by its word count. */
function splitSteps([count, ...words]: readonly string[]): string[][] {
  return count === undefined
    ? []
    : [words.slice(0, Number(count)), ...splitSteps(words.slice(Number(count)))];
}

/** @param words The words after THEN or ELSE. */
function stepsOf(words: readonly string[]): Point[] | Meaning {
  const points: Point[] = [];
  for (const step of splitSteps(words)) {
    const meaning = meaningOf(step, 'resp');
    if (isImmediateAnswer(meaning)) return meaning;
    if (!isPoint(meaning)) return says(refused('is not allowed in a transaction'));
    points.push(meaning);
  }
  return points;
}

function transactionOf(args: readonly string[]): Meaning {
  const then = args.indexOf('THEN');
  const otherwise = args.includes('ELSE') ? args.indexOf('ELSE') : args.length;
  const guards = args
    .slice(1, Math.max(1, then))
    .join(' ')
    .split(' AND ')
    .filter((guard) => guard !== '')
    .map((guard) => guardOf(guard.split(' ')));
  const [success, failure] = [stepsOf(args.slice(then + 1, otherwise)), stepsOf(args.slice(otherwise + 1))];
  if (!Array.isArray(success)) return success;
  return Array.isArray(failure) ? { type: 'transaction', guards, success, failure } : failure;
}

const TXN: ConnectionCommand = {
  draw: (draws) => {
    const guards = draws.chance(750) ? ['IF', ...drawGuard(draws)] : [];
    if (guards.length > 0 && draws.chance(250)) guards.push('AND', ...drawGuard(draws));
    const otherwise = draws.chance(500) ? ['ELSE', ...drawSteps(draws)] : [];
    return [...guards, 'THEN', ...drawSteps(draws), ...otherwise];
  },
  means: transactionOf,
};

const CONNECTION_COMMANDS = {
  MULTI: command(
    '',
    ['OK', 'MULTI calls can not be nested', 'QUEUED', 'is not allowed in a transaction'],
    BARE('multi'),
  ),
  EXEC: command(
    '',
    ['a list', 'nothing', 'command n of the transaction failed', 'Transaction discarded', 'without MULTI'],
    BARE('exec'),
  ),
  DISCARD: command('', ['OK', 'without MULTI'], BARE('discard')),
  UNWATCH: command('', ['OK'], BARE('unwatch')),
  WATCH: command('many', ['OK'], {
    draw: (draws) => draws.keys(),
    means: (keys) => ({ does: 'watch', keys: keys.map(utf8) }),
  }),
  // The syntax `many` accepts any words, so malformed transactions are listed in `mistakes.ts` instead.
  TXN: command('many', ['then', 'else', 'command n of the transaction failed'], TXN),
  EVAL: command(['any revision', 'any revision many'], ['a list', 'not an integer'], {
    draw: (draws) => {
      for (;;) {
        // The first call reads a key, so the bucket identifies the script's log entry. Calls use the RESP syntax.
        const words = drawSteps(draws);
        const sample = words.map((word) => (word.startsWith('<') ? '1' : word));
        if (Array.isArray(stepsOf(sample)) && !words.some((word) => /^<(ms|seconds)/.test(word)))
          return [CALLS_SCRIPT, '0', '2', 'EXISTS', draws.key(), ...words];
      }
    },
    means: ([, , ...words]) => {
      const calls = stepsOf(words);
      return Array.isArray(calls)
        ? { does: 'script', calls, verbs: splitSteps(words).map(([verb]) => verb) }
        : calls;
    },
  }),
  HELLO: command(['', 'many'], ['a list'], {
    draw: (draws) => [draws.pick(['2', '3', '3'])],
    means: ([protocol]) => ({ does: 'hello', protocol: Number(protocol) }),
  }),
  SESSION: command(
    ['OPEN [PX idle]', 'CLOSE positive', 'DO positive positive command'],
    ['OPEN', 'CLOSE', 'DO', 'is not open', 'is too old', 'SESSION DO takes a write'],
    {
      draw: (draws) => {
        if (draws.chance(200)) return ['OPEN', 'PX', draws.pick(['1000', '5000', '60000'])];
        if (draws.chance(60)) return ['CLOSE', '<session>'];
        const number = draws.pick([
          '<number+1>',
          '<number+1>',
          '<number+1>',
          '<number-0>',
          '<number-1>',
          '<number-70>',
          '<number+64>',
          '<number-64>',
        ]);
        const carried = draws.chance(200) ? ['TXN', ...TXN.draw(draws)] : drawKeyCommand(draws);
        return ['DO', '<session>', number, ...carried];
      },
      means: ([word, session, number, ...carried], as) => {
        if (word === 'OPEN') return { type: 'session-open', idleMs: Number(number) };
        if (word === 'CLOSE') return { type: 'session-close', session: Number(session) };
        const meaning = meaningOf(carried, as);
        if (isImmediateAnswer(meaning) && isRefusal(meaning.says)) return meaning;
        return {
          does: 'once',
          session: Number(session),
          number: Number(number),
          carried: meaning,
        };
      },
    },
  ),
  READ: command(
    ['LINEARIZABLE words', 'LEASE words', `${STALE} words`],
    ['LINEARIZABLE', 'LEASE', 'STALE', 'READ takes a read'],
    {
      draw: (draws) => {
        const verb = draws.chance(100) ? 'SET' : draws.pick(READ_VERBS);
        return [...drawReadLevel(draws), verb, ...STORE_COMMANDS[verb].draw(draws)];
      },
      means: (args, as) => {
        const count = countReadLevelWords(args);
        const carried = meaningOf(args.slice(count), as);
        if (isImmediateAnswer(carried) && isRefusal(carried.says)) return carried;
        return { does: 'read', terms: normalizeReadLevel(args.slice(0, count)), carried };
      },
    },
  ),
  CONSISTENCY: command(
    ['', 'LINEARIZABLE', 'LEASE', STALE],
    ['OK', 'a value', 'is not LINEARIZABLE, LEASE or STALE'],
    {
      draw: (draws) => draws.pick([[], drawReadLevel(draws), ['LINEARIZABLE'], ['SOON']]),
      means: (terms) => {
        if (terms[0] === 'SOON') return says(refused('is not LINEARIZABLE, LEASE or STALE'));
        return { does: 'consistency', terms: terms.length === 0 ? null : normalizeReadLevel(terms) };
      },
    },
  ),
  SCAN: command('cursor {MATCH any} {TYPE any} {COUNT positive}', [...PAGE, 'invalid cursor'], {
    draw: (draws) => [
      draws.pick(['0', '<cursor>', '<cursor>', '<cursor>', 'x']),
      ...draws.pick([
        [],
        ['MATCH', 't*'],
        ['MATCH', draws.pattern()],
        ['TYPE', draws.pick(['string', 'STRING', 'tree'])],
      ]),
      ...draws.pick([['COUNT', '1'], ['COUNT', '2'], ['COUNT', '3'], []]),
    ],
    means: ([cursor, ...options]) => {
      if (cursor === 'x') return says(refused('invalid cursor'));
      const [match, count, type] = ['MATCH', 'COUNT', 'TYPE'].map(
        (word) => options[options.indexOf(word) + 1],
      );
      // Explorers store only strings, and an unknown type matches no key.
      const isOtherType = options.includes('TYPE') && type.toLowerCase() !== 'string';
      const pattern = options.includes('MATCH') ? match : isOtherType ? 'no such key' : '*';
      return {
        does: 'scan',
        cursor,
        pattern,
        limit: options.includes('COUNT') ? Number(count) : DEFAULT_SCAN,
      };
    },
  }),
  USE: command('any', ['OK'], {
    draw: (draws) => [draws.pick(['<main>', '<main>', '<side>'])],
    means: ([bucket]) => ({ does: 'use', bucket }),
  }),
  SELECT: command('database', ['OK', 'invalid DB index', 'DB index is out of range'], {
    draw: (draws) => [draws.pick(['<database>', '<database>', '16', 'x'])],
    means: ([index]) => {
      if (index === 'x') return says(refused('invalid DB index'));
      return Number(index) > 15
        ? says(refused('DB index is out of range'))
        : { does: 'use', bucket: `db${index}` };
    },
  }),
  GROUP: command('positive', ['OK', 'does not host group', 'UNWATCH first'], {
    draw: (draws) => [draws.pick(['1', '2'])],
    means: ([group]) => ({ does: 'group', group: Number(group) }),
  }),
};

/** Every command that the simulator's random clients send. Each server command must be here or in `LEFT_OUT`. */
export const MODELLED: Readonly<Record<ExplorerVerb, Command<AnyMeaning>>> = {
  ...STORE_COMMANDS,
  ...CONNECTION_COMMANDS,
};

export const VERBS = Object.keys(MODELLED) as readonly ExplorerVerb[];

export function drawWords(verb: ExplorerVerb, draws: Draws): string[] {
  return [verb, ...MODELLED[verb].draw(draws)];
}

export function meaningOf([verb, ...args]: readonly string[], as: Dialect): AnyMeaning {
  return MODELLED[verb as ExplorerVerb].means(args, as);
}
