/**
 * `envelopedb cluster`: runs several nodes on this machine as separate processes. It prints the leader, passes the logs
 * through, and stops the nodes gracefully at Ctrl-C.
 *
 * Either all nodes start or none does. Each node stops when its pipe to this process closes, so none outlives it for long
 * (see `cluster_node.ts`).
 */
import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { formatAddress } from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';
import type { LogLevel } from '../io/logger.ts';
import type { Values } from './args.ts';
import type { ClusterNodeCommand } from './cluster_node.ts';
import { ADMIN_PORT_DISTANCE, defaultClusterPort, freePortsAbove, portsInUse } from './cluster_ports.ts';
import { claimClusterSize } from './cluster_size.ts';
import { loggerOf } from './host.ts';
import { isRunFromClone, restartCommand } from './restart_command.ts';
import { shellWord } from './shell_word.ts';
import { receiveSignals, requestStop, setStopper } from './stop_request.ts';
import { stopperOf } from './stopping.ts';

export interface ClusterCommand {
  /** The first node's port. The other nodes use the next ones. */
  readonly port: number;
  /** The first node's cluster port, or 0 for none. `auto`: see `defaultClusterPort`. */
  readonly clusterPort: number | 'auto';
  /** The first node's admin port, or 0 for none. */
  readonly adminPort: number | 'auto';
  readonly nodes: number;
  /** 1: the cluster is left as it is. */
  readonly shards: number;
  /** 0: the default. */
  readonly replicas: number;
  readonly data: string;
  readonly flags: Values;
  readonly clear: boolean;
  readonly logLevel: LogLevel | 'silent';
}

const HOST = '127.0.0.1';

export async function runCluster(given: ClusterCommand): Promise<void> {
  const portsFrom = (first: number): number[] =>
    first > 0 ? Array.from({ length: given.nodes }, (_, place) => first + place) : [];
  const ports = portsFrom(given.port);
  const logger = loggerOf(given);
  setStopper(stopperOf(null, logger));
  process.on('SIGHUP', requestStop);
  await receiveSignals();
  await assertPortsFree(ports, 'port');
  let { clusterPort } = given;
  if (clusterPort !== 'auto') await assertPortsFree(portsFrom(clusterPort), 'cluster-port');
  const sentinelPorts = portsFrom(Number(given.flags['sentinel-port']));
  await assertPortsFree(sentinelPorts, 'sentinel-port');
  claimClusterSize(given);
  if (clusterPort === 'auto') {
    const reserved = [...sentinelPorts, ...(given.adminPort === 'auto' ? [] : portsFrom(given.adminPort))];
    clusterPort = await defaultClusterPort({ ...given, host: HOST, ports, reserved });
  }
  const admin = await adminFlags(given, ports, [...sentinelPorts, ...portsFrom(clusterPort)]);
  const command = { ...given, flags: { ...given.flags, ...admin, 'cluster-port': clusterPort } };
  const nodes = ports.map((port) => nodeCommandOf(port, ports, command));
  const children = nodes.map(startNode);
  let isStopping = false;
  const stop = (): void => {
    isStopping = true;
    for (const child of children) if (child.connected) child.disconnect();
  };
  setStopper({
    stop: (cause) => {
      logger.log('info', 'stopping', { cause });
      stop();
    },
  });
  let isServing = false;
  for (const [place, child] of children.entries()) {
    child.on('exit', (code, signal) => {
      if (isStopping) return;
      process.exitCode = 1;
      const how = `the node on port ${ports[place]} ended (${signal ?? `code ${code}`})`;
      if (isServing) {
        const advice = 'Start it again in another terminal, and stop it there:';
        process.stderr.write(`envelopedb: ${how}. ${advice}\n  ${restartCommand(nodes[place])}\n`);
        return;
      }
      process.stderr.write(`envelopedb: ${how} before the cluster was there: the others are stopped\n`);
      stop();
    });
  }
  const started = Promise.all([
    // The first node splits the cluster before its second message.
    Promise.any((command.shards > 1 ? [children[0]] : children).map((child) => message(child, 2))),
    ...children.map((child) => message(child, 1)),
  ]);
  const [leader] = await Promise.race([started, Promise.all(children.map(ended))]);
  if (typeof leader === 'string' && !isStopping) {
    isServing = true;
    process.stdout.write(greeting(leader, ports, command));
  }
  await Promise.all(children.map(ended));
}

/**
 * A port that the user has opened may be reachable by others, so it shows no data unasked. The default ones listen on loopback
 * like the client ports, and so show nobody more than those do.
 */
async function adminFlags(
  { adminPort, flags }: ClusterCommand,
  ports: readonly number[],
  reserved: readonly number[],
): Promise<Values> {
  const mode = (usual: string): Values =>
    flags['admin-console'] === 'auto' ? { 'admin-console': usual } : {};
  if (adminPort !== 'auto') return { 'admin-port': adminPort, ...mode('status') };
  const first = await freePortsAbove(ADMIN_PORT_DISTANCE, { host: HOST, ports, reserved });
  return { 'admin-port': first, 'admin-host': HOST, ...mode('data') };
}

