/** Puts failed logins and forbidden commands into the access log. */

import type { AccessLog, Refused } from '../../../access/access_log.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { ClientRegistry } from '../client_list/client_commands.ts';

export class Refusals {
  readonly #log: AccessLog;
  readonly #registry: Pick<ClientRegistry, 'describe'>;

  constructor(log: AccessLog, registry: Pick<ClientRegistry, 'describe'>) {
    this.#log = log;
    this.#registry = registry;
  }

  onClient(client: ClientState, refused: Refused): void {
    this.#log.add(refused, client.connection.remote, this.#registry.describe(client));
  }

  /** A connection that has no session has failed to authenticate. */
  onStranger(remote: string, object: string, username = ''): void {
    this.#log.add({ reason: 'auth', context: 'toplevel', object, username }, remote, `addr=${remote}`);
  }
}
