/** The commands of top-k lists. */

import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { OK } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, invalid, isWord, wrongCount } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import {
  ANY,
  type Documented,
  define,
  fast,
  oneKey,
  readsKey,
  writesKey,
} from '../../protocol/definition.ts';
import { AnswerList, countResult, doubleResult, listResult } from '../collection/answer_list.ts';
import { checkMembers, parseDouble, parseIndex } from '../collection/member_arguments.ts';
import { StoredCollection } from '../collection/stored_collection.ts';
import { COUNT_MAX } from '../count_min/grid.ts';
import { namedResult } from '../count_min/named_result.ts';
import type { Ranked } from './heap.ts';
import { encodeHead, K_MAX, LIST_LAYOUT, type ListShape, shapeRefusal, TopList } from './top_list.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'top-create': OfKey & ListShape;
    /** Without increments, each is 1. */
    'top-add': OfKey & {
      readonly items: readonly Uint8Array[];
      readonly increments: readonly number[] | null;
    };
  }
  interface PointReads {
    'top-look-up': OfKey & { readonly items: readonly Uint8Array[]; readonly answer: 'presence' | 'count' };
    'top-list': OfKey & { readonly withCounts: boolean };
    'top-info': OfKey;
  }
}

export const READS = readsKey('sketches', 'topk');
export const WRITES = writesKey('sketches', 'topk');
export const POINT_READ = { is: 'point-read' } as const;
export const POINT_WRITE = { is: 'point-write' } as const;
/** Those of Redis. */
const DEFAULTS = { width: 8, depth: 7, decay: 0.9 };
const INCREMENT_MAX = 100_000;
const SORTED_PER_COST = 10;

export const LIST_COMMANDS = [
  define('top-create', {
    commands: {
      'TOPK.RESERVE': {
        ...fast(WRITES),
        help: ['key k [width depth decay]', 'Creates a list of the k most frequent items'],
        args: [2, 5],
        parse: parseReserve,
      },
    },
    ...POINT_WRITE,
    label: 'topk.reserve',
    fields: {
      ...field.ofKey,
      k: field.number,
      width: field.number,
      depth: field.number,
      decay: field.double,
    },
    *run(keys, write) {
      if (keys.find(write.bucket, write.key) !== null) throw new Refused('TopK: key already exists');
      const stored = StoredCollection.create(keys, write, LIST_LAYOUT);
      stored.extra = encodeHead(write);
      yield* stored.save();
      return OK;
    },
  }),
  define('top-add', {
    commands: {
      'TOPK.ADD': {
        ...WRITES,
        help: ['key item ...', 'Counts items, and answers those that they expel from the top k'],
        args: [2, ANY],
        parse: ([key, ...items], context) => askToAdd(key, items, null, context),
      },
      'TOPK.INCRBY': {
        ...WRITES,
        help: ['key item increment ...', 'Like TOPK.ADD, with a count for each item'],
        args: [3, ANY],
        parse: parseIncrements,
      },
    },
    ...POINT_WRITE,
    label: 'topk.add',
    fields: {
      ...field.ofKey,
      items: field.list(field.bytes),
      increments: field.nullable(field.list(field.number)),
    },
    answersValues: true,
    *run(keys, write) {
      const list = TopList.open(keys, write);
      const expelled = new AnswerList();
      for (let at = 0; at < write.items.length; at++)
        expelled.add(yield* list.add(write.items[at], write.increments?.[at] ?? 1));
      yield* list.save();
      return expelled.result();
    },
  }),
  define('top-look-up', {
    commands: {
      'TOPK.QUERY': lookingUp('presence', 'Tells whether each item is among the top k'),
      'TOPK.COUNT': lookingUp('count', 'Estimates the counts of items, which may be far too low'),
    },
    ...POINT_READ,
    label: 'topk.query',
    fields: { ...field.ofKey, items: field.list(field.bytes), answer: field.oneOf('presence', 'count') },
    run: lookUp,
  }),
  define('top-list', {
    commands: {
      'TOPK.LIST': {
        ...READS,
        help: ['key [WITHCOUNT]', 'The top k items, the most frequent first'],
        args: [1, 2],
        parse([key, option], context) {
          const withCounts = option !== undefined;
          // Redis takes every beginning of the word.
          if (withCounts && !isWord(option, 'WITHCOUNT'.slice(0, option.length)))
            return invalid('WITHCOUNT keyword expected');
          return (
            checkKeys([key], context) ?? ask({ type: 'top-list', bucket: context.bucket, key, withCounts })
          );
        },
      },
    },
    ...POINT_READ,
    label: 'topk.list',
    fields: { ...field.ofKey, withCounts: field.flag },
    answersValues: true,
    run: listItems,
  }),
  define('top-info', {
    commands: {
      'TOPK.INFO': {
        ...fast(READS),
        help: ['key', 'The parameters of a top-k list'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'top-info', bucket, key })),
      },
    },
    ...POINT_READ,
    label: 'topk.info',
    fields: field.ofKey,
    run(keys, read) {
      const { k, width, depth, decay } = TopList.open(keys, read).shape;
      return namedResult({ k, width, depth, decay: doubleResult(decay) });
    },
  }),
];

