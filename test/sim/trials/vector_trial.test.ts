import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { tryVectors } from '../../../sim/trials/cluster/vector_trial.ts';
import { limitMs, runs } from '../../long.ts';

const REACHED = [
  'a node crashes while it builds a vector index',
  'a node crashes while it writes a vector checkpoint',
  'a vector checkpoint meets a full disk',
  'a damaged vector checkpoint is ignored',
  'a raft snapshot brings vectors',
  'replicas agree on a later generation of a vector index',
];

/** The marks that a seed reaches, in order. It must pass. */
function marksOf(seed: string): string[] {
  const marks: string[] = [];
  expect(
    tryVectors(new SimRandom(seed), (name) => marks.push(name)),
    seed,
  ).toBeNull();
  return marks;
}

describe('nodes with vectors', { timeout: limitMs(120_000) }, () => {
  it('answer as the model does and build equal indexes, under faults', () => {
    const reached = Array.from({ length: runs(25) }, (_none, seed) => marksOf(`${seed}`)).flat();
    expect(REACHED.filter((name) => !reached.includes(name))).toEqual([]);
  });

  it('run the same way for the same seed', () => {
    for (const seed of ['a', 'b']) expect(marksOf(seed)).toEqual(marksOf(seed));
  });

  it.each([
    ['rebuild an index unasked after a worker has failed', 'x39'],
    ['open their indexes after a start that could not read a table', 'x11'],
    ['remove the checkpoint of a collection that shrank while its index was closed', 'x81'],
    ['release the arena of an index that was closed during a search', 'x21'],
  ])('%s', (_what, seed) => {
    expect(tryVectors(new SimRandom(seed))).toBeNull();
  });
});