/**
 * Runs before any node is started or cleared.
 * @throws EnvelopeError `EADDRINUSE`
 */
async function assertPortsFree(ports: readonly number[], option: string): Promise<void> {
  const taken = await portsInUse(HOST, ports);
  if (taken.length === 0) return;
  const which = taken.length === 1 ? `port ${taken[0]} is` : `ports ${taken.join(' and ')} are`;
  throw new EnvelopeError(
    'EADDRINUSE',
    `${which} in use on ${HOST}, so no node was started. End what listens there, or choose the first of ` +
      `${ports.length} other ports: envelopedb cluster --${option} 9101 (npm start -- --${option} 9101)`,
  );
}

function nodeCommandOf(port: number, ports: readonly number[], command: ClusterCommand): ClusterNodeCommand {
  const { data, clear, logLevel, shards, replicas } = command;
  const split = shards > 1 && port === command.port ? { shards, replicas } : null;
  const own = (option: string): number => {
    const first = Number(command.flags[option]);
    return first && first + port - command.port;
  };
  const flags = {
    ...command.flags,
    'admin-port': own('admin-port'),
    'cluster-port': own('cluster-port'),
    'sentinel-port': own('sentinel-port'),
  };
  const peers = ports.map((peer) => `${HOST}:${peer}`).join(',');
  return { port: String(port), host: HOST, peers, data, clear, logLevel, flags, split };
}

function startNode(node: ClusterNodeCommand): ChildProcess {
  const entry = fileURLToPath(new URL(`cluster_node${import.meta.url.slice(-3)}`, import.meta.url));
  return fork(entry, [JSON.stringify(node)], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    // Each node gets its own process group. Ctrl-C then reaches only this process, which stops the nodes gracefully.
    detached: true,
  });
}

function greeting(leader: string, ports: readonly number[], { data, flags, shards }: ClusterCommand): string {
  const authority = flags['tls-ca'] || flags['tls-cert'];
  const needsCertificate = flags['tls-clients'] === 'certificate';
  const access = `${authority && ` --tls-ca ${shellWord(`${authority}`)}`}${needsCertificate ? ' --tls-cert FILE --tls-key FILE' : ''}`;
  const tools = [
    `  envelopedb cli ${HOST}:${ports[0]}${access}    # a prompt`,
    `  envelopedb top ${HOST}:${ports[0]}${access}    # watch the cluster`,
    ...(shards > 1
      ? [`  envelopedb shard list --node ${HOST}:${ports[0]}${access}    # where the shards are`]
      : []),
    ...(isRunFromClone() ? ['  (in a clone, write npm run envelopedb -- in place of envelopedb)'] : []),
    '',
  ];
  const plain = [
    `  nc ${HOST} ${ports[0]}`,
    '  HSET user:1 name Alice score 100',
    '  HGET user:1 name',
    '',
    `or with Redis' tools: redis-cli -p ${ports[0]}. Ctrl-C stops the cluster.`,
  ];
  const secure = [
    `  redis-cli -p ${ports[0]} --tls${flags['tls-ca'] ? ` --cacert ${shellWord(`${flags['tls-ca']}`)}` : ''}`,
    '',
    'Ctrl-C stops the cluster.',
  ];
  return [
    '',
    `EnvelopeDB is serving on ${ports.map((port) => `${HOST}:${port}`).join(', ')}; ${leader} leads.`,
    flags['cluster-port']
      ? `Redis' cluster clients may start there, and go on at the ports from ${flags['cluster-port']} up.`
      : "Redis' cluster clients need --cluster-port to count keys and subscribers once.",
    ...consoleLines(flags),
    `Data is kept under ${data}. Talk to any node:`,
    '',
    ...tools,
    ...(flags['tls-cert'] ? secure : plain),
    '',
    '',
  ].join('\n');
}

function consoleLines(flags: Values): string[] {
  if (!flags['admin-port'] || flags['admin-console'] === 'off') return [];
  const host = String(flags['admin-host'])
    .replace(/^(0\.0\.0\.0|\[?::\]?)$/, HOST)
    .replace(/^\[|\]$/g, '');
  const address = formatAddress({ host, port: Number(flags['admin-port']) });
  return [`The console is at ${flags['tls-cert'] ? 'https' : 'http'}://${address}/`];
}

/** A node's first message means that it is listening. The second is the leader's address. */
function message(child: ChildProcess, number: 1 | 2): Promise<string> {
  let count = 0;
  return new Promise((resolve) =>
    child.on('message', (text) => {
      if (++count === number) resolve(String(text));
    }),
  );
}

function ended(child: ChildProcess): Promise<void> {
  return new Promise((resolve) => {
    if (child.exitCode !== null || child.signalCode !== null) resolve();
    else child.on('exit', () => resolve());
  });
}
