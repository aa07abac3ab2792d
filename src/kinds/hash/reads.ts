/** Commands that read named fields of a hash, or count them. */

import { IN_PIECES } from '../../kv/reads/long_answer.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys } from '../../protocol/arguments.ts';
import { ask, type Help } from '../../protocol/command.ts';
import { ANY, type Documented, define, fast, oneKey } from '../../protocol/definition.ts';
import { AnswerList, countResult, valueResult } from '../collection/answer_list.ts';
import { Hash, READS } from './stored_hash.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'hash-get': OfKey & { readonly name: Uint8Array; readonly answer: 'value' | 'exists' | 'length' };
    'hash-get-many': OfKey & InPieces & { readonly names: readonly Uint8Array[] };
    'hash-size': OfKey;
  }
}

export const HASH_READS = [
  define('hash-get', {
    commands: {
      HGET: readsField('value', ['key field', 'The value of a field of a hash']),
      HEXISTS: readsField('exists', ['key field', 'Whether a hash has the field']),
      HSTRLEN: readsField('length', ['key field', "The length of a field's value"]),
    },
    is: 'point-read',
    fields: { ...field.ofKey, name: field.bytes, answer: field.oneOf('value', 'exists', 'length') },
    answersValues: ({ answer }) => answer === 'value',
    run: getField,
  }),
  define('hash-get-many', {
    commands: {
      HMGET: {
        ...fast(READS),
        help: ['key field...', 'The values of fields of a hash'],
        args: [2, ANY],
        parse: (args, context) =>
          checkKeys([args[0]], context) ??
          ask({ type: 'hash-get-many', bucket: context.bucket, key: args[0], names: args.slice(1) }),
      },
    },
    is: 'point-read',
    fields: { ...field.ofKey, names: field.list(field.bytes), ...IN_PIECES },
    answersValues: true,
    run: getFields,
    list: getFields,
  }),
  define('hash-size', {
    commands: {
      HLEN: {
        ...fast(READS),
        help: ['key', 'The number of fields of a hash'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'hash-size', bucket, key })),
      },
    },
    is: 'point-read',
    fields: field.ofKey,
    run: (keys, read) => countResult(new Hash(keys, read).size),
  }),
];

function readsField(answer: RequestOf<'hash-get'>['answer'], help: Help): Documented {
  return {
    ...fast(READS),
    help,
    args: [2, 2],
    parse: ([key, name], context) =>
      checkKeys([key], context) ?? ask({ type: 'hash-get', bucket: context.bucket, key, name, answer }),
  };
}

function getField(keys: LiveKeys, read: RequestOf<'hash-get'>): Result {
  const hash = new Hash(keys, read);
  if (read.answer === 'exists') return countResult(Number(hash.has(read.name)));
  const value = hash.read(read.name);
  return read.answer === 'value' ? valueResult(value) : countResult(value?.length ?? 0);
}

function* getFields(keys: LiveKeys, read: RequestOf<'hash-get-many'>): Work<Result> {
  const hash = new Hash(keys, read);
  const answer = AnswerList.whole(keys, read.names.length);
  for (const name of read.names) {
    answer.add(hash.read(name));
    if (answer.isInPieces || hash.members.isCostDue) yield hash.members.takeCost();
  }
  yield hash.members.takeCost();
  return answer.result();
}
