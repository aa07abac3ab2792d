/**
 * The command table: every command of clients, described once. Both dialects and COMMAND read it; the simulator does not
 * compile, and the test of the manual fails, until they know a new entry.
 */

import { fromUtf8 } from '../codec/bytes.ts';
import { BUCKET_BYTES_MAX, DEFAULT_BUCKET } from '../kv/request.ts';
import { integerIn, invalid, isWord, printable, wrongCount } from './arguments.ts';
import { refuseCarried } from './carried.ts';
import { ask, type ClientCommand, type CommandContext, type Description } from './command.ts';
import { commandInfo } from './command_info.ts';
import { CommandTable, makeCommand } from './command_table.ts';
import { feed } from './feed_command.ts';
import { member } from './member_commands.ts';
import * as points from './point_commands.ts';
import { consistency, read } from './read_terms.ts';
import { bulkReply, PONG, type Reply } from './reply.ts';
import { keys, range, scan } from './scan_commands.ts';
import { session } from './session_commands.ts';
import { transaction } from './transaction_commands.ts';

const ANY = Number.POSITIVE_INFINITY;
const READS_KEY = { access: 'read', keys: 'first' } as const;
const WRITES_KEY = { access: 'write', keys: 'first' } as const;
const READS_BUCKET = { access: 'read', keys: 'none' } as const;
const ADMIN = { access: 'admin', keys: 'none' } as const;
const CONNECTION = { access: 'connection', keys: 'none' } as const;
const DATABASES = 16;
const GROUP_MAX = 2 ** 32 - 1;

