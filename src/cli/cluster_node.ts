/**
 * One node of `envelopedb cluster`, in a process of its own: as `envelopedb node`, but it stops in order when the channel to
 * the process that started it closes. The system closes it with that process, whatever ended it.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { NodeCommand } from './node.ts';
import { catchStopSignals, requestStop } from './stop_request.ts';

export type ClusterNodeCommand = Pick<
  NodeCommand,
  'port' | 'host' | 'peers' | 'data' | 'clear' | 'logLevel' | 'flags'
>;

const POLL_MS = 20;

const onDisconnect = (): void => requestStop('cluster');

catchStopSignals();
process.on('disconnect', onDisconnect);
if (!process.connected) onDisconnect();
try {
  const { runNode } = await import('./node.ts');
  const command = JSON.parse(String(process.argv[2])) as ClusterNodeCommand;
  const node = await runNode({ ...command, join: '', listen: '' });
  // The channel may close while a message is sent.
  const tell = (message: string | number): unknown => process.send?.(message, () => {});
  tell('listening');
  while (node.replica.leader === null) await pause(POLL_MS);
  tell(node.status().leader_address);
} catch (error) {
  process.stderr.write(`envelopedb: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exit(1);
}