function parseReserve(
  [key, ...words]: readonly Uint8Array[],
  context: CommandContext,
  verb: string,
): ClientCommand {
  if (words.length !== 1 && words.length !== 4) return wrongCount(verb);
  const shape = { k: 0, ...DEFAULTS };
  for (const [at, name] of (['k', 'width', 'depth'] as const).slice(0, words.length).entries()) {
    shape[name] = parseIndex(words[at]) ?? 0;
    if (shape[name] < 1 || shape[name] > COUNT_MAX) return invalid(`TopK: invalid ${name}`);
  }
  if (words.length > 1) shape.decay = parseDouble(words[3]) ?? 0;
  if (shape.decay <= 0 || shape.decay > 1)
    return invalid("TopK: invalid decay value. must be '<= 1' & '> 0'");
  const refusal = shapeRefusal(shape);
  if (refusal !== null) return invalid(`TopK: ${refusal}`);
  return checkKeys([key], context) ?? ask({ type: 'top-create', bucket: context.bucket, key, ...shape });
}

function parseIncrements(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  if (args.length % 2 === 0) return wrongCount(verb);
  const items: Uint8Array[] = [];
  const increments: number[] = [];
  for (let at = 1; at < args.length; at += 2) {
    const increment = parseIndex(args[at + 1]) ?? -1;
    if (increment < 0 || increment > INCREMENT_MAX)
      return invalid(
        'TopK: increment must be an integer greater or equal to 0 and smaller or equal to 100,000',
      );
    items.push(args[at]);
    increments.push(increment);
  }
  return askToAdd(args[0], items, increments, context);
}

function askToAdd(
  key: Uint8Array,
  items: readonly Uint8Array[],
  increments: readonly number[] | null,
  context: CommandContext,
): ClientCommand {
  return (
    checkKeys([key], context) ??
    checkMembers(items) ??
    ask({ type: 'top-add', bucket: context.bucket, key, items, increments })
  );
}

function lookingUp(answer: RequestOf<'top-look-up'>['answer'], summary: string): Documented {
  return {
    ...READS,
    help: ['key item ...', summary],
    args: [2, ANY],
    parse: ([key, ...items], context) =>
      checkKeys([key], context) ?? ask({ type: 'top-look-up', bucket: context.bucket, key, items, answer }),
  };
}

function* lookUp(keys: LiveKeys, read: RequestOf<'top-look-up'>): Work<Result> {
  const list = TopList.open(keys, read);
  const answers: Result[] = [];
  for (const item of read.items) {
    if (read.answer === 'count') answers.push(countResult(yield* list.estimate(item)));
    else answers.push({ type: 'flag', value: list.heap.placeOf(item) !== null });
    if (list.buckets.isCostDue) yield list.buckets.takeCost();
  }
  keys.unreportedCost += list.buckets.takeCost();
  return listResult(answers);
}

/** Items of equal counts keep the order of their places. */
function* listItems(keys: LiveKeys, read: RequestOf<'top-list'>): Work<Result> {
  const { heap, buckets } = TopList.open(keys, read);
  const found: Ranked[] = [];
  // This refuses a list that is too long before all of it is in memory.
  const unsorted = new AnswerList();
  for (const ranked of heap.from(0)) {
    if (ranked.count > 0) {
      unsorted.add(ranked.item);
      unsorted.add(countResult(ranked.count));
      found.push(ranked);
    }
    if (buckets.isCostDue) yield buckets.takeCost();
  }
  // Numbers sort several times faster than objects do.
  const order = new Float64Array(found.length);
  for (let at = 0; at < order.length; at++) order[at] = (COUNT_MAX - found[at].count) * K_MAX + at;
  order.sort();
  yield buckets.takeCost() + found.length / SORTED_PER_COST;
  const items: Result[] = [];
  for (const number of order) {
    const at = (number % K_MAX) | 0;
    items.push(unsorted.items[2 * at]);
    if (read.withCounts) items.push(unsorted.items[2 * at + 1]);
  }
  return listResult(items);
}
