/**
 * The command table: every command of clients, described once. Both dialects and COMMAND read it; the simulator does not
 * compile, and the test of the manual fails, until they know a new entry.
 */

import { INDEX_COMMANDS } from '../kinds/vector_set/index_commands.ts';
import { SET_COMMANDS } from '../kinds/vector_set/set_commands.ts';
import { integerIn, invalid, isWord, parseName, printable, syntaxError } from './arguments.ts';
import { refuseCarried } from './carried.ts';
import { ask, type ClientCommand, type CommandContext, type Description } from './command.ts';
import { HELP } from './command_help.ts';
import { commandInfo } from './command_info.ts';
import { CommandTable, makeCommand } from './command_table.ts';
import { feed } from './feed_command.ts';
import { addDecimal, copy, getRange, parseDatabase, rename, setRange, usage } from './key_commands.ts';
import { member } from './member_commands.ts';
import { family, fast, NODE_COMMANDS } from './node_commands.ts';
import * as points from './point_commands.ts';
import { consistency, read } from './read_terms.ts';
import { bulkReply, OK, PONG, type Reply } from './reply.ts';
import { keys, range, scan } from './scan_commands.ts';
import { evaluate } from './script_commands.ts';
import { session } from './session_commands.ts';
import { transaction } from './transaction_commands.ts';

const ANY = Number.POSITIVE_INFINITY;
const READS_VALUE = { access: 'read', keys: 'first', categories: ['read', 'string'] } as const;
const WRITES_VALUE = { access: 'write', keys: 'first', categories: ['write', 'string'] } as const;
const READS_KEY = { access: 'read', keys: 'first', categories: ['read', 'keyspace'] } as const;
const WRITES_KEY = { access: 'write', keys: 'first', categories: ['write', 'keyspace'] } as const;
const READS_BUCKET = { ...READS_KEY, keys: 'none' } as const;
const EMPTIES = { access: 'write', keys: 'none', categories: ['write', 'keyspace', 'dangerous'] } as const;
const CONNECTION = { access: 'connection', keys: 'none' } as const;
const TRANSACTION = { ...CONNECTION, args: [0, 0], categories: ['transaction'] } as const;
const EVAL = {
  access: 'write',
  keys: 'carried',
  categories: ['scripting'],
  args: [2, ANY],
  parse: evaluate,
} as const;
const DELETES = {
  ...WRITES_KEY,
  keys: 'all',
  args: [1, ANY],
  parse: points.ofKeys((all, bucket) => ask({ type: 'delete', bucket, keys: all }, 'deleted')),
  text: { argsMax: 1 },
} as const;
const COUNTS = {
  ...fast(READS_KEY),
  keys: 'all',
  args: [1, ANY],
  parse: points.ofKeys((all, bucket) => ask({ type: 'exists', bucket, keys: all })),
  text: { argsMax: 1 },
} as const;
/** Clients of Redis Cluster ask for what holds here anyway. */
const GRANTED: Description = {
  ...fast(CONNECTION),
  args: [0, 0],
  parse: (_none, _context, verb) => say(verb.toLowerCase(), OK),
};
const GROUP_MAX = 2 ** 32 - 1;

