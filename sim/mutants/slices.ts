/** Known bugs in work that goes in slices. */
import type { Mutant } from './mutant.ts';

export const SLICE_MUTANTS: readonly Mutant[] = [
  {
    name: 'long-entry-in-one-turn',
    what: 'a long entry is applied in one turn, and costs the leader its term',
    file: 'src/replica/applier.ts',
    find: '    const result = slices.next();\n',
    replace: "    let result = slices.next();\n    while (result === 'unfinished') result = slices.next();\n",
  },
  {
    name: 'long-read-in-one-turn',
    what: 'a read of many long values runs in one turn',
    file: 'src/kv/state_machine.ts',
    find: 'this.#readPoint(request, groupMs, firstSlice)',
    replace: 'this.#readPoint<Result | null>(request, groupMs, finish)',
  },
  {
    name: 'short-answers-cost-nothing',
    what: 'a pipeline of reads with short answers runs in one turn, however long their values are',
    file: 'src/replica/read_runs.ts',
    find: ' && run.cost < SLICE_COST',
    replace: '',
  },
  {
    name: 'suspended-entry-is-read',
    what: 'readers see a part of an entry that is applied in slices',
    file: 'src/lsm/memtables.ts',
    find: 'this.#isSuspended ? this.#appliedIndex : ALL_VISIBLE',
    replace: 'ALL_VISIBLE',
  },
  {
    name: 'suspended-entry-is-digested',
    what: 'the digest of a window is taken in the middle of its last entry',
    file: 'src/kv/state_digest.ts',
    find: ' || this.#isSuspended',
    replace: '',
  },
];
