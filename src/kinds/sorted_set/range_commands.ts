/** Commands that read, store, count or remove a range of members. */

import { IN_PIECES } from '../../kv/reads/long_answer.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import {
  checkKeys,
  checkValue,
  type Invalid,
  invalid,
  isInvalid,
  isWord,
  NOT_AN_INTEGER,
} from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext, type Help } from '../../protocol/command.ts';
import { ANY, type Documented, define, fast } from '../../protocol/definition.ts';
import { divideByCopying } from '../collection/across_shards.ts';
import { AnswerList, countResult } from '../collection/answer_list.ts';
import { hashedKey } from '../collection/hashed_members.ts';
import { parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { POINT_READ, POINT_WRITE, READS, WRITES } from './categories.ts';
import { parseRange, type Range, rangeField, ranksOf } from './range.ts';
import { memberAfterScore, readScore } from './score.ts';
import {
  membersResult,
  ORDERS,
  type Order,
  type Ranks,
  SHOWN,
  type Shown,
  SortedSet,
  SortedSetBuilder,
} from './sorted_set.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'zset-range': OfKey & InPieces & Selection & { readonly shown: Shown };
    'zset-count': OfKey & { readonly range: Range };
  }
  interface PointWrites {
    /** The keys are the destination and the source. */
    'zset-store-range': Selection & OfKeys;
    'zset-remove-range': OfKey & { readonly range: Range };
  }
}

interface Selection {
  readonly range: Range;
  readonly order: Order;
  /** The members of the range to skip, and the most to take after them. Null: all. */
  readonly offset: number;
  readonly count: number | null;
}

/** What a verb fixes. Options choose the rest. */
interface Fixed {
  readonly by?: Range['type'];
  readonly order?: Order;
  readonly shown?: Shown;
}

const selectionFields = {
  range: rangeField,
  order: field.oneOf(...ORDERS),
  offset: field.number,
  count: field.numberOrNull,
};

export const RANGE_COMMANDS = [
  define('zset-range', {
    commands: {
      ZRANGE: reading({}, [
        'key start stop [BYSCORE|BYLEX] [REV] [LIMIT offset count] [WITHSCORES]',
        'The members in a range of ranks, scores or names',
      ]),
      ZREVRANGE: reading({ by: 'rank', order: 'descending' }, [
        'key start stop [WITHSCORES]',
        'ZRANGE with REV',
      ]),
      ZRANGEBYSCORE: reading({ by: 'score', order: 'ascending' }, [
        'key min max [WITHSCORES] [LIMIT offset count]',
        'ZRANGE with BYSCORE',
      ]),
      ZREVRANGEBYSCORE: reading({ by: 'score', order: 'descending' }, [
        'key max min [WITHSCORES] [LIMIT offset count]',
        'ZRANGE with BYSCORE and REV',
      ]),
      ZRANGEBYLEX: reading({ by: 'lex', order: 'ascending' }, [
        'key min max [LIMIT offset count]',
        'ZRANGE with BYLEX',
      ]),
      ZREVRANGEBYLEX: reading({ by: 'lex', order: 'descending' }, [
        'key max min [LIMIT offset count]',
        'ZRANGE with BYLEX and REV',
      ]),
    },
    ...POINT_READ,
    fields: { ...field.ofKey, ...selectionFields, shown: field.oneOf(...SHOWN), ...IN_PIECES },
    answersValues: true,
    run: readRange,
    list: readRange,
  }),
  define('zset-store-range', {
    commands: {
      ZRANGESTORE: {
        ...WRITES,
        keys: 'two',
        help: [
          'destination source start stop [BYSCORE|BYLEX] [REV] [LIMIT offset count]',
          'Stores the members that ZRANGE finds',
        ],
        args: [4, ANY],
        parse: parseStore,
      },
    },
    ...POINT_WRITE,
    fields: { ...field.ofKeys, ...selectionFields },
    onlyWritesFirstKey: true,
    divide: divideByCopying,
    run: store,
  }),
  define('zset-count', {
    commands: {
      ZCOUNT: counting('score', ['key min max', 'Counts the members in a range of scores']),
      ZLEXCOUNT: counting('lex', ['key min max', 'Counts the members in a range of names']),
    },
    ...POINT_READ,
    fields: { ...field.ofKey, range: rangeField },
    *run(keys, read) {
      const [from, to] = yield* ranksOf(SortedSet.open(keys, read), read.range, 'ascending');
      return countResult(to - from);
    },
  }),
  define('zset-remove-range', {
    commands: {
      ZREMRANGEBYRANK: removing('rank', ['key start stop', 'Removes the members in a range of ranks']),
      ZREMRANGEBYSCORE: removing('score', ['key min max', 'Removes the members in a range of scores']),
      ZREMRANGEBYLEX: removing('lex', ['key min max', 'Removes the members in a range of names']),
    },
    ...POINT_WRITE,
    fields: { ...field.ofKey, range: rangeField },
    isBlind: () => true,
    *run(keys, write) {
      const set = SortedSet.open(keys, write);
      const ranks = yield* ranksOf(set, write.range, 'ascending');
      yield* set.removeAndSave(ranks);
      return countResult(ranks[1] - ranks[0]);
    },
  }),
];

