/** Commands on named keys of any kind. They ask the value's `ValueKind` for whatever differs between kinds. */

import { equalBytes, utf8 } from '../../codec/bytes.ts';
import { parseInteger } from '../../kv/integer.ts';
import { kindOfValue, type Members } from '../../kv/records/kind.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NO_VALUE, OK, ONE, tooManyBytesRead, ZERO } from '../../kv/requests/answers.ts';
import { divideAndAdd, divideAndList } from '../../kv/requests/division.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey, RequestOf } from '../../kv/requests/request.ts';
import { MET_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { errorResult } from '../../kv/requests/result.ts';
import { eachKey } from '../../kv/slices.ts';
import { cutLinks } from '../../kv/transactions/reach.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, invalid, isWord, NOT_AN_INTEGER, syntaxError } from '../../protocol/arguments.ts';
import type { ClientCommand, CommandContext } from '../../protocol/command.ts';
import { ask } from '../../protocol/command.ts';
import { parseDatabase } from '../../protocol/databases.ts';
import {
  ANY,
  define,
  family,
  fast,
  oneKey,
  onlyKeys,
  readsKey,
  valueLength,
  writesKey,
} from '../../protocol/definition.ts';
import { redisTypeOf } from '../json/document_type.ts';
import { MAY_BE_LONG, type MayBeLong } from '../string/long_bitmaps.ts';
import { divideCopy, divideRename } from './across_shards.ts';
import { linkedRename } from './linked_rename.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    /** The name of the value's type, or `none`. */
    kind: OfKey;
    /** Counts the given keys that exist. A key named twice counts twice, as in Redis. */
    exists: OfKeys;
    /**
     * The encoding that Redis would choose, or the bytes of key and value. Null if the key is missing.
     * `all-bytes` also reads the members of a collection.
     */
    describe: OfKey & { readonly aspect: 'encoding' | 'bytes' | 'all-bytes' };
  }
  interface PointWrites {
    /** The key `to` gets the value and the expiry. */
    rename: OfKey & Target;
    copy: Copy;
  }
}

interface Target {
  /** Nothing reads these two, but they have their places in the log. */
  readonly namesEvents?: boolean;
  readonly keepsMark?: boolean;
  readonly to: Uint8Array;
  readonly target: 'any' | 'absent';
}

type Copy = OfKey & Target & MayBeLong & { readonly toBucket: string };

const READS = readsKey('keyspace', 'keyspace');
const WRITES = writesKey('keyspace', 'keyspace');
const DELETES = {
  ...WRITES,
  help: ['key...', 'Deletes keys'],
  keys: 'all',
  args: [1, ANY],
  parse: onlyKeys((keys, bucket) =>
    ask({ type: 'delete', bucket, keys }, keys.length === 1 ? 'deleted' : 'plain'),
  ),
} as const;
const COUNTS = {
  ...fast(READS),
  help: ['key...', 'Counts the keys that are there'],
  keys: 'all',
  args: [1, ANY],
  parse: onlyKeys((keys, bucket) => ask({ type: 'exists', bucket, keys })),
} as const;
const RENAMES = { ...WRITES, keys: 'two', args: [2, 2], parse: parseRename } as const;
const targetFields = {
  to: field.bytes,
  target: field.oneOf('any', 'absent'),
  namesEvents: field.optional(field.flag),
  keepsMark: field.optional(field.flag),
};
const DIVISION_FLAGS = { namesEvents: true, keepsMark: true };

