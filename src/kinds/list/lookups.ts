/** Commands that read a list. */

import { mapValues } from '../../codec/value_run.ts';
import { INTEGER_MAX, INTEGER_MIN, parseInteger } from '../../kv/integer.ts';
import { IN_PIECES } from '../../kv/reads/long_answer.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { answerTooLong } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { ANSWER_BYTES_MAX, type RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { ValueList } from '../../kv/requests/value_list.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, type Invalid, invalid, isWord, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast, oneKey } from '../../protocol/definition.ts';
import {
  AnswerList,
  countResult,
  FITTING_BYTES_MAX,
  listResult,
  valueResult,
} from '../collection/answer_list.ts';
import { parseIndex, rankRange, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { cursorFrom, openList, READS, rankOfIndex } from './stored_list.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'list-length': OfKey;
    'list-get': OfKey & { readonly index: number };
    'list-range': OfKey & InPieces & { readonly start: number; readonly stop: number };
    'list-find': OfKey &
      InPieces & {
        readonly element: Uint8Array;
        /** The first match to answer, from 1 on. A negative one searches from the right. */
        readonly rank: number;
        /** Null: one index, without a list around it. 0: all. */
        readonly count: number | null;
        /** The most elements to compare. 0: all. */
        readonly compared: number;
      };
  }
}

const READ = { is: 'point-read' } as const;

export const LOOKUPS = [
  define('list-length', {
    commands: {
      LLEN: {
        ...fast(READS),
        help: ['key', 'The number of elements'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'list-length', bucket, key })),
      },
    },
    ...READ,
    fields: field.ofKey,
    run: (keys, read) => countResult(openList(keys, read).members.size),
  }),
  define('list-get', {
    commands: {
      LINDEX: { ...READS, help: ['key index', 'The element at an index'], args: [2, 2], parse: parseGet },
    },
    ...READ,
    fields: { ...field.ofKey, index: field.number },
    answersValues: true,
    run(keys, read) {
      const { members } = openList(keys, read);
      const rank = rankOfIndex(members, read.index);
      return valueResult(rank === null ? null : members.at(rank).value());
    },
  }),
  define('list-range', {
    commands: {
      LRANGE: {
        ...READS,
        help: ['key start stop', 'The elements between two indexes, both included'],
        args: [3, 3],
        parse: indexRangeParser('list-range'),
      },
    },
    ...READ,
    fields: { ...field.ofKey, start: field.number, stop: field.number, ...IN_PIECES },
    answersValues: true,
    run: range,
    list: rangeInPieces,
  }),
  define('list-find', {
    commands: {
      LPOS: {
        ...READS,
        help: ['key element [RANK n] [COUNT n] [MAXLEN n]', 'The indexes at which an element is found'],
        args: [2, ANY],
        parse: parseFind,
      },
    },
    ...READ,
    fields: {
      ...field.ofKey,
      element: field.bytes,
      rank: field.number,
      count: field.numberOrNull,
      compared: field.number,
      ...IN_PIECES,
    },
    answersValues: ({ count }) => count !== null,
    run: find,
    list: find,
  }),
];

/** The parser of `key start stop`. */
export function indexRangeParser(type: 'list-range' | 'list-trim') {
  return ([key, first, last]: readonly Uint8Array[], context: CommandContext): ClientCommand => {
    const start = parseIndex(first);
    const stop = parseIndex(last);
    if (start === null || stop === null) return NOT_AN_INTEGER;
    return checkKeys([key], context) ?? ask({ type, bucket: context.bucket, key, start, stop });
  };
}

function parseGet([key, word]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const index = parseIndex(word);
  if (index === null) return NOT_AN_INTEGER;
  return checkKeys([key], context) ?? ask({ type: 'list-get', bucket: context.bucket, key, index });
}

function* range(keys: LiveKeys, read: RequestOf<'list-range'>): Work<Result> {
  const { members } = openList(keys, read);
  const [from, to] = rankRange(read.start, read.stop, members.size);
  const answer = new ValueList();
  const items: Result[] | null = read.inPieces === true ? null : [];
  for (const at = members.cursor(from); at.rank + 1 < to && at.next();) {
    // A read that is refused must not count as having touched the elements beyond the limit.
    const run = at.values(answer.itemBytes < FITTING_BYTES_MAX ? to - at.rank : 1);
    answer.add(run);
    items?.push(...mapValues([run], valueResult));
    if (answer.itemBytes > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
    if (members.isCostDue) yield members.takeCost();
  }
  yield members.takeCost();
  return items === null ? answer : listResult(items);
}

function* rangeInPieces(keys: LiveKeys, read: RequestOf<'list-range'>): Work<Result> {
  const { members } = openList(keys, read);
  const [from, to] = rankRange(read.start, read.stop, members.size);
  const answer = AnswerList.whole(keys, Math.max(0, to - from));
  for (const at = members.cursor(from); at.rank + 1 < to && at.next();) {
    answer.add(at.value());
    if (members.isCostDue || answer.isPieceFull) yield members.takeCost();
  }
  yield members.takeCost();
  return answer.result();
}

function parseFind(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, element] = args;
  let [rank, compared] = [1, 0];
  let count: number | null = null;
  for (let at = 2; at < args.length; at += 2) {
    const [option, word] = [args[at], args[at + 1]];
    if (word === undefined) return SYNTAX_ERROR;
    if (isWord(option, 'RANK')) {
      const parsed = parseRank(word);
      if (typeof parsed !== 'number') return parsed;
      rank = parsed;
    } else if (isWord(option, 'COUNT')) {
      count = parseIndex(word) ?? -1;
      if (count < 0) return invalid("COUNT can't be negative");
    } else if (isWord(option, 'MAXLEN')) {
      compared = parseIndex(word) ?? -1;
      if (compared < 0) return invalid("MAXLEN can't be negative");
    } else return SYNTAX_ERROR;
  }
  const { bucket } = context;
  return checkKeys([key], context) ?? ask({ type: 'list-find', bucket, key, element, rank, count, compared });
}

function parseRank(word: Uint8Array): number | Invalid {
  if (parseInteger(word) === INTEGER_MIN)
    return invalid(`value is out of range, value must between ${-INTEGER_MAX} and ${INTEGER_MAX}`);
  const rank = parseIndex(word);
  if (rank !== 0) return rank ?? NOT_AN_INTEGER;
  return invalid(
    "RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list",
  );
}

function* find(keys: LiveKeys, read: RequestOf<'list-find'>): Work<Result> {
  const { members } = openList(keys, read);
  const at = cursorFrom(members, read.rank > 0 ? 'left' : 'right');
  const wanted = read.count === 0 ? members.size : (read.count ?? 1);
  const answer = read.count === null ? new AnswerList() : AnswerList.whole(keys, null);
  let matches = 0;
  for (let left = read.compared || members.size; left > 0 && answer.count < wanted && at.next(); left--) {
    if (at.hasValue(read.element) && ++matches >= Math.abs(read.rank)) answer.add(countResult(at.rank));
    if (members.isCostDue || answer.isPieceFull) yield members.takeCost();
  }
  yield members.takeCost();
  return read.count === null ? (answer.items[0] ?? valueResult(null)) : answer.result();
}
