/** The CONFIG commands, for the Redis settings that apply here. A change affects only this node, until it restarts. */
import { utf8 } from '../../../codec/bytes.ts';
import { LOG_LEVELS } from '../../../io/logger.ts';
import { EVENTS_SETTING } from '../../../kv/events/event_flags.ts';
import { Glob } from '../../../kv/reads/glob.ts';
import { integerIn, printable } from '../../../protocol/arguments.ts';
import { DATABASES } from '../../../protocol/databases.ts';
import { errorReply, OK, replyOf } from '../../../protocol/reply.ts';
import type { FrontDoor, Handler } from '../../front/front_door.ts';
import { CONNECTIONS_MAX, SLOW_ENTRIES_MAX } from '../../options/node_options.ts';

interface Setting {
  readonly value: string;
  /** Returns a function that applies the change, or an error message. */
  readonly parse: (name: string, text: string) => (() => void) | string;
}

const REDIS_LEVELS = new Map(
  Object.entries({ verbose: 'info', notice: 'info', warning: 'warn', nothing: 'silent' }),
);

function fixed(value: string | number): Setting {
  return {
    value: String(value),
    parse: (name, text) => (text === String(value) ? () => {} : `'${name}' is always '${value}'`),
  };
}

function integer(
  value: number,
  [least, most]: readonly [number, number],
  set: (value: number) => void,
): Setting {
  return {
    value: String(value),
    parse: (name, text) => {
      const wanted = integerIn(utf8(text), least, most);
      return wanted === null ? `${name} is a whole number from ${least} to ${most}` : () => set(wanted);
    },
  };
}

function settingsOf({ node, limits, slowLog, latency, notifications }: FrontDoor): Map<string, Setting> {
  const { connections, options } = node;
  const { logging } = options;
  const settings = new Map(
    Object.entries({
      port: fixed(node.port()),
      databases: fixed(limits.databases ?? DATABASES),
      maxclients: integer(connections.max, [1, options.connectionsMax ?? CONNECTIONS_MAX], (max) => {
        connections.max = max;
      }),
      'proto-max-bulk-len': fixed(limits.valueBytes),
      timeout: fixed(0),
      maxmemory: fixed(0),
      'maxmemory-policy': fixed('noeviction'),
      appendonly: fixed('yes'),
      appendfsync: fixed('always'),
      save: fixed(''),
      [EVENTS_SETTING]: {
        value: notifications.flags,
        parse: (name: string) => `the cluster stores '${name}', so set it by itself`,
      },
      'slowlog-log-slower-than': integer(Math.round(1000 * slowLog.slowMs), [-1, 2 ** 40], (microseconds) => {
        slowLog.slowMs = microseconds / 1000;
      }),
      'latency-monitor-threshold': integer(latency.thresholdMs, [0, 2 ** 40], (ms) => {
        latency.thresholdMs = ms;
      }),
      'slowlog-max-len': integer(slowLog.entriesMax, [0, SLOW_ENTRIES_MAX], (entries) => {
        slowLog.entriesMax = entries;
      }),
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

export const configGet: Handler = (patterns, _client, door) => {
  const globs = patterns.map((pattern) => new Glob(utf8(printable(pattern).toLowerCase())));
  const found = [...settingsOf(door)].filter(([name]) => globs.some((glob) => glob.matches(utf8(name))));
  return replyOf(Object.fromEntries(found.map(([name, { value }]) => [name, value])));
};

/** Makes all changes, or none. */
export const configSet: Handler = (args, _client, door) => {
  if (args.length % 2 !== 0) return errorReply('syntax error: CONFIG SET takes pairs of name and value');
  const settings = settingsOf(door);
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
