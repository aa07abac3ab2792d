/** The examples of the TypeScript driver's README, and a real node to run them against. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ProcessCluster } from '../process/cluster.ts';
import { ROOT } from './consumer.ts';

const README = readFileSync(join(ROOT, 'clients/typescript/README.md'), 'utf8');

/** The first is plain JavaScript. The others continue with its `db`. */
export const CLIENT_EXAMPLES = [...README.matchAll(/```[jt]s\n(.*?)```/gs)].map(([, text]) => text);
/** The same, for the driver inside the main package. */
export const DRIVER_EXAMPLES = CLIENT_EXAMPLES.map((text) =>
  text.replace('envelopedb-client', 'envelopedb/client'),
);
export const FIRST_EXAMPLE_PRINTS = '{ score: 100 }\n1\nalice { score: 100 }\n';

/** Runs `work` beside a new node. `aimed` points an example at it. */
export async function withNode(work: (aimed: (example: string) => string) => void): Promise<void> {
  const cluster = await ProcessCluster.prepare([], 1);
  const [port] = cluster.ports;
  try {
    cluster.start(port);
    await cluster.allAnswer();
    work((example) => example.replaceAll('localhost:9001', `127.0.0.1:${port}`));
  } finally {
    await cluster.stop();
  }
}
