/**
 * Export, import and changes of t-digests. A digest is small, so one record has all of it. Redis has no commands that read or set its
 * nodes, so those are ours: TDIGEST.GETSTATE and TDIGEST.SETSTATE. A node is two little-endian doubles, its mean and its weight.
 *
 *     {"key":"d","t_digest":"state","compression":100,"compressions":0,"min":1,"max":2,"centroids":"","buffer_base64":"..."}
 */

import { equalBytes, fromUtf8 } from '../../codec/bytes.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { OK } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, integerIn, invalid } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { define, oneKey } from '../../protocol/definition.ts';
import { type KindChanges, lastOf, type MemberChanges, wordOf } from '../../protocol/kind_changes.ts';
import { itemsOf, type Words } from '../../protocol/kind_exchange.ts';
import { doubleResult, listResult, valueResult } from '../collection/answer_list.ts';
import { readHead } from '../collection/collection_head.ts';
import { bytesOfReply, collectionExchange } from '../collection/exchange.ts';
import { parseDouble } from '../collection/member_arguments.ts';
import { StoredCollection } from '../collection/stored_collection.ts';
import { TreeComparison, type Trees } from '../collection/tree_changes.ts';
import { capacityOf, emptySummary, NODE_BYTES, Nodes, type Summary, spaceIn, weightOf } from './nodes.ts';
import { POINT_READ, READS } from './reads.ts';
import { NODES_PER_COST } from './sort_nodes.ts';
import {
  BUFFER_PAGE_NODES,
  DIGEST_LAYOUT,
  loadNodes,
  pageKey,
  saveNodes,
  summaryIn,
} from './stored_digest.ts';
import { POINT_WRITE, parseCompression, WRITES } from './writes.ts';

export type State = Readonly<
  Record<(typeof NUMBERS)[number], number> & Record<(typeof NODES)[number], Uint8Array>
>;

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'digest-get-state': OfKey;
  }
  interface PointWrites {
    'digest-set-state': OfKey & State;
  }
}

const NUMBERS = ['compression', 'compressions', 'min', 'max'] as const;
const NODES = ['centroids', 'buffer'] as const;
const BAD_STATE = 'T-Digest: the arguments are no state of a digest';

export const STATE_COMMANDS = [
  define('digest-get-state', {
    commands: {
      'TDIGEST.GETSTATE': {
        ...READS,
        help: ['key', 'All of a t-digest, for an export'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'digest-get-state', bucket, key })),
      },
    },
    ...POINT_READ,
    label: 'tdigest.getstate',
    fields: field.ofKey,
    answersValues: true,
    *run(keys, read) {
      const stored = StoredCollection.find(keys, read, DIGEST_LAYOUT);
      if (stored === null) return listResult([]);
      const state = stateOf(yield* loadNodes(stored));
      return listResult([
        ...NUMBERS.map((name) => doubleResult(state[name])),
        ...NODES.map((name) => valueResult(state[name])),
      ]);
    },
  }),
  define('digest-set-state', {
    commands: {
      'TDIGEST.SETSTATE': {
        ...WRITES,
        help: [
          'key compression compressions min max centroids buffer',
          'Creates or replaces a t-digest with an answer of TDIGEST.GETSTATE',
        ],
        args: [7, 7],
        parse: parseState,
      },
    },
    ...POINT_WRITE,
    label: 'tdigest.setstate',
    isBlind: () => true,
    fields: {
      ...field.ofKey,
      compression: field.number,
      compressions: field.number,
      min: field.double,
      max: field.double,
      centroids: field.bytes,
      buffer: field.bytes,
    },
    *run(keys: LiveKeys, write): Work<Result> {
      const stored = StoredCollection.open(keys, write, DIGEST_LAYOUT);
      const nodes = nodesOf(write);
      if (nodes === null) throw new Refused(BAD_STATE);
      yield nodes.count / NODES_PER_COST;
      yield* saveNodes(stored, nodes);
      return OK;
    },
  }),
];

function parseState([key, ...words]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const compression = parseCompression(words[0]);
  if (typeof compression !== 'number') return compression;
  const compressions = integerIn(words[1], 0, Number.MAX_SAFE_INTEGER);
  const [min, max] = [words[2], words[3]].map((word) => (parseDouble(word) ?? Number.NaN) + 0);
  const [centroids, buffer] = words.slice(NUMBERS.length);
  if (compressions === null || !Number.isFinite(min) || !Number.isFinite(max)) return invalid(BAD_STATE);
  const state = { compression, compressions: compressions + 0, min, max, centroids, buffer };
  return (
    checkKeys([key], context) ?? ask({ type: 'digest-set-state', bucket: context.bucket, key, ...state })
  );
}

export function stateOf(nodes: Nodes): State {
  const { compression, compressions, min, max, centroids } = nodes.summary;
  return {
    compression,
    compressions,
    min,
    max,
    centroids: nodes.bytes(0, centroids),
    buffer: nodes.bytes(centroids),
  };
}

