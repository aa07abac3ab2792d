/** Commands that answer, store or count a union, an intersection or a difference. `combination.ts` computes them. */

import type { LiveKeys } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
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
import { ANY, define } from '../../protocol/definition.ts';
import { divideByCopying } from '../collection/across_shards.ts';
import { AnswerList, countResult, doubleResult } from '../collection/answer_list.ts';
import { parseDouble, parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { parseChoice } from '../collection/pop_first.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';
import { BUILDING, type Building, TreeLoader } from '../collection/tree_loader.ts';
import { POINT_READ, POINT_WRITE, READS, WRITES } from './categories.ts';
import {
  AGGREGATES,
  type Combination,
  canCombineInOrder,
  combine,
  combineInOrder,
  countIntersection,
  OPERATORS,
} from './combination.ts';
import { scoreKey } from './score.ts';
import { ScoredMembers } from './scored_members.ts';
import { membersResult, SHOWN, type Shown, SortedSet, SortedSetBuilder, storeBuilt } from './sorted_set.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'zset-combine': OfKeys & Combination & Building & { readonly shown: Shown };
    /** The limit 0 is none. */
    'zset-count-common': OfKeys & { readonly limit: number };
  }
  interface PointWrites {
    /** The first key is the destination. */
    'zset-store-combined': OfKeys & Combination & Building;
  }
}

const WEIGHED = 'numkeys key ... [WEIGHTS weight ...] [AGGREGATE SUM|MIN|MAX|COUNT]';
const ANSWERS = { ...READS, keys: 'carried', args: [2, ANY], parse: parseCombine } as const;
const STORES = { ...WRITES, keys: 'carried', args: [3, ANY], parse: parseStore } as const;
const combinationFields = {
  ...field.ofKeys,
  operator: field.oneOf(...OPERATORS),
  weights: field.list(field.double),
  aggregate: field.oneOf(...AGGREGATES),
};

export const COMBINE_COMMANDS = [
  define('zset-combine', {
    commands: {
      ZUNION: { ...ANSWERS, help: [`${WEIGHED} [WITHSCORES]`, 'The members of any of the sets'] },
      ZINTER: { ...ANSWERS, help: [`${WEIGHED} [WITHSCORES]`, 'The members of all the sets'] },
      ZDIFF: {
        ...ANSWERS,
        help: ['numkeys key ... [WITHSCORES]', 'The members that only the first set has'],
      },
    },
    ...POINT_READ,
    fields: { ...combinationFields, shown: field.oneOf(...SHOWN), ...BUILDING },
    answersValues: true,
    divide: divideByCopying,
    run: answer,
  }),
  define('zset-store-combined', {
    commands: {
      ZUNIONSTORE: { ...STORES, help: [`destination ${WEIGHED}`, 'Stores the result of ZUNION'] },
      ZINTERSTORE: { ...STORES, help: [`destination ${WEIGHED}`, 'Stores the result of ZINTER'] },
      ZDIFFSTORE: { ...STORES, help: ['destination numkeys key ...', 'Stores the result of ZDIFF'] },
    },
    ...POINT_WRITE,
    fields: { ...combinationFields, ...BUILDING },
    onlyWritesFirstKey: true,
    divide: divideByCopying,
    run: store,
  }),
  define('zset-count-common', {
    commands: {
      ZINTERCARD: {
        ...ANSWERS,
        help: ['numkeys key ... [LIMIT n]', 'Counts the members of all the sets'],
        parse: parseCount,
      },
    },
    ...POINT_READ,
    fields: { ...field.ofKeys, limit: field.number },
    divide: divideByCopying,
    *run(keys, read) {
      return countResult(yield* countIntersection(keys, read.bucket, read.keys, read.limit));
    },
  }),
];

/** Parses `numkeys key ...`, and leaves the options. */
function parseInputs(args: readonly Uint8Array[], verb: string): readonly Uint8Array[] | Invalid {
  const count = parseIndex(args[0]);
  if (count === null) return NOT_AN_INTEGER;
  if (count < 1) return invalid(`at least 1 input key is needed for '${verb.toLowerCase()}' command`);
  return count < args.length ? args.slice(1, 1 + count) : SYNTAX_ERROR;
}

