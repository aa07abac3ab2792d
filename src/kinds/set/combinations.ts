/** Commands that combine several sets, and answer, count or store the result. `algebra.ts` computes it. */

import { IN_PIECES } from '../../kv/reads/long_answer.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKeys, RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { recordCost, UNREPORTED_COST } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, invalid, isWord } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, type Documented, define, onlyKeys } from '../../protocol/definition.ts';
import { divideByCopying } from '../collection/across_shards.ts';
import { AnswerList, countResult, listResult } from '../collection/answer_list.ts';
import { memberOf } from '../collection/hashed_members.ts';
import { parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import {
  BUILT_BYTES_MAX,
  LAYOUTS,
  resultTooLarge,
  StoredCollection,
} from '../collection/stored_collection.ts';
import { MEMBER_OVERHEAD_BYTES } from '../collection/tree.ts';
import { BUILDING, type Building, TreeLoader } from '../collection/tree_loader.ts';
import { type Combination, canCombineInOrder, combine, combineInOrder, intersect } from './algebra.ts';
import { listMembers, MemberList, READS, WRITES } from './stored_set.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'set-combine': OfKeys & InPieces & { readonly combination: Combination };
    /** A limit of 0 is none. */
    'set-count-common': OfKeys & { readonly limit: number };
  }
  interface PointWrites {
    /** The first key is the destination. */
    'set-store': OfKeys & Building & { readonly combination: Combination };
  }
}

const SEVERAL_KEYS = { divide: divideByCopying };
const COMBINATION = {
  ...field.ofKeys,
  combination: field.oneOf<Combination>('union', 'intersection', 'difference'),
};

export const SET_COMBINATIONS = [
  define('set-combine', {
    commands: {
      SUNION: answers('union', 'The members that any of the sets has'),
      SINTER: answers('intersection', 'The members that all the sets have'),
      SDIFF: answers('difference', 'The members that only the first set has'),
    },
    is: 'point-read',
    ...SEVERAL_KEYS,
    fields: { ...COMBINATION, ...IN_PIECES },
    answersValues: true,
    run: answerWhole,
    list: answerInPieces,
  }),
  define('set-store', {
    commands: {
      SUNIONSTORE: stores('union', 'Stores the members that any of the sets has'),
      SINTERSTORE: stores('intersection', 'Stores the members that all the sets have'),
      SDIFFSTORE: stores('difference', 'Stores the members that only the first set has'),
    },
    is: 'point-write',
    ...SEVERAL_KEYS,
    fields: { ...COMBINATION, ...BUILDING },
    onlyWritesFirstKey: true,
    run: store,
  }),
  define('set-count-common', {
    commands: {
      SINTERCARD: {
        ...READS,
        help: ['numkeys key... [LIMIT n]', 'The number of members that all the sets have'],
        keys: 'carried',
        args: [2, ANY],
        parse: parseCountCommon,
      },
    },
    is: 'point-read',
    ...SEVERAL_KEYS,
    fields: { ...field.ofKeys, limit: field.number },
    *run(keys, read) {
      return countResult(yield* intersect(keys, read, read.limit || Number.POSITIVE_INFINITY, () => 0));
    },
  }),
];

function answers(combination: Combination, summary: string): Documented {
  const parse = onlyKeys((keys, bucket) => ask({ type: 'set-combine', bucket, keys, combination }));
  return { ...READS, help: ['key...', summary], keys: 'all', args: [1, ANY], parse };
}

function stores(combination: Combination, summary: string): Documented {
  const parse: Documented['parse'] = (keys, context) =>
    checkKeys(keys, context) ??
    ask({ type: 'set-store', bucket: context.bucket, keys, combination, isLoaded: true });
  return { ...WRITES, help: ['destination key...', summary], keys: 'all', args: [2, ANY], parse };
}

function* answerWhole(keys: LiveKeys, read: RequestOf<'set-combine'>): Work<Result> {
  const { members } = yield* build(keys, read.keys[0], read, read.combination);
  return listResult(yield* listMembers(members), 'set');
}

function* answerInPieces(keys: LiveKeys, read: RequestOf<'set-combine'>): Work<Result> {
  if (!canCombineInOrder(read, read.combination)) return yield* answerWhole(keys, read);
  const answer = AnswerList.whole(keys, null, 'set');
  const list = new MemberList(answer);
  yield* combineInOrder(keys, read, read.combination, (key) => {
    list.add(memberOf(key));
    // That much cost makes the loop yield.
    return recordCost(0, key.length) / 2 + (answer.isPieceFull ? UNREPORTED_COST.value : 0);
  });
  return listResult(yield* list.finish(), 'set');
}

/** The result as an unsaved set under `key`. */
function* build(
  keys: LiveKeys,
  key: Uint8Array,
  sets: OfKeys,
  combination: Combination,
): Work<StoredCollection> {
  const built = StoredCollection.create(keys, { bucket: sets.bucket, key }, LAYOUTS.set);
  const { members } = built;
  yield* combine(keys, sets, combination, (member) => {
    // Setting a member again would count towards the limit.
    if (combination !== 'union' || !members.has(member)) members.set(member);
    built.checkBuiltBytes();
    return members.takeCost();
  });
  return built;
}

/** Like `build`, for sets that can be combined in order. */
function* load(
  keys: LiveKeys,
  key: Uint8Array,
  sets: OfKeys,
  combination: Combination,
): Work<StoredCollection> {
  const built = StoredCollection.create(keys, { bucket: sets.bucket, key }, LAYOUTS.set);
  const loader = new TreeLoader(built.members);
  let bytes = 0;
  yield* combineInOrder(keys, sets, combination, (member) => {
    bytes += MEMBER_OVERHEAD_BYTES + member.length;
    if (bytes > BUILT_BYTES_MAX) throw resultTooLarge();
    loader.add(member);
    return built.members.takeCost();
  });
  loader.flush();
  return built;
}

function* store(keys: LiveKeys, write: RequestOf<'set-store'>): Work<Result> {
  const { bucket, keys: names, combination } = write;
  const sets = { bucket, keys: names.slice(1) };
  const make = write.isLoaded === true && canCombineInOrder(sets, combination) ? load : build;
  const built = yield* make(keys, names[0], sets, combination);
  const { size } = built.members;
  if (size > 0 || keys.find(bucket, names[0]) !== null) yield* built.save();
  return countResult(size);
}

function parseCountCommon(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const count = parseIndex(args[0]) ?? 0;
  if (count < 1) return invalid('numkeys should be greater than 0');
  if (count >= args.length) return invalid("Number of keys can't be greater than number of args");
  let limit = 0;
  for (let at = count + 1; at < args.length; at += 2) {
    if (!isWord(args[at], 'LIMIT') || at + 1 === args.length) return SYNTAX_ERROR;
    limit = parseIndex(args[at + 1]) ?? -1;
    if (limit < 0) return invalid("LIMIT can't be negative");
  }
  const keys = args.slice(1, count + 1);
  return checkKeys(keys, context) ?? ask({ type: 'set-count-common', bucket: context.bucket, keys, limit });
}
