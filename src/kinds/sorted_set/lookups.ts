/** Commands that read the size of a sorted set, members by name, random members, or all members page by page. */

import { utf8 } from '../../codec/bytes.ts';
import { INTEGER_MAX, INTEGER_MIN, parseInteger } from '../../kv/integer.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, invalid, isInvalid, isWord, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast, oneKey } from '../../protocol/definition.ts';
import { formatDouble } from '../../protocol/double_text.ts';
import {
  AnswerList,
  countResult,
  doubleResult,
  listResult,
  NOTHING,
  valueResult,
} from '../collection/answer_list.ts';
import {
  drawRanks,
  type MemberScan,
  memberScanFields,
  parseMemberScan,
  scanMembers,
} from '../collection/hashed_members.ts';
import { checkMembers, parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { membersParser } from './add_and_remove.ts';
import { POINT_READ, READS } from './categories.ts';
import { readScore, scoreKey } from './score.ts';
import { addMember, membersResult, ORDERS, type Order, SHOWN, type Shown, SortedSet } from './sorted_set.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'zset-size': OfKey;
    'zset-score': OfKey & { readonly member: Uint8Array };
    'zset-scores': OfKey & { readonly members: readonly Uint8Array[] };
    'zset-rank': OfKey & { readonly member: Uint8Array; readonly order: Order };
    'zset-rank-and-score': PointReads['zset-rank'];
    'zset-random': OfKey & {
      /** Null: one member, without a list around it. A negative count allows repetitions. */
      readonly count: number | null;
      readonly shown: Shown;
      readonly seed: number;
    };
    'zset-scan': MemberScan;
  }
}

const RANKS = { ...fast(READS), args: [2, 3], parse: parseOfMember } as const;
const RANK_FIELDS = { ...field.ofKey, member: field.bytes, order: field.oneOf(...ORDERS) };

export const LOOKUPS = [
  define('zset-size', {
    commands: {
      ZCARD: {
        ...fast(READS),
        help: ['key', 'The number of members'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'zset-size', bucket, key })),
      },
    },
    ...POINT_READ,
    fields: field.ofKey,
    run: (keys, read) => countResult(SortedSet.open(keys, read).size),
  }),
  define('zset-score', {
    commands: {
      ZSCORE: {
        ...fast(READS),
        args: [2, 2],
        parse: parseOfMember,
        help: ['key member', "A member's score"],
      },
    },
    ...POINT_READ,
    fields: { ...field.ofKey, member: field.bytes },
    run: (keys, read) => scoreResult(SortedSet.open(keys, read), read.member),
  }),
  define('zset-scores', {
    commands: {
      ZMSCORE: {
        ...fast(READS),
        help: ['key member ...', 'The scores of members'],
        args: [2, ANY],
        parse: membersParser('zset-scores'),
      },
    },
    ...POINT_READ,
    fields: { ...field.ofKey, members: field.list(field.bytes) },
    answersValues: true,
    run: scores,
  }),
  define('zset-rank', {
    commands: {
      ZRANK: { ...RANKS, help: ['key member [WITHSCORE]', "A member's rank, from the lowest score"] },
      ZREVRANK: { ...RANKS, help: ['key member [WITHSCORE]', "A member's rank, from the highest score"] },
    },
    ...POINT_READ,
    fields: RANK_FIELDS,
    run: rank,
  }),
  define('zset-rank-and-score', {
    ...POINT_READ,
    fields: RANK_FIELDS,
    run: rank,
  }),
  define('zset-random', {
    commands: {
      ZRANDMEMBER: {
        ...READS,
        help: ['key [count [WITHSCORES]]', 'Random members; a negative count may repeat them'],
        args: [1, ANY],
        parse: parseRandom,
      },
    },
    ...POINT_READ,
    fields: { ...field.ofKey, count: field.numberOrNull, shown: field.oneOf(...SHOWN), seed: field.number },
    answersValues: true,
    run: random,
  }),
  define('zset-scan', {
    commands: {
      ZSCAN: {
        ...READS,
        help: ['key cursor [MATCH pattern] [COUNT n]', 'A page of members and scores, and the next cursor'],
        args: [2, ANY],
        parse: parseScan,
      },
    },
    ...POINT_READ,
    fields: memberScanFields,
    answersValues: true,
    // Here a score is a string in RESP3 too.
    run: (keys, read) =>
      scanMembers(SortedSet.open(keys, read).byMember, read, (page, at) =>
        page.add(utf8(formatDouble(readScore(at.value())))),
      ),
  }),
];

function parseOfMember(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const [key, member, option] = args;
  const { bucket } = context;
  const refusal = checkKeys([key], context) ?? checkMembers(args, 1);
  if (verb === 'ZSCORE') return refusal ?? ask({ type: 'zset-score', bucket, key, member });
  const order = verb === 'ZRANK' ? 'ascending' : 'descending';
  if (option !== undefined && !isWord(option, 'WITHSCORE')) return SYNTAX_ERROR;
  return (
    refusal ??
    ask({ type: option === undefined ? 'zset-rank' : 'zset-rank-and-score', bucket, key, member, order })
  );
}

function scoreResult(set: SortedSet, member: Uint8Array): Result {
  const score = set.scoreOf(member);
  return score === null ? valueResult(null) : doubleResult(score);
}

function* scores(keys: LiveKeys, read: RequestOf<'zset-scores'>): Work<Result> {
  const set = SortedSet.open(keys, read);
  const answer = new AnswerList();
  for (const member of read.members) {
    answer.add(scoreResult(set, member));
    yield set.takeCost();
  }
  return answer.result();
}

function rank(keys: LiveKeys, read: RequestOf<'zset-rank' | 'zset-rank-and-score'>): Result {
  const set = SortedSet.open(keys, read);
  const score = set.scoreOf(read.member);
  if (score === null) return read.type === 'zset-rank' ? valueResult(null) : NOTHING;
  const below = set.byScore.rankOf(scoreKey(score, read.member));
  const place = countResult(read.order === 'ascending' ? below : set.size - 1 - below);
  return read.type === 'zset-rank' ? place : listResult([place, doubleResult(score)]);
}

function parseRandom(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, word, option] = args;
  const exact = word === undefined ? 0n : parseInteger(word);
  if (exact === null) return NOT_AN_INTEGER;
  if (exact === INTEGER_MIN)
    return invalid(`value is out of range, value must between ${-INTEGER_MAX} and ${INTEGER_MAX}`);
  if (option !== undefined) {
    if (args.length > 3 || !isWord(option, 'WITHSCORES')) return SYNTAX_ERROR;
    if (exact > INTEGER_MAX / 2n || -exact > INTEGER_MAX / 2n) return invalid('value is out of range');
  }
  const count = word === undefined ? null : parseIndex(word);
  const shown = option === undefined ? 'members' : 'with-scores';
  const { bucket } = context;
  return checkKeys([key], context) ?? ask({ type: 'zset-random', bucket, key, count, shown, seed: 0 });
}

function* random(keys: LiveKeys, read: RequestOf<'zset-random'>): Work<Result> {
  const set = SortedSet.open(keys, read);
  const answer = new AnswerList();
  for (const drawn of drawRanks(read.seed, set.size, read.count ?? 1)) {
    addMember(answer, set.byScore.at(drawn).key(), read.shown);
    yield set.takeCost();
  }
  return read.count === null ? (answer.items[0] ?? valueResult(null)) : membersResult(answer, read.shown);
}

function parseScan(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const scan = parseMemberScan(args, context.bucket);
  return isInvalid(scan) ? scan : (checkKeys([scan.key], context) ?? ask({ type: 'zset-scan', ...scan }));
}
