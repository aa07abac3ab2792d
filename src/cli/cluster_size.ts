/**
 * Keeps `envelopedb cluster` from starting on the data of a cluster with another number of nodes. Founders take their members
 * from the command line, so they would form majorities that do not overlap with the earlier ones.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { EnvelopeError } from '../base/errors.ts';

export const DEFAULT_NODES = 3;

export interface ClusterSize {
  readonly data: string;
  readonly port: number;
  readonly nodes: number;
  readonly clear: boolean;
}

/**
 * Records a number other than the default in the file `nodes-PORT`.
 * @throws EnvelopeError `USAGE`
 */
export function claimClusterSize({ data, port, nodes, clear }: ClusterSize): void {
  const file = join(data, `nodes-${port}`);
  const recorded = existsSync(file) ? Number(readFileSync(file, 'utf8')) : null;
  if (nodes === (recorded ?? DEFAULT_NODES)) return;
  let found = 0;
  while (existsSync(join(data, `node-${port + found}`))) found++;
  // Without a record, the directories may also come from `envelopedb node` or from a restore.
  const earlier = recorded || found;
  if (!clear && found > 0 && earlier !== nodes) {
    throw new EnvelopeError(
      'USAGE',
      `${data} holds a cluster of ${earlier} nodes, not ${nodes}: start it with --nodes ${earlier}, choose another ` +
        '--data, or wipe it with --clear. To add a node, use envelopedb node --join',
    );
  }
  mkdirSync(data, { recursive: true });
  writeFileSync(file, `${nodes}\n`, { flush: true });
}
