/** Commands that set, read and remove the expiry of a key of any kind. */

import { isPast } from '../../kv/changes/event_names.ts';
import {
  expiryTimeField,
  isFixed,
  peerRevisionOfExpiry,
  resolveExpiry,
} from '../../kv/operations/conditions.ts';
import { isFixedStamp } from '../../kv/records/deadline_stamp.ts';
import { noteDeletion } from '../../kv/records/deletion_notes.ts';
import { storeKey } from '../../kv/records/key_space.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NEVER } from '../../kv/records/stored_value.ts';
import { toWallMs } from '../../kv/records/wall_time.ts';
import { ONE, ZERO } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { checkKeys, invalid, isInvalid, isWord, syntaxError } from '../../protocol/arguments.ts';
import type { ClientCommand, CommandContext } from '../../protocol/command.ts';
import { ask } from '../../protocol/command.ts';
import { parseDeadline } from '../../protocol/deadlines.ts';
import type { Documented } from '../../protocol/definition.ts';
import { ANY, define, fast, oneKey, readsKey, valueLength, writesKey } from '../../protocol/definition.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    /** When a key expires. The answer is -1 if it never does, and -2 if it is missing. */
    expiry: OfKey & {
      readonly from: 'now' | 'epoch';
      readonly unit: 's' | 'ms';
      /** A fixed deadline is answered as a list of one. A node that ignores this has none. */
      readonly listsFixed?: boolean;
    };
  }
  interface PointWrites {
    expire: OfKey & { readonly expiry: ExpiryTime; readonly when: When };
    persist: OfKey;
  }
}

type When = 'always' | 'never-expires' | 'expires' | 'later' | 'sooner' | 'expires-and-sooner';

const MS_PER_SECOND = 1000;
const WRITES = fast(writesKey('expiry', 'keyspace'));
const EXPIRES = { ...WRITES, args: [2, ANY], parse: parseExpire } as const;
const EXPIRE_OPTIONS = ['NX', 'XX', 'GT', 'LT'];
/** The condition for each combination of EXPIRE options. GT implies XX, since no time is later than "never expires". */
const WHENS: Readonly<Partial<Record<string, When>>> = {
  '': 'always',
  NX: 'never-expires',
  XX: 'expires',
  GT: 'later',
  LT: 'sooner',
  'XX GT': 'later',
  'XX LT': 'expires-and-sooner',
};

export const EXPIRY = [
  define('expire', {
    commands: {
      EXPIRE: { ...EXPIRES, help: ['key seconds [NX|XX|GT|LT]', 'Lets a key expire'] },
      PEXPIRE: { ...EXPIRES, help: ['key ms [NX|XX|GT|LT]', 'Lets a key expire'] },
      EXPIREAT: { ...EXPIRES, help: ['key seconds [NX|XX|GT|LT]', 'Lets a key expire at a time since 1970'] },
      PEXPIREAT: { ...EXPIRES, help: ['key ms [NX|XX|GT|LT]', 'Lets a key expire at a time since 1970'] },
    },
    is: 'point-write',
    fields: {
      ...field.ofKey,
      expiry: expiryTimeField,
      when: field.oneOf('always', 'never-expires', 'expires', 'later', 'sooner', 'expires-and-sooner'),
    },
    wholeValueBytes: valueLength,
    peerRevision: peerRevisionOfExpiry,
    run: expire,
  }),
  define('expiry', {
    commands: {
      TTL: { ...expiryReadCommand('now', 's'), help: ['key', 'Seconds until a key expires'] },
      PTTL: { ...expiryReadCommand('now', 'ms'), help: ['key', 'Milliseconds until a key expires'] },
      EXPIRETIME: {
        ...expiryReadCommand('epoch', 's'),
        help: ['key', 'When a key expires, in seconds since 1970'],
      },
      PEXPIRETIME: {
        ...expiryReadCommand('epoch', 'ms'),
        help: ['key', 'When a key expires, in milliseconds since 1970'],
      },
    },
    is: 'point-read',
    fields: {
      ...field.ofKey,
      from: field.oneOf('now', 'epoch'),
      unit: field.oneOf('s', 'ms'),
      listsFixed: field.optional(field.flag),
    },
    run(keys, read) {
      const count: Result = { type: 'count', count: expiryOf(keys, read) };
      const found = read.listsFixed ? keys.find(read.bucket, read.key) : null;
      const isListed = found !== null && isFixedStamp(keys.stampOf(read, found.expiresAtMs));
      return isListed ? { type: 'list', items: [count] } : count;
    },
  }),
  define('persist', {
    commands: {
      PERSIST: {
        ...WRITES,
        help: ['key', 'Removes the expiry of a key'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'persist', bucket, key })),
      },
    },
    is: 'point-write',
    fields: field.ofKey,
    wholeValueBytes: valueLength,
    run(keys, { bucket, key }) {
      const found = keys.find(bucket, key);
      if (found === null || found.expiresAtMs === NEVER) return ZERO;
      keys.setExpiry(bucket, key, found, NEVER);
      return ONE;
    },
  }),
];