export const COMMANDS = {
  GET: { ...READS_KEY, args: [1, 1], parse: points.ofKey((key, bucket) => ({ type: 'get', bucket, key })) },
  SET: { ...WRITES_KEY, args: [2, ANY], parse: points.set, text: { valueBehind: 1 } },
  SETX: { ...WRITES_KEY, args: [3, ANY], parse: points.setOptionsFirst, text: { valueBehind: 'VALUE' } },
  SETNX: { ...WRITES_KEY, args: [2, 2], parse: points.setAnswering, text: { valueBehind: 1 } },
  GETSET: { ...WRITES_KEY, args: [2, 2], parse: points.setAnswering, text: { valueBehind: 1 } },
  SETEX: { ...WRITES_KEY, args: [3, 3], parse: points.setExpiring, text: { valueBehind: 2 } },
  PSETEX: { ...WRITES_KEY, args: [3, 3], parse: points.setExpiring, text: { valueBehind: 2 } },
  GETDEL: {
    ...WRITES_KEY,
    args: [1, 1],
    parse: points.ofKey((key, bucket) => ({ type: 'get-delete', bucket, key })),
  },
  GETEX: { ...WRITES_KEY, args: [1, 3], parse: points.getExpiring },
  GETREV: {
    ...READS_KEY,
    args: [1, 1],
    parse: points.ofKey((key, bucket) => ({ type: 'get-revision', bucket, key })),
  },
  APPEND: { ...WRITES_KEY, args: [2, 2], parse: points.append, text: { valueBehind: 1 } },
  STRLEN: {
    ...READS_KEY,
    args: [1, 1],
    parse: points.ofKey((key, bucket) => ({ type: 'length', bucket, key })),
  },
  TYPE: { ...READS_KEY, args: [1, 1], parse: points.ofKey((key, bucket) => ({ type: 'kind', bucket, key })) },
  DEL: {
    access: 'write',
    keys: 'all',
    args: [1, ANY],
    parse: points.ofKeys((all, bucket) => ask({ type: 'delete', bucket, keys: all }, 'deleted')),
    text: { argsMax: 1 },
  },
  EXISTS: {
    access: 'read',
    keys: 'all',
    args: [1, ANY],
    parse: points.ofKeys((all, bucket) => ask({ type: 'exists', bucket, keys: all })),
    text: { argsMax: 1 },
  },
  INCR: { ...WRITES_KEY, args: [1, 1], parse: points.add },
  DECR: { ...WRITES_KEY, args: [1, 1], parse: points.add },
  INCRBY: { ...WRITES_KEY, args: [2, 2], parse: points.add },
  DECRBY: { ...WRITES_KEY, args: [2, 2], parse: points.add },
  MGET: {
    access: 'read',
    keys: 'all',
    args: [1, ANY],
    parse: points.ofKeys((all, bucket) => ask({ type: 'get-many', bucket, keys: all })),
  },
  MSET: { access: 'write', keys: 'pairs', args: [2, ANY], parse: points.setMany },
  MSETNX: { access: 'write', keys: 'pairs', args: [2, ANY], parse: points.setMany },
  EXPIRE: { ...WRITES_KEY, args: [2, 3], parse: points.expire },
  PEXPIRE: { ...WRITES_KEY, args: [2, 3], parse: points.expire },
  EXPIREAT: { ...WRITES_KEY, args: [2, 3], parse: points.expire },
  PEXPIREAT: { ...WRITES_KEY, args: [2, 3], parse: points.expire },
  TTL: { ...READS_KEY, args: [1, 1], parse: points.expiry('now', 's') },
  PTTL: { ...READS_KEY, args: [1, 1], parse: points.expiry('now', 'ms') },
  EXPIRETIME: { ...READS_KEY, args: [1, 1], parse: points.expiry('epoch', 's') },
  PEXPIRETIME: { ...READS_KEY, args: [1, 1], parse: points.expiry('epoch', 'ms') },
  PERSIST: {
    ...WRITES_KEY,
    args: [1, 1],
    parse: points.ofKey((key, bucket) => ({ type: 'persist', bucket, key })),
  },
  JGET: { ...READS_KEY, args: [2, 2], parse: points.jsonGet },
  JSET: { ...WRITES_KEY, args: [3, 3], parse: points.jsonSet, text: { valueBehind: 2 } },
  JDEL: { ...WRITES_KEY, args: [2, 2], parse: points.jsonDelete },
  JINCR: { ...WRITES_KEY, args: [3, 3], parse: points.jsonAdd },
  SCAN: { ...READS_BUCKET, args: [1, ANY], parse: scan },
  KEYS: { ...READS_BUCKET, args: [1, 1], parse: keys },
  RANGE: { ...READS_BUCKET, args: [2, 5], parse: range },
  FEED: { ...READS_BUCKET, args: [1, 7], parse: feed },
  DBSIZE: { ...READS_BUCKET, args: [0, 0], parse: (_none, { bucket }) => ask({ type: 'count', bucket }) },
  LIST: { ...READS_BUCKET, args: [1, 1], parse: list },
  DROP: { access: 'write', keys: 'none', args: [2, 2], parse: drop },
  FLUSHDB: {
    access: 'write',
    keys: 'none',
    args: [0, 0],
    parse: (_none, { bucket }) => ask({ type: 'drop-bucket', bucket }),
  },
  READ: {
    access: 'read',
    keys: 'carried',
    args: [2, ANY],
    parse: (args, context) => read(args, (words) => carried('READ', words, context)),
  },
  CONSISTENCY: { ...CONNECTION, args: [0, 6], parse: consistency },
  ERRORS: { ...CONNECTION, args: [1, 1], parse: ([form]) => errors(form) },
  MULTI: { ...CONNECTION, args: [0, 0], parse: () => ({ verb: 'multi' }) },
  EXEC: { access: 'write', keys: 'none', args: [0, 0], parse: () => ({ verb: 'exec', once: null }) },
  DISCARD: { ...CONNECTION, args: [0, 0], parse: () => ({ verb: 'discard' }) },
  WATCH: {
    access: 'read',
    keys: 'all',
    args: [1, ANY],
    parse: points.ofKeys((all, bucket) => ({
      verb: 'watch',
      request: { type: 'revisions', bucket, keys: all },
    })),
  },
  UNWATCH: { ...CONNECTION, args: [0, 0], parse: () => ({ verb: 'unwatch' }) },
  TXN: {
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
  USE: { ...CONNECTION, args: [1, 1], parse: ([name]) => use(name) },
  SELECT: { ...CONNECTION, args: [1, 1], parse: ([index]) => select(index) },
  GROUP: { ...CONNECTION, args: [1, 1], parse: ([number]) => group(number) },
  MEMBER: { ...ADMIN, args: [1, 3], parse: member },
  MERGE: { ...ADMIN, args: [0, 0], parse: () => ({ verb: 'merge' }) },
  FLUSH: { ...ADMIN, args: [0, 0], parse: () => ({ verb: 'flush' }) },
  INFO: { ...ADMIN, args: [0, ANY], parse: () => ({ verb: 'info' }) },
  PING: {
    ...CONNECTION,
    args: [0, 1],
    parse: ([message]) => say('ping', message === undefined ? PONG : bulkReply(message)),
  },
  ECHO: { ...CONNECTION, args: [1, 1], parse: ([message]) => say('echo', bulkReply(message)) },
  CONFIG: { ...ADMIN, args: [1, ANY], parse: config },
  COMMAND: {
    ...CONNECTION,
    args: [0, ANY],
    parse: (args, { commands }) => say('command', commandInfo(args, commands)),
  },
  QUIT: { ...CONNECTION, args: [0, 0], parse: () => ({ verb: 'quit' }) },
} as const satisfies Record<string, Description>;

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
  const bucket = fromUtf8(name);
  const isValid =
    name.length >= 1 &&
    name.length <= BUCKET_BYTES_MAX &&
    !name.some((byte) => byte <= 0x20 || byte === 0x7f) &&
    !bucket.includes('\ufffd');
  if (isValid) return { verb: 'use', bucket };
  return invalid(
    `invalid bucket name: 1 to ${BUCKET_BYTES_MAX} bytes of UTF-8 without spaces and control characters`,
  );
}

function group(word: Uint8Array): ClientCommand {
  const number = integerIn(word, 1, GROUP_MAX);
  if (number === null)
    return invalid(`group '${printable(word)}' is not a whole number from 1 to ${GROUP_MAX}`);
  return { verb: 'group', group: number };
}

function select(index: Uint8Array): ClientCommand {
  const text = printable(index);
  if (!/^\d{1,6}$/.test(text)) return invalid('invalid DB index');
  const number = Number(text);
  if (number >= DATABASES) return invalid('DB index is out of range');
  return { verb: 'use', bucket: number === 0 ? DEFAULT_BUCKET : `db${number}` };
}

/** No parameter of Redis' is one of ours; redis-benchmark asks and is content with nothing. */
function config(args: readonly Uint8Array[]): ClientCommand {
  if (!isWord(args[0], 'GET')) return invalid(`unknown subcommand '${printable(args[0])}'`);
  return args.length < 2 ? wrongCount('CONFIG GET') : say('config', { type: 'array', items: [] });
}
