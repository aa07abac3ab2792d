/** The EnvelopeDB nodes of a lab, and the driver's connection to them. Both are the production code. */
import type { Cluster } from '../../src/client/driver/cluster.ts';
import { connect } from '../../src/client/driver/connect.ts';
import { type Logger, silentLogger } from '../../src/io/logger.ts';
import type { Address } from '../../src/io/network.ts';
import { RedisProxy } from '../../src/proxy/proxy.ts';
import { Node, type NodeOptions } from '../../src/server/node/node.ts';
import { simSecrets } from '../env/secrets.ts';
import { outcomeOfError } from './errors.ts';
import { hostNames } from './faults/cast.ts';
import type { ClientContext, LabEnvironment, MachineEnvironment } from './lab.ts';
import { PORT } from './node_settings.ts';

export const PROXY_PORT = 6379;
export const DIRECTORY = '/data';
const RECONNECT_MS = 50;

/** The primary, or its standby. */
type Side = 'node' | 'standby';

export function addressesOf(side: Side, count: number): Address[] {
  return hostNames(side, count).map((host) => ({ host, port: PORT }));
}

export interface NodeStart {
  readonly id: number;
  readonly nodes: number;
  readonly tuning: Partial<NodeOptions>;
  readonly logger: Logger;
  readonly onOpen: (node: Node) => void;
  readonly onFailure: (error: Error) => void;
}

export function startNode(environment: MachineEnvironment, start: NodeStart): void {
  const { disk, clock, network, random } = environment;
  const { id, nodes, tuning, logger, onOpen, onFailure } = start;
  Node.open(
    {
      ...tuning,
      id,
      members: addressesOf('node', nodes),
      directory: DIRECTORY,
      disk,
      clock,
      network,
      random,
      secrets: simSecrets(clock, random),
      logger,
      onFailure,
    },
    (outcome) => (outcome.ok ? onOpen(outcome.value) : onFailure(outcome.error)),
  );
}

export function startProxy(
  { name, clock, network, random }: LabEnvironment,
  nodes: number,
  onFailure: (error: Error) => void,
): void {
  new RedisProxy({
    nodes: addressesOf('node', nodes),
    listen: [{ host: name, port: PROXY_PORT }],
    clock,
    network,
    random,
    logger: silentLogger,
    onFailure,
  });
}

export async function split(context: ClientContext, shards: number): Promise<void> {
  await context.db.command(['SHARD', 'SPLIT', 'INTO', shards]);
  const isSettled = async (): Promise<boolean> => {
    const status = String(await context.db.command(['SHARD', 'STATUS']));
    return status.includes('settled:yes') && status.includes(`shards:${shards}\r`);
  };
  while (!(await isSettled())) await sleep(context, RECONNECT_MS);
}

export function urlOf(side: Side, count: number): string {
  return `envelopedb://${hostNames(side, count).map((host) => `${host}:${PORT}`)}`;
}

/** Tries until a node answers. */
export async function connectTo(url: string, seams: LabEnvironment): Promise<Cluster> {
  for (;;) {
    try {
      return await connect(url, { seams });
    } catch (error) {
      if (outcomeOfError(error) === null) throw error;
    }
    await sleep(seams, RECONNECT_MS);
  }
}

export function sleep({ clock }: LabEnvironment, ms: number): Promise<void> {
  if (!(typeof ms === 'number' && ms >= 0)) throw new TypeError(`sleep takes milliseconds, not ${ms}`);
  return new Promise((resolve) => clock.after(ms, resolve));
}
