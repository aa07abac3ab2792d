/** Commands that add or take elements at an end of a list. */

import type { LiveKeys } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { type ResultOrWork, recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, checkValue } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast } from '../../protocol/definition.ts';
import {
  AnswerList,
  AnswerSpace,
  countResult,
  listResult,
  NOTHING,
  valueResult,
} from '../collection/answer_list.ts';
import {
  blockingMultiPopParser,
  blockingPopParser,
  dividePopFirst,
  multiPopParser,
  type Popper,
  parsePopCount,
} from '../collection/pop_first.ts';
import type { StoredCollection } from '../collection/stored_collection.ts';
import {
  BLOCKS,
  cursorFrom,
  ENDS,
  type End,
  endField,
  findList,
  openList,
  popElement,
  pushElement,
  WRITES,
} from './stored_list.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'list-push': OfKey & {
      readonly end: End;
      readonly condition: 'always' | 'exists';
      readonly elements: readonly Uint8Array[];
    };
    'list-pop': OfKey & Taking;
    /** Pops from the first key that exists, and answers that key too. */
    'list-pop-first': Taking & OfKeys;
  }
}

interface Taking {
  readonly end: End;
  /** Null: one element, without a list around it. */
  readonly count: number | null;
}

const PUSHES = { ...fast(WRITES), args: [2, ANY], parse: parsePush } as const;
const POPS = { ...fast(WRITES), args: [1, 2], parse: parsePop } as const;
const BLOCKING_POPS = { ...BLOCKS, keys: 'all-but-last', args: [2, ANY] } as const;
const POPPER: Popper<End> = {
  ends: ENDS,
  request: (context, keys, end, count) => ({
    type: 'list-pop-first',
    bucket: context.bucket,
    keys,
    end,
    count,
  }),
};
const takingFields = { end: endField, count: field.numberOrNull };

export const PUSH_AND_POP = [
  define('list-push', {
    commands: {
      LPUSH: { ...PUSHES, help: ['key element ...', 'Adds elements at the left'] },
      RPUSH: { ...PUSHES, help: ['key element ...', 'Adds elements at the right'] },
      LPUSHX: { ...PUSHES, help: ['key element ...', 'Adds elements at the left, if the list exists'] },
      RPUSHX: { ...PUSHES, help: ['key element ...', 'Adds elements at the right, if the list exists'] },
    },
    is: 'point-write',
    fields: {
      ...field.ofKey,
      end: endField,
      condition: field.oneOf('always', 'exists'),
      elements: field.list(field.bytes),
    },
    isBlind: () => true,
    run: push,
  }),
  define('list-pop', {
    tag: 'list-pop-v2',
    commands: {
      LPOP: { ...POPS, help: ['key [count]', 'Takes elements from the left'] },
      RPOP: { ...POPS, help: ['key [count]', 'Takes elements from the right'] },
    },
    is: 'point-write',
    fields: { ...field.ofKey, ...takingFields },
    answersValues: true,
    run: pop,
  }),
  define('list-pop-first', {
    tag: 'list-pop-first-v2',
    commands: {
      BLPOP: {
        ...BLOCKING_POPS,
        help: ['key ... seconds', 'Takes the left element of the first list that has one, or waits'],
        parse: blockingPopParser(POPPER, 'left'),
      },
      BRPOP: {
        ...BLOCKING_POPS,
        help: ['key ... seconds', 'Takes the right element of the first list that has one, or waits'],
        parse: blockingPopParser(POPPER, 'right'),
      },
      LMPOP: {
        ...WRITES,
        keys: 'carried',
        help: ['numkeys key ... LEFT|RIGHT [COUNT n]', 'Takes elements from the first list that has any'],
        args: [3, ANY],
        parse: multiPopParser(POPPER),
      },
      BLMPOP: {
        ...BLOCKS,
        keys: 'carried',
        help: ['seconds numkeys key ... LEFT|RIGHT [COUNT n]', 'LMPOP that waits for an element'],
        args: [4, ANY],
        parse: blockingMultiPopParser(POPPER),
      },
    },
    is: 'point-write',
    fields: { ...field.ofKeys, ...takingFields },
    answersValues: true,
    divide: dividePopFirst,
    run: popFirst,
  }),
];

function endOf(verb: string): End {
  return verb.startsWith('L') ? 'left' : 'right';
}

function parsePush(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const [key] = args;
  const elements = args.slice(1);
  let refusal = checkKeys([key], context);
  for (const element of elements) refusal ??= checkValue(element, context);
  const condition = verb.endsWith('X') ? 'exists' : 'always';
  return (
    refusal ?? ask({ type: 'list-push', bucket: context.bucket, key, end: endOf(verb), condition, elements })
  );
}

function* push(keys: LiveKeys, write: RequestOf<'list-push'>): Work<Result> {
  const list = openList(keys, write);
  const { members } = list;
  if (members.size === 0 && write.condition === 'exists') return countResult(0);
  for (let at = 0; at < write.elements.length; at++) {
    pushElement(members, write.end, write.elements[at]);
    if (members.isCostDue) yield members.takeCost();
  }
  yield* list.save();
  return countResult(members.size);
}

function parsePop([key, word]: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const count = parsePopCount(word);
  if (count !== null && typeof count !== 'number') return count;
  const { bucket } = context;
  return checkKeys([key], context) ?? ask({ type: 'list-pop', bucket, key, end: endOf(verb), count });
}

export function pop(keys: LiveKeys, write: RequestOf<'list-pop'>, space = new AnswerSpace()): ResultOrWork {
  const list = findList(keys, write);
  if (list !== null) return take(list, write, space);
  return write.count === null ? valueResult(null) : NOTHING;
}

export function* popFirst(
  keys: LiveKeys,
  write: RequestOf<'list-pop-first'>,
  space = new AnswerSpace(),
): Work<Result> {
  for (const key of write.keys) {
    const list = findList(keys, { bucket: write.bucket, key });
    // The key is a view of the log entry, and an answer must own its bytes.
    if (list !== null) return listResult([valueResult(new Uint8Array(key)), yield* take(list, write, space)]);
    yield recordCost(key.length, 0);
  }
  return NOTHING;
}

function* take(list: StoredCollection, { end, count }: Taking, space: AnswerSpace): Work<Result> {
  const { members } = list;
  if (count === null) {
    const element = popElement(members, end);
    yield* list.save();
    return valueResult(element);
  }
  const answer = new AnswerList();
  for (const at = cursorFrom(members, end); answer.items.length < count && at.next();) {
    if (!answer.addIfFits(valueResult(at.value()), space)) break;
    yield members.takeCost();
  }
  const taken = answer.items.length;
  if (taken === members.size) list.remove();
  else if (taken > 0) {
    const from = end === 'left' ? 0 : members.size - taken;
    yield* members.removeRange(from, from + taken);
    yield* list.save();
  }
  return answer.result();
}