export const KEYS = [
  define('kind', {
    tag: 'redis-type',
    commands: {
      TYPE: {
        ...fast(READS),
        help: ['key', 'The type of the value, or none'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'kind', bucket, key })),
      },
    },
    is: 'point-read',
    fields: field.ofKey,
    run(keys, { bucket, key }) {
      const found = keys.find(bucket, key);
      return { type: 'word', word: found === null ? 'none' : redisTypeOf(found) };
    },
  }),
  // Outside a transaction, DEL takes a fast path in `write_codec.ts` and `state_machine.ts` instead.
  define('delete', {
    commands: { DEL: DELETES, UNLINK: fast(DELETES) },
    is: 'point-write',
    fields: field.ofKeys,
    divide: divideAndAdd,
    run: remove,
  }),
  define('exists', {
    commands: { EXISTS: COUNTS, TOUCH: COUNTS },
    is: 'point-read',
    fields: field.ofKeys,
    divide: divideAndAdd,
    run: (keys, read) => countExisting(keys, read.bucket, read.keys),
  }),
  // Reads the revisions of keys for WATCH and scripts. It has no command of its own.
  define('revisions', {
    is: 'point-read',
    fields: field.ofKeys,
    divide: divideAndList,
    run: (keys, read) => revisionsOf(keys, read.bucket, read.keys),
  }),
  define('rename', {
    commands: {
      RENAME: { ...RENAMES, help: ['key to', 'Moves a value and its expiry to another key'] },
      RENAMENX: { ...fast(RENAMES), help: ['key to', 'Moves a value to a key that is not there'] },
    },
    is: 'point-write',
    fields: { ...field.ofKey, ...targetFields },
    keys: (write) => [write, { bucket: write.bucket, key: write.to }],
    wholeValueBytes: valueLength,
    divide: divideRename,
    ...linkedRename(rename),
  }),
  define('copy', {
    tag: 'copy-any',
    commands: {
      COPY: {
        ...WRITES,
        help: ['key to [DB n] [REPLACE]', 'Copies a value and its expiry'],
        keys: 'two',
        args: [2, ANY],
        parse: parseCopy,
      },
    },
    is: 'point-write',
    fields: { ...field.ofKey, toBucket: field.text, ...targetFields, ...MAY_BE_LONG },
    keys: (write) => [write, { bucket: write.toBucket, key: write.to }],
    onlyReadsFirstKey: true,
    divide: divideCopy,
    ...copying(membersOf),
  }),
  define('describe', {
    commands: {
      OBJECT: {
        group: 'keyspace',
        help: ['ENCODING|FREQ key', 'The encoding that Redis would choose, or how often the key is used'],
        ...family('read', {
          ENCODING: {
            ...READS,
            args: [1, 1],
            parse: oneKey((key, bucket) => ({ type: 'describe', bucket, key, aspect: 'encoding' })),
          },
          FREQ: { ...READS, args: [1, 1], parse: parseFrequency },
        }),
        keys: 'second',
      },
      MEMORY: {
        group: 'keyspace',
        help: ['USAGE key', 'Bytes of a key and its value'],
        ...family('read', { USAGE: { ...READS, categories: ['read'], args: [1, 3], parse: parseUsage } }),
        keys: 'second',
      },
    },
    is: 'point-read',
    fields: { ...field.ofKey, aspect: field.oneOf('encoding', 'bytes', 'all-bytes') },
    run(keys, read) {
      const found = keys.find(read.bucket, read.key);
      if (found === null) return NO_VALUE;
      const kind = kindOfValue(found);
      if (read.aspect === 'encoding') return { type: 'value', value: utf8(kind.encoding(found)) };
      if (read.aspect === 'all-bytes' && kind.members !== undefined)
        return countBytes(keys, read, kind.members);
      return { type: 'count', count: read.key.length + kind.size(keys, read, found) };
    },
  }),
];

/** Writes a tombstone even for a missing key, to match the fast path of DEL, which may skip the lookups. */
function* remove(keys: LiveKeys, write: RequestOf<'delete'>): Work<Result> {
  let count = 0;
  yield* eachKey(keys, write.keys, (key) => {
    if (keys.find(write.bucket, key) !== null) count++;
    keys.delete(write.bucket, key);
    return null;
  });
  return { type: 'count', count };
}

function* countExisting(keys: LiveKeys, bucket: string, names: readonly Uint8Array[]): Work<Result> {
  const bytesMax = keys.touchedBytes + MET_BYTES_MAX;
  let count = 0;
  const refusal = yield* eachKey(keys, names, (key) => {
    if (keys.find(bucket, key) !== null) count++;
    return keys.touchedBytes > bytesMax ? tooManyBytesRead() : null;
  });
  return refusal ?? { type: 'count', count };
}

function* revisionsOf(keys: LiveKeys, bucket: string, names: readonly Uint8Array[]): Work<Result> {
  const bytesMax = keys.touchedBytes + MET_BYTES_MAX;
  const items: Result[] = [];
  const refusal = yield* eachKey(keys, names, (key) => {
    items.push({ type: 'count', count: keys.find(bucket, key)?.revision ?? 0 });
    return keys.touchedBytes > bytesMax ? tooManyBytesRead() : null;
  });
  return refusal ?? { type: 'list', items };
}

function parseRename([key, to]: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const target = verb === 'RENAME' ? 'any' : 'absent';
  return (
    checkKeys([key, to], context) ??
    ask({ type: 'rename', bucket: context.bucket, key, to, target, ...DIVISION_FLAGS })
  );
}

