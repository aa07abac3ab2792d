/** `npm run bench -- documents`: what one field of a long JSON document costs, against one of a short document. */
import { Command } from '@commander-js/extra-typings';
import { withLoad } from './load.ts';
import { atLeast } from './options.ts';
import { processorUs, type Server, startCluster } from './servers.ts';
import { formatTable } from './table.ts';
import { exchangeOf, randomBelow, sendAll } from './types/commands.ts';

const CONNECTIONS = 50;
const TURN_SECONDS = 0.25;
const DOCUMENT_BYTES = [1000, 500_000];
/** Each shape spends about this much on a field. */
const FIELD_BYTES = 25;
const BRANCHES = 10;

interface Shape {
  document(fields: number): unknown;
  path(field: number, fields: number): string;
}

const times = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_none, at) => make(at));
const nameOf = (field: number): string => `field_${String(field).padStart(9, '0')}`;
const drawNumber = (): number => 100_000 + randomBelow(900_000);

const WIDE: Shape = {
  document: (fields) => Object.fromEntries(times(fields, (at) => [nameOf(at), drawNumber()])),
  path: (field) => `.${nameOf(field)}`,
};
const LONG: Shape = {
  document: (fields) => times(fields, () => ({ id: drawNumber(), n: drawNumber() })),
  path: (field) => `[${field}].n`,
};
const NESTED: Shape = {
  document: (fields) =>
    fields <= 2 * BRANCHES
      ? WIDE.document(fields)
      : Object.fromEntries(times(BRANCHES, (at) => [`b${at}`, NESTED.document(fields / BRANCHES)])),
  path: (field, fields) =>
    fields <= 2 * BRANCHES
      ? WIDE.path(field, fields)
      : `.b${field % BRANCHES}${NESTED.path(Math.floor(field / BRANCHES), fields / BRANCHES)}`,
};
const SHAPES = { 'wide object': WIDE, 'long array': LONG, nested: NESTED };

export const benchDocuments = new Command('documents')
  .description('one field of a JSON document of 500 kB, against one of 1 kB')
  .option('--turns <N>', 'of each command', atLeast(1), 8)
  .option('--pipeline <N>', 'commands in flight on a connection', atLeast(1), 1)
  .addHelpText(
    'after',
    '\nMicroseconds of processor time of all three nodes for each command, with 50 connections.',
  )
  .action(async ({ turns, pipeline }) => {
    const lines = [['work', '1 kB us', '500 kB us', 'ratio']];
    const cluster = await startCluster();
    try {
      // Warms V8 up.
      await measure(cluster, NESTED, 'JSON.SET', 2 * turns, pipeline);
      for (const [name, shape] of Object.entries(SHAPES)) {
        for (const verb of ['JSON.GET', 'JSON.SET']) {
          const [short, long] = await measure(cluster, shape, verb, turns, pipeline);
          lines.push([`${verb}, ${name}`, short.toFixed(0), long.toFixed(0), (long / short).toFixed(2)]);
        }
      }
    } finally {
      await cluster.stop();
    }
    process.stdout.write(formatTable(lines));
  });

/** The documents take turns. The first turn of each makes it hot, and does not count. */
async function measure(
  { ports: [port], pids }: Server,
  shape: Shape,
  verb: string,
  turns: number,
  pipeline: number,
): Promise<number[]> {
  const usedUs = (): number => pids.reduce((sum, pid) => sum + processorUs(pid), 0);
  const totals = DOCUMENT_BYTES.map((bytes) => ({ fields: bytes / FIELD_BYTES, us: 0, operations: 0 }));
  await sendAll(port, totals.length, (key) => [
    'JSON.SET',
    key,
    '$',
    JSON.stringify(shape.document(totals[key].fields)),
  ]);
  await withLoad([port], CONNECTIONS, async (load) => {
    for (let turn = 0; turn <= turns; turn++) {
      for (const [key, total] of totals.entries()) {
        const draw = () => {
          const words = [verb, key, `$${shape.path(randomBelow(total.fields), total.fields)}`];
          return exchangeOf(verb === 'JSON.GET' ? words : [...words, drawNumber()]).request;
        };
        const reply = pipeline * (verb === 'JSON.GET' ? 2 : 1);
        const beforeUs = usedUs();
        const { operations } = await load.run(
          () => ({ request: Buffer.concat(times(pipeline, draw)), reply, operations: pipeline }),
          TURN_SECONDS,
        );
        if (turn === 0) continue;
        total.us += usedUs() - beforeUs;
        total.operations += operations;
      }
    }
  });
  return totals.map(({ us, operations }) => us / operations);
}
