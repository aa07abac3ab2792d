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
import { BLOCKING } from '../blocking/index.ts';
import { feature } from '../feature.ts';
import { CLIENT_HANDLERS, type ClientRegistry } from './client_commands.ts';
import { clientLine } from './client_line.ts';

const OTHER_CLIENTS: Access = { access: 'admin', categories: ['admin', 'dangerous', 'connection'] };

export const CLIENT_LIST = feature({
  needs: ['clock', 'clients'],
  uses: [BLOCKING],
  start({ clock, clients, blocked }) {
    const localAddressOf = (client: ClientState): string =>
      `${client.connection.localHost ?? ''}:${clients.portOf(client)}`;
    const registry: ClientRegistry = {
      clock,
      get listedClients() {
        return clients.listed;
      },
      localAddressOf,
      describe: (client: ClientState) =>
        clientLine(client, clock.monotonicMs(), {
          localAddress: localAddressOf(client),
          isBlocked: blocked.isBlocked(client),
        }),
      kill: (client: ClientState) => clients.kill(client),
      unblock: (client: ClientState, answer) => blocked.unblock(client, answer),
    };
    return { registry };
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
});
