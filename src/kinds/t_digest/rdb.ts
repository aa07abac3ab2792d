/**
 * A t-digest of RedisBloom is its compression, minimum and maximum, its capacity, the numbers of its centroids, buffered nodes and
 * compressions, the weights of the centroids and of the buffer, the mean of each centroid, and the weight of each.
 *
 * The buffer is merged before it is saved. Only a single observation stays there in Redis 8.8, and is known from the minimum.
 */

import { finish } from '../../kv/work.ts';
import { wordOf } from '../../protocol/kind_changes.ts';
import type { KeyReading, KeyWrites } from '../rdb/key_writes.ts';
import type { ModuleFormat } from '../rdb/module_format.ts';
import { double, item, signed } from '../rdb/module_items.ts';
import { RdbError, type RdbInput } from '../rdb/rdb_input.ts';
import { COMPRESSION_MAX, capacityOf, emptySummary, Nodes } from './nodes.ts';
import { T_DIGEST_TYPE } from './stored_digest.ts';
import { nodesOf, type State, setState, stateOf } from './transfer.ts';

export const DIGEST_RDB: ModuleFormat = {
  name: T_DIGEST_TYPE,
  versions: [0],
  writtenVersion: 0,
  peerRevision: 21,
  module: 'RedisBloom',
  read: readDigest,
  write() {
    let nodes: Nodes | null = null;
    return {
      add(_part, fields) {
        nodes = nodesOf(fields as State);
      },
      finish: () => nodes && itemsOf(nodes),
    };
  },
};

function* readDigest(input: RdbInput, _version: number, writes: KeyWrites): KeyReading {
  const [compression, min, max] = [yield* double(input), yield* double(input), yield* double(input)];
  if (!Number.isInteger(compression) || compression < 1 || compression > COMPRESSION_MAX)
    return yield* writes.omit(
      `its compression is ${compression}, the limit is ${COMPRESSION_MAX} (max compression)`,
    );
  const counts: number[] = [];
  while (counts.length < 4) counts.push(Number(yield* signed(input)));
  const [, centroids, buffered, compressions] = counts;
  if (
    centroids < 0 ||
    centroids > capacityOf(compression) ||
    (buffered !== 0 && (buffered !== 1 || centroids > 0))
  )
    throw new RdbError('a t-digest has a wrong number of nodes');
  yield* double(input);
  yield* double(input);
  const summary = { ...emptySummary(compression), min, max, centroids: centroids + buffered };
  const nodes = new Nodes({ ...summary, compressions: compressions + buffered });
  for (const half of [0, 1])
    for (let at = 0; at < centroids; at++) nodes.pairs[2 * at + half] = yield* double(input);
  if (buffered === 1) nodes.pairs.set([min, 1]);
  const state = stateOf(nodes);
  if (nodesOf(state) === null)
    return yield* writes.omit('a mean is not finite, or a weight is no whole number from 1');
  yield* writes.commandOf(setState(writes.key, (name) => wordOf(state[name])));
}

function* itemsOf(nodes: Nodes): Generator<Buffer> {
  finish(nodes.compress());
  const { compression, min, max, centroids, compressions, centroidWeight } = nodes.summary;
  yield* [compression, min, max].map(item.double);
  yield* [capacityOf(compression), centroids, 0, compressions].map(item.integer);
  yield* [centroidWeight, 0].map(item.double);
  for (const half of [0, 1])
    for (let at = 0; at < centroids; at++) yield item.double(nodes.pairs[2 * at + half]);
}
