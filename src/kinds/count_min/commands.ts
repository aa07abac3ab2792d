/** The commands of count-min sketches. */

import { PeerRevision } from '../../base/peer_revision.ts';
import { INTEGER_MAX, parseInteger } from '../../kv/integer.ts';
import { Refused } from '../../kv/records/live_keys.ts';
import { OK } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { errorResult } from '../../kv/requests/result.ts';
import { checkKeys, invalid, isWord, wrongCount } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast, oneKey, readsKey, writesKey } from '../../protocol/definition.ts';
import { divideByCopying } from '../collection/across_shards.ts';
import { countResult, listResult } from '../collection/answer_list.ts';
import { parseDouble, parseIndex } from '../collection/member_arguments.ts';
import { StoredCollection } from '../collection/stored_collection.ts';
import { nearestLogarithm } from '../json/logarithm.ts';
import { COUNT_MAX, type Grid, gridRefusal } from './grid.ts';
import { merge } from './merge.ts';
import { namedResult } from './named_result.ts';
import { encodeHead, SKETCH_LAYOUT, Sketch, UNDERFLOW } from './sketch.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'cms-create': OfKey & Grid;
    'cms-increment': OfKey & {
      readonly items: readonly Uint8Array[];
      readonly increments: readonly bigint[];
    };
    /** The first key is the destination, and each other has a weight. */
    'cms-merge': OfKeys & { readonly weights: readonly bigint[] };
  }
  interface PointReads {
    'cms-query': OfKey & { readonly items: readonly Uint8Array[] };
    'cms-info': OfKey;
  }
}

const READS = readsKey('sketches', 'cms');
const WRITES = writesKey('sketches', 'cms');
const POINT_READ = { is: 'point-read' } as const;
const POINT_WRITE = { is: 'point-write' } as const;
const REFUSALS = new Map([
  [COUNT_MAX, errorResult('invalid', 'CMS: INCRBY overflow')],
  [UNDERFLOW, errorResult('invalid', 'CMS: INCRBY underflow')],
]);

export const SKETCH_COMMANDS = [
  define('cms-create', {
    commands: {
      'CMS.INITBYDIM': {
        ...fast(WRITES),
        help: ['key width depth', 'Creates a count-min sketch of that size'],
        args: [3, 3],
        parse([key, ...words], context) {
          const [width, depth] = words.map((word) => parseIndex(word) ?? 0);
          if (width < 1) return invalid('CMS: invalid width');
          return depth < 1 ? invalid('CMS: invalid depth') : create(key, { width, depth }, context);
        },
      },
      'CMS.INITBYPROB': {
        ...fast(WRITES),
        help: [
          'key error probability',
          'Creates a count-min sketch that overestimates by more than that share of all counts only with that probability',
        ],
        args: [3, 3],
        parse: parseByProbability,
      },
    },
    ...POINT_WRITE,
    label: 'cms.init',
    fields: { ...field.ofKey, width: field.number, depth: field.number },
    *run(keys, write) {
      if (keys.find(write.bucket, write.key) !== null) throw new Refused('CMS: key already exists');
      const stored = StoredCollection.create(keys, write, SKETCH_LAYOUT);
      stored.extra = encodeHead({ width: write.width, depth: write.depth, count: 0n });
      yield* stored.save();
      return OK;
    },
  }),
  define('cms-increment', {
    commands: {
      'CMS.INCRBY': {
        ...WRITES,
        help: ['key item increment ...', 'Counts items in a count-min sketch, and answers their estimates'],
        args: [3, ANY],
        parse: parseIncrements,
      },
    },
    ...POINT_WRITE,
    peerRevision: ({ increments }) => (increments.some((one) => one < 0n) ? PeerRevision.Redis812 : 0),
    label: 'cms.incrby',
    fields: { ...field.ofKey, items: field.list(field.bytes), increments: field.list(field.bigInteger) },
    *run(keys, write) {
      const sketch = new Sketch(keys, write);
      const estimates = yield* sketch.count(write.items, write.increments);
      yield* sketch.save();
      return listResult(estimates.map((estimate) => REFUSALS.get(estimate) ?? countResult(estimate)));
    },
  }),
  define('cms-merge', {
    commands: {
      'CMS.MERGE': {
        ...WRITES,
        help: [
          'destination numkeys key ... [WEIGHTS weight ...]',
          'Replaces the counts of a count-min sketch by the sums of others',
        ],
        keys: 'carried',
        args: [3, ANY],
        parse: parseMerge,
      },
    },
    ...POINT_WRITE,
    label: 'cms.merge',
    fields: { ...field.ofKeys, weights: field.list(field.bigInteger) },
    onlyWritesFirstKey: true,
    divide: divideByCopying,
    run: merge,
  }),
  define('cms-query', {
    commands: {
      'CMS.QUERY': {
        ...READS,
        help: ['key item ...', 'Estimates the counts of items, never too low'],
        args: [2, ANY],
        parse: ([key, ...items], context) =>
          checkKeys([key], context) ?? ask({ type: 'cms-query', bucket: context.bucket, key, items }),
      },
    },
    ...POINT_READ,
    label: 'cms.query',
    fields: { ...field.ofKey, items: field.list(field.bytes) },
    *run(keys, read) {
      const sketch = new Sketch(keys, read);
      const estimates = yield* sketch.count(read.items, null);
      keys.unreportedCost += sketch.counters.takeCost();
      return listResult(estimates.map(countResult));
    },
  }),
  define('cms-info', {
    commands: {
      'CMS.INFO': {
        ...fast(READS),
        help: ['key', 'The size of a count-min sketch, and the sum of its increments'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'cms-info', bucket, key })),
      },
    },
    ...POINT_READ,
    label: 'cms.info',
    fields: field.ofKey,
    run(keys, read) {
      const { width, depth, count } = new Sketch(keys, read).head;
      return namedResult({ width, depth, count: { type: 'integer', value: count } });
    },
  }),
];