function parseExpire(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const [key, time, ...options] = args;
  const { bucket } = context;
  const unitMs = verb.startsWith('P') ? 1 : MS_PER_SECOND;
  const type = verb.endsWith('AT') ? 'at' : 'after';
  const expiry = parseDeadline(time, { verb, type, unitMs, sign: 'any' }, context);
  if (isInvalid(expiry)) return expiry;
  const unknown = options.find((option) => !EXPIRE_OPTIONS.some((word) => isWord(option, word)));
  if (unknown !== undefined) return syntaxError(verb, unknown);
  const given = EXPIRE_OPTIONS.filter((word) => options.some((option) => isWord(option, word)));
  const when = WHENS[given.join(' ')];
  if (when === undefined)
    return invalid(
      `${given[0] === 'NX' ? 'NX and XX, GT or LT' : 'GT and LT'} options at the same time are not compatible`,
    );
  return checkKeys([key], context) ?? ask({ type: 'expire', bucket, key, expiry, when });
}

function expire(keys: LiveKeys, write: RequestOf<'expire'>): Result {
  const found = keys.find(write.bucket, write.key);
  if (found === null) {
    const { cells, state, revision } = keys;
    if (state.catalogue.undos?.length && isPast(write.expiry, toWallMs(state, state.nowMs)))
      noteDeletion(cells, state, storeKey(write.bucket, write.key), revision);
    return ZERO;
  }
  const expiresAtMs = resolveExpiry(write.expiry, keys.state, found);
  // A key without an expiry counts as expiring at infinity.
  const before = found.expiresAtMs === NEVER ? Number.POSITIVE_INFINITY : found.expiresAtMs;
  const mayChange =
    write.when === 'always' ||
    (write.when === 'never-expires' && found.expiresAtMs === NEVER) ||
    (write.when === 'expires' && found.expiresAtMs !== NEVER) ||
    (write.when === 'expires-and-sooner' && expiresAtMs < found.expiresAtMs) ||
    (write.when === 'later' && expiresAtMs > before) ||
    (write.when === 'sooner' && expiresAtMs < before);
  if (!mayChange) return ZERO;
  keys.setExpiry(write.bucket, write.key, found, expiresAtMs);
  if (isFixed(write.expiry)) keys.fixDeadline(write, expiresAtMs);
  return ONE;
}

function expiryReadCommand(from: 'now' | 'epoch', unit: 's' | 'ms'): Omit<Documented, 'help'> {
  const parse = oneKey((key, bucket) => ({ type: 'expiry', bucket, key, from, unit }));
  return { ...fast(readsKey('expiry', 'keyspace')), args: [1, 1], parse };
}

function expiryOf(keys: LiveKeys, read: RequestOf<'expiry'>): number {
  const found = keys.find(read.bucket, read.key);
  if (found === null) return -2;
  if (found.expiresAtMs === NEVER) return -1;
  // The remaining time counts from the leader's time, which may be ahead of the state machine's.
  const nowMs = Math.max(keys.state.nowMs, Math.floor(keys.asOfMs));
  const ms =
    read.from === 'epoch' ? keys.pointOf(read, found.expiresAtMs) : Math.max(0, found.expiresAtMs - nowMs);
  // Round to the nearest second, as Redis does, so that TTL right after EXPIRE 10 returns 10.
  return read.unit === 'ms' ? ms : Math.floor((ms + MS_PER_SECOND / 2) / MS_PER_SECOND);
}
