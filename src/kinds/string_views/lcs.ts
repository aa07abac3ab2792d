/** LCS: the longest common subsequence of two strings. A missing key is an empty string. */

import { concatBytes, utf8 } from '../../codec/bytes.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, invalid, isWord, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define } from '../../protocol/definition.ts';
import { divideByCopying } from '../collection/across_shards.ts';
import { countResult, listResult, valueResult } from '../collection/answer_list.ts';
import { parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { READS } from '../string/categories.ts';
import { commonSubsequence, type Match } from './common_subsequence.ts';
import { EMPTY } from './in_slices.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'common-subsequence': OfKeys & {
      readonly answer: (typeof ANSWERS)[number];
      /** Shorter matches are not listed. */
      readonly matchLengthMin: number;
    };
  }
}

const ANSWERS = ['bytes', 'length', 'matches', 'matches-with-lengths'] as const;
/** Limits the product of the two lengths. Redis' default limit is about the same. */
const CELLS_MAX = 2 ** 27;

export const LCS = define('common-subsequence', {
  commands: {
    LCS: {
      ...READS,
      help: [
        'key other [LEN] [IDX] [MINMATCHLEN n] [WITHMATCHLEN]',
        'The longest common subsequence of two values',
      ],
      keys: 'two',
      args: [2, ANY],
      parse,
    },
  },
  is: 'point-read',
  fields: { ...field.ofKeys, answer: field.oneOf(...ANSWERS), matchLengthMin: field.number },
  answersValues: true,
  parsesValue: true,
  divide: divideByCopying,
  run: compare,
});

function parse(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const flags = new Set<string>();
  let matchLengthMin = 0;
  for (let at = 2; at < args.length; at++) {
    const flag = ['LEN', 'IDX', 'WITHMATCHLEN'].find((word) => isWord(args[at], word));
    if (flag !== undefined) flags.add(flag);
    else if (isWord(args[at], 'MINMATCHLEN') && at + 1 < args.length) {
      const parsed = parseIndex(args[++at]);
      if (parsed === null) return NOT_AN_INTEGER;
      matchLengthMin = parsed;
    } else return SYNTAX_ERROR;
  }
  if (flags.has('LEN') && flags.has('IDX'))
    return invalid('If you want both the length and indexes, please just use IDX.');
  const listed = flags.has('WITHMATCHLEN') ? 'matches-with-lengths' : 'matches';
  const answer = flags.has('IDX') ? listed : flags.has('LEN') ? 'length' : 'bytes';
  const keys = args.slice(0, 2);
  return (
    checkKeys(keys, context) ??
    ask({ type: 'common-subsequence', bucket: context.bucket, keys, answer, matchLengthMin })
  );
}

function* compare(keys: LiveKeys, read: RequestOf<'common-subsequence'>): Work<Result> {
  const values: Uint8Array[] = [];
  for (const key of read.keys) {
    const stored = keys.find(read.bucket, key);
    const found = stored && keys.asString(stored);
    if (stored !== null && found === null)
      return errorResult('invalid', 'The specified keys must contain string values');
    values.push(new Uint8Array(found?.value ?? EMPTY));
    yield recordCost(key.length, 2 * (found?.length ?? 0));
  }
  const [a, b] = values;
  if (a.length * b.length > CELLS_MAX) {
    return errorResult(
      'invalid',
      `the product of the lengths is ${a.length * b.length}, the limit is ${CELLS_MAX} (max LCS cells)`,
    );
  }
  // There are no more matches than bytes in the shorter string, so at most 11,585.
  const matches = yield* commonSubsequence(a, b);
  yield matches.length;
  if (read.answer === 'bytes')
    return valueResult(
      concatBytes(matches.reverse().map(({ inA, length }) => a.subarray(inA, inA + length))),
    );
  const total = countResult(matches.reduce((sum, { length }) => sum + length, 0));
  if (read.answer === 'length') return total;
  const listed = matches
    .filter(({ length }) => length >= read.matchLengthMin)
    .map((match) => describe(match, read.answer));
  return listResult(
    [valueResult(utf8('matches')), listResult(listed), valueResult(utf8('len')), total],
    'map',
  );
}

function describe({ inA, inB, length }: Match, answer: (typeof ANSWERS)[number]): Result {
  const ranges = [inA, inB].map((first) => listResult([countResult(first), countResult(first + length - 1)]));
  return listResult(answer === 'matches' ? ranges : [...ranges, countResult(length)]);
}
