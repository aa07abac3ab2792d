/** Planted bugs in `src/vector`. */
import type { Mutant } from '../mutant.ts';

export const VECTOR_MUTANTS: readonly Mutant[] = [
  {
    name: 'vector-graph-depends-on-threads',
    what: 'a graph node sees only the part of its batch that its own thread builds, so the graphs of replicas differ',
    file: 'src/vector/graph_build.ts',
    find: 'walk.scan(from, node, level)',
    replace: 'walk.scan(nodes[0], node, level)',
  },
  {
    name: 'vector-estimate-ignores-removal',
    what: 'a search without re-ranking finds an element whose removal is not built yet',
    file: 'src/vector/graph_search.ts',
    find: 'const skipped = walk.removed;',
    replace: 'const skipped = new Set();',
  },
  {
    name: 'vector-centre-depends-on-timing',
    what: 'the centre is fitted to all changes that a replica has at that moment, so the graphs of replicas differ',
    file: 'src/vector/centre.ts',
    find: 'this.#sample(this.#lastChecked)',
    replace: 'this.#sample(this.#history.sequence)',
  },
  {
    name: 'vector-checkpoint-unchecked',
    what: 'a damaged checkpoint is used',
    file: 'src/vector/checkpoint.ts',
    find: 'stored === crc',
    replace: 'true',
  },
  {
    name: 'vector-checkpoint-of-old-generation',
    what: 'the checkpoint of an earlier generation is used',
    file: 'src/vector/checkpoint.ts',
    find: ' || !fits([base, baseChain, built, chain, centre])',
    replace: '',
  },
  {
    name: 'vector-checkpoint-unsynced',
    what: 'a checkpoint is renamed before it is synced',
    file: 'src/vector/checkpoint.ts',
    find: 'file.sync(finish)',
    replace: 'finish()',
  },
];
