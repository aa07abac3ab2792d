/** The commands that run nodes. They also take their options from a file and from the environment: see `config.ts`. */
import { parseHost } from '../base/address.ts';
import type { LogLevel } from '../io/logger.ts';
import { type OptionSpec, type Subcommand, UsageError, type Values } from './args.ts';
import { NODES, runCluster } from './cluster.ts';
import { given, givenPath } from './given.ts';
import { hostOptionsOf, type NodeCommand, runNode } from './node.ts';
import { LOGIN_FLAGS, PEER_FLAGS, PORT_FLAGS, SERVING_FLAGS, securityOf } from './security_flags.ts';
import { runServer } from './server.ts';
import { SETTINGS, tuningOf } from './settings.ts';

const CONFIG: OptionSpec = {
  type: 'string',
  valueName: 'FILE',
  default: '',
  description:
    'A TOML file with these options; variables such as ENVELOPEDB_LOG_LEVEL win over it, and flags over both',
};

function commonOf(values: Values) {
  return {
    data: givenPath(String(values.data)),
    clear: values.clear === true,
    flags: values,
    logLevel: values['log-level'] as LogLevel | 'silent',
  };
}

function nodeCommandOf(values: Values): NodeCommand {
  const [port, host, peers, join, listen] = [
    values.port,
    values.host,
    values.peers,
    values.join,
    values.listen,
  ].map(String);
  return { ...commonOf(values), port, host, peers, join, listen };
}

/** Throws what a start would throw for these options, as far as that shows without starting. */
export function checkNode({ name }: Subcommand, values: Values): void {
  tuningOf(values);
  securityOf(values);
  for (const host of ['host', 'admin-host'])
    if (host in values) given(`--${host}`, parseHost(String(values[host])));
  if (name === 'node' && values.port !== 0) hostOptionsOf(nodeCommandOf(values));
}

export const NODE_COMMANDS: readonly Subcommand[] = [
  {
    name: 'cluster',
    summary: 'Run a 3-node cluster on this machine',
    usage: 'envelopedb cluster [options]',
    positionals: [],
    options: {
      config: CONFIG,
      port: {
        type: 'integer',
        valueName: 'PORT',
        default: 9001,
        min: 1,
        max: 65_535 - NODES + 1,
        description: 'Port of the first node; the others take the next two. Each keeps its data by its port',
      },
      clear: { type: 'flag', description: 'Wipe the data of all three nodes first' },
      data: {
        type: 'string',
        valueName: 'DIR',
        default: './data',
        description: 'Where the nodes keep their data',
      },
      ...SERVING_FLAGS,
      ...PEER_FLAGS,
      ...SETTINGS,
    },
    run: async (values) => {
      await runCluster({ ...commonOf(values), port: Number(values.port) });
    },
  },
  {
    name: 'node',
    summary: 'Run one node of a cluster',
    usage: 'envelopedb node PORT [options]',
    positionals: [
      { name: 'PORT', description: 'The port of this node, one of those in --peers', optional: true },
    ],
    options: {
      config: CONFIG,
      port: {
        type: 'integer',
        valueName: 'PORT',
        default: 0,
        min: 1,
        max: 65_535,
        description: 'In place of PORT',
      },
      peers: {
        type: 'string',
        valueName: 'LIST',
        default: '127.0.0.1:9001,127.0.0.1:9002,127.0.0.1:9003',
        description: 'host:port of every node, this one among them; the same list in the same order on all',
      },
      host: {
        type: 'string',
        valueName: 'HOST',
        default: '127.0.0.1',
        description: 'The host of this node as it is in --peers; also where it listens',
      },
      listen: {
        type: 'string',
        valueName: 'HOST',
        default: '',
        description:
          'Where the node listens, when that is not --host: an address of this machine, or 0.0.0.0 for all of them',
      },
      data: {
        type: 'string',
        valueName: 'DIR',
        default: './data',
        description: 'Data is kept in DIR/node-PORT',
      },
      join: {
        type: 'string',
        valueName: 'HOST:PORT',
        default: '',
        description:
          'Join the running group that this node belongs to, as a new member with an empty data directory; --peers is not needed then',
      },
      clear: { type: 'flag', description: "Wipe this node's data first" },
      ...SERVING_FLAGS,
      ...PORT_FLAGS,
      ...PEER_FLAGS,
      ...LOGIN_FLAGS,
      ...SETTINGS,
    },
    run: async (values) => {
      if (values.port === 0) throw new UsageError('PORT is missing');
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
      port: {
        type: 'integer',
        valueName: 'PORT',
        default: 8888,
        min: 0,
        max: 65_535,
        description: 'Port to listen on',
      },
      host: { type: 'string', valueName: 'HOST', default: '127.0.0.1', description: 'Address to listen on' },
      data: { type: 'string', valueName: 'DIR', default: './db_data', description: 'Where data is kept' },
      clear: { type: 'flag', description: 'Wipe the data first' },
      ...SERVING_FLAGS,
      ...PORT_FLAGS,
      ...SETTINGS,
    },
    run: async (values) => {
      await runServer({ ...commonOf(values), port: Number(values.port), host: String(values.host) });
    },
  },
];
