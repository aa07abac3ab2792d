/** The CLIENT commands. The proxy runs the same handlers on its own list, and `tracking` has those of four subcommands. */

import { ANY } from '../../../protocol/definition.ts';
import {
  type Access,
  familyWithHelp,
  immediateCommand,
  OWN,
  PATTERNS_MAX,
  task,
} from '../../../protocol/node_commands.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { SilentClient } from '../../clients/silent_clients.ts';
import { IDLE_SECONDS_MAX, IdleTimeout } from '../../connection/idle_timeout.ts';
import { BLOCKING } from '../blocking/index.ts';
import { feature } from '../feature.ts';
import { MONITOR } from '../monitor/index.ts';
import { integerSetting } from '../setting.ts';
import { CLIENT_HANDLERS, type ClientRegistry } from './client_commands.ts';
import { clientLine, hasSubscriptions } from './client_line.ts';

type Listed = ClientState | SilentClient;

const OTHER_CLIENTS: Access = { access: 'admin', categories: ['admin', 'dangerous', 'connection'] };

export const CLIENT_LIST = feature({
  needs: ['options', 'clock', 'clients'],
  uses: [BLOCKING, MONITOR],
  start({ options, clock, clients, blocked, monitors }) {
    const localAddressOf = (client: Listed): string =>
      `${client.connection.localHost ?? ''}:${client instanceof SilentClient ? client.port : clients.portOf(client)}`;
    const registry: ClientRegistry = {
      clock,
      get listedClients() {
        return [...clients.listed, ...clients.silent.list()].sort((a, b) => a.id - b.id);
      },
      localAddressOf,
      describe: (client: Listed) =>
        clientLine(client, clock.monotonicMs(), {
          localAddress: localAddressOf(client),
          isBlocked: !(client instanceof SilentClient) && blocked.isBlocked(client),
        }),
      kill: (client: Listed) =>
        client instanceof SilentClient ? clients.silent.close(client.connection) : clients.kill(client),
      unblock: (client: Listed, answer) =>
        !(client instanceof SilentClient) && blocked.unblock(client, answer),
    };
    const idleTimeout = new IdleTimeout(clock, (sinceMs) => {
      clients.silent.closeOlderThan(sinceMs);
      for (const [client, session] of clients.sessions)
        if (session.isIdleSince(sinceMs) && !hasSubscriptions(client) && !monitors.has(client))
          clients.kill(client);
    });
    idleTimeout.set(options.idleTimeoutSeconds ?? 0);
    return { registry, idleTimeout };
  },
  commands: {
    CLIENT: {
      group: 'connection',
      help: ['subcommand [argument...]', 'The connections of this node'],
      ...familyWithHelp('CLIENT', 'connection', {
        ID: immediateCommand('client|id', OWN),
        GETNAME: immediateCommand('client|getname', OWN),
        SETNAME: immediateCommand('client|setname', OWN, 1),
        SETINFO: immediateCommand('client|setinfo', OWN, 2),
        INFO: immediateCommand('client|info', OWN),
        LIST: immediateCommand('client|list', OTHER_CLIENTS, 0, ANY),
        KILL: immediateCommand('client|kill', OTHER_CLIENTS, 1, PATTERNS_MAX),
        'NO-EVICT': immediateCommand('client|no-evict', OTHER_CLIENTS, 1),
        'NO-TOUCH': immediateCommand('client|no-touch', OWN, 1),
        UNBLOCK: immediateCommand('client|unblock', OTHER_CLIENTS, 1, 2),
        TRACKING: task('client|tracking', OWN, 1, ANY),
        CACHING: immediateCommand('client|caching', OWN, 1),
        GETREDIR: immediateCommand('client|getredir', OWN),
        TRACKINGINFO: immediateCommand('client|trackinginfo', OWN),
      }),
    },
  },
  handlers: CLIENT_HANDLERS,
  settings: ({ idleTimeout }) => ({
    timeout: integerSetting(idleTimeout.seconds, [0, IDLE_SECONDS_MAX], (seconds) =>
      idleTimeout.set(seconds),
    ),
  }),
  on: { stop: ({ idleTimeout }) => idleTimeout.set(0) },
});
