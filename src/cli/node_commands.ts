/** The commands that run nodes, or a proxy. They also take their options from a file and from the environment: see `config.ts`. */

import { parseHost } from '../base/address.ts';
import type { LogLevel } from '../io/logger.ts';
import { MEMBERS_MAX } from '../raft/configuration.ts';
import { SHARDS_MAX } from '../server/cluster/shards/shard_settings.ts';
import { type Subcommand, UsageError, type Values } from './args.ts';
import type { ClusterCommand } from './cluster.ts';
import { ADMIN_PORT_DISTANCE, CLUSTER_PORT_DISTANCE, PORT_MAX } from './cluster_ports.ts';
import { DEFAULT_NODES } from './cluster_size.ts';
import { DISCOVERY_FLAGS } from './discovery_settings.ts';
import { given, givenPath } from './given.ts';
import type { HostOptions } from './host.ts';
import type { NodeCommand } from './node.ts';
import { choiceOption, count, type OptionSpec, port, textOption } from './options.ts';
import { checkProxy, PROXY_COMMAND } from './proxy.ts';
import { LOGIN_FLAGS, PEER_FLAGS, PORT_FLAGS, SERVING_FLAGS, securityOf } from './security_flags.ts';
import { CONSOLE_MODES, SETTINGS, tuningOf } from './settings.ts';
import { checkStandbyFlags, STANDBY_FLAGS } from './standby_settings.ts';

const CONFIG: OptionSpec = textOption(
  'FILE',
  'A TOML file with these options; variables such as ENVELOPEDB_LOG_LEVEL win over it, and flags over both',
);

function commonOptionsOf(values: Values) {
  return {
    data: givenPath(String(values.data)),
    clear: values.clear === true,
    flags: values,
    logLevel: values['log-level'] as LogLevel | 'silent',
  };
}

function nodeCommandOf(values: Values): NodeCommand {
  const [port, host, peers, join, listen] = ['port', 'host', 'peers', 'join', 'listen'].map(
    (name) => `${values[name]}`,
  );
  return { ...commonOptionsOf(values), port, host, peers, join, listen };
}

function clusterCommandOf(values: Values): ClusterCommand {
  const [port, nodes, shards, replicas] = ['port', 'nodes', 'shards', 'replicas'].map((name) =>
    Number(values[name]),
  );
  const clusterPort = portOrAuto(values, 'cluster-port');
  const adminPort = portOrAuto(values, 'admin-port');
  const sentinelPort = Number(values['sentinel-port']);
  for (const first of [port, clusterPort, adminPort, sentinelPort])
    if (first !== 'auto' && first + nodes - 1 > PORT_MAX)
      throw new UsageError(`${nodes} nodes from port ${first} on would pass port ${PORT_MAX}`);
  for (const [option, first] of Object.entries({
    'cluster-port': clusterPort,
    'sentinel-port': sentinelPort,
  }))
    if (first !== 'auto' && first > 0 && Math.abs(first - port) < nodes)
      throw new UsageError(
        `--${option} must lie at least ${nodes} from --port, since each node takes one of each`,
      );
  if (replicas > 0 && shards === 1) throw new UsageError('--replicas needs --shards');
  if (replicas > nodes) throw new UsageError(`--replicas ${replicas} is more than the ${nodes} nodes`);
  return { ...commonOptionsOf(values), port, clusterPort, adminPort, nodes, shards, replicas };
}

function portOrAuto(values: Values, option: string): number | 'auto' {
  const text = String(values[option]);
  if (text === 'auto') return text;
  if (!/^\d{1,5}$/.test(text)) throw new UsageError(`--${option} takes a port, 0 or auto, not '${text}'`);
  return Number(text);
}

/** Validates the options as far as possible without starting a node. */
export async function checkNode({ name }: Subcommand, values: Values): Promise<void> {
  if (name === PROXY_COMMAND.name) {
    checkProxy(values);
    return;
  }
  tuningOf(values);
  securityOf(values);
  checkStandbyFlags(values);
  for (const host of ['host', 'admin-host'])
    if (host in values) given(`--${host}`, parseHost(String(values[host])));
  if (name === 'cluster') clusterCommandOf(values);
  if (name === 'node' && values.port !== 0) (await import('./node.ts')).hostOptionsOf(nodeCommandOf(values));
}