/** Null if the nodes are too many, or are no finite means with whole weights. */
export function nodesOf({ compression, compressions, min, max, centroids, buffer }: State): Nodes | null {
  const counts = { centroids: centroids.length / NODE_BYTES, buffered: buffer.length / NODE_BYTES };
  if (!Object.values(counts).every(Number.isInteger)) return null;
  if (counts.centroids + counts.buffered > capacityOf(compression)) return null;
  // No compression would make space in such a digest.
  if (counts.centroids === capacityOf(compression)) return null;
  const nodes = new Nodes({ ...emptySummary(compression), compressions, min, max, ...counts });
  const { summary, pairs, count } = nodes;
  nodes.bytes().set(centroids);
  nodes.bytes().set(buffer, centroids.length);
  for (let at = 0; at < count; at++) {
    const weight = pairs[2 * at + 1];
    if (!Number.isFinite(pairs[2 * at]) || !Number.isInteger(weight) || weight < 1) return null;
    if (at < summary.centroids) summary.centroidWeight += weight;
    else summary.bufferedWeight += weight;
  }
  return Number.isSafeInteger(weightOf(summary)) ? nodes : null;
}

/** @param word Gives a field of the state as an argument. */
export function setState(key: Uint8Array, word: (name: keyof State) => Words[number]): Words {
  return ['TDIGEST.SETSTATE', key, ...[...NUMBERS, ...NODES].map((name) => word(name))];
}

export const DIGEST_EXCHANGE = collectionExchange({
  marker: 't_digest',
  sizeVerb: 'TDIGEST.GETSTATE',
  parts: { state: (key, { word }) => setState(key, word) },
  *exportMembers(key, record) {
    const words = itemsOf((yield { ask: [['TDIGEST.GETSTATE', key]] })[0]).map(bytesOfReply);
    if (words.length === 0) return;
    const numbers = NUMBERS.map((name, at) => [name, Number(fromUtf8(words[at]))]);
    const nodes = NODES.map((name, at) => [name, words[NUMBERS.length + at]]);
    yield { records: [record('state', Object.fromEntries([...numbers, ...nodes]))] };
  },
});

/** A change is each new `observation` while the buffer has space, and otherwise the whole `state`. */
export const DIGEST_CHANGES: KindChanges = {
  *compare(comparison): MemberChanges {
    const [before, after] = [comparison.before, comparison.after].map(
      (version) => version && readHead(version.found, DIGEST_LAYOUT.trees).extra,
    );
    const trees = new TreeComparison(comparison);
    const added = before && after && (yield* addedValues(trees, summaryIn(before), summaryIn(after)));
    if (added) {
      for (const value of added) yield { part: 'observation', before: null, after: { value } };
      return;
    }
    yield {
      part: 'state',
      before: before && (yield* stateIn(before, trees.before)),
      after: after && (yield* stateIn(after, trees.after)),
    };
  },
  commands: ({ key, members }) =>
    members[0]?.part === 'observation'
      ? [['TDIGEST.ADD', key, ...members.map((change) => wordOf(lastOf(change).value))]]
      : members.map((change) => setState(key, (name) => wordOf(lastOf(change)[name]))),
};

/** A comparison yields no 'wait'. */
function* stateIn(extra: Uint8Array, trees: Trees): Generator<number, State, void> {
  const loading = loadNodes({ extra, trees: [trees.at(0), trees.at(1)] });
  return stateOf(yield* loading as Generator<number, Nodes, void>);
}

/** The values with which TDIGEST.ADD makes the one version from the other without compressing it. Null if there are none such. */
function* addedValues(
  trees: TreeComparison,
  before: Summary,
  after: Summary,
): Generator<number, number[] | null, void> {
  const count = after.buffered - before.buffered;
  if (count < 0 || count > spaceIn(before) || after.bufferedWeight - before.bufferedWeight !== count)
    return null;
  if (before.compression !== after.compression || before.compressions !== after.compressions) return null;
  for (const key of trees.changedKeys(0)) {
    if (typeof key !== 'number') return null;
    yield key;
  }
  const lastPage = pageKey(Math.floor(before.buffered / BUFFER_PAGE_NODES.value));
  const values: number[] = [];
  let { min, max } = before;
  for (const key of trees.changedKeys(1)) {
    yield typeof key === 'number' ? key : 1;
    if (typeof key === 'number') continue;
    const [old, page] = [trees.before, trees.after].map((side) => side.at(1).get(key) ?? new Uint8Array(0));
    if (old.length > 0 && !(equalBytes(key, lastPage) && equalBytes(old, page.subarray(0, old.length))))
      return null;
    const view = new DataView(page.buffer, page.byteOffset, page.length);
    for (let at = old.length; at < page.length; at += NODE_BYTES) {
      const value = view.getFloat64(at, true);
      values.push(value);
      [min, max] = [Math.min(min, value), Math.max(max, value)];
    }
  }
  return min === after.min && max === after.max ? values : null;
}
