/** Commands that take the members with the lowest or highest scores. */

import type { LiveKeys } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { ITEM_BYTES, type RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast } from '../../protocol/definition.ts';
import {
  AnswerList,
  AnswerSpace,
  doubleResult,
  listResult,
  NOTHING,
  valueResult,
} from '../collection/answer_list.ts';
import { SYNTAX_ERROR } from '../collection/member_arguments.ts';
import {
  blockingMultiPopParser,
  blockingPopParser,
  dividePopFirst,
  multiPopParser,
  type Popper,
  parsePopCount,
} from '../collection/pop_first.ts';
import { BLOCKS, POINT_WRITE, WRITES } from './categories.ts';
import { memberAfterScore, readScore } from './score.ts';
import { addMember, SortedSet } from './sorted_set.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'zset-pop': OfKey & Taking;
    /** Pops from the first key that exists, and answers that key too. */
    'zset-pop-first': Taking & OfKeys;
  }
}

const ENDS = ['min', 'max'] as const;
type End = (typeof ENDS)[number];

interface Taking {
  readonly end: End;
  /** Null: one member and its score, without a pair around them. */
  readonly count: number | null;
}

const PLAIN_POPS = { ...fast(WRITES), args: [1, ANY], parse: parsePop } as const;
const BLOCKING_POPS = { ...fast(BLOCKS), keys: 'all-but-last', args: [2, ANY] } as const;
const POPPER: Popper<End> = {
  ends: ENDS,
  request: (context, keys, end, count) => ({
    type: 'zset-pop-first',
    bucket: context.bucket,
    keys,
    end,
    count,
  }),
};
const takingFields = { end: field.oneOf(...ENDS), count: field.numberOrNull };

export const POPS = [
  define('zset-pop', {
    tag: 'zset-pop-v2',
    commands: {
      ZPOPMIN: { ...PLAIN_POPS, help: ['key [count]', 'Takes the members with the lowest scores'] },
      ZPOPMAX: { ...PLAIN_POPS, help: ['key [count]', 'Takes the members with the highest scores'] },
    },
    ...POINT_WRITE,
    fields: { ...field.ofKey, ...takingFields },
    answersValues: true,
    run: pop,
  }),
  define('zset-pop-first', {
    tag: 'zset-pop-first-v2',
    commands: {
      BZPOPMIN: {
        ...BLOCKING_POPS,
        help: ['key ... seconds', 'Takes the lowest member of the first set that has one, or waits'],
        parse: blockingPopParser(POPPER, 'min'),
      },
      BZPOPMAX: {
        ...BLOCKING_POPS,
        help: ['key ... seconds', 'Takes the highest member of the first set that has one, or waits'],
        parse: blockingPopParser(POPPER, 'max'),
      },
      ZMPOP: {
        ...WRITES,
        keys: 'carried',
        help: ['numkeys key ... MIN|MAX [COUNT n]', 'Takes members from the first set that has any'],
        args: [3, ANY],
        parse: multiPopParser(POPPER),
      },
      BZMPOP: {
        ...BLOCKS,
        keys: 'carried',
        help: ['seconds numkeys key ... MIN|MAX [COUNT n]', 'ZMPOP that waits for a member'],
        args: [4, ANY],
        parse: blockingMultiPopParser(POPPER),
      },
    },
    ...POINT_WRITE,
    fields: { ...field.ofKeys, ...takingFields },
    answersValues: true,
    divide: dividePopFirst,
    run: popFirst,
  }),
];

function parsePop(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  if (args.length > 2) return SYNTAX_ERROR;
  const [key, word] = args;
  const count = parsePopCount(word);
  if (count !== null && typeof count !== 'number') return count;
  const end = verb === 'ZPOPMIN' ? 'min' : 'max';
  return checkKeys([key], context) ?? ask({ type: 'zset-pop', bucket: context.bucket, key, end, count });
}

export function* pop(keys: LiveKeys, write: RequestOf<'zset-pop'>, space = new AnswerSpace()): Work<Result> {
  const answer = new AnswerList();
  yield* take(SortedSet.open(keys, write), write, space, (key) => addMember(answer, key, 'with-scores'));
  return write.count === null ? answer.result() : answer.result('pairs');
}

export function* popFirst(
  keys: LiveKeys,
  write: RequestOf<'zset-pop-first'>,
  space = new AnswerSpace(),
): Work<Result> {
  for (const key of write.keys) {
    const set = SortedSet.open(keys, { bucket: write.bucket, key });
    if (set.size > 0) {
      const answer = new AnswerList();
      yield* take(set, write, space, (taken) => {
        if (write.count === null) addMember(answer, taken, 'with-scores');
        else answer.add(listResult([valueResult(memberAfterScore(taken)), doubleResult(readScore(taken))]));
      });
      // The key is a view of the log entry, and an answer must own its bytes.
      const name = valueResult(new Uint8Array(key));
      return listResult(write.count === null ? [name, ...answer.items] : [name, answer.result()]);
    }
    yield recordCost(key.length, 0);
  }
  return NOTHING;
}

/** @param onTaken Gets each member's key in `byScore`, before anything is removed. It may throw `Refused`. */
function* take(
  set: SortedSet,
  write: RequestOf<'zset-pop' | 'zset-pop-first'>,
  space: AnswerSpace,
  onTaken: (key: Uint8Array) => void,
): Work<void> {
  const { end, count } = write;
  // ZMPOP puts a list around each member and its score.
  const overheadBytes = ('keys' in write ? 3 : 2) * ITEM_BYTES;
  const at = set.cursor([0, set.size], end === 'min' ? 'ascending' : 'descending');
  let taken = 0;
  for (; taken < (count ?? 1) && at.next(); taken++) {
    const key = at.key();
    if (!space.take(overheadBytes + memberAfterScore(key).length)) break;
    onTaken(key);
    yield set.takeCost();
  }
  yield* set.removeAndSave(end === 'min' ? [0, taken] : [set.size - taken, set.size]);
}
