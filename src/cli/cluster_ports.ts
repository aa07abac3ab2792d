/** The cluster ports of `envelopedb cluster`, and the advice of other commands to open some. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { infoFieldsOf } from '../display/replies.ts';
import type { ClusterLink } from './cluster_link.ts';

export const PORT_MAX = 65_535;
/** By default the cluster ports lie this far above the first ports. */
export const CLUSTER_PORT_DISTANCE = 1000;
export const ADMIN_PORT_DISTANCE = 2000;

export interface WantedPorts {
  readonly data: string;
  readonly clear: boolean;
  readonly host: string;
  /** The nodes' first ports, which are consecutive. */
  readonly ports: readonly number[];
  /** Other ports that the nodes will open. */
  readonly reserved: readonly number[];
}

/**
 * The first of the cluster ports that `cluster` opens unasked, or 0. Data from before cluster ports existed gets none, since
 * its clients may reach only the first ports. The file `cluster-ports-PORT` marks the data that does.
 */
export async function defaultClusterPort({
  data,
  clear,
  host,
  ports,
  reserved,
}: WantedPorts): Promise<number> {
  const marker = join(data, `cluster-ports-${ports[0]}`);
  if (!clear && !existsSync(marker) && existsSync(join(data, `node-${ports[0]}`))) return 0;
  mkdirSync(data, { recursive: true });
  writeFileSync(marker, '');
  // Clients learn these ports from the nodes, so any free ones will do.
  return await freePortsAbove(CLUSTER_PORT_DISTANCE, { host, ports, reserved });
}

/** The first of as many free ports as there are nodes, at least `distance` above their first ports; 0 if there are none. */
export async function freePortsAbove(
  distance: number,
  { host, ports, reserved }: Pick<WantedPorts, 'host' | 'ports' | 'reserved'>,
): Promise<number> {
  for (let first = ports[0] + distance; first + ports.length - 1 <= PORT_MAX; first += ports.length) {
    const wanted = ports.map((_port, at) => first + at);
    if (wanted.some((port) => reserved.includes(port))) continue;
    if ((await portsInUse(host, wanted)).length === 0) return first;
  }
  return 0;
}

/** Detects only ports in use. The node reports any other problem. */
export async function portsInUse(host: string, ports: readonly number[]): Promise<number[]> {
  const taken: number[] = [];
  for (const port of ports) {
    const isTaken = await new Promise((resolve) => {
      const server = createServer();
      server.on('error', (error: NodeJS.ErrnoException) => resolve(error.code === 'EADDRINUSE'));
      server.listen(port, host, () => server.close(() => resolve(false)));
    });
    if (isTaken) taken.push(port);
  }
  return taken;
}

/** Warns before a split if cluster clients would then see each key several times. */
export async function warnOfMissingClusterPorts(link: ClusterLink): Promise<void> {
  const lacking = infoFieldsOf(await link.ask('INFO', 'cluster')).get('nodes_without_cluster_port') ?? 'none';
  if (lacking === 'none') return;
  process.stderr.write(
    `warning: these nodes have no cluster port: ${lacking}. Until all nodes run with --cluster-port, Redis' cluster ` +
      'clients see each key once for each node in DBSIZE, SCAN and KEYS. See "Cluster clients" in docs/redis.md.\n',
  );
}
