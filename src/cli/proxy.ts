/** `envelopedb proxy`: its options, and the process around a proxy. */

import { chmodSync, lstatSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { resolve } from 'node:path';
import { type ConnectionOptions, createSecureContext } from 'node:tls';
import { type Address, formatAddress, isLoopback, parseAddresses, parseHost } from '../base/address.ts';
import { setDefectReporter } from '../base/defects.ts';
import { defectLog } from '../io/defect_log.ts';
import type { LogLevel } from '../io/logger.ts';
import { NodeClock } from '../io/node/clock.ts';
import { NodeNetwork } from '../io/node/network.ts';
import { containerLimitBytes } from '../io/node/process_memory.ts';
import { NodeRandom } from '../io/node/random.ts';
import { notifySystemd } from '../io/node/systemd.ts';
import { PROXY_TIMEOUT_MS } from '../proxy/proxy_options.ts';
import { budgetWithin, clientShareOf, PROXY_BYTES_MIN } from '../server/options/memory_plan.ts';
import { type Subcommand, UsageError, type Values } from './args.ts';
import { exitStatusOf } from './exit_status.ts';
import { given, givenPath } from './given.ts';
import { keepObjectsFast, spaceOutCollections } from './heap.ts';
import { guardMemory } from './memory_guard.ts';
import { bytes, ms, port, textOption } from './options.ts';
import { accessOf, TLS_FLAGS } from './security_flags.ts';
import { SETTINGS, sentinelNamesOf } from './settings.ts';
import { setStopper } from './stop_request.ts';
import { version } from './version.ts';

const MIB = 1024 * 1024;
const BUDGET_BYTES = 512 * MIB;
const LISTEN_POLL_MS = 5;
const SHARED = [
  'admin-port',
  'admin-host',
  'log-level',
  'log-format',
  'sentinel-names',
  'connections-max',
  'idle-timeout-seconds',
  'key-bytes-max',
  'value-bytes-max',
] as const;

export const PROXY_COMMAND: Subcommand = {
  name: 'proxy',
  summary: "Run beside an application, and keep its Redis connections through any node's failure",
  usage: 'envelopedb proxy [options]',
  positionals: [],
  options: {
    config: textOption(
      'FILE',
      'A TOML file with these options; variables such as ENVELOPEDB_NODES win over it, and flags over both',
    ),
    nodes: {
      ...textOption(
        'LIST',
        'host:port of some nodes; it finds the others',
        '127.0.0.1:9001,127.0.0.1:9002,127.0.0.1:9003',
      ),
      alias: 'node',
    },
    port: port(6379, 0, 65_535, 'Port to listen on; 0: none'),
    host: textOption('HOST', 'Loopback address to listen on', '127.0.0.1'),
    socket: textOption('PATH', 'A Unix socket to listen on, for its user and group'),
    'timeout-ms': ms(PROXY_TIMEOUT_MS, 100, 60_000, 'How long a command is repeated until it fails'),
    'memory-bytes': bytes(
      0,
      0,
      1024 * 1024 * MIB,
      "Private memory of the process; 0: three quarters of the container's limit, or 512MiB",
    ),
    ...TLS_FLAGS,
    ...Object.fromEntries(SHARED.map((name) => [name, SETTINGS[name]])),
  },
  run: runProxy,
};

/** Validates the options as far as possible without starting. */
export function checkProxy(values: Values): { nodes: readonly Address[]; listen: Address[] } {
  const host = given('--host', parseHost(String(values.host)));
  if (!isLoopback(host))
    throw new UsageError(
      `--host ${host} is no loopback address: the proxy takes passwords without TLS, so run it beside its application`,
    );
  const listen = [
    ...(values.port === 0 ? [] : [{ host, port: Number(values.port) }]),
    ...(values.socket === '' ? [] : [{ host: resolve(givenPath(String(values.socket))), port: 0 }]),
  ];
  if (Number(values['memory-bytes']) > 0 && Number(values['memory-bytes']) < MIB)
    throw new UsageError(
      `memory-bytes must be at least 1MiB, not ${values['memory-bytes']} bytes: add a unit`,
    );
  if (listen.length === 0) throw new UsageError('--port 0 needs --socket');
  if (Boolean(values['tls-cert']) !== Boolean(values['tls-key']))
    throw new UsageError('--tls-cert and --tls-key go together');
  accessOf(values);
  return { nodes: given('--nodes', parseAddresses(String(values.nodes))), listen };
}

/** Returns once the proxy listens; a signal stops it. */
async function runProxy(values: Values): Promise<void> {
  const { nodes, listen } = checkProxy(values);
  const { RedisProxy } = await import('../proxy/proxy.ts');
  const { loggerOf, warnOfBudget } = await import('./host.ts');
  const logger = loggerOf({ logLevel: values['log-level'] as LogLevel, flags: values });
  const [keyBytes, valueBytes] = [Number(values['key-bytes-max']), Number(values['value-bytes-max'])];
  const socket = listen.find((address) => address.port === 0)?.host;
  logger.log('info', 'starting', { version: version(), nodejs: process.version });
  setDefectReporter(defectLog(logger, new NodeClock()));
  setStopper({ stop: () => process.exit(0) });
  spaceOutCollections();
  keepObjectsFast();
  if (socket !== undefined) await removeIfAbandoned(socket);
  const limitBytes = containerLimitBytes();
  const budgetBytes =
    Number(values['memory-bytes']) || (limitBytes === null ? BUDGET_BYTES : budgetWithin(limitBytes));
  const proxy = new RedisProxy({
    nodes,
    listen,
    network: new NodeNetwork({ logger, dialTls: dialTlsOf(values) }),
    clock: new NodeClock(),
    random: new NodeRandom(),
    logger,
    timeoutMs: Number(values['timeout-ms']),
    limits: { keyBytes, valueBytes, lineBytes: keyBytes + valueBytes },
    connectionsMax: Number(values['connections-max']),
    idleTimeoutSeconds: Number(values['idle-timeout-seconds']),
    memoryBytes: clientShareOf(budgetBytes),
    sentinelNames: sentinelNamesOf(values),
    onFailure: (error) => {
      process.stderr.write(`envelopedb: the proxy cannot go on: ${error.message}\n`);
      process.exit(exitStatusOf(error));
    },
  });
  const keptBytes = Math.max(budgetBytes, PROXY_BYTES_MIN);
  warnOfBudget(budgetBytes, keptBytes, logger);
  guardMemory(proxy.memory, () => ({ bytes: keptBytes, apartBytes: 0 }));
  setStopper({
    stop: (cause) => {
      logger.log('info', 'stopping', { cause });
      notifySystemd('STOPPING=1', logger);
      proxy.stop(() => setImmediate(() => process.exit(0)));
    },
    onRepeat: () => process.exit(1),
  });
  if (values['admin-port']) {
    const { proxyAdminPort } = await import('./proxy_admin.ts');
    const host = given('--admin-host', parseHost(String(values['admin-host'])));
    await proxyAdminPort(proxy).listen({ host, port: Number(values['admin-port']) });
  }
  do await new Promise((done) => setTimeout(done, LISTEN_POLL_MS));
  while (listen.some(({ port }, at) => port !== 0 && proxy.ports[at] === 0));
  if (socket !== undefined) chmodSync(socket, 0o660);
  logger.log('info', 'listening', {
    addresses: listen.map((one) => (one.port === 0 ? one.host : formatAddress(one))).join(' '),
  });
  notifySystemd('READY=1', logger);
}

/** Reads the files for each connection, so that a renewed certificate needs no restart. */
function dialTlsOf(values: Values): (() => ConnectionOptions) | undefined {
  if (accessOf(values).tls === undefined) return undefined;
  let secureContext = createSecureContext(accessOf(values).tls as ConnectionOptions);
  return () => {
    try {
      secureContext = createSecureContext(accessOf(values).tls as ConnectionOptions);
    } catch {
      // The files are being replaced. The last ones that fitted together still serve.
    }
    return { secureContext };
  };
}

/** A proxy that was killed leaves its socket behind. One that still answers is left alone, so listening fails. */
async function removeIfAbandoned(path: string): Promise<void> {
  if (lstatSync(path, { throwIfNoEntry: false })?.isSocket() !== true) return;
  const code = await new Promise<string | undefined>((done) => {
    const probe = connect(path, () => done(void probe.destroy()));
    probe.on('error', (error: NodeJS.ErrnoException) => done(error.code));
  });
  if (code === 'ECONNREFUSED') rmSync(path);
}