export const NODE_COMMANDS: readonly Subcommand[] = [
  {
    name: 'cluster',
    summary: 'Run a cluster on this machine, of 3 nodes by default',
    usage: 'envelopedb cluster [options]',
    positionals: [],
    options: {
      config: CONFIG,
      port: port(
        9001,
        1,
        PORT_MAX - DEFAULT_NODES + 1,
        'Port of the first node; the others take the next ones. Each keeps its data by its port',
      ),
      'cluster-port': textOption(
        'PORT',
        `The first node's port for Redis' cluster clients; 0: none; auto: for new data, free ones from ${CLUSTER_PORT_DISTANCE} above --port`,
        'auto',
      ),
      nodes: count(DEFAULT_NODES, 1, MEMBERS_MAX, 'Nodes to run; the same at every start'),
      shards: count(1, 1, SHARDS_MAX, 'Split the keys until there are this many shards; 1: do not split'),
      replicas: count(
        0,
        0,
        MEMBERS_MAX - 1,
        'Voters of each shard; 0: as before, at first 3 or all nodes if there are fewer',
      ),
      clear: { type: 'flag', description: 'Wipe the data of all nodes first' },
      data: textOption('DIR', 'Where the nodes keep their data', './data'),
      ...SERVING_FLAGS,
      ...PEER_FLAGS,
      ...SETTINGS,
      'admin-port': textOption(
        'PORT',
        `The first node's HTTP port for the console and metrics; 0: none; auto: free ones on loopback, from ${ADMIN_PORT_DISTANCE} above --port`,
        'auto',
      ),
      'admin-console': choiceOption(
        'NAME',
        ['auto', ...CONSOLE_MODES],
        'What the console shows; data adds keys and a prompt; auto: data, but status if --admin-port is given',
        'auto',
      ),
    },
    run: async (values) => {
      const { runCluster } = await import('./cluster.ts');
      await runCluster(clusterCommandOf(values));
    },
  },
  {
    name: 'node',
    summary: 'Run one node of a cluster',
    usage: 'envelopedb node PORT [options]',
    positionals: [{ name: 'PORT', description: 'The port of this node', optional: true }],
    options: {
      config: CONFIG,
      port: port(0, 1, 65_535, 'In place of PORT'),
      peers: textOption(
        'LIST',
        'host:port of every founder; the same list in the same order on all nodes',
        '127.0.0.1:9001,127.0.0.1:9002,127.0.0.1:9003',
      ),
      host: textOption(
        'HOST',
        'The host of this node as it is in --peers; also where it listens',
        '127.0.0.1',
      ),
      listen: textOption(
        'HOST',
        'Where the node listens, when that is not --host: an address of this machine, or 0.0.0.0 for all of them',
      ),
      data: textOption('DIR', 'Data is kept in DIR/node-PORT', './data'),
      join: textOption(
        'HOST:PORT',
        'Join the running group of the node at this address, as a new member with an empty data directory; --peers is not needed then',
      ),
      ...DISCOVERY_FLAGS,
      ...STANDBY_FLAGS,
      zone: textOption(
        'NAME',
        'Nodes that fail together, such as those of one machine, share a zone; the replicas of a shard avoid that',
      ),
      clear: { type: 'flag', description: "Wipe this node's data first" },
      ...SERVING_FLAGS,
      ...PORT_FLAGS,
      ...PEER_FLAGS,
      ...LOGIN_FLAGS,
      ...SETTINGS,
    },
    run: async (values) => {
      if (values.port === 0) throw new UsageError('PORT is missing');
      checkStandbyFlags(values);
      const { runNode } = await import('./node.ts');
      await runNode(nodeCommandOf(values));
    },
  },
  {
    name: 'server',
    summary: 'Run a standalone node: no peers, no replication',
    usage: 'envelopedb server [options]',
    positionals: [],
    options: {
      config: CONFIG,
      port: port(8888, 0, 65_535, 'Port to listen on'),
      host: textOption('HOST', 'Address to listen on', '127.0.0.1'),
      data: textOption('DIR', 'Where data is kept', './db_data'),
      clear: { type: 'flag', description: 'Wipe the data first' },
      ...STANDBY_FLAGS,
      ...SERVING_FLAGS,
      ...PORT_FLAGS,
      ...SETTINGS,
    },
    run: async (values) => {
      const common = commonOptionsOf(values);
      const self = { host: given('--host', parseHost(String(values.host))), port: Number(values.port) };
      const { startNode } = await import('./host.ts');
      const asPrimary = (): HostOptions => ({ ...host, type: 'founder', id: 1, members: [self] });
      const host = { ...common, directory: common.data, asPrimary, hasPeers: false };
      checkStandbyFlags(values);
      await startNode(values['standby-of'] ? { ...host, type: 'standby', self, peers: null } : asPrimary());
    },
  },
  PROXY_COMMAND,
];
