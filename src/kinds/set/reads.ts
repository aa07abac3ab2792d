/** Commands that read one set. */

import { IN_PIECES } from '../../kv/reads/long_answer.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NO_VALUE, ONE, ZERO } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, isInvalid } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast, oneKey } from '../../protocol/definition.ts';
import { AnswerList, countResult, listResult } from '../collection/answer_list.ts';
import {
  drawRanks,
  hashedKey,
  type MemberScan,
  memberOf,
  memberScanFields,
  parseMemberScan,
  scanMembers,
} from '../collection/hashed_members.ts';
import { SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { parseRandomCount } from '../collection/random_count.ts';
import { listMembers, openSet, READS } from './stored_set.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'set-size': OfKey;
    'set-has': OfKey & { readonly member: Uint8Array };
    'set-has-many': OfKey & { readonly members: readonly Uint8Array[] };
    'set-members': OfKey & InPieces;
    'set-scan': MemberScan;
    /** Without a count, the answer is one member instead of a list. */
    'set-random': OfKey & { readonly count: number | null; readonly seed: number };
  }
}

const READ = { is: 'point-read' } as const;
const LISTS = { ...READ, answersValues: true } as const;

export const SET_READS = [
  define('set-size', {
    commands: {
      SCARD: {
        ...fast(READS),
        help: ['key', 'The number of members of a set'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'set-size', bucket, key })),
      },
    },
    ...READ,
    fields: field.ofKey,
    run: (keys, read) => countResult(openSet(keys, read).members.size),
  }),
  define('set-has', {
    commands: {
      SISMEMBER: {
        ...fast(READS),
        help: ['key member', 'Whether a set has the member'],
        args: [2, 2],
        parse: ([key, member], context) =>
          checkKeys([key], context) ?? ask({ type: 'set-has', bucket: context.bucket, key, member }),
      },
    },
    ...READ,
    fields: { ...field.ofKey, member: field.bytes },
    run: (keys, read) => (openSet(keys, read).members.has(hashedKey(read.member)) ? ONE : ZERO),
  }),
  define('set-has-many', {
    commands: {
      SMISMEMBER: {
        ...fast(READS),
        help: ['key member...', 'Whether a set has each of the members'],
        args: [2, ANY],
        parse: (args, context) =>
          checkKeys([args[0]], context) ??
          ask({ type: 'set-has-many', bucket: context.bucket, key: args[0], members: args.slice(1) }),
      },
    },
    ...LISTS,
    fields: { ...field.ofKey, members: field.list(field.bytes) },
    run: hasMembers,
  }),
  define('set-members', {
    commands: {
      SMEMBERS: {
        ...READS,
        help: ['key', 'All members of a set'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'set-members', bucket, key })),
      },
    },
    ...LISTS,
    fields: { ...field.ofKey, ...IN_PIECES },
    run: allMembers,
    list: allMembers,
  }),
  define('set-scan', {
    commands: {
      SSCAN: {
        ...READS,
        help: ['key cursor [MATCH pattern] [COUNT n]', 'A page of the members of a set'],
        args: [2, ANY],
        parse(args, context) {
          const scan = checkKeys([args[0]], context) ?? parseMemberScan(args, context.bucket);
          return isInvalid(scan) ? scan : ask({ type: 'set-scan', ...scan });
        },
      },
    },
    ...LISTS,
    fields: memberScanFields,
    run: (keys, read) => scanMembers(openSet(keys, read).members, read),
  }),
  define('set-random', {
    commands: {
      SRANDMEMBER: {
        ...READS,
        help: ['key [count]', 'Random members of a set'],
        args: [1, ANY],
        parse: parseRandom,
      },
    },
    ...LISTS,
    fields: { ...field.ofKey, count: field.numberOrNull, seed: field.number },
    run: drawMembers,
  }),
];

function* allMembers(keys: LiveKeys, read: RequestOf<'set-members'>): Work<Result> {
  const tree = openSet(keys, read).members;
  return listResult(yield* listMembers(tree, AnswerList.whole(keys, tree.size, 'set')), 'set');
}

function* hasMembers(keys: LiveKeys, read: RequestOf<'set-has-many'>): Work<Result> {
  const tree = openSet(keys, read).members;
  const answers: Result[] = [];
  for (const member of read.members) {
    answers.push(tree.has(hashedKey(member)) ? ONE : ZERO);
    yield tree.takeCost();
  }
  return listResult(answers);
}

function parseRandom(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, amount] = args;
  if (args.length > 2) return SYNTAX_ERROR;
  const count = amount === undefined ? null : parseRandomCount(amount);
  if (count !== null && typeof count !== 'number') return count;
  return (
    checkKeys([key], context) ?? ask({ type: 'set-random', bucket: context.bucket, key, count, seed: 0 })
  );
}

function* drawMembers(keys: LiveKeys, read: RequestOf<'set-random'>): Work<Result> {
  const { count, seed } = read;
  const tree = openSet(keys, read).members;
  if (count !== null && count >= tree.size) return listResult(yield* listMembers(tree));
  const answer = new AnswerList();
  for (const rank of drawRanks(seed, tree.size, count ?? 1)) {
    answer.add(memberOf(tree.at(rank).key()));
    yield tree.takeCost();
  }
  return count === null ? (answer.items[0] ?? NO_VALUE) : answer.result();
}
