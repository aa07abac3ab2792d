/** Commands that set and delete the fields of a hash. */

import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { OK } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, checkValue, wrongCount } from '../../protocol/arguments.ts';
import { ask, type Description } from '../../protocol/command.ts';
import { ANY, define, fast } from '../../protocol/definition.ts';
import { countResult } from '../collection/answer_list.ts';
import { checkMembers } from '../collection/member_arguments.ts';
import { Hash, WRITES } from './stored_hash.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    /** `pairs` holds fields and values, alternating. The mode `ok` answers OK instead of the number of new fields. */
    'hash-set': OfKey & { readonly pairs: readonly Uint8Array[]; readonly mode: 'count' | 'ok' | 'absent' };
    'hash-delete': OfKey & { readonly names: readonly Uint8Array[] };
  }
}

export const HASH_WRITES = [
  define('hash-set', {
    commands: {
      HSET: {
        ...fast(WRITES),
        help: ['key field value...', 'Writes fields of a hash'],
        args: [3, ANY],
        parse: parseSet('count'),
      },
      HMSET: {
        ...fast(WRITES),
        help: ['key field value...', 'Writes fields of a hash, and answers OK'],
        args: [3, ANY],
        parse: parseSet('ok'),
      },
      HSETNX: {
        ...fast(WRITES),
        help: ['key field value', 'Writes a field of a hash if it is not there'],
        args: [3, 3],
        parse: parseSet('absent'),
      },
    },
    is: 'point-write',
    fields: { ...field.ofKey, pairs: field.list(field.bytes), mode: field.oneOf('count', 'ok', 'absent') },
    isBlind: () => true,
    run: setFields,
  }),
  define('hash-delete', {
    commands: {
      HDEL: {
        ...fast(WRITES),
        help: ['key field...', 'Deletes fields of a hash'],
        args: [2, ANY],
        parse: (args, context) =>
          checkKeys([args[0]], context) ??
          ask({ type: 'hash-delete', bucket: context.bucket, key: args[0], names: args.slice(1) }),
      },
    },
    is: 'point-write',
    fields: { ...field.ofKey, names: field.list(field.bytes) },
    isBlind: () => true,
    run: deleteFields,
  }),
];

function parseSet(mode: RequestOf<'hash-set'>['mode']): Description['parse'] {
  return (args, context, verb) => {
    if (args.length % 2 === 0) return wrongCount(verb);
    let bad = checkKeys([args[0]], context) ?? checkMembers(args, 1, 2);
    for (let at = 2; bad === null && at < args.length; at += 2) bad = checkValue(args[at], context);
    return bad ?? ask({ type: 'hash-set', bucket: context.bucket, key: args[0], pairs: args.slice(1), mode });
  };
}

function* setFields(keys: LiveKeys, write: RequestOf<'hash-set'>): Work<Result> {
  const { pairs, mode } = write;
  const hash = new Hash(keys, write);
  if (mode === 'absent' && hash.has(pairs[0])) return countResult(0);
  let added = 0;
  for (let at = 0; at < pairs.length; at += 2) {
    if (hash.write(pairs[at], pairs[at + 1], 'removed')) added++;
    if (hash.members.isCostDue) yield hash.members.takeCost();
  }
  yield* hash.save();
  return mode === 'ok' ? OK : countResult(added);
}

function* deleteFields(keys: LiveKeys, write: RequestOf<'hash-delete'>): Work<Result> {
  const hash = new Hash(keys, write);
  let deleted = 0;
  for (const name of write.names) {
    if (hash.delete(name)) deleted++;
    yield hash.members.takeCost();
  }
  if (deleted > 0) yield* hash.save();
  return countResult(deleted);
}
