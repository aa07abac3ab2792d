/** Reads the group's configuration from the state machine, as of the last applied entry. */
import { CorruptionError } from '../base/errors.ts';
import { rarely } from '../base/rare.ts';
import type { StateMachine } from '../kv/state_machine.ts';
import type { Store } from '../lsm/store.ts';
import { type Configuration, decodeConfiguration, UNKNOWN_CONFIGURATION } from '../raft/configuration.ts';

/** @throws CorruptionError when the stored configuration is damaged. */
export function configurationOf(
  { configuration }: Pick<StateMachine, 'configuration'>,
  founders: Configuration,
): Configuration {
  return configuration === null ? founders : decodeConfiguration(configuration);
}

/**
 * Reads the configuration at startup. Returns `UNKNOWN_CONFIGURATION` if the stored one is damaged.
 * @throws CorruptionError if it is damaged and the group was founded with one member.
 */
export function configurationIfReadable(
  stateMachine: Pick<StateMachine, 'configuration'>,
  founders: Configuration,
  store: Pick<Store, 'noteDamage'>,
): Configuration {
  try {
    return configurationOf(stateMachine, founders);
  } catch (error) {
    const isAlone = founders.members.length === 1;
    if (!(error instanceof CorruptionError) || isAlone || !store.noteDamage(error)) throw error;
    rarely('a node starts without knowing its group');
    return UNKNOWN_CONFIGURATION;
  }
}
