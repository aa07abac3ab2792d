/** CONFIG, for the settings of the node and those that other features declare. */

import { EVENTS_SETTING, parseFlags } from '../../../kv/changes/event_flags.ts';
import { nameOf } from '../../../kv/records/key_name.ts';
import { invalid, printable } from '../../../protocol/arguments.ts';
import { ask, type ClientCommand } from '../../../protocol/command.ts';
import { ANY } from '../../../protocol/definition.ts';
import { ADMIN, familyWithHelp, immediateCommand, PATTERNS_MAX } from '../../../protocol/node_commands.ts';
import { feature } from '../feature.ts';
import { configGet, configSet } from './config_commands.ts';

export const CONFIG = feature({
  needs: ['options', 'clients', 'limits', 'reports', 'peers'],
  start: () => ({}),
  commands: {
    CONFIG: {
      group: 'server',
      help: ['GET|SET argument...', 'Settings of this node'],
      ...familyWithHelp('CONFIG', 'admin', {
        GET: { ...immediateCommand('config|get', ADMIN, 1, PATTERNS_MAX), parse: parseConfigGet },
        SET: { ...immediateCommand('config|set', ADMIN, 2, ANY), parse: parseConfigSet },
      }),
    },
  },
  handlers: { 'config|get': configGet, 'config|set': configSet },
});

/** The cluster stores the setting for keyspace events, so a command about it alone is a request. */
function parseConfigGet(args: readonly Uint8Array[]): ClientCommand {
  const isStored = args.length === 1 && namesEvents(args[0]);
  return isStored ? ask({ type: 'get-notified' }) : { verb: 'node', name: 'config|get', args };
}

function parseConfigSet(args: readonly Uint8Array[]): ClientCommand {
  if (args.length !== 2 || !namesEvents(args[0])) return { verb: 'node', name: 'config|set', args };
  const flags = parseFlags(nameOf(args[1]));
  return flags === null
    ? invalid("CONFIG SET failed: Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")
    : ask({ type: 'set-notified', flags });
}

function namesEvents(word: Uint8Array): boolean {
  return printable(word).toLowerCase() === EVENTS_SETTING;
}