export const COMMANDS = {
  GET: {
    ...fast(READS_VALUE),
    args: [1, 1],
    parse: points.ofKey((key, bucket) => ({ type: 'get', bucket, key })),
  },
  SET: { ...WRITES_VALUE, args: [2, ANY], parse: points.set, text: { valueBehind: 1 } },
  SETX: { ...WRITES_VALUE, args: [3, ANY], parse: points.setOptionsFirst, text: { valueBehind: 'VALUE' } },
  SETNX: { ...fast(WRITES_VALUE), args: [2, 2], parse: points.setAnswering, text: { valueBehind: 1 } },
  GETSET: { ...fast(WRITES_VALUE), args: [2, 2], parse: points.setAnswering, text: { valueBehind: 1 } },
  SETEX: { ...WRITES_VALUE, args: [3, 3], parse: points.setExpiring, text: { valueBehind: 2 } },
  PSETEX: { ...WRITES_VALUE, args: [3, 3], parse: points.setExpiring, text: { valueBehind: 2 } },
  GETDEL: {
    ...fast(WRITES_VALUE),
    args: [1, 1],
    parse: points.ofKey((key, bucket) => ({ type: 'get-delete', bucket, key })),
  },
  GETEX: { ...fast(WRITES_VALUE), args: [1, ANY], parse: points.getExpiring },
  GETREV: {
    ...fast(READS_VALUE),
    args: [1, 1],
    parse: points.ofKey((key, bucket) => ({ type: 'get-revision', bucket, key })),
  },
  APPEND: { ...fast(WRITES_VALUE), args: [2, 2], parse: points.append, text: { valueBehind: 1 } },
  STRLEN: {
    ...fast(READS_VALUE),
    args: [1, 1],
    parse: points.ofKey((key, bucket) => ({ type: 'length', bucket, key })),
  },
  TYPE: {
    ...fast(READS_KEY),
    args: [1, 1],
    parse: points.ofKey((key, bucket) => ({ type: 'kind', bucket, key })),
  },
  GETRANGE: { ...READS_VALUE, args: [3, 3], parse: getRange },
  SETRANGE: { ...WRITES_VALUE, args: [3, 3], parse: setRange, text: { valueBehind: 2 } },
  DEL: DELETES,
  UNLINK: fast(DELETES),
  EXISTS: COUNTS,
  TOUCH: COUNTS,
  RENAME: { ...WRITES_KEY, keys: 'two', args: [2, 2], parse: rename },
  RENAMENX: { ...fast(WRITES_KEY), keys: 'two', args: [2, 2], parse: rename },
  COPY: { ...WRITES_KEY, keys: 'two', args: [2, ANY], parse: copy },
  OBJECT: {
    ...family('read', {
      ENCODING: {
        ...READS_KEY,
        args: [1, 1],
        parse: points.ofKey((key, bucket) => ({ type: 'describe', bucket, key, aspect: 'encoding' })),
      },
    }),
    keys: 'second',
  },
  MEMORY: {
    ...family('read', { USAGE: { ...READS_KEY, categories: ['read'], args: [1, 3], parse: usage } }),
    keys: 'second',
  },
  INCRBYFLOAT: { ...fast(WRITES_VALUE), args: [2, 2], parse: addDecimal },
  INCR: { ...fast(WRITES_VALUE), args: [1, 1], parse: points.add },
  DECR: { ...fast(WRITES_VALUE), args: [1, 1], parse: points.add },
  INCRBY: { ...fast(WRITES_VALUE), args: [2, 2], parse: points.add },
  DECRBY: { ...fast(WRITES_VALUE), args: [2, 2], parse: points.add },
  MGET: {
    ...fast(READS_VALUE),
    keys: 'all',
    args: [1, ANY],
    parse: points.ofKeys((all, bucket) => ask({ type: 'get-many', bucket, keys: all })),
  },
  MSET: { ...WRITES_VALUE, keys: 'pairs', args: [2, ANY], parse: points.setMany },
  MSETNX: { ...WRITES_VALUE, keys: 'pairs', args: [2, ANY], parse: points.setMany },
  EXPIRE: { ...fast(WRITES_KEY), args: [2, ANY], parse: points.expire },
  PEXPIRE: { ...fast(WRITES_KEY), args: [2, ANY], parse: points.expire },
  EXPIREAT: { ...fast(WRITES_KEY), args: [2, ANY], parse: points.expire },
  PEXPIREAT: { ...fast(WRITES_KEY), args: [2, ANY], parse: points.expire },
  TTL: { ...fast(READS_KEY), args: [1, 1], parse: points.expiry('now', 's') },
  PTTL: { ...fast(READS_KEY), args: [1, 1], parse: points.expiry('now', 'ms') },
  EXPIRETIME: { ...fast(READS_KEY), args: [1, 1], parse: points.expiry('epoch', 's') },
  PEXPIRETIME: { ...fast(READS_KEY), args: [1, 1], parse: points.expiry('epoch', 'ms') },
  PERSIST: {
    ...fast(WRITES_KEY),
    args: [1, 1],
    parse: points.ofKey((key, bucket) => ({ type: 'persist', bucket, key })),
  },
  JGET: { ...READS_VALUE, args: [2, 2], parse: points.jsonGet },
  JSET: { ...WRITES_VALUE, args: [3, 3], parse: points.jsonSet, text: { valueBehind: 2 } },
  JDEL: { ...WRITES_VALUE, args: [2, 2], parse: points.jsonDelete },
  JINCR: { ...WRITES_VALUE, args: [3, 3], parse: points.jsonAdd },
  ...SET_COMMANDS,
  ...INDEX_COMMANDS,
  SCAN: { ...READS_BUCKET, args: [1, ANY], parse: scan },
  KEYS: { ...READS_BUCKET, categories: ['read', 'keyspace', 'dangerous'], args: [1, 1], parse: keys },
  // The seed is drawn where the request is sent.
  RANDOMKEY: {
    ...READS_BUCKET,
    args: [0, 0],
    parse: (_none, { bucket }) => ask({ type: 'random-key', bucket, seed: 0 }),
  },
  RANGE: { ...READS_BUCKET, args: [2, 5], parse: range },
  FEED: { ...READS_BUCKET, args: [1, 7], parse: feed },
  DBSIZE: {
    ...fast(READS_BUCKET),
    args: [0, 0],
    parse: (_none, { bucket }) => ask({ type: 'count', bucket }),
  },
  LIST: { ...READS_BUCKET, args: [1, 1], parse: list },
  DROP: { ...EMPTIES, args: [2, 2], parse: drop },
  FLUSHDB: { ...EMPTIES, args: [0, 1], parse: flush },
  FLUSHALL: { ...EMPTIES, args: [0, 1], parse: flush },
  EVAL,
  EVALSHA: EVAL,
  EVAL_RO: { ...EVAL, access: 'read' },
  EVALSHA_RO: { ...EVAL, access: 'read' },
  READ: {
    access: 'read',
    keys: 'carried',
    args: [2, ANY],
    parse: (args, context) => read(args, (words) => carried('READ', words, context)),
  },
  CONSISTENCY: { ...fast(CONNECTION), args: [0, 6], parse: consistency },
  ERRORS: { ...fast(CONNECTION), args: [1, 1], parse: ([form]) => errors(form) },
  MULTI: { ...fast(TRANSACTION), parse: () => ({ verb: 'multi' }) },
  EXEC: { ...TRANSACTION, access: 'write', parse: () => ({ verb: 'exec', once: null }) },
  DISCARD: { ...fast(TRANSACTION), parse: () => ({ verb: 'discard' }) },
  WATCH: {
    ...fast(TRANSACTION),
    access: 'read',
    keys: 'all',
    args: [1, ANY],
    parse: points.ofKeys((all, bucket) => ({
      verb: 'watch',
      request: { type: 'revisions', bucket, keys: all },
    })),
  },
  UNWATCH: { ...fast(TRANSACTION), parse: () => ({ verb: 'unwatch' }) },
  TXN: {
    categories: ['write', 'transaction'],
    access: 'write',
    keys: 'carried',
    args: [1, ANY],
    parse: (args, context) => transaction(args, context, (words) => carried('TXN', words, context)),
  },
  SESSION: {
    access: 'write',
    keys: 'carried',
    args: [1, ANY],
    parse: (args, context) => session(args, (words) => carried('SESSION DO', words, context)),
  },
  USE: { ...fast(CONNECTION), args: [1, 1], parse: ([name]) => use(name) },
  SELECT: { ...fast(CONNECTION), args: [1, 1], parse: ([index]) => select(index) },
  GROUP: { ...fast(CONNECTION), args: [1, 1], parse: ([number]) => group(number) },
  MEMBER: { access: 'admin', keys: 'none', categories: ['admin', 'dangerous'], args: [1, 3], parse: member },
  ...NODE_COMMANDS,
  READONLY: GRANTED,
  READWRITE: GRANTED,
  ASKING: GRANTED,
  PING: {
    ...fast(CONNECTION),
    args: [0, 1],
    parse: ([message]) => say('ping', message === undefined ? PONG : bulkReply(message)),
  },
  ECHO: { ...fast(CONNECTION), args: [1, 1], parse: ([message]) => say('echo', bulkReply(message)) },
  COMMAND: {
    ...CONNECTION,
    args: [0, ANY],
    // The answer is long, so it is made only for a client that may have it.
    parse: (args, context) => ({
      verb: 'say',
      name: 'command',
      subcommand: args.length === 0 ? undefined : printable(args[0]).toLowerCase(),
      get reply() {
        return commandInfo(args, context, HELP);
      },
    }),
  },
  RESET: { ...fast(CONNECTION), args: [0, 0], parse: () => ({ verb: 'reset' }) },
  QUIT: { ...fast(CONNECTION), args: [0, 0], parse: () => ({ verb: 'quit' }) },
} as const satisfies Record<keyof typeof HELP, Description>;