function parseCombination(
  args: readonly Uint8Array[],
  verb: string,
): (Combination & { keys: readonly Uint8Array[]; shown: Shown }) | Invalid {
  const keys = parseInputs(args, verb);
  if ('verb' in keys) return keys;
  const operator = verb.startsWith('ZUNION')
    ? 'union'
    : verb.startsWith('ZINTER')
      ? 'intersection'
      : 'difference';
  const isWeighed = operator !== 'difference';
  let weights: number[] = [];
  let aggregate: Combination['aggregate'] = 'sum';
  let shown: Shown = 'members';
  for (let at = 1 + keys.length; at < args.length; at++) {
    if (isWeighed && at + keys.length < args.length && isWord(args[at], 'WEIGHTS')) {
      for (weights = []; weights.length < keys.length;) {
        const weight = parseDouble(args[++at]);
        if (weight === null) return invalid('weight value is not a float');
        weights.push(weight);
      }
    } else if (isWeighed && at + 1 < args.length && isWord(args[at], 'AGGREGATE')) {
      const choice = parseChoice(args[++at], AGGREGATES);
      if (choice === undefined) return SYNTAX_ERROR;
      aggregate = choice;
    } else if (!verb.endsWith('STORE') && isWord(args[at], 'WITHSCORES')) shown = 'with-scores';
    else return SYNTAX_ERROR;
  }
  return { keys, operator, weights, aggregate, shown };
}

function parseCombine(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const parsed = parseCombination(args, verb);
  if (isInvalid(parsed)) return parsed;
  return (
    checkKeys(parsed.keys, context) ??
    ask({ type: 'zset-combine', bucket: context.bucket, ...parsed, isLoaded: true })
  );
}

function parseStore(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const parsed = parseCombination(args.slice(1), verb);
  if (isInvalid(parsed)) return parsed;
  const { operator, weights, aggregate } = parsed;
  const keys = [args[0]].concat(parsed.keys);
  const { bucket } = context;
  return (
    checkKeys(keys, context) ??
    ask({ type: 'zset-store-combined', bucket, keys, operator, weights, aggregate, isLoaded: true })
  );
}

function parseCount(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const keys = parseInputs(args, verb);
  if ('verb' in keys) return keys;
  let limit = 0;
  for (let at = 1 + keys.length; at < args.length; at += 2) {
    if (at + 1 === args.length || !isWord(args[at], 'LIMIT')) return SYNTAX_ERROR;
    limit = parseIndex(args[at + 1]) ?? -1;
    if (limit < 0) return invalid("LIMIT can't be negative");
  }
  return checkKeys(keys, context) ?? ask({ type: 'zset-count-common', bucket: context.bucket, keys, limit });
}

function* answer(keys: LiveKeys, read: RequestOf<'zset-combine'>): Work<Result> {
  const { bucket, shown } = read;
  if (read.isLoaded === true && canCombineInOrder(read.keys.length, read))
    return yield* answerInOrder(keys, read);
  const builder = new SortedSetBuilder(keys, { bucket, key: read.keys[0] });
  yield* combine(keys, bucket, read.keys, read, builder);
  const set = yield* builder.finish();
  return membersResult(yield* set.read([0, set.size], 'ascending', shown), shown);
}

function* answerInOrder(keys: LiveKeys, read: RequestOf<'zset-combine'>): Work<Result> {
  const members = new ScoredMembers();
  yield* combineInOrder(keys, read.bucket, read.keys, read, (hashed, score) => members.add(hashed, score));
  const list = new AnswerList();
  yield* members.eachInOrder((member, score) => {
    list.add(member);
    if (read.shown === 'with-scores') list.add(doubleResult(score));
  });
  return membersResult(list, read.shown);
}

function* store(keys: LiveKeys, write: RequestOf<'zset-store-combined'>): Work<Result> {
  if (write.isLoaded === true && canCombineInOrder(write.keys.length - 1, write))
    return yield* storeInOrder(keys, write);
  const { bucket } = write;
  const builder = new SortedSetBuilder(keys, { bucket, key: write.keys[0] });
  yield* combine(keys, bucket, write.keys.slice(1), write, builder);
  return countResult(yield* builder.store());
}

function* storeInOrder(keys: LiveKeys, write: RequestOf<'zset-store-combined'>): Work<Result> {
  const destination = { bucket: write.bucket, key: write.keys[0] };
  const set = new SortedSet(StoredCollection.create(keys, destination, LAYOUTS.zset));
  const [byMember, byScore] = [new TreeLoader(set.byMember), new TreeLoader(set.byScore)];
  const members = new ScoredMembers();
  yield* combineInOrder(keys, write.bucket, write.keys.slice(1), write, (hashed, score) => {
    byMember.add(hashed, scoreKey(score));
    return members.add(hashed, score) + set.takeCost();
  });
  byMember.flush();
  yield* members.eachInOrder((member, score) => byScore.add(scoreKey(score, member)));
  byScore.flush();
  return countResult(yield* storeBuilt(keys, destination, set));
}
