/** DIGEST, DELEX, and the conditions that DELEX shares with SET. They compare a string, or its digest, with an argument. */

import { equalBytes, utf8 } from '../../codec/bytes.ts';
import { expiryField, isFixed, peerRevisionOfExpiry, resolveExpiry } from '../../kv/operations/conditions.ts';
import { IN_PIECES } from '../../kv/reads/long_answer.ts';
import { stringLength } from '../../kv/records/chunked_strings.ts';
import { type LiveKeys, Refused, WrongType } from '../../kv/records/live_keys.ts';
import type { StoredValue } from '../../kv/records/stored_value.ts';
import { NO_VALUE, OK, ONE, ZERO } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey, RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { SLICE_COST } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import {
  checkKeys,
  checkValue,
  type Invalid,
  invalid,
  isInvalid,
  isWord,
  printable,
  wrongCount,
} from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast, oneKey, valueLength } from '../../protocol/definition.ts';
import { READS, WRITES } from './categories.ts';
import { isLongerThanAValue, readPinnedRange } from './long_ranges.ts';
import { xxh3, xxh3InParts } from './xxh3.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    digest: OfKey & InPieces;
  }
  interface PointWrites {
    /** Like `set-if`. A missing key differs from every operand. */
    'set-compared': OfKey &
      Comparison & {
        readonly value: Uint8Array;
        readonly expiry: Expiry;
        readonly answer: 'status' | 'old' | 'revision';
      };
    'delete-compared': OfKey & Comparison;
  }
}

const OPTIONS = {
  equal: 'IFEQ',
  different: 'IFNE',
  'digest-equal': 'IFDEQ',
  'digest-different': 'IFDNE',
} as const;
type Test = keyof typeof OPTIONS;
const TESTS = Object.keys(OPTIONS) as Test[];

export interface Comparison {
  readonly test: Test;
  /** A value, or a digest in lower case. */
  readonly operand: Uint8Array;
}

const DIGEST_DIGITS = 16;
const COMPARISON = { test: field.oneOf(...TESTS), operand: field.bytes };
const TRAITS = { wholeValueBytes: valueLength } as const;

export const COMPARISONS = [
  define('digest', {
    commands: {
      DIGEST: {
        ...fast(READS),
        help: ['key', 'A hash of a value, for IFDEQ and IFDNE'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'digest', bucket, key })),
      },
    },
    is: 'point-read',
    fields: { ...field.ofKey, ...IN_PIECES },
    ...TRAITS,
    run: digest,
    list: digestOfAnyLength,
  }),
  define('set-compared', {
    is: 'point-write',
    fields: {
      ...field.ofKey,
      ...COMPARISON,
      value: field.bytes,
      expiry: expiryField,
      answer: field.oneOf('status', 'old', 'revision'),
    },
    ...TRAITS,
    answersValues: ({ answer }) => answer === 'old',
    peerRevision: peerRevisionOfExpiry,
    run: setCompared,
  }),
  define('delete-compared', {
    commands: {
      DELEX: {
        ...fast(WRITES),
        help: [
          'key [IFEQ value|IFNE value|IFDEQ digest|IFDNE digest]',
          'Deletes a key if its value compares so',
        ],
        args: [1, ANY],
        parse: parseDelete,
      },
    },
    is: 'point-write',
    fields: { ...field.ofKey, ...COMPARISON },
    ...TRAITS,
    run: deleteCompared,
  }),
];

/** Parses an option such as IFNE. Returns null for any other option. */
export function comparisonOf(
  option: Uint8Array,
  operand: Uint8Array,
  context: CommandContext,
): Comparison | Invalid | null {
  const test = TESTS.find((one) => isWord(option, OPTIONS[one]));
  if (test === undefined) return null;
  if (!usesDigest(test)) return checkValue(operand, context) ?? { test, operand };
  if (operand.length !== DIGEST_DIGITS) return invalid('must be exactly 16 hexadecimal characters');
  return { test, operand: utf8(printable(operand).toLowerCase()) };
}

function parseDelete(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const [key, option, operand] = args;
  const { bucket } = context;
  if (args.length === 1) return checkKeys(args, context) ?? ask({ type: 'delete', bucket, keys: args });
  if (args.length !== 3) return wrongCount(verb);
  const comparison =
    comparisonOf(option, operand, context) ?? invalid('Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE');
  if (isInvalid(comparison)) return comparison;
  return checkKeys([key], context) ?? ask({ type: 'delete-compared', bucket, key, ...comparison });
}

function* digest(keys: LiveKeys, { bucket, key }: OfKey): Work<Result> {
  const found = keys.find(bucket, key);
  if (found === null) return NO_VALUE;
  // It is refused below. A read that outlasts its first slice starts again instead, if its sender takes pieces.
  if (isLongerThanAValue(found)) yield SLICE_COST;
  const string = keys.asString(found);
  if (string === null) throw new WrongType();
  return { type: 'value', value: yield* digestOf(string) };
}

/** It runs on a pinned state and outside the log, so no write waits for it. */
function* digestOfAnyLength(keys: LiveKeys, read: OfKey): Work<Result> {
  const found = keys.find(read.bucket, read.key);
  if (found === null || !isLongerThanAValue(found)) return yield* digest(keys, read);
  const hash = yield* xxh3InParts(stringLength(found), (from, to) => {
    // The limit on what one command passes applies to each part.
    keys.touchedBytes = 0;
    return readPinnedRange(keys, read, from, to);
  });
  return { type: 'value', value: digitsOf(hash) };
}

function* setCompared(keys: LiveKeys, write: RequestOf<'set-compared'>): Work<Result> {
  const { bucket, key, answer } = write;
  const found = keys.findValue(bucket, key);
  const old: Result = answer === 'old' ? { type: 'value', value: found?.copy() ?? null } : NO_VALUE;
  const expiresAtMs = resolveExpiry(write.expiry, keys.state, found);
  if (!(yield* compare(found, write))) return old;
  keys.put(bucket, key, write.value, expiresAtMs);
  if (isFixed(write.expiry)) keys.fixDeadline(write, expiresAtMs);
  if (answer === 'revision') return { type: 'count', count: keys.revision };
  return answer === 'old' ? old : OK;
}

function* deleteCompared(keys: LiveKeys, write: RequestOf<'delete-compared'>): Work<Result> {
  const found = keys.find(write.bucket, write.key);
  if (found === null) return ZERO;
  const string = keys.asString(found);
  if (string === null) throw new Refused('Key should be of string type if conditions are specified');
  if (!(yield* compare(string, write))) return ZERO;
  keys.delete(write.bucket, write.key);
  return ONE;
}

function* compare(found: StoredValue | null, { test, operand }: Comparison): Work<boolean> {
  const isEqual =
    found !== null && equalBytes(usesDigest(test) ? yield* digestOf(found) : found.value, operand);
  return isEqual === (test === 'equal' || test === 'digest-equal');
}

function usesDigest(test: Test): boolean {
  return test === 'digest-equal' || test === 'digest-different';
}

function* digestOf(found: StoredValue): Work<Uint8Array> {
  return digitsOf(yield* xxh3(found.copy()));
}

function digitsOf(hash: bigint): Uint8Array {
  return utf8(hash.toString(16).padStart(DIGEST_DIGITS, '0'));
}
