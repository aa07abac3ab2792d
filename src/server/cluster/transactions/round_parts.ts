/** What the parts of a round need of their node. */

import type { Interpreter } from '../../../kv/evaluation/evaluation.ts';
import type { ReadMemory } from '../../../kv/records/read_memory.ts';
import type { ShardContext } from '../shards/shard_context.ts';
import type { TwoPhaseCommit } from './two_phase_commit.ts';

export interface RoundParts
  extends Pick<ShardContext, 'options' | 'peers' | 'first' | 'map' | 'calls' | 'sessions'> {
  readonly commits: TwoPhaseCommit;
  readonly interpret: Interpreter;
  readonly joins: ReadMemory;
  /** No node is known to be short of disk space. */
  readonly hasSpace: () => boolean;
  /** This node is not stopping or catching up, and its disk is healthy. */
  readonly isFit: () => boolean;
}
