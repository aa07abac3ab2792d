/** Commands that add, remove and move the members of a set. */

import { equalBytes } from '../../codec/bytes.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NO_VALUE, ONE, ZERO } from '../../kv/requests/answers.ts';
import { countOf, type Division, settled } from '../../kv/requests/division.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { ITEM_BYTES, type RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, invalid } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast } from '../../protocol/definition.ts';
import { AnswerList, AnswerSpace, countResult, listResult, valueResult } from '../collection/answer_list.ts';
import { drawRanks, hashedKey, memberOf } from '../collection/hashed_members.ts';
import { checkMembers, parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import type { StoredCollection } from '../collection/stored_collection.ts';
import type { Tree } from '../collection/tree.ts';
import { listMembers, openSet, WRITES } from './stored_set.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'set-add': OfKey & { readonly members: readonly Uint8Array[] };
    'set-remove': OfKey & { readonly members: readonly Uint8Array[] };
    /** Without a count, the answer is one member instead of a list. */
    'set-pop': OfKey & { readonly count: number | null; readonly seed: number };
    'set-move': OfKey & { readonly to: Uint8Array; readonly member: Uint8Array };
  }
}

const CHANGES_MEMBERS = {
  is: 'point-write',
  fields: { ...field.ofKey, members: field.list(field.bytes) },
  isBlind: () => true,
  run: changeMembers,
} as const;

export const SET_WRITES = [
  define('set-add', {
    commands: {
      SADD: {
        ...fast(WRITES),
        help: ['key member...', 'Adds members to a set'],
        args: [2, ANY],
        parse: (args, context) =>
          checkKeys([args[0]], context) ??
          checkMembers(args, 1) ??
          ask({ type: 'set-add', bucket: context.bucket, key: args[0], members: args.slice(1) }),
      },
    },
    ...CHANGES_MEMBERS,
  }),
  define('set-remove', {
    commands: {
      SREM: {
        ...fast(WRITES),
        help: ['key member...', 'Removes members from a set'],
        args: [2, ANY],
        parse: (args, context) =>
          checkKeys([args[0]], context) ??
          ask({ type: 'set-remove', bucket: context.bucket, key: args[0], members: args.slice(1) }),
      },
    },
    ...CHANGES_MEMBERS,
  }),
  define('set-pop', {
    tag: 'set-pop-v2',
    commands: {
      SPOP: {
        ...fast(WRITES),
        help: ['key [count]', 'Removes random members from a set, and answers them'],
        args: [1, ANY],
        parse: parsePop,
      },
    },
    is: 'point-write',
    fields: { ...field.ofKey, count: field.numberOrNull, seed: field.number },
    answersValues: true,
    run: pop,
  }),
  define('set-move', {
    commands: {
      SMOVE: {
        ...fast(WRITES),
        help: ['source destination member', 'Moves a member from one set to another'],
        keys: 'two',
        args: [3, 3],
        parse: ([key, to, member], context) =>
          checkKeys([key, to], context) ?? ask({ type: 'set-move', bucket: context.bucket, key, to, member }),
      },
    },
    is: 'point-write',
    fields: { ...field.ofKey, to: field.bytes, member: field.bytes },
    keys: ({ bucket, key, to }) => [
      { bucket, key },
      { bucket, key: to },
    ],
    divide: divideMove,
    run: move,
  }),
];

function* changeMembers(keys: LiveKeys, write: RequestOf<'set-add' | 'set-remove'>): Work<Result> {
  const set = openSet(keys, write);
  const tree = set.members;
  const before = tree.size;
  for (let at = 0; at < write.members.length; at++) {
    if (write.type === 'set-add') tree.set(hashedKey(write.members[at]));
    else tree.delete(hashedKey(write.members[at]));
    if (tree.isCostDue) yield tree.takeCost();
  }
  if (tree.size !== before) yield* set.save();
  else yield tree.takeCost();
  return countResult(Math.abs(tree.size - before));
}

function parsePop(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, amount] = args;
  if (args.length > 2) return SYNTAX_ERROR;
  const count = amount === undefined ? null : (parseIndex(amount) ?? -1);
  if (count !== null && count < 0) return invalid('value is out of range, must be positive');
  return checkKeys([key], context) ?? ask({ type: 'set-pop', bucket: context.bucket, key, count, seed: 0 });
}

function* pop(keys: LiveKeys, write: RequestOf<'set-pop'>): Work<Result> {
  const set = openSet(keys, write);
  const takesAll =
    write.count !== null && write.count >= set.members.size && (yield* fitsIntoAnswer(set.members));
  return yield* takesAll ? popAll(set) : popSome(set, write, new AnswerSpace());
}

export function* popAll(set: StoredCollection): Work<Result> {
  const all = yield* listMembers(set.members);
  if (all.length > 0) set.remove();
  return listResult(all, 'set');
}

export function* popSome(
  set: StoredCollection,
  { count, seed }: RequestOf<'set-pop'>,
  space: AnswerSpace,
): Work<Result> {
  const tree = set.members;
  const answer = new AnswerList();
  const drawn: Uint8Array[] = [];
  for (const rank of drawRanks(seed, tree.size, count ?? 1)) {
    const key = tree.at(rank).key();
    if (!answer.addIfFits(valueResult(memberOf(key)), space)) break;
    drawn.push(key);
    yield tree.takeCost();
  }
  for (const key of drawn) {
    tree.delete(key);
    yield tree.takeCost();
  }
  if (drawn.length > 0) yield* set.save();
  return count === null ? (answer.items[0] ?? NO_VALUE) : answer.result('set');
}

function* fitsIntoAnswer(tree: Tree): Work<boolean> {
  const space = new AnswerSpace();
  for (const at = tree.cursor(); at.next() && space.take(ITEM_BYTES + memberOf(at.key()).length);)
    yield tree.takeCost();
  return !space.isFull;
}

function* move(keys: LiveKeys, { bucket, key, to, member }: RequestOf<'set-move'>): Work<Result> {
  const source = openSet(keys, { bucket, key });
  // As in Redis, a missing source hides a destination of the wrong type.
  if (source.members.size === 0) return ZERO;
  const hashed = hashedKey(member);
  if (equalBytes(key, to)) return source.members.has(hashed) ? ONE : ZERO;
  const destination = openSet(keys, { bucket, key: to });
  if (!source.members.delete(hashed)) return ZERO;
  const isNew = destination.members.set(hashed);
  yield* source.save();
  if (isNew) yield* destination.save();
  return ONE;
}

function divideMove({ bucket, key, to, member }: RequestOf<'set-move'>): Division {
  const members = [member];
  return {
    parts: [
      { type: 'set-size', bucket, key },
      { type: 'set-has', bucket, key, member },
    ],
    next([size, has]) {
      if (countOf(size) === 0) return settled(ZERO);
      // The size of the destination is read only to check its type.
      if (countOf(has) === 0) return { parts: [{ type: 'set-size', bucket, key: to }], join: () => ZERO };
      return {
        parts: [
          { type: 'set-add', bucket, key: to, members },
          { type: 'set-remove', bucket, key, members },
        ],
        join: () => ONE,
      };
    },
  };
}