export type Verb = keyof typeof COMMANDS;

export const COMMAND_TABLE = new CommandTable(COMMANDS);

/** Of a command that `carrier` carries, its verb among the words. */
function carried(
  carrier: Parameters<typeof refuseCarried>[0],
  words: readonly Uint8Array[],
  context: CommandContext,
): ClientCommand {
  return refuseCarried(carrier, words[0]) ?? makeCommand(words[0], words.slice(1), context);
}

function say(name: string, reply: Reply): ClientCommand {
  return { verb: 'say', name, reply };
}

function list([what]: readonly Uint8Array[]): ClientCommand {
  return isWord(what, 'BUCKETS') ? ask({ type: 'list-buckets' }) : invalid('syntax error');
}

function drop([what, name]: readonly Uint8Array[]): ClientCommand {
  if (!isWord(what, 'BUCKET')) return invalid('syntax error');
  const named = use(name);
  return named.verb === 'use' ? ask({ type: 'drop-bucket', bucket: named.bucket }) : named;
}

function errors(form: Uint8Array): ClientCommand {
  if (isWord(form, 'CODES')) return { verb: 'errors', form: 'codes' };
  return isWord(form, 'PLAIN')
    ? { verb: 'errors', form: 'plain' }
    : invalid(`'${printable(form)}' is not CODES or PLAIN`);
}

function use(name: Uint8Array): ClientCommand {
  const bucket = parseName('bucket', name);
  return typeof bucket === 'string' ? { verb: 'use', bucket } : bucket;
}

function group(word: Uint8Array): ClientCommand {
  const number = integerIn(word, 1, GROUP_MAX);
  if (number === null)
    return invalid(`group '${printable(word)}' is not a whole number from 1 to ${GROUP_MAX}`);
  return { verb: 'group', group: number };
}

function select(index: Uint8Array): ClientCommand {
  const bucket = parseDatabase(index);
  return typeof bucket === 'string' ? { verb: 'use', bucket } : bucket;
}

/** ASYNC and SYNC do the same: the keys are gone at once, their bytes later. */
function flush([how]: readonly Uint8Array[], { bucket }: CommandContext, verb: string): ClientCommand {
  if (how !== undefined && !isWord(how, 'ASYNC') && !isWord(how, 'SYNC')) return syntaxError(verb, how);
  return ask(verb === 'FLUSHALL' ? { type: 'drop-all' } : { type: 'drop-bucket', bucket });
}
