/** HEXPIRE and its relatives: commands that set or read the expiry of fields, and those that also read, write or delete them. */

import { expiryField, peerRevisionOfExpiry, resolveExpiry } from '../../kv/operations/conditions.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NEVER } from '../../kv/records/stored_value.ts';
import { ONE, ZERO } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey, Point, RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, checkValue, isInvalid } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, type Documented, define, fast } from '../../protocol/definition.ts';
import { AnswerList, countResult } from '../collection/answer_list.ts';
import { type FieldArguments, type FieldSyntax, parseFields, parseTime } from './expiry_arguments.ts';
import { Hash, READS, WRITES } from './stored_hash.ts';

interface OfFields extends OfKey {
  readonly names: readonly Uint8Array[];
}

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'hash-expiry': OfFields & { readonly from: 'now' | 'epoch'; readonly unit: 's' | 'ms' };
  }
  interface PointWrites {
    /** The expiry `never` is HPERSIST, which has other answers. */
    'hash-expire': OfFields & { readonly expiry: Expiry; readonly when: (typeof WHENS)[number] };
    /** Answers the values, and then changes their expiry. Null deletes them. */
    'hash-get-expire': OfFields & { readonly expiry: Expiry | null };
    /** `pairs` holds fields and values, alternating. It writes all or none. */
    'hash-set-expire': OfKey & {
      readonly pairs: readonly Uint8Array[];
      readonly presence: 'any' | 'absent' | 'present';
      readonly expiry: Expiry;
    };
  }
}

const WHENS = ['always', 'NX', 'XX', 'GT', 'LT'] as const;
const [MISSING, LASTING, UNCHANGED, CHANGED, DELETED] = [-2, -1, 0, 1, 2];
const FIELDS = 'FIELDS n field...';
const TIMES = 'EX s|PX ms|EXAT s|PXAT ms';
const OF_FIELDS = { ...field.ofKey, names: field.list(field.bytes) };

export const HASH_EXPIRY = [
  define('hash-expire', {
    commands: {
      HEXPIRE: expires('EX', 'seconds', 'Lets fields expire after some seconds'),
      HPEXPIRE: expires('PX', 'ms', 'Lets fields expire after some milliseconds'),
      HEXPIREAT: expires('EXAT', 'unix-seconds', 'Lets fields expire at a time in seconds'),
      HPEXPIREAT: expires('PXAT', 'unix-ms', 'Lets fields expire at a time in milliseconds'),
      HPERSIST: {
        ...fast(WRITES),
        help: [`key ${FIELDS}`, 'Removes the expiry of fields'],
        args: [4, ANY],
        parse: fieldsParser({}, (key, { words }) => ({
          type: 'hash-expire',
          ...key,
          names: words,
          expiry: { type: 'never' },
          when: 'always',
        })),
      },
    },
    is: 'point-write',
    fields: { ...OF_FIELDS, expiry: expiryField, when: field.oneOf(...WHENS) },
    isBlind: () => true,
    peerRevision: peerRevisionOfExpiry,
    run: expire,
  }),
  define('hash-expiry', {
    commands: {
      HTTL: readsExpiry('now', 's', 'The seconds until fields expire'),
      HPTTL: readsExpiry('now', 'ms', 'The milliseconds until fields expire'),
      HEXPIRETIME: readsExpiry('epoch', 's', 'When fields expire, in seconds'),
      HPEXPIRETIME: readsExpiry('epoch', 'ms', 'When fields expire, in milliseconds'),
    },
    is: 'point-read',
    fields: { ...OF_FIELDS, from: field.oneOf('now', 'epoch'), unit: field.oneOf('s', 'ms') },
    run: readExpiries,
  }),
  define('hash-get-expire', {
    commands: {
      HGETEX: {
        ...fast(WRITES),
        help: [`key [${TIMES}|PERSIST] ${FIELDS}`, 'Reads fields, and changes their expiry'],
        args: [4, ANY],
        parse: fieldsParser({ expiryOr: 'PERSIST' }, (key, { words, expiry }) => ({
          type: 'hash-get-expire',
          ...key,
          names: words,
          expiry: expiry ?? { type: 'keep' },
        })),
      },
      HGETDEL: {
        ...fast(WRITES),
        help: [`key ${FIELDS}`, 'Reads and deletes fields'],
        args: [4, ANY],
        parse: fieldsParser({}, (key, { words }) => ({
          type: 'hash-get-expire',
          ...key,
          names: words,
          expiry: null,
        })),
      },
    },
    is: 'point-write',
    fields: { ...OF_FIELDS, expiry: field.nullable(expiryField) },
    answersValues: true,
    peerRevision: peerRevisionOfExpiry,
    run: getAndExpire,
  }),
  define('hash-set-expire', {
    commands: {
      HSETEX: {
        ...fast(WRITES),
        help: [`key [FNX|FXX] [${TIMES}|KEEPTTL] FIELDS n field value...`, 'Writes fields with an expiry'],
        args: [5, ANY],
        parse: fieldsParser(
          { wordsPerField: 2, conditions: ['FNX', 'FXX'], expiryOr: 'KEEPTTL' },
          (key, { words, condition, expiry }) => ({
            type: 'hash-set-expire',
            ...key,
            pairs: words,
            presence: condition === null ? 'any' : condition === 'FNX' ? 'absent' : 'present',
            expiry: expiry ?? { type: 'never' },
          }),
        ),
      },
    },
    is: 'point-write',
    fields: {
      ...field.ofKey,
      pairs: field.list(field.bytes),
      presence: field.oneOf('any', 'absent', 'present'),
      expiry: expiryField,
    },
    isBlind: () => true,
    peerRevision: peerRevisionOfExpiry,
    run: setAndExpire,
  }),
];

