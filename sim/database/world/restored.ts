/** Nodes whose data directory a restore has made. */

import { fromUtf8 } from '../../../src/codec/bytes.ts';
import type { Disk } from '../../../src/io/disk.ts';
import type { NodeOptions } from '../../../src/server/node/node.ts';
import { clusterChecksum } from '../../../src/server/peers/founders.ts';
import type { Machine } from './machine.ts';
import { PORT } from './members.ts';

/** The options with which `envelopedb node` or `envelopedb server` starts a restored directory. */
export function restoredNodeOptions({ disk, host }: Pick<Machine, 'disk' | 'host'>): Partial<NodeOptions> {
  const listen = { host, port: PORT };
  if (!disk.files().includes('/data/identity.json'))
    return { id: 1, members: [listen], listen, identity: 0, cluster: clusterChecksum([listen]) };
  const { node: id, cluster, identity } = JSON.parse(fromUtf8(disk.readRaw('/data/identity.json')));
  return { id, cluster, identity, members: [], listen };
}

export function copyToOtherDisk({ disk: from }: Pick<Machine, 'disk'>, directory: string, to: Disk): void {
  for (const path of from.files().filter((one) => one.startsWith(`${directory}/`))) {
    to.makeDirectory(path.slice(0, path.lastIndexOf('/')));
    const file = to.create(path);
    file.append(from.readRaw(path));
    file.close();
  }
}
