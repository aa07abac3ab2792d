/** `envelopedb top`: checks the terminal and the first node, then starts the console, which runs until the process exits. */

import type { Address } from '../../../base/address.ts';
import { EnvelopeError } from '../../../base/errors.ts';
import { reasonOf } from '../../../client/error_reason.ts';
import type { AccessOptions } from '../../../client/seams.ts';
import { escapeText } from '../../../display/escape.ts';
import { App } from './app.ts';
import { ClusterMonitor } from './cluster_monitor.ts';
import { Display } from './display.ts';

export async function runTop(address: Address, access: AccessOptions, intervalMs: number): Promise<void> {
  if (!process.stdin.isTTY || !process.stdout.isTTY || process.env.TERM === 'dumb') {
    throw new EnvelopeError(
      'USAGE',
      'top needs a terminal (with ssh or docker, add -t). In a script, use: envelopedb cli INFO',
    );
  }
  const cluster = new ClusterMonitor(address, access);
  const [first] = cluster.nodes;
  await first.poll.run();
  const { error } = first.poll;
  // A user who may not run INFO can still browse keys.
  if (error !== '' && reasonOf(error) !== 'no-permission') {
    first.close();
    const advice = reasonOf(error) === 'no-login' ? ' Log in with --user and --password-file.' : '';
    throw new EnvelopeError('CONNECTION', escapeText(error) + advice);
  }
  const display = new Display();
  const app = new App(cluster, display);
  display.open(app);
  app.onTick();
  setInterval(() => app.onTick(), intervalMs);
}
