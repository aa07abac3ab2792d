/** The EnvelopeDB nodes of a lab, and the driver's connection to them. Both are the production code, with its default timeouts. */
import type { Cluster } from '../../src/client/driver/cluster.ts';
import { connect } from '../../src/client/driver/connect.ts';
import type { Logger } from '../../src/io/logger.ts';
import { Node } from '../../src/server/node/node.ts';
import { simSecrets } from '../env/secrets.ts';
import { outcomeOfError } from './errors.ts';
import type { LabEnvironment, MachineEnvironment } from './lab.ts';
import { hostNames } from './scenario.ts';

const PORT = 9001;
const RECONNECT_MS = 50;
/** Small files make a run fast, and let it reach flushes. */
const FILE_BYTES = 256 * 1024;

export interface NodeStart {
  readonly id: number;
  readonly nodes: number;
  readonly logger: Logger;
  readonly onOpen: (node: Node) => void;
  readonly onFailure: (error: Error) => void;
}

export function startNode(environment: MachineEnvironment, start: NodeStart): void {
  const { disk, clock, network, random } = environment;
  const { id, nodes, logger, onOpen, onFailure } = start;
  Node.open(
    {
      id,
      members: hostNames('node', nodes).map((host) => ({ host, port: PORT })),
      directory: '/data',
      disk,
      clock,
      network,
      random,
      secrets: simSecrets(clock, random),
      logger,
      log: { segmentBytes: FILE_BYTES },
      store: { memtableBytes: FILE_BYTES },
      onFailure,
    },
    (outcome) => (outcome.ok ? onOpen(outcome.value) : onFailure(outcome.error)),
  );
}

export function urlOf(nodes: number): string {
  return `envelopedb://${hostNames('node', nodes).map((host) => `${host}:${PORT}`)}`;
}

/** Tries until a node answers. */
export async function connectTo(nodes: number, seams: LabEnvironment): Promise<Cluster> {
  for (;;) {
    try {
      return await connect(urlOf(nodes), { seams });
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
