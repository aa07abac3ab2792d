/** Commands that add, change or remove members by name. */

import type { LiveKeys } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, type Invalid, invalid, isWord } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast } from '../../protocol/definition.ts';
import { countResult, doubleResult, valueResult } from '../collection/answer_list.ts';
import { checkMembers, parseDouble, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { POINT_WRITE, WRITES } from './categories.ts';
import { SortedSet } from './sorted_set.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'zset-add': OfKey & {
      /** Which members it may write. */
      readonly presence: 'any' | 'absent' | 'present';
      /** How a new score must compare with the member's old one. */
      readonly comparison: 'any' | 'greater' | 'less';
      /** `increment` adds to the score of one member, and answers the sum. */
      readonly mode: 'count-added' | 'count-changed' | 'increment';
      readonly scores: readonly number[];
      readonly members: readonly Uint8Array[];
    };
    'zset-remove': OfKey & { readonly members: readonly Uint8Array[] };
  }
}

const FLAGS = ['NX', 'XX', 'GT', 'LT', 'CH', 'INCR'] as const;
/** Digits and signs lie below it, so a score is not compared with each flag. */
const FIRST_LETTER = 0x41;
type Flag = (typeof FLAGS)[number];

export const ADD_AND_REMOVE = [
  define('zset-add', {
    commands: {
      ZADD: {
        ...fast(WRITES),
        help: ['key [NX|XX] [GT|LT] [CH] [INCR] score member ...', 'Adds members, or changes their scores'],
        args: [3, ANY],
        parse: parseAdd,
      },
      ZINCRBY: {
        ...fast(WRITES),
        help: ['key n member', "Adds to a member's score"],
        args: [3, 3],
        parse: parseAdd,
      },
    },
    ...POINT_WRITE,
    fields: {
      ...field.ofKey,
      presence: field.oneOf('any', 'absent', 'present'),
      comparison: field.oneOf('any', 'greater', 'less'),
      mode: field.oneOf('count-added', 'count-changed', 'increment'),
      scores: field.list(field.double),
      members: field.list(field.bytes),
    },
    isBlind: ({ mode }) => mode !== 'increment',
    run: add,
  }),
  define('zset-remove', {
    commands: {
      ZREM: {
        ...fast(WRITES),
        help: ['key member ...', 'Removes members'],
        args: [2, ANY],
        parse: membersParser('zset-remove'),
      },
    },
    ...POINT_WRITE,
    fields: { ...field.ofKey, members: field.list(field.bytes) },
    isBlind: () => true,
    run: remove,
  }),
];

/** The parser of `key member ...`. */
export function membersParser(type: 'zset-remove' | 'zset-scores') {
  return (args: readonly Uint8Array[], context: CommandContext): ClientCommand =>
    checkKeys([args[0]], context) ??
    checkMembers(args, 1) ??
    ask({ type, bucket: context.bucket, key: args[0], members: args.slice(1) });
}

function parseAdd(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const [key] = args;
  const flags: Flag[] = verb === 'ZINCRBY' ? ['INCR'] : [];
  let first = 1;
  for (; first < args.length && args[first][0] >= FIRST_LETTER; first++) {
    const flag = FLAGS.find((known) => isWord(args[first], known));
    if (flag === undefined) break;
    if (!flags.includes(flag)) flags.push(flag);
  }
  const refusal = checkFlags(flags, (args.length - first) / 2);
  if (refusal !== null) return refusal;
  const scores: number[] = [];
  const members: Uint8Array[] = [];
  for (let at = first; at < args.length; at += 2) {
    const score = parseDouble(args[at]);
    if (score === null) return invalid('value is not a valid float');
    scores.push(score);
    members.push(args[at + 1]);
  }
  return (
    checkKeys([key], context) ??
    checkMembers(members) ??
    ask({
      type: 'zset-add',
      bucket: context.bucket,
      key,
      presence: flags.includes('NX') ? 'absent' : flags.includes('XX') ? 'present' : 'any',
      comparison: flags.includes('GT') ? 'greater' : flags.includes('LT') ? 'less' : 'any',
      mode: flags.includes('INCR') ? 'increment' : flags.includes('CH') ? 'count-changed' : 'count-added',
      scores,
      members,
    })
  );
}

function checkFlags(flags: readonly Flag[], pairs: number): Invalid | null {
  if (pairs === 0 || !Number.isInteger(pairs)) return SYNTAX_ERROR;
  if (flags.length === 0) return null;
  if (flags.includes('NX') && flags.includes('XX'))
    return invalid('XX and NX options at the same time are not compatible');
  if (flags.filter((flag) => flag === 'NX' || flag === 'GT' || flag === 'LT').length > 1)
    return invalid('GT, LT, and/or NX options at the same time are not compatible');
  if (flags.includes('INCR') && pairs > 1)
    return invalid('INCR option supports a single increment-element pair');
  return null;
}

function* add(keys: LiveKeys, write: RequestOf<'zset-add'>): Work<Result> {
  const { presence, comparison, mode, scores, members } = write;
  const set = SortedSet.open(keys, write);
  const sizeBefore = set.size;
  let changed = 0;
  let lastScore: number | null = null;
  for (let at = 0; at < members.length; at++) {
    const before = set.scoreOf(members[at]);
    if (presence !== (before === null ? 'present' : 'absent')) {
      const score = mode === 'increment' ? (before ?? 0) + scores[at] : scores[at];
      if (Number.isNaN(score)) return errorResult('invalid', 'resulting score is not a number (NaN)');
      if (
        before === null ||
        comparison === 'any' ||
        (comparison === 'less' ? score < before : score > before)
      ) {
        lastScore = score;
        if (score !== before) {
          set.put(members[at], score, before);
          changed++;
        }
      }
    }
    if (set.byMember.isCostDue) yield set.takeCost();
  }
  if (changed > 0) yield* set.save();
  else yield set.takeCost();
  if (mode === 'increment') return lastScore === null ? valueResult(null) : doubleResult(lastScore);
  return countResult(mode === 'count-changed' ? changed : set.size - sizeBefore);
}

function* remove(keys: LiveKeys, write: RequestOf<'zset-remove'>): Work<Result> {
  const set = SortedSet.open(keys, write);
  let removed = 0;
  for (const member of write.members) {
    if (set.delete(member)) removed++;
    yield set.takeCost();
  }
  if (removed > 0) yield* set.save();
  return countResult(removed);
}
