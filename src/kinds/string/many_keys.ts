/** Commands that read or write the strings of several keys. */

import { IN_PIECES } from '../../kv/reads/long_answer.ts';
import { CHUNKED_TAG, stringLength } from '../../kv/records/chunked_strings.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NEVER, PLAIN, type StoredValue } from '../../kv/records/stored_value.ts';
import { answerTooLong, NO_VALUE, OK, ONE, ZERO } from '../../kv/requests/answers.ts';
import {
  countOf,
  type Division,
  divideAndList,
  type Grouping,
  pick,
  settled,
} from '../../kv/requests/division.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import { ANSWER_BYTES_MAX, ITEM_BYTES, type Point } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { eachKey, recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, checkValue, type Invalid, isInvalid, wrongCount } from '../../protocol/arguments.ts';
import type { ClientCommand, CommandContext } from '../../protocol/command.ts';
import { ask } from '../../protocol/command.ts';
import { ANY, define, fast, onlyKeys } from '../../protocol/definition.ts';
import { AnswerList } from '../collection/answer_list.ts';
import { READS, WRITES } from './categories.ts';
import { readWhole } from './chunks.ts';
import { addBitmap, isLongerThanAValue } from './long_ranges.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    /** A key of another kind reads as missing. With `skipsLong`, so does a bitmap that is longer than a value. */
    'get-many': OfKeys &
      InPieces & {
        readonly skipsLong?: boolean | undefined;
        /** The sender takes such a bitmap in parts. */
        readonly splitsLong?: boolean | undefined;
      };
  }
  interface PointWrites {
    /** `keys[i]` gets `values[i]`. */
    'set-many': OfKeys & {
      readonly values: readonly Uint8Array[];
      readonly condition: 'always' | 'all-absent';
    };
  }
}

const PAIRS = { ...WRITES, keys: 'pairs', args: [2, ANY], parse: parseSetMany } as const;

export const MANY_KEYS = [
  define('get-many', {
    commands: {
      MGET: {
        ...fast(READS),
        help: ['key...', 'The values of keys'],
        keys: 'all',
        args: [1, ANY],
        parse: onlyKeys((keys, bucket) => ask({ type: 'get-many', bucket, keys })),
      },
    },
    is: 'point-read',
    fields: {
      ...field.ofKeys,
      ...IN_PIECES,
      skipsLong: field.optional(field.flag),
      splitsLong: field.optional(field.flag),
    },
    answersValues: true,
    divide: divideAndList,
    run: getMany,
    list: getManyInPieces,
  }),
  define('set-many', {
    commands: {
      MSET: { ...PAIRS, help: ['key value...', 'Writes keys'] },
      MSETNX: { ...PAIRS, help: ['key value...', 'Writes keys if none of them is there'] },
    },
    is: 'point-write',
    fields: {
      ...field.ofKeys,
      values: field.list(field.bytes),
      condition: field.oneOf('always', 'all-absent'),
    },
    isBlind: ({ condition }) => condition === 'always',
    divide: divideSetMany,
    run: setMany,
  }),
];

function* getMany(keys: LiveKeys, { bucket, keys: names, skipsLong }: RequestOf<'get-many'>): Work<Result> {
  const items: Result[] = [];
  let bytes = 0;
  for (const key of names) {
    const before = keys.touchedBytes;
    const found = keys.find(bucket, key);
    const isJoined = found?.tag === CHUNKED_TAG && !(skipsLong && isLongerThanAValue(found));
    const value = isJoined ? yield* readWhole(keys, found) : plainCopyOf(found);
    bytes += ITEM_BYTES + ((value ?? found)?.length ?? 0);
    if (bytes > ANSWER_BYTES_MAX) return answerTooLong();
    items.push(value === null ? NO_VALUE : { type: 'value', value });
    yield recordCost(key.length, keys.touchedBytes - before);
  }
  return { type: 'list', items };
}

function* getManyInPieces(
  keys: LiveKeys,
  { bucket, keys: names, splitsLong }: RequestOf<'get-many'>,
): Work<Result> {
  const answer = AnswerList.whole(keys, names.length);
  for (const key of names) {
    const before = keys.touchedBytes;
    const found = keys.find(bucket, key);
    if (splitsLong && found !== null && isLongerThanAValue(found)) {
      yield* addBitmap(answer, keys, { bucket, key }, stringLength(found));
      continue;
    }
    answer.add(found?.tag === CHUNKED_TAG ? yield* readWhole(keys, found) : plainCopyOf(found));
    yield recordCost(key.length, keys.touchedBytes - before);
  }
  return answer.result();
}

function plainCopyOf(found: StoredValue | null): Uint8Array | null {
  return found?.tag === PLAIN.tag ? found.copy() : null;
}

function parseSetMany(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  if (args.length % 2 !== 0) return wrongCount(verb);
  const pairs = parsePairs(args, context);
  if (isInvalid(pairs)) return pairs;
  const condition = verb === 'MSET' ? 'always' : 'all-absent';
  return ask({ type: 'set-many', bucket: context.bucket, keys: pairs.keys, values: pairs.values, condition });
}

/** @param words Each key is followed by its value. */
export function parsePairs(
  words: readonly Uint8Array[],
  context: CommandContext,
): { readonly keys: Uint8Array[]; readonly values: Uint8Array[] } | Invalid {
  const keys = words.filter((_word, at) => at % 2 === 0);
  const values = words.filter((_word, at) => at % 2 === 1);
  const bad = checkKeys(keys, context);
  if (bad !== null) return bad;
  for (const value of values) {
    const badValue = checkValue(value, context);
    if (badValue !== null) return badValue;
  }
  return { keys, values };
}

function* setMany(
  keys: LiveKeys,
  { bucket, keys: names, values, condition }: RequestOf<'set-many'>,
): Work<Result> {
  if (condition === 'all-absent') {
    const refusal = yield* eachKey(keys, names, (key) => (keys.find(bucket, key) === null ? null : ZERO));
    if (refusal !== null) return refusal;
  }
  yield* eachKey(keys, names, (key, at) => {
    keys.put(bucket, key, values[at], NEVER);
    return null;
  });
  return condition === 'all-absent' ? ONE : OK;
}

function divideSetMany(write: RequestOf<'set-many'>, group: Grouping): Division {
  const { bucket, keys, values, condition } = write;
  const groups = group(keys);
  const sets = groups.map(
    (at): Point => ({ ...write, keys: pick(keys, at), values: pick(values, at), condition: 'always' }),
  );
  if (condition === 'always') return { parts: sets, join: () => OK };
  return {
    parts: groups.map((at) => ({ type: 'exists', bucket, keys: pick(keys, at) })),
    next: (counts) =>
      counts.some((count) => countOf(count) > 0) ? settled(ZERO) : { parts: sets, join: () => ONE },
  };
}
