/** Commands that treat a string as a decimal number. A missing key counts as 0. */

import { utf8 } from '../../codec/bytes.ts';
import { INTEGER_MAX, INTEGER_MIN, integerText, parseInteger } from '../../kv/integer.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NEVER } from '../../kv/records/stored_value.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { errorResult } from '../../kv/requests/result.ts';
import { checkKeys, invalid, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import type { ClientCommand, CommandContext } from '../../protocol/command.ts';
import { ask } from '../../protocol/command.ts';
import { define, fast } from '../../protocol/definition.ts';
import { WRITES } from './categories.ts';
import { formatDecimal, parseDecimal } from './decimal.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    /** Adds to a signed 64-bit integer. */
    add: OfKey & { readonly by: bigint };
    /** INCRBYFLOAT: adds a decimal number. `decimal.ts` has the arithmetic. */
    'add-decimal': OfKey & { readonly by: Uint8Array };
  }
}

const COUNTS = { ...fast(WRITES), parse: parseAdd };

export const COUNTERS = [
  define('add', {
    commands: {
      INCR: { ...COUNTS, help: ['key', 'Adds 1'], args: [1, 1] },
      DECR: { ...COUNTS, help: ['key', 'Subtracts 1'], args: [1, 1] },
      INCRBY: { ...COUNTS, help: ['key n', 'Adds an integer'], args: [2, 2] },
      DECRBY: { ...COUNTS, help: ['key n', 'Subtracts an integer'], args: [2, 2] },
    },
    is: 'point-write',
    fields: { ...field.ofKey, by: field.bigInteger },
    run: add,
  }),
  define('add-decimal', {
    commands: {
      INCRBYFLOAT: {
        ...fast(WRITES),
        help: ['key n', 'Adds a decimal number'],
        args: [2, 2],
        parse: parseAddDecimal,
      },
    },
    is: 'point-write',
    fields: { ...field.ofKey, by: field.bytes },
    run: addDecimal,
  }),
];

function parseAdd(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const [key, amount] = args;
  const { bucket } = context;
  const sign = verb.startsWith('DECR') ? -1n : 1n;
  const by = amount === undefined ? 1n : parseInteger(amount);
  if (by === null) return NOT_AN_INTEGER;
  return checkKeys([key], context) ?? ask({ type: 'add', bucket, key, by: sign * by });
}

function add(keys: LiveKeys, write: RequestOf<'add'>): Result {
  const found = keys.findValue(write.bucket, write.key);
  const before = found === null ? 0n : parseInteger(found.value);
  if (before === null) return errorResult('invalid', 'value is not an integer or out of range');
  const sum = before + write.by;
  if (sum > INTEGER_MAX || sum < INTEGER_MIN) {
    return errorResult('invalid', 'increment or decrement would overflow');
  }
  keys.put(write.bucket, write.key, utf8(integerText(sum)), found?.expiresAtMs ?? NEVER);
  return { type: 'integer', value: sum };
}

function parseAddDecimal([key, by]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  if (parseDecimal(by) === null) return invalid('value is not a valid float');
  return checkKeys([key], context) ?? ask({ type: 'add-decimal', bucket: context.bucket, key, by });
}

function addDecimal(keys: LiveKeys, { bucket, key, by }: RequestOf<'add-decimal'>): Result {
  const found = keys.findValue(bucket, key);
  const before = found === null ? 0n : parseDecimal(found.value);
  const amount = parseDecimal(by);
  if (before === null || amount === null) return errorResult('invalid', 'value is not a valid float');
  const value = utf8(formatDecimal(before + amount));
  if (parseDecimal(value) === null) return errorResult('invalid', 'increment would produce NaN or Infinity');
  keys.put(bucket, key, value, found?.expiresAtMs ?? NEVER);
  return { type: 'value', value };
}