function create(key: Uint8Array, grid: Grid, context: CommandContext): ClientCommand {
  const refusal = gridRefusal(grid);
  if (refusal !== null) return invalid(`CMS: ${refusal}`);
  return checkKeys([key], context) ?? ask({ type: 'cms-create', bucket: context.bucket, key, ...grid });
}

function parseByProbability([key, ...words]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [error, probability] = words.map((word) => parseDouble(word) ?? 0);
  if (error <= 0 || error >= 1) return invalid('CMS: invalid overestimation value');
  if (probability <= 0 || probability >= 1) return invalid('CMS: invalid prob value');
  // Redis computes the depth with floats of 32 bits, and a sketch merges only with one of its own size.
  const rounded = Math.fround(probability);
  if (rounded === 0 || rounded === 1) return invalid('CMS: invalid init arguments');
  const digitsOf = (number: number): number => Math.fround(nearestLogarithm(number) / Math.LN10);
  const depth = Math.ceil(Math.fround(digitsOf(1 / rounded) / digitsOf(2)));
  return create(key, { width: Math.ceil(2 / error), depth }, context);
}

function parseIncrements(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  if (args.length % 2 === 0) return wrongCount(verb);
  const items: Uint8Array[] = [];
  const increments: bigint[] = [];
  for (let at = 1; at < args.length; at += 2) {
    const increment = parseInteger(args[at + 1]);
    if (increment === null) return invalid('CMS: Cannot parse number');
    if (increment < -INTEGER_MAX) return invalid('CMS: invalid increment');
    items.push(args[at]);
    increments.push(increment);
  }
  const key = args[0];
  return (
    checkKeys([key], context) ??
    ask({ type: 'cms-increment', bucket: context.bucket, key, items, increments })
  );
}

function parseMerge(
  [target, given, ...words]: readonly Uint8Array[],
  context: CommandContext,
): ClientCommand {
  const count = parseIndex(given);
  if (count === null) return invalid('CMS: invalid numkeys');
  if (count <= 0) return invalid('CMS: Number of keys must be positive');
  const isWeighted = words.length === 2 * count + 1 && isWord(words[count], 'WEIGHTS');
  if (!isWeighted && words.some((word) => isWord(word, 'WEIGHTS')))
    return invalid('CMS: wrong number of keys/weights');
  if (!isWeighted && words.length !== count) return invalid('CMS: wrong number of keys');
  const weights: bigint[] = [];
  for (let at = 0; at < count; at++) {
    const weight = isWeighted ? parseInteger(words[count + 1 + at]) : 1n;
    if (weight === null) return invalid('CMS: invalid weight value');
    weights.push(weight);
  }
  const keys = [target, ...words.slice(0, count)];
  return checkKeys(keys, context) ?? ask({ type: 'cms-merge', bucket: context.bucket, keys, weights });
}
