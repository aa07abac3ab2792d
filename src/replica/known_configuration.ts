/** Reads the group's configuration from the state machine, as of the last applied entry. */

import { CorruptionError } from '../base/errors.ts';
import { rarely } from '../base/rare.ts';
import { isShard, loadShardState } from '../kv/records/shard_state.ts';
import { type Configuration, decodeConfiguration, UNKNOWN_CONFIGURATION } from '../raft/configuration.ts';
import type { ReplicaOptions, ShardHooks } from './replica_options.ts';

type Sources = Pick<ReplicaOptions, 'stateMachine' | 'store' | 'founders'> & {
  readonly shard?: Pick<ShardHooks, 'first'> | undefined;
};

/** @throws CorruptionError when the stored configuration is damaged. */
export function configurationOf({ stateMachine, store, founders, shard }: Sources): Configuration {
  if (shard !== undefined) {
    // A snapshot from before the shard's first entry holds its parent's members. A replica that took itself for one of them
    // could win an election, and then replace that entry.
    const state = loadShardState(store);
    if (state?.first !== shard.first || !isShard(state)) return founders;
  }
  const { configuration } = stateMachine;
  return configuration === null ? founders : decodeConfiguration(configuration);
}

/**
 * Reads the configuration at startup. Returns `UNKNOWN_CONFIGURATION` if the stored one is damaged.
 * @throws CorruptionError if it is damaged and the group was founded with one member.
 */
export function configurationIfReadable(sources: Sources): Configuration {
  const { founders, store } = sources;
  try {
    return configurationOf(sources);
  } catch (error) {
    const isAlone = founders.members.length === 1;
    if (!(error instanceof CorruptionError) || isAlone || !store.noteDamage(error)) throw error;
    rarely('a node starts without knowing its group');
    return UNKNOWN_CONFIGURATION;
  }
}