function fieldsParser(
  syntax: Omit<FieldSyntax, 'verb'>,
  request: (key: OfKey, parsed: FieldArguments) => Point,
) {
  return ([key, ...rest]: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand => {
    const parsed = checkKeys([key], context) ?? parseFields(rest, { verb, ...syntax }, context);
    if (isInvalid(parsed)) return parsed;
    const long = parsed.words.find((word) => word.length > context.valueBytes);
    return (long && checkValue(long, context)) ?? ask(request({ bucket: context.bucket, key }, parsed));
  };
}

function expires(unit: string, time: string, summary: string): Documented {
  return {
    ...fast(WRITES),
    help: [`key ${time} [NX|XX|GT|LT] ${FIELDS}`, summary],
    args: [5, ANY],
    parse([key, word, ...rest], context, verb) {
      const expiry = parseTime(word, unit, verb, context);
      if (isInvalid(expiry)) return expiry;
      const parse = fieldsParser({ conditions: WHENS.slice(1) }, (named, { words, condition }) => ({
        type: 'hash-expire',
        ...named,
        names: words,
        expiry,
        when: WHENS.find((when) => when === condition) ?? 'always',
      }));
      return parse([key, ...rest], context, verb);
    },
  };
}

function readsExpiry(from: 'now' | 'epoch', unit: 's' | 'ms', summary: string): Documented {
  const parse = fieldsParser({}, (key, { words }) => ({
    type: 'hash-expiry',
    ...key,
    names: words,
    from,
    unit,
  }));
  return { ...fast(READS), help: [`key ${FIELDS}`, summary], args: [4, ANY], parse };
}

function* expire(keys: LiveKeys, write: RequestOf<'hash-expire'>): Work<Result> {
  const hash = new Hash(keys, write);
  const atMs = resolveExpiry(write.expiry, keys.state, null);
  const answer = new AnswerList();
  let isChanged = false;
  for (const name of write.names) {
    const before = hash.expiryOf(name);
    let code = atMs === NEVER || atMs > keys.state.nowMs ? CHANGED : DELETED;
    if (before === null) code = MISSING;
    else if (atMs === NEVER && before === NEVER) code = LASTING;
    else if (!allows(write.when, before, atMs)) code = UNCHANGED;
    if (code > UNCHANGED) hash.setExpiry(name, atMs, write.expiry);
    isChanged ||= code > UNCHANGED;
    answer.add(countResult(code));
    yield hash.members.takeCost();
  }
  if (isChanged) yield* hash.save();
  return answer.result();
}

/** A field without an expiry counts as expiring at infinity. */
function allows(when: (typeof WHENS)[number], before: number, atMs: number): boolean {
  if (when === 'always') return true;
  if (before === NEVER) return when === 'NX' || when === 'LT';
  return when === 'XX' || (when === 'GT' && atMs > before) || (when === 'LT' && atMs < before);
}

function* readExpiries(keys: LiveKeys, read: RequestOf<'hash-expiry'>): Work<Result> {
  const hash = new Hash(keys, read);
  // The remaining time counts from the leader's time, which may be ahead of the state machine's.
  const nowMs = Math.max(keys.state.nowMs, Math.floor(keys.asOfMs));
  const answer = new AnswerList();
  for (const name of read.names) {
    const atMs = hash.expiryOf(name);
    if (atMs === null || atMs === NEVER) answer.add(countResult(atMs === null ? MISSING : LASTING));
    else {
      const ms = read.from === 'epoch' ? hash.pointOf(name, atMs) : Math.max(0, atMs - nowMs);
      answer.add(countResult(Math.ceil(ms / (read.unit === 's' ? 1000 : 1))));
    }
    yield hash.members.takeCost();
  }
  return answer.result();
}

function* getAndExpire(keys: LiveKeys, write: RequestOf<'hash-get-expire'>): Work<Result> {
  const { names, expiry } = write;
  const hash = new Hash(keys, write);
  const answer = new AnswerList();
  let isChanged = false;
  for (const name of names) {
    const value = hash.read(name);
    answer.add(value);
    const isKept = expiry?.type === 'keep' || (expiry?.type === 'never' && hash.expiryOf(name) === NEVER);
    if (value !== null && !isKept) {
      if (expiry === null) hash.delete(name);
      else hash.setExpiry(name, resolveExpiry(expiry, keys.state, null), expiry);
      isChanged = true;
    }
    yield hash.members.takeCost();
  }
  if (isChanged) yield* hash.save();
  return answer.result();
}

function* setAndExpire(keys: LiveKeys, write: RequestOf<'hash-set-expire'>): Work<Result> {
  const { pairs, presence, expiry } = write;
  const hash = new Hash(keys, write);
  for (let at = 0; presence !== 'any' && at < pairs.length; at += 2) {
    if (hash.has(pairs[at]) !== (presence === 'present')) return ZERO;
    yield hash.members.takeCost();
  }
  for (let at = 0; at < pairs.length; at += 2) {
    hash.write(pairs[at], pairs[at + 1], 'kept');
    if (expiry.type !== 'keep') hash.setExpiry(pairs[at], resolveExpiry(expiry, keys.state, null), expiry);
    yield hash.members.takeCost();
  }
  yield* hash.save();
  return ONE;
}
