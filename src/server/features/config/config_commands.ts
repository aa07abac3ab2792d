/** The CONFIG commands, for the Redis settings that apply here. A change affects only this node, until it restarts. */

import { utf8 } from '../../../codec/bytes.ts';
import { LOG_LEVELS } from '../../../io/logger.ts';
import { EVENTS_SETTING } from '../../../kv/changes/event_flags.ts';
import { Glob } from '../../../kv/reads/glob.ts';
import { printable } from '../../../protocol/arguments.ts';
import { DATABASES } from '../../../protocol/databases.ts';
import { MODULE_SETTINGS } from '../../../protocol/redis_version.ts';
import { errorReply, failureReply, OK, replyOf } from '../../../protocol/reply.ts';
import { CONNECTIONS_MAX } from '../../options/node_options.ts';
import { WARY } from '../../peers/peer_trust.ts';
import type { Handler, Services } from '../feature.ts';
import { fixedSetting, integerSetting, type Setting } from '../setting.ts';

type ConfigParts = Pick<Services, 'options' | 'clients' | 'limits' | 'reports' | 'peers'>;

const REDIS_LEVELS = new Map(
  Object.entries({ verbose: 'info', notice: 'info', warning: 'warn', nothing: 'silent' }),
);

function settingsOf({ options, clients, limits, reports }: ConfigParts): Map<string, Setting> {
  const { connections } = clients;
  const { logging } = options;
  const settings = new Map(
    Object.entries<Setting>({
      port: fixedSetting(clients.firstPort),
      databases: fixedSetting(limits.databases ?? DATABASES),
      maxclients: integerSetting(connections.max, [1, options.connectionsMax ?? CONNECTIONS_MAX], (max) => {
        connections.max = max;
      }),
      'proto-max-bulk-len': fixedSetting(limits.valueBytes),
      maxmemory: fixedSetting(0),
      'maxmemory-policy': fixedSetting('noeviction'),
      appendonly: fixedSetting('yes'),
      appendfsync: fixedSetting('always'),
      save: fixedSetting(''),
      ...Object.fromEntries(
        Object.entries(MODULE_SETTINGS).map(([name, value]) => [name, fixedSetting(value)]),
      ),
      ...Object.assign({ [EVENTS_SETTING]: fixedSetting('') }, ...reports.settings()),
    }),
  );
  if (logging === undefined) return settings;
  return settings.set('loglevel', {
    value: logging.level,
    parse: (name, text) => {
      const level = LOG_LEVELS.find((one) => one === (REDIS_LEVELS.get(text) ?? text));
      if (level === undefined) return `${name} is one of ${LOG_LEVELS.join(', ')}`;
      return () => {
        logging.level = level;
      };
    },
  });
}

export const configGet: Handler<ConfigParts> = (patterns, _client, parts) => {
  const globs = patterns.map((pattern) => new Glob(utf8(printable(pattern).toLowerCase())));
  const found = [...settingsOf(parts)].filter(([name]) => globs.some((glob) => glob.matches(utf8(name))));
  return replyOf(Object.fromEntries(found.map(([name, { value }]) => [name, value])));
};

/** Makes all changes, or none. */
export const configSet: Handler<ConfigParts> = (args, _client, parts) => {
  // The setting would outlast the password.
  if (parts.peers.trust.isWary) return failureReply('unavailable', WARY);
  if (args.length % 2 !== 0) return errorReply('syntax error: CONFIG SET takes pairs of name and value');
  const settings = settingsOf(parts);
  const changes: (() => void)[] = [];
  for (let at = 0; at < args.length; at += 2) {
    const [name, value] = [args[at], args[at + 1]].map((word) => printable(word).toLowerCase());
    const change = settings.get(name)?.parse(name, value);
    if (change === undefined)
      return errorReply(`Unknown option or number of arguments for CONFIG SET - '${name}'`);
    if (typeof change === 'string') return errorReply(`CONFIG SET failed: ${change}`);
    changes.push(change);
  }
  for (const change of changes) change();
  return OK;
};
