/** CONFIG: those of Redis' settings that mean something here. */
import { utf8 } from '../../codec/bytes.ts';
import { Glob } from '../../kv/glob.ts';
import { integerIn, printable } from '../../protocol/arguments.ts';
import { DATABASES } from '../../protocol/key_commands.ts';
import { errorReply, OK, replyOf } from '../../protocol/reply.ts';
import { CONNECTIONS_MAX } from '../node_options.ts';
import type { FrontDoor, Handler } from './front_door.ts';

function settingsOf({ node, limits }: FrontDoor): [name: string, value: string][] {
  const settings = {
    port: node.port(),
    databases: DATABASES,
    maxclients: node.connections.max,
    'proto-max-bulk-len': limits.valueBytes,
    timeout: 0,
    maxmemory: 0,
    'maxmemory-policy': 'noeviction',
    appendonly: 'yes',
    appendfsync: 'always',
    save: '',
  };
  return Object.entries(settings).map(([name, value]) => [name, String(value)]);
}

export const configGet: Handler = (patterns, _client, door) => {
  const globs = patterns.map((pattern) => new Glob(utf8(printable(pattern).toLowerCase())));
  return replyOf(
    Object.fromEntries(settingsOf(door).filter(([name]) => globs.some((glob) => glob.matches(utf8(name))))),
  );
};

/** Only `maxclients` can change; the others may be set to what they are. */
export const configSet: Handler = (args, _client, door) => {
  if (args.length % 2 !== 0) return errorReply('syntax error: CONFIG SET takes pairs of name and value');
  const { connections, options } = door.node;
  const settings = new Map(settingsOf(door));
  const most = options.connectionsMax ?? CONNECTIONS_MAX;
  let max: number | null = connections.max;
  for (let at = 0; at < args.length; at += 2) {
    const [name, value] = [args[at], args[at + 1]].map((word) => printable(word).toLowerCase());
    if (!settings.has(name))
      return errorReply(`Unknown option or number of arguments for CONFIG SET - '${name}'`);
    if (name === 'maxclients') max = integerIn(args[at + 1], 1, most);
    else if (value !== settings.get(name))
      return errorReply(`CONFIG SET failed: '${name}' is always '${settings.get(name)}'`);
    if (max === null) return errorReply(`CONFIG SET failed: maxclients is a whole number from 1 to ${most}`);
  }
  connections.max = max;
  return OK;
};