function reading(fixed: Fixed, help: Help): Documented {
  const parse = (args: readonly Uint8Array[], context: CommandContext): ClientCommand => {
    const parsed = parseSelection(args, fixed);
    if (isInvalid(parsed)) return parsed;
    const { bucket } = context;
    return checkKeyAndBounds(args, context) ?? ask({ type: 'zset-range', bucket, key: args[0], ...parsed });
  };
  return { ...READS, help, args: [3, ANY], parse };
}

function counting(by: Range['type'], help: Help): Documented {
  return { ...fast(READS), help, args: [3, 3], parse: rangeParser('zset-count', by) };
}

function removing(by: Range['type'], help: Help): Documented {
  return { ...WRITES, help, args: [3, 3], parse: rangeParser('zset-remove-range', by) };
}

/** The parser of `key min max`. */
function rangeParser(type: 'zset-count' | 'zset-remove-range', by: Range['type']): Documented['parse'] {
  return (args, context) => {
    const range = parseRange(by, args[1], args[2]);
    if (isInvalid(range)) return range;
    return checkKeyAndBounds(args, context) ?? ask({ type, bucket: context.bucket, key: args[0], range });
  };
}

function parseStore(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const ofSource = args.slice(1);
  const parsed = parseSelection(ofSource, { shown: 'members' });
  if (isInvalid(parsed)) return parsed;
  const { range, order, offset, count } = parsed;
  const keys = args.slice(0, 2);
  const refusal = checkKeys(keys, context) ?? checkKeyAndBounds(ofSource, context);
  return (
    refusal ?? ask({ type: 'zset-store-range', bucket: context.bucket, keys, range, order, offset, count })
  );
}

function checkKeyAndBounds([key, min, max]: readonly Uint8Array[], context: CommandContext): Invalid | null {
  return checkKeys([key], context) ?? checkValue(min, context) ?? checkValue(max, context);
}

/** Parses the bounds and options that follow a key. */
function parseSelection(args: readonly Uint8Array[], fixed: Fixed): (Selection & { shown: Shown }) | Invalid {
  let { by, order, shown = 'members' } = fixed;
  let [offset, count] = [0, -1];
  for (let at = 3; at < args.length; at++) {
    const word = args[at];
    if (fixed.shown === undefined && isWord(word, 'WITHSCORES')) shown = 'with-scores';
    else if (order === undefined && isWord(word, 'REV')) order = 'descending';
    else if (by === undefined && isWord(word, 'BYSCORE')) by = 'score';
    else if (by === undefined && isWord(word, 'BYLEX')) by = 'lex';
    else if (at + 2 < args.length && isWord(word, 'LIMIT')) {
      const [skipped, taken] = [parseIndex(args[++at]), parseIndex(args[++at])];
      if (skipped === null || taken === null) return NOT_AN_INTEGER;
      [offset, count] = [skipped, taken];
    } else return SYNTAX_ERROR;
  }
  by ??= 'rank';
  order ??= 'ascending';
  if (by === 'rank' && count !== -1)
    return invalid('syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX');
  if (by === 'lex' && shown === 'with-scores')
    return invalid('syntax error, WITHSCORES not supported in combination with BYLEX');
  const isMaxFirst = order === 'descending' && by !== 'rank';
  const range = isMaxFirst ? parseRange(by, args[2], args[1]) : parseRange(by, args[1], args[2]);
  if (isInvalid(range)) return range;
  // Redis ignores the offset in a range of ranks. In others a negative one selects nothing.
  if (by === 'rank') offset = 0;
  if (offset < 0) [offset, count] = [0, 0];
  return { range, order, offset, count: count < 0 ? null : count, shown };
}

function* select(set: SortedSet, { range, order, offset, count }: Selection): Work<Ranks> {
  const [from, to] = yield* ranksOf(set, range, order);
  const skipped = Math.min(offset, to - from);
  const taken = Math.min(count ?? to, to - from - skipped);
  return order === 'ascending'
    ? [from + skipped, from + skipped + taken]
    : [to - skipped - taken, to - skipped];
}

function* readRange(keys: LiveKeys, read: RequestOf<'zset-range'>): Work<Result> {
  const { order, shown } = read;
  const set = SortedSet.open(keys, read);
  const ranks = yield* select(set, read);
  const count = Math.max(0, ranks[1] - ranks[0]);
  const answer =
    shown === 'members' ? AnswerList.whole(keys, count) : AnswerList.whole(keys, 2 * count, 'pairs');
  return membersResult(yield* set.read(ranks, order, shown, answer), shown);
}

function* store(keys: LiveKeys, write: RequestOf<'zset-store-range'>): Work<Result> {
  const [destination, key] = write.keys;
  const { bucket } = write;
  const source = SortedSet.open(keys, { bucket, key });
  const [from, to] = yield* select(source, write);
  const builder = new SortedSetBuilder(keys, { bucket, key: destination });
  for (const at = source.byScore.cursor(from); at.rank + 1 < to && at.next();) {
    const found = at.key();
    yield builder.put(hashedKey(memberAfterScore(found)), readScore(found)) + source.takeCost();
  }
  return countResult(yield* builder.store());
}
