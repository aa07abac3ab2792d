/**
 * One node of `envelopedb cluster`, in a process of its own: as `envelopedb node`, but it stops in order when the channel to
 * the process that started it closes. The system closes it with that process, whatever ended it.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { Node } from '../server/node.ts';
import { stopNode } from './host.ts';
import { type NodeCommand, runNode } from './node.ts';

export type ClusterNodeCommand = Pick<
  NodeCommand,
  'port' | 'host' | 'peers' | 'data' | 'clear' | 'logLevel' | 'flags'
>;

const POLL_MS = 20;

let node: Node | null = null;

function onDisconnect(): void {
  // One that has not opened its store yet loses nothing by it.
  if (node === null) process.exit(0);
  if (!node.isStopped) stopNode(node);
}

process.on('disconnect', onDisconnect);
if (!process.connected) onDisconnect();
try {
  const command = JSON.parse(String(process.argv[2])) as ClusterNodeCommand;
  node = await runNode({ ...command, join: '', listen: '' });
  if (process.connected) process.send?.('listening');
  while (node.replica.leader === null) await pause(POLL_MS);
  if (process.connected) process.send?.(node.status().leader_address);
} catch (error) {
  process.stderr.write(`envelopedb: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exit(1);
}
