/** `envelopedb server`: a standalone node, a group of one. */
import { parseHost } from '../base/address.ts';
import { given } from './given.ts';
import { type Common, startNode } from './host.ts';

export interface ServerCommand extends Omit<Common, 'directory' | 'listen'> {
  readonly port: number;
  readonly host: string;
  readonly data: string;
}

export async function runServer(command: ServerCommand): Promise<void> {
  await startNode({
    ...command,
    type: 'founder',
    id: 1,
    members: [{ host: given('--host', parseHost(command.host)), port: command.port }],
    directory: command.data,
  });
}