function rename(keys: LiveKeys, { bucket, key, to, target }: RequestOf<'rename'>): Result {
  const found = keys.find(bucket, key);
  if (found === null) return errorResult('invalid', 'no such key');
  const value = found.copy();
  if (target === 'absent' && keys.find(bucket, to) !== null) return ZERO;
  if (!equalBytes(key, to)) {
    keys.delete(bucket, key);
    keys.putFrom({ bucket, key }, { bucket, key: to }, value, found.expiresAtMs, found);
  }
  return target === 'absent' ? ONE : OK;
}

/** The execution of COPY. @param membersOf Undefined for a value that lies in its key's record. */
export function copying(membersOf: (keys: LiveKeys, key: OfKey) => Members | undefined) {
  return {
    wholeValueBytes: (keys: LiveKeys, write: Copy): number =>
      membersOf(keys, write)?.copiedBytes(keys, write) ?? valueLength(keys, write),
    run(keys: LiveKeys, write: Copy): Result | Work<Result> {
      const members = membersOf(keys, write);
      return members === undefined ? copy(keys, write) : copyMembers(keys, write, members);
    },
  };
}

function copy(keys: LiveKeys, write: Copy): Result {
  const found = keys.find(write.bucket, write.key);
  if (found === null) return ZERO;
  const kind = kindOfValue(found);
  if (typeof kind.copy !== 'function')
    return errorResult('invalid', kind.copy ?? `a ${kind.name} cannot be copied`);
  const value = found.copy();
  if (write.target === 'absent' && keys.find(write.toBucket, write.to) !== null) return ZERO;
  keys.putFrom(
    write,
    { bucket: write.toBucket, key: write.to },
    value,
    found.expiresAtMs,
    kind.copy(keys, found),
  );
  return ONE;
}

function* copyMembers(keys: LiveKeys, write: Copy, members: Members): Work<Result> {
  if (write.target === 'absent' && keys.find(write.toBucket, write.to) !== null) return ZERO;
  const found = keys.find(write.bucket, write.key);
  if (found === null) return ZERO;
  const [value, { expiresAtMs }] = [found.copy(), found];
  const head = yield* members.copy(keys, write);
  if ('type' in head) return head;
  keys.putFrom(write, { bucket: write.toBucket, key: write.to }, value, expiresAtMs, head);
  yield* cutLinks(keys, { bucket: write.toBucket, key: write.to });
  return ONE;
}

function* countBytes(keys: LiveKeys, read: OfKey, members: Members): Work<Result> {
  return { type: 'count', count: read.key.length + (yield* members.size(keys, read)) };
}

function membersOf(keys: LiveKeys, { bucket, key }: OfKey): Members | undefined {
  const found = keys.find(bucket, key);
  return found === null ? undefined : kindOfValue(found).members;
}

function parseCopy([key, to, ...options]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const { bucket } = context;
  let toBucket = bucket;
  let target: 'any' | 'absent' = 'absent';
  for (let at = 0; at < options.length; at++) {
    if (isWord(options[at], 'REPLACE')) target = 'any';
    else if (isWord(options[at], 'DB') && at + 1 < options.length) {
      const named = parseDatabase(options[++at], context.databases);
      if (typeof named !== 'string') return named;
      toBucket = named;
    } else return syntaxError('COPY', options[at]);
  }
  if (toBucket === bucket && equalBytes(key, to))
    return invalid('source and destination objects are the same');
  return (
    checkKeys([key, to], context) ??
    ask({ type: 'copy', bucket, key, toBucket, to, target, ...DIVISION_FLAGS, isLong: true })
  );
}

function parseFrequency(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const about = { bucket: context.bucket, key: args[0] };
  return (
    checkKeys(args, context) ?? {
      verb: 'node',
      name: 'object|freq',
      showsKeys: true,
      args: [args[0], utf8(context.bucket)],
      about,
    }
  );
}

/** SAMPLES is checked and ignored: each kind chooses its own sample. */
function parseUsage([key, option, count]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  if (option !== undefined && (!isWord(option, 'SAMPLES') || count === undefined))
    return syntaxError('MEMORY USAGE', option);
  if (count !== undefined && parseInteger(count) === null) return NOT_AN_INTEGER;
  return (
    checkKeys([key], context) ?? ask({ type: 'describe', bucket: context.bucket, key, aspect: 'all-bytes' })
  );
}
