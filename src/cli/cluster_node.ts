/**
 * The process of one node of `envelopedb cluster`. It works like `envelopedb node`, but stops gracefully when the channel to
 * its parent closes. The system closes that channel however the parent ends.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { WantedShards } from './cluster_split.ts';
import { enableCodeCache } from './code_cache.ts';
import type { NodeCommand } from './node.ts';
import { catchStopSignals, requestStop } from './stop_request.ts';

export type ClusterNodeCommand = Pick<
  NodeCommand,
  'port' | 'host' | 'peers' | 'data' | 'clear' | 'logLevel' | 'flags'
> & {
  /** Null unless this node is to split the cluster. */
  readonly split: WantedShards | null;
};

const POLL_MS = 20;

const onDisconnect = (): void => requestStop('cluster');

catchStopSignals();
process.on('disconnect', onDisconnect);
if (!process.connected) onDisconnect();
enableCodeCache();
try {
  const { runNode } = await import('./node.ts');
  const command = JSON.parse(String(process.argv[2])) as ClusterNodeCommand;
  const node = await runNode({ ...command, join: '', listen: '' });
  // The channel may close while a message is sent.
  const report = (message: string | number): unknown => process.send?.(message, () => {});
  report('listening');
  if (command.split !== null) {
    const { splitCluster } = await import('./cluster_split.ts');
    await splitCluster(node, command.split);
  }
  while (node.replica.leader === null) await pause(POLL_MS);
  report(node.status().leader_address);
} catch (error) {
  process.stderr.write(`envelopedb: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exit(1);
}
