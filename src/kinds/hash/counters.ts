/** Commands that treat the value of a field as a decimal number. A missing field counts as 0. */

import { fromUtf8, utf8 } from '../../codec/bytes.ts';
import { INTEGER_MAX, INTEGER_MIN, integerText, parseInteger } from '../../kv/integer.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, invalid, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { define, fast } from '../../protocol/definition.ts';
import { valueResult } from '../collection/answer_list.ts';
import { checkMembers } from '../collection/member_arguments.ts';
import { formatDecimal, parseDecimal } from '../string/decimal.ts';
import { Hash, WRITES } from './stored_hash.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'hash-add': OfKey & { readonly name: Uint8Array; readonly by: bigint };
    /** `by` is decimal text, as in `add-decimal`. */
    'hash-add-decimal': OfKey & { readonly name: Uint8Array; readonly by: Uint8Array };
  }
}

const INFINITE = /^[+-]?inf(inity)?$/i;

export const HASH_COUNTERS = [
  define('hash-add', {
    commands: {
      HINCRBY: {
        ...fast(WRITES),
        help: ['key field n', 'Adds an integer to a field of a hash'],
        args: [3, 3],
        parse: parseAdd,
      },
    },
    is: 'point-write',
    fields: { ...field.ofKey, name: field.bytes, by: field.bigInteger },
    run: add,
  }),
  define('hash-add-decimal', {
    commands: {
      HINCRBYFLOAT: {
        ...fast(WRITES),
        help: ['key field n', 'Adds a decimal number to a field of a hash'],
        args: [3, 3],
        parse: parseAddDecimal,
      },
    },
    is: 'point-write',
    fields: { ...field.ofKey, name: field.bytes, by: field.bytes },
    run: addDecimal,
  }),
];

function parseAdd([key, name, amount]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const by = parseInteger(amount);
  if (by === null) return NOT_AN_INTEGER;
  const bad = checkKeys([key], context) ?? checkMembers([name]);
  return bad ?? ask({ type: 'hash-add', bucket: context.bucket, key, name, by });
}

function* add(keys: LiveKeys, write: RequestOf<'hash-add'>): Work<Result> {
  const hash = new Hash(keys, write);
  const found = hash.read(write.name);
  const before = found === null ? 0n : parseInteger(found);
  if (before === null) throw new Refused('hash value is not an integer');
  const sum = before + write.by;
  if (sum > INTEGER_MAX || sum < INTEGER_MIN) throw new Refused('increment or decrement would overflow');
  hash.write(write.name, utf8(integerText(sum)), 'kept');
  yield* hash.save();
  return { type: 'integer', value: sum };
}

function parseAddDecimal([key, name, by]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  if (parseDecimal(by) === null)
    return invalid(isInfinite(by) ? 'value is NaN or Infinity' : 'value is not a valid float');
  const bad = checkKeys([key], context) ?? checkMembers([name]);
  return bad ?? ask({ type: 'hash-add-decimal', bucket: context.bucket, key, name, by });
}

function* addDecimal(keys: LiveKeys, write: RequestOf<'hash-add-decimal'>): Work<Result> {
  const hash = new Hash(keys, write);
  const found = hash.read(write.name);
  const before = found === null ? 0n : parseDecimal(found);
  const amount = parseDecimal(write.by);
  if (before === null && found !== null && !isInfinite(found)) throw new Refused('hash value is not a float');
  const sum = before === null || amount === null ? null : utf8(formatDecimal(before + amount));
  if (sum === null || parseDecimal(sum) === null)
    throw new Refused('increment would produce NaN or Infinity');
  hash.write(write.name, sum, 'kept');
  yield* hash.save();
  return valueResult(sum);
}

function isInfinite(text: Uint8Array): boolean {
  return text.length <= '+infinity'.length && INFINITE.test(fromUtf8(text));
}
