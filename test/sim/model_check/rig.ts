/** Models for tests. */
import type { Bounds } from '../../../sim/database/model_check/bounds.ts';
import { Model } from '../../../sim/database/model_check/model.ts';
import type { Persistence } from '../../../sim/database/model_check/model_node.ts';
import { RAFT_MUTANTS } from '../../../sim/database/model_check/mutants.ts';
import { loadOpenedRaft } from '../../../sim/database/model_check/opened_raft.ts';

const NOTHING: Bounds = {
  entries: 0,
  reads: 0,
  crashes: 0,
  drops: 0,
  duplicates: 0,
  timeouts: 0,
  beats: 0,
  lapses: 0,
  resets: 0,
};

export async function makeModel(options: {
  readonly bounds: Partial<Bounds>;
  readonly persistence?: Persistence;
  readonly mutant?: string;
  readonly rarePaths?: readonly string[];
}): Promise<Model> {
  const mutants = RAFT_MUTANTS.filter(({ name }) => name === options.mutant);
  if (options.mutant !== undefined && mutants.length === 0) throw new Error(`no mutant ${options.mutant}`);
  return new Model({
    raftClass: await loadOpenedRaft({ mutants, rarePaths: options.rarePaths ?? [] }),
    nodes: 3,
    persistence: options.persistence ?? 'at-once',
    bounds: { ...NOTHING, ...options.bounds },
    maxTerm: 5,
    maxLetters: 12,
    copies: 1,
  });
}
