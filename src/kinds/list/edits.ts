/** Commands that change a list anywhere: by index, or by the value of an element. */

import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { OK } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, checkValue, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { define } from '../../protocol/definition.ts';
import { countResult } from '../collection/answer_list.ts';
import { parseIndex, rankRange, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { parseChoice } from '../collection/pop_first.ts';
import { checkRemoved } from '../collection/tree.ts';
import { indexRangeParser } from './lookups.ts';
import { cursorFrom, findList, openList, rankOfIndex, WRITES } from './stored_list.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'list-set': OfKey & { readonly index: number; readonly element: Uint8Array };
    'list-insert': OfKey & {
      readonly side: (typeof SIDES)[number];
      readonly pivot: Uint8Array;
      readonly element: Uint8Array;
    };
    /** A negative count removes from the right, and 0 removes all that are equal. */
    'list-remove': OfKey & { readonly count: number; readonly element: Uint8Array };
    'list-trim': OfKey & { readonly start: number; readonly stop: number };
  }
}

const SIDES = ['before', 'after'] as const;
const WRITE = { is: 'point-write', isBlind: () => true } as const;

export const EDITS = [
  define('list-set', {
    commands: {
      LSET: {
        ...WRITES,
        help: ['key index element', 'Replaces the element at an index'],
        args: [3, 3],
        parse: parseSet,
      },
    },
    ...WRITE,
    fields: { ...field.ofKey, index: field.number, element: field.bytes },
    run: set,
  }),
  define('list-insert', {
    commands: {
      LINSERT: {
        ...WRITES,
        help: ['key BEFORE|AFTER pivot element', 'Adds an element beside the first that equals the pivot'],
        args: [4, 4],
        parse: parseInsert,
      },
    },
    ...WRITE,
    fields: { ...field.ofKey, side: field.oneOf(...SIDES), pivot: field.bytes, element: field.bytes },
    run: insert,
  }),
  define('list-remove', {
    commands: {
      LREM: {
        ...WRITES,
        help: ['key count element', 'Removes equal elements: from the right if count is negative, all if 0'],
        args: [3, 3],
        parse: parseRemove,
      },
    },
    ...WRITE,
    fields: { ...field.ofKey, count: field.number, element: field.bytes },
    run: remove,
  }),
  define('list-trim', {
    commands: {
      LTRIM: {
        ...WRITES,
        help: ['key start stop', 'Keeps only the elements between two indexes, both included'],
        args: [3, 3],
        parse: indexRangeParser('list-trim'),
      },
    },
    ...WRITE,
    fields: { ...field.ofKey, start: field.number, stop: field.number },
    run: trim,
  }),
];

function parseSet([key, word, element]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const index = parseIndex(word);
  if (index === null) return NOT_AN_INTEGER;
  const refusal = checkKeys([key], context) ?? checkValue(element, context);
  return refusal ?? ask({ type: 'list-set', bucket: context.bucket, key, index, element });
}

function* set(keys: LiveKeys, write: RequestOf<'list-set'>): Work<Result> {
  const list = findList(keys, write);
  if (list === null) return errorResult('invalid', 'no such key');
  const rank = rankOfIndex(list.members, write.index);
  if (rank === null) return errorResult('invalid', 'index out of range');
  list.members.replaceAt(rank, write.element);
  yield* list.save();
  return OK;
}

function parseInsert(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, word, pivot, element] = args;
  const side = parseChoice(word, SIDES);
  if (side === undefined) return SYNTAX_ERROR;
  const refusal = checkKeys([key], context) ?? checkValue(pivot, context) ?? checkValue(element, context);
  return refusal ?? ask({ type: 'list-insert', bucket: context.bucket, key, side, pivot, element });
}

function* insert(keys: LiveKeys, write: RequestOf<'list-insert'>): Work<Result> {
  const list = findList(keys, write);
  if (list === null) return countResult(0);
  const { members } = list;
  for (const at = members.cursor(); at.next();) {
    if (at.hasValue(write.pivot)) {
      yield members.takeCost();
      members.insertAt(write.side === 'before' ? at.rank : at.rank + 1, write.element);
      yield* list.save();
      return countResult(members.size);
    }
    if (members.isCostDue) yield members.takeCost();
  }
  yield members.takeCost();
  return countResult(-1);
}

function parseRemove([key, word, element]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const count = parseIndex(word);
  if (count === null) return NOT_AN_INTEGER;
  const refusal = checkKeys([key], context) ?? checkValue(element, context);
  return refusal ?? ask({ type: 'list-remove', bucket: context.bucket, key, count, element });
}

function* remove(keys: LiveKeys, write: RequestOf<'list-remove'>): Work<Result> {
  const list = openList(keys, write);
  const { members } = list;
  const { size } = members;
  const wanted = Math.abs(write.count) || size;
  const end = write.count < 0 ? 'right' : 'left';
  // Each run of neighbouring matches is two numbers: its start and its end, as distances from `end`.
  const runs: number[] = [];
  let found = 0;
  for (let at = cursorFrom(members, end), passed = 0; found < wanted && at.next(); passed++) {
    if (at.hasValue(write.element)) {
      if (runs.at(-1) === passed) runs[runs.length - 1]++;
      else runs.push(passed, passed + 1);
      found++;
    }
    if (found <= passed) checkRemoved(found);
    if (members.isCostDue) yield members.takeCost();
  }
  yield members.takeCost();
  if (found === 0) return countResult(0);
  if (found === size) list.remove();
  else {
    // The farthest run goes first, so that the distances of the others stay valid.
    for (let at = runs.length - 2; at >= 0; at -= 2) {
      const from = end === 'left' ? runs[at] : members.size - runs[at + 1];
      yield* members.removeRange(from, from + runs[at + 1] - runs[at]);
    }
    yield* list.save();
  }
  return countResult(found);
}

function* trim(keys: LiveKeys, write: RequestOf<'list-trim'>): Work<Result> {
  const list = openList(keys, write);
  const { members } = list;
  const [from, to] = rankRange(write.start, write.stop, members.size);
  if (to - from === members.size) return OK;
  if (from === to) list.remove();
  else {
    checkRemoved(members.size - (to - from));
    yield* members.removeRange(to, members.size);
    yield* members.removeRange(0, from);
    yield* list.save();
  }
  return OK;
}
