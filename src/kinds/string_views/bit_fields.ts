/** BITFIELD: reads and changes integers of up to 64 bits, at any bit offset of a string. Their highest bit comes first. */

import { size } from '../../base/sizes.ts';
import { parseInteger } from '../../kv/integer.ts';
import { CHUNKED_TAG, PLAIN_BITMAP_BYTES_MAX, stringLength } from '../../kv/records/chunked_strings.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NEVER, type StoredValue } from '../../kv/records/stored_value.ts';
import { NO_VALUE, valueWouldBeTooLong } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { type RequestOf, VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import {
  checkKeys,
  type Invalid,
  invalid,
  isInvalid,
  isWord,
  NOT_AN_INTEGER,
} from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast } from '../../protocol/definition.ts';
import { listResult } from '../collection/answer_list.ts';
import { parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { ChunkedString, extendedBytes, writesChunks } from '../string/chunked_string.ts';
import { findString } from '../string/chunks.ts';
import { BAD_OFFSET, bytesFor, checkLength, parseOffset, READS, WRITES } from './bit_offsets.ts';
import { EMPTY, padded } from './in_slices.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'bit-fields-get': OfKey & { readonly accesses: readonly Access[] };
  }
  interface PointWrites {
    'bit-fields-change': OfKey & { readonly accesses: readonly Access[] };
  }
}

interface Place {
  readonly isSigned: boolean;
  readonly bits: number;
  readonly offset: number;
}

interface Change extends Place {
  readonly operand: bigint;
  readonly overflow: Overflow;
}

/** `set` answers the previous integer, and `add` the new one. */
type Access =
  | ({ readonly type: 'get' } & Place)
  | ({ readonly type: 'set' } & Change)
  | ({ readonly type: 'add' } & Change);

const OVERFLOWS = ['wrap', 'sat', 'fail'] as const;
type Overflow = (typeof OVERFLOWS)[number];

const BAD_TYPE = invalid(
  'Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.',
);
const [SIGNED, UNSIGNED, IN_UNITS] = ['i', 'u', '#'].map((letter) => letter.charCodeAt(0));
const ACCESS_COST = 3;
/** So few reads need no pause, and therefore neither a copy of the value nor all of it. */
const UNPAUSED_READS_MAX = size('bitmap-unpaused-reads', 64, 1);

const placeFields = { isSigned: field.flag, bits: field.number, offset: field.number };
const changeFields = { ...placeFields, operand: field.bigInteger, overflow: field.oneOf(...OVERFLOWS) };
const ACCESSES = {
  fields: {
    ...field.ofKey,
    accesses: field.list(
      field.union<Access>({ get: placeFields, set: changeFields, add: changeFields }, 'bit field access'),
    ),
  },
  answersValues: true,
} as const;

export const BIT_FIELDS = [
  define('bit-fields-change', {
    tag: 'bit-fields-change-v2',
    commands: {
      BITFIELD: {
        ...WRITES,
        help: [
          'key [GET type offset] [SET type offset n] [INCRBY type offset n] [OVERFLOW WRAP|SAT|FAIL]...',
          'Reads and changes integers within a value',
        ],
        args: [1, ANY],
        parse,
      },
    },
    is: 'point-write',
    ...ACCESSES,
    wholeValueBytes: (keys, write) => extendedBytes(keys, write, lengthNeeded(write.accesses)),
    run: changeIntegers,
  }),
  define('bit-fields-get', {
    commands: {
      BITFIELD_RO: {
        ...fast(READS),
        help: ['key [GET type offset]...', 'Reads integers within a value'],
        args: [1, ANY],
        parse,
      },
    },
    is: 'point-read',
    ...ACCESSES,
    run: getIntegers,
  }),
];

function parse(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const accesses = parseAccesses(args);
  if (isInvalid(accesses)) return accesses;
  const length = lengthNeeded(accesses);
  if (length > 0 && verb === 'BITFIELD_RO') return invalid('BITFIELD_RO only supports the GET subcommand');
  const [key] = args;
  const type = length > 0 ? 'bit-fields-change' : 'bit-fields-get';
  return (
    checkKeys([key], context) ?? checkLength(length) ?? ask({ type, bucket: context.bucket, key, accesses })
  );
}

function parseAccesses(args: readonly Uint8Array[]): Access[] | Invalid {
  const accesses: Access[] = [];
  let overflow: Overflow = 'wrap';
  for (let at = 1; at < args.length;) {
    const has = (word: string, count: number): boolean => isWord(args[at], word) && at + count < args.length;
    if (has('OVERFLOW', 1)) {
      const named = OVERFLOWS.find((name) => isWord(args[at + 1], name.toUpperCase()));
      if (named === undefined) return invalid('Invalid OVERFLOW type specified');
      overflow = named;
      at += 2;
      continue;
    }
    const type = has('GET', 2) ? 'get' : has('SET', 3) ? 'set' : has('INCRBY', 3) ? 'add' : null;
    if (type === null) return SYNTAX_ERROR;
    const place = parsePlace(args[at + 1], args[at + 2]);
    if (isInvalid(place)) return place;
    const { isSigned, bits, offset } = place;
    at += 3;
    if (type === 'get') accesses.push({ type, isSigned, bits, offset });
    else {
      const operand = parseInteger(args[at++]);
      if (operand === null) return NOT_AN_INTEGER;
      accesses.push({ type, isSigned, bits, offset, operand, overflow });
    }
  }
  return accesses;
}

