/**
 * The commands that a connection remembers something of, or that carry others: how an explorer draws them, and what they
 * mean. What comes of them says `conversation.ts`.
 */

import { utf8 } from '../../../src/codec/bytes.ts';
import type { Verb } from '../../../src/protocol/commands.ts';
import { isRefusal, refused } from '../../spec/answer.ts';
import type { Dialect } from '../clients/dialect.ts';
import { isStoreVerb, STORE_COMMANDS, type StoreVerb } from './commands.ts';
import type { Draws } from './draws.ts';
import { guardOf, isPoint, isSaid, type Meaning, type Point, says } from './meaning.ts';
import { CALLS_SCRIPT } from './scripts.ts';

/** Words of READ and CONSISTENCY. */
export type Terms = readonly string[];

export type ConnectionMeaning =
  | { readonly does: 'multi' | 'exec' | 'discard' | 'unwatch' }
  | { readonly does: 'watch'; readonly keys: readonly Uint8Array[] }
  | { readonly does: 'use'; readonly bucket: string }
  | { readonly does: 'group'; readonly group: number }
  /** Null: asks for those in force. */
  | { readonly does: 'consistency'; readonly terms: Terms | null }
  | { readonly does: 'read'; readonly terms: Terms; readonly carried: AnyMeaning }
  | {
      readonly does: 'once';
      readonly session: number;
      readonly number: number;
      readonly carried: AnyMeaning;
    }
  | { readonly does: 'scan'; readonly cursor: string; readonly pattern: string; readonly limit: number }
  | { readonly does: 'script'; readonly calls: readonly Point[] }
  | { readonly does: 'hello'; readonly protocol: number };

export type AnyMeaning = Meaning | ConnectionMeaning;

const VECTOR_TRIAL = 'the vector trial has it';
const DOOR_TRIAL = 'the access trial sends it, to a cluster of its own';
const OF_NODE = 'it is about the node, not about what is stored; test/server has it';

/** Commands that no explorer sends. */
export const LEFT_OUT = {
  ERRORS: 'it changes how failures begin, and nothing else; test/server has it',
  QUIT: 'it ends the connection; test/server has it',
  INFO: OF_NODE,
  ROLE: OF_NODE,
  SLOWLOG: OF_NODE,
  BACKUP: 'the backup trial has it',
  FLUSHALL: DOOR_TRIAL,
  AUTH: DOOR_TRIAL,
  ACL: DOOR_TRIAL,
  RESET: DOOR_TRIAL,
  SCRIPT: DOOR_TRIAL,
  EVALSHA: DOOR_TRIAL,
  EVAL_RO: DOOR_TRIAL,
  EVALSHA_RO: DOOR_TRIAL,
  VADD: VECTOR_TRIAL,
  VREM: VECTOR_TRIAL,
  VSIM: VECTOR_TRIAL,
  VCARD: VECTOR_TRIAL,
  VDIM: VECTOR_TRIAL,
  VEMB: VECTOR_TRIAL,
  VGETATTR: VECTOR_TRIAL,
  VSETATTR: VECTOR_TRIAL,
  VINFO: VECTOR_TRIAL,
  VISMEMBER: VECTOR_TRIAL,
  VLINKS: VECTOR_TRIAL,
  VRANDMEMBER: VECTOR_TRIAL,
  VRANGE: VECTOR_TRIAL,
  VINDEX: VECTOR_TRIAL,
  VSEARCH: VECTOR_TRIAL,
  CLIENT: OF_NODE,
  CLUSTER: OF_NODE,
  TIME: OF_NODE,
  WAIT: OF_NODE,
  READONLY: OF_NODE,
  READWRITE: OF_NODE,
  ASKING: OF_NODE,
  MEMBER: "the world's operator sends it, and checks what comes of it",
  MERGE: "the world's operator sends it",
  FLUSH: "the world's operator sends it",
} as const;

