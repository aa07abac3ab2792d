/** What the proxy knows of one client: the state that a node would keep for its connection, and that must outlive any node. */

import { DEFAULT_USER } from '../access/user.ts';
import type { Fields } from '../client/driver/engine/requests.ts';
import { concatBytes } from '../codec/bytes.ts';
import { DEFAULT_BUCKET } from '../kv/requests/request.ts';
import type { ClientParser } from '../protocol/client_parser.ts';
import { ConnectionState } from '../server/connection/connection_state.ts';
import type { ListedClient } from '../server/features/client_list/client_line.ts';
import type { Login } from './logins.ts';
import type { Subscriptions } from './subscriptions.ts';

export class ProxyClient extends ConnectionState<ClientParser> implements ListedClient {
  /** Null until the first command that needs one. */
  login: Login | null = null;
  /** Null until the first subscription. */
  subscriber: Subscriptions | null = null;
  /** The last CONSISTENCY command has allowed stale reads. */
  readsStale = false;
  /** From the answer to the last stale read (`server/frontends/relay/arrival.ts`). */
  arrival = '';
  /** The last ERRORS and CONSISTENCY commands that have changed a setting. */
  readonly #settings = new Map<string, Uint8Array>();
  #joinedSettings: Uint8Array | null = null;

  get userName(): string {
    return this.login?.credentials.user || DEFAULT_USER;
  }

  get isSubscribed(): boolean {
    return this.subscriber?.isSubscribed === true;
  }

  /** Its reads have a level of their own, which a transaction would not keep. */
  get hasReadLevel(): boolean {
    return this.#settings.has('consistency');
  }

  /** The fields of a relay that stand for this state. */
  get state(): Fields<'relay'> {
    const { bucket } = this.parser;
    const state = {
      bucket: bucket === DEFAULT_BUCKET ? '' : bucket,
      resp3: this.protocol === 3,
      tracks: this.tracker !== null,
      arrival: this.arrival,
    };
    return this.#joinedSettings === null ? state : { ...state, settings: this.#joinedSettings };
  }

  /** @param command Null for the default. */
  setSetting(name: 'errors' | 'consistency', command: Uint8Array | null): void {
    if (command === null) this.#settings.delete(name);
    else this.#settings.set(name, command.slice());
    this.usesCodes = this.#settings.has('errors');
    this.#joinedSettings = this.#settings.size === 0 ? null : concatBytes([...this.#settings.values()]);
  }

  override reset(): void {
    super.reset();
    this.readsStale = false;
    this.setSetting('errors', null);
    this.setSetting('consistency', null);
  }
}
