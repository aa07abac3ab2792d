/** Checks the field `settings` of a lab. The server's own code reads it, as if it were a node's configuration file. */
import { toError } from '../../src/base/errors.ts';
import { type CommandSpec, optionValue, UsageError, type Values } from '../../src/cli/args.ts';
import { expectSetting, settingsIn } from '../../src/cli/config.ts';
import { NODE_COMMANDS } from '../../src/cli/node_commands.ts';
import { textOption } from '../../src/cli/options.ts';
import { SETTINGS, tuningOf } from '../../src/cli/settings.ts';
import { EVENTS_SETTING, parseFlags } from '../../src/kv/changes/event_flags.ts';
import type { NodeOptions } from '../../src/server/node/node.ts';
import { LabError } from './expect.ts';
import { show } from './json.ts';
import type { Lab } from './lab.ts';

export interface NodeSettings {
  readonly tuning: Partial<NodeOptions>;
  /** The flags of `notify-keyspace-events`. A cluster stores them, so a command sets them. */
  readonly keyspaceEvents: string | null;
}

/** Small files make a run fast, and let it reach flushes. */
const FILE_BYTES = 256 * 1024;

export const NO_SETTINGS: NodeSettings = {
  tuning: { log: { segmentBytes: FILE_BYTES }, store: { memtableBytes: FILE_BYTES } },
  keyspaceEvents: null,
};

const [NODE] = NODE_COMMANDS.filter(({ name }) => name === 'node');
const SPEC: CommandSpec = {
  ...NODE,
  options: { ...NODE.options, [EVENTS_SETTING]: textOption('FLAGS', 'Keyspace events') },
};
export const PORT = 9001;
const PORTS = ['cluster-port', 'sentinel-port'];
const ALLOWED: ReadonlySet<string> = new Set([...Object.keys(SETTINGS), ...PORTS, EVENTS_SETTING]);
/** The settings that would have no effect, and why. */
const REFUSED: readonly (readonly [names: RegExp, why: string])[] = [
  [/^admin-/, 'its nodes have no admin port'],
  [/^log-(level|format)$/, "its report has all events of the nodes' logs"],
  [/^standby-/, 'its field `standby` makes a standby'],
  [/^vector-threads$/, 'its nodes have no threads'],
  [/^(read-tables|page-cache-bytes|disk-reserve-bytes)$/, "its nodes' disks are simulated, and never full"],
  [
    /^(tls-|cluster-secret-|trusted-network$|user$|password-file$)/,
    'its nodes have no TLS, and trust all hosts',
  ],
];
const OF_PLACE = 'it gives its nodes their addresses, directories and peers';

/** @throws LabError */
export function nodeSettingsOf({ settings }: Lab): NodeSettings {
  if (settings === undefined) return NO_SETTINGS;
  if (typeof settings !== 'object' || settings === null || Array.isArray(settings))
    throw new LabError(`settings takes an object, as in { 'heartbeat-ms': 20 }, not ${show(settings)}`);
  try {
    const values = valuesIn(settings);
    // Without these two, a node does their work on its own thread.
    const {
      vectors: _vectors,
      luaRunner: _luaRunner,
      ...tuning
    } = tuningOf({ 'memtable-bytes': FILE_BYTES, ...values });
    const log = { ...tuning.log, segmentBytes: Math.min(FILE_BYTES, tuning.log?.segmentBytes ?? FILE_BYTES) };
    return { tuning: { ...tuning, log }, keyspaceEvents: keyspaceEventsIn(values) };
  } catch (error) {
    throw new LabError(toError(error).message.replace(/^(settings: )?/, 'settings: '));
  }
}

function valuesIn(settings: object): Values {
  const given = Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined));
  const values: Record<string, Values[string]> = {};
  for (const [name, text] of settingsIn(given, SPEC)) {
    expectSetting(SPEC, name, 'settings');
    const why = REFUSED.find(([names]) => names.test(name))?.[1] ?? (ALLOWED.has(name) ? null : OF_PLACE);
    if (why !== null) throw new UsageError(`a lab decides ${name} itself: ${why}`);
    values[name] = optionValue(name, SPEC.options[name], text);
  }
  const ports = [PORT, ...PORTS.flatMap((name) => values[name] || [])];
  if (new Set(ports).size < ports.length)
    throw new UsageError(
      `${PORTS.join(' and ')} must differ from each other, and from the nodes' port ${PORT}`,
    );
  return values;
}

function keyspaceEventsIn({ [EVENTS_SETTING]: flags }: Values): string | null {
  if (flags === undefined) return null;
  if (parseFlags(String(flags)) === null)
    throw new UsageError(`${EVENTS_SETTING} takes Redis' flags, such as KEA or Ex, not '${flags}'`);
  return String(flags);
}