export type ExplorerVerb = Exclude<Verb, keyof typeof LEFT_OUT>;

interface ConnectionCommand {
  readonly draw: (draws: Draws) => string[];
  readonly means: (args: readonly string[], as: Dialect) => AnyMeaning;
}

const POINT_VERBS = (Object.keys(STORE_COMMANDS) as StoreVerb[]).filter(
  (verb) =>
    ![
      'RANGE',
      'RANDOMKEY',
      'KEYS',
      'DBSIZE',
      'FEED',
      'LIST',
      'DROP',
      'FLUSHDB',
      'PING',
      'ECHO',
      'CONFIG',
      'COMMAND',
    ].includes(verb),
);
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

/** A command of named keys, its verb first. */
export function drawPoint(draws: Draws): string[] {
  const verb = draws.pick(POINT_VERBS);
  return [verb, ...STORE_COMMANDS[verb].draw(draws)];
}

function drawTerms(draws: Draws): string[] {
  const [age, least] = [
    ['MAXAGE', TERMS_MAX_AGE],
    ['MINREV', '<written>'],
  ];
  const bounds = draws.pick([[...age, ...least], [...least, ...age], least, age, []]);
  const stale = ['STALE', ...bounds];
  return draws.pick([['LINEARIZABLE'], ['LEASE'], stale, [...stale, 'REV']]);
}

/** All that stale terms say, in order. */
function termsOf([first, ...words]: readonly string[]): Terms {
  if (first !== 'STALE') return [first];
  const boundOf = (name: string, usual: string): string =>
    words.includes(name) ? words[words.indexOf(name) + 1] : usual;
  const bounds = ['MAXAGE', boundOf('MAXAGE', '10000'), 'MINREV', boundOf('MINREV', '0')];
  return [first, ...bounds, ...(words.includes('REV') ? ['REV'] : [])];
}

/** How many of these words are terms. */
function countTerms([first, ...rest]: readonly string[]): number {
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
  return draws.some(() => drawPoint(draws)).flatMap((words) => [String(words.length), ...words]);
}