function parsePlace(type: Uint8Array, word: Uint8Array): Place | Invalid {
  const isSigned = type[0] === SIGNED;
  const bits = parseIndex(type.subarray(1)) ?? 0;
  if ((!isSigned && type[0] !== UNSIGNED) || bits < 1 || bits > (isSigned ? 64 : 63)) return BAD_TYPE;
  const offset = word[0] === IN_UNITS ? parseOffset(word.subarray(1), bits) : parseOffset(word);
  return offset === null ? BAD_OFFSET : { isSigned, bits, offset };
}

/** The length to which the changes extend a string, even if they overflow and fail. */
export function lengthNeeded(accesses: readonly Access[]): number {
  let end = 0;
  for (const { type, offset, bits } of accesses) if (type !== 'get') end = Math.max(end, offset + bits);
  return bytesFor(end);
}

function* getIntegers(keys: LiveKeys, read: RequestOf<'bit-fields-get'>): Work<Result> {
  const found = findString(keys, read);
  if (found?.tag === CHUNKED_TAG) return yield* accessChunks(keys, read, found);
  if (read.accesses.length <= UNPAUSED_READS_MAX.value)
    return listResult(
      read.accesses.map((access) => {
        const [at, offset] = [access.offset >>> 3, access.offset & 7];
        const bytes = found?.part(at, at + bytesFor(offset + access.bits)) ?? EMPTY;
        return { type: 'integer', value: readInteger(bytes, { ...access, offset }) };
      }),
    );
  const value = new Uint8Array(found?.value ?? EMPTY);
  const items: Result[] = [];
  for (const access of read.accesses) {
    items.push({ type: 'integer', value: readInteger(value, access) });
    yield ACCESS_COST;
  }
  return listResult(items);
}

export function* changeIntegers(
  keys: LiveKeys,
  write: RequestOf<'bit-fields-change'>,
  plainBytesMax = PLAIN_BITMAP_BYTES_MAX.value,
): Work<Result> {
  const found = findString(keys, write);
  const length = lengthNeeded(write.accesses);
  if (writesChunks(found, length, plainBytesMax)) return yield* accessChunks(keys, write, found);
  if (length > VALUE_BYTES_MAX) return valueWouldBeTooLong(length);
  const value = padded(keys, found?.value ?? EMPTY, length);
  let isChanged = value.length !== found?.length;
  const items: Result[] = [];
  for (const access of write.accesses) {
    if (execute(access, value, items)) isChanged = true;
    yield ACCESS_COST;
  }
  if (isChanged) keys.put(write.bucket, write.key, value, found?.expiresAtMs ?? NEVER);
  return listResult(items);
}

/** Each access works on a copy of the few bytes that its field touches. */
function* accessChunks(
  keys: LiveKeys,
  request: RequestOf<'bit-fields-get' | 'bit-fields-change'>,
  found: StoredValue | null,
): Work<Result> {
  const length = lengthNeeded(request.accesses);
  let isChanged = found === null || length > stringLength(found);
  const string = yield* ChunkedString.from(keys, request, found);
  string.extend(length);
  const items: Result[] = [];
  for (const access of request.accesses) {
    const [first, offset] = [access.offset >>> 3, access.offset & 7];
    const bytes = string.read(first, bytesFor(offset + access.bits));
    if (execute({ ...access, offset }, bytes, items)) {
      string.write(first, bytes);
      isChanged = true;
    }
    yield ACCESS_COST + string.takeCost();
  }
  if (isChanged) yield* string.save();
  return listResult(items);
}

/** Adds the answer of the access to `items`. Returns whether it has changed `value`. */
function execute(access: Access, value: Uint8Array, items: Result[]): boolean {
  const before = readInteger(value, access);
  const after = access.type === 'get' ? before : limited(wantedInteger(access, before), access);
  items.push(after === null ? NO_VALUE : { type: 'integer', value: access.type === 'set' ? before : after });
  if (after === null || after === before) return false;
  flipBits(value, access, before ^ after);
  return true;
}

function wantedInteger({ type, isSigned, operand }: Access & Change, before: bigint): bigint {
  if (type === 'add') return before + operand;
  // As in Redis, a negative number is too large for an unsigned field, not too small.
  return isSigned ? operand : BigInt.asUintN(64, operand);
}

/** The integer that the field gets in place of `wanted`. Null if the change fails. */
function limited(wanted: bigint, change: Change): bigint | null {
  const wrapped = wrap(wanted, change);
  if (wrapped === wanted || change.overflow === 'wrap') return wrapped;
  if (change.overflow === 'fail') return null;
  const end = 1n << BigInt(change.isSigned ? change.bits - 1 : change.bits);
  if (wanted > 0n) return end - 1n;
  return change.isSigned ? -end : 0n;
}

function wrap(integer: bigint, { isSigned, bits }: Place): bigint {
  return isSigned ? BigInt.asIntN(bits, integer) : BigInt.asUintN(bits, integer);
}

function readInteger(value: Uint8Array, place: Place): bigint {
  const end = place.offset + place.bits;
  let covering = 0n;
  for (let at = place.offset >>> 3; at < bytesFor(end); at++)
    covering = (covering << 8n) | BigInt(value[at] ?? 0);
  return wrap(covering >> BigInt(-end & 7), place);
}

/** Inverts the bits of the field that are set in `mask`. */
function flipBits(value: Uint8Array, { offset, bits }: Place, mask: bigint): void {
  const end = offset + bits;
  let rest = BigInt.asUintN(bits, mask) << BigInt(-end & 7);
  for (let at = bytesFor(end) - 1; rest !== 0n; at--, rest >>= 8n) value[at] ^= Number(rest & 0xffn);
}