/** `words` are those behind THEN or ELSE. */
function stepsOf(words: readonly string[]): Point[] | Meaning {
  const points: Point[] = [];
  for (let at = 0; at < words.length; ) {
    const count = Number(words[at]);
    const meaning = meaningOf(words.slice(at + 1, at + 1 + count), 'resp');
    if (isSaid(meaning)) return meaning;
    if (!isPoint(meaning)) return says(refused('is not allowed in a transaction'));
    points.push(meaning);
    at += 1 + count;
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

export const CONNECTION_COMMANDS = {
  MULTI: BARE('multi'),
  EXEC: BARE('exec'),
  DISCARD: BARE('discard'),
  UNWATCH: BARE('unwatch'),
  WATCH: { draw: (draws) => draws.keys(), means: (keys) => ({ does: 'watch', keys: keys.map(utf8) }) },
  TXN,
  EVAL: {
    draw: (draws) => {
      for (;;) {
        // Each call names a key, so the script's entry is known by its bucket. Its words are those of RESP.
        const words = drawSteps(draws);
        const sample = words.map((word) => (word.startsWith('<') ? '1' : word));
        if (Array.isArray(stepsOf(sample)) && !words.some((word) => /^<(ms|seconds)/.test(word)))
          return [CALLS_SCRIPT, '0', ...words];
      }
    },
    means: ([, , ...words]) => {
      const calls = stepsOf(words);
      return Array.isArray(calls) ? { does: 'script', calls } : calls;
    },
  },
  HELLO: {
    draw: (draws) => [draws.pick(['2', '3', '3'])],
    means: ([protocol]) => ({ does: 'hello', protocol: Number(protocol) }),
  },
  SESSION: {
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
      const carried = draws.chance(200) ? ['TXN', ...TXN.draw(draws)] : drawPoint(draws);
      return ['DO', '<session>', number, ...carried];
    },
    means: ([word, session, number, ...carried], as) => {
      if (word === 'OPEN') return { type: 'session-open', idleMs: Number(number) };
      if (word === 'CLOSE') return { type: 'session-close', session: Number(session) };
      const meaning = meaningOf(carried, as);
      if (isSaid(meaning) && isRefusal(meaning.says)) return meaning;
      return {
        does: 'once',
        session: Number(session),
        number: Number(number),
        carried: meaning,
      };
    },
  },
  READ: {
    draw: (draws) => {
      const verb = draws.chance(100) ? 'SET' : draws.pick(READ_VERBS);
      return [...drawTerms(draws), verb, ...STORE_COMMANDS[verb].draw(draws)];
    },
    means: (args, as) => {
      const count = countTerms(args);
      const carried = meaningOf(args.slice(count), as);
      if (isSaid(carried) && isRefusal(carried.says)) return carried;
      return { does: 'read', terms: termsOf(args.slice(0, count)), carried };
    },
  },
  CONSISTENCY: {
    draw: (draws) => draws.pick([[], drawTerms(draws), ['LINEARIZABLE'], ['SOON']]),
    means: (terms) => {
      if (terms[0] === 'SOON') return says(refused('is not LINEARIZABLE, LEASE or STALE'));
      return { does: 'consistency', terms: terms.length === 0 ? null : termsOf(terms) };
    },
  },
  SCAN: {
    draw: (draws) => [
      draws.pick(['0', '<cursor>', '<cursor>', '<cursor>', 'x']),
      ...draws.pick([[], ['MATCH', 't*'], ['MATCH', draws.pattern()], ['TYPE', 'string']]),
      ...draws.pick([['COUNT', '1'], ['COUNT', '2'], ['COUNT', '3'], []]),
    ],
    means: ([cursor, ...options]) => {
      if (cursor === 'x') return says(refused('invalid cursor'));
      const [match, count] = ['MATCH', 'COUNT'].map((word) => options[options.indexOf(word) + 1]);
      const pattern = options.includes('MATCH') ? match : '*';
      return {
        does: 'scan',
        cursor,
        pattern,
        limit: options.includes('COUNT') ? Number(count) : DEFAULT_SCAN,
      };
    },
  },
  USE: {
    draw: (draws) => [draws.pick(['<main>', '<main>', '<side>'])],
    means: ([bucket]) => ({ does: 'use', bucket }),
  },
  SELECT: {
    draw: (draws) => [draws.pick(['<database>', '<database>', '16', 'x'])],
    means: ([index]) => {
      if (index === 'x') return says(refused('invalid DB index'));
      return Number(index) > 15
        ? says(refused('DB index is out of range'))
        : { does: 'use', bucket: `db${index}` };
    },
  },
  GROUP: {
    draw: (draws) => [draws.pick(['1', '2'])],
    means: ([group]) => ({ does: 'group', group: Number(group) }),
  },
} as const satisfies Record<Exclude<ExplorerVerb, StoreVerb>, ConnectionCommand>;

export const VERBS = [
  ...Object.keys(STORE_COMMANDS),
  ...Object.keys(CONNECTION_COMMANDS),
] as readonly ExplorerVerb[];

export function drawWords(verb: ExplorerVerb, draws: Draws): string[] {
  const command = isStoreVerb(verb) ? STORE_COMMANDS[verb] : CONNECTION_COMMANDS[verb];
  return [verb, ...command.draw(draws)];
}

/** What a command with its arguments means. */
export function meaningOf([verb, ...args]: readonly string[], as: Dialect): AnyMeaning {
  const command: ConnectionCommand = isStoreVerb(verb)
    ? STORE_COMMANDS[verb]
    : CONNECTION_COMMANDS[verb as keyof typeof CONNECTION_COMMANDS];
  return command.means(args, as);
}
