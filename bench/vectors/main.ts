/** `npm run bench -- vectors`: reads the options and runs the chosen parts. */

import { availableParallelism, cpus, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { isCached, prepareData } from './data.ts';
import { benchFilter } from './filter.ts';
import { announce } from './progress.ts';
import { benchRecall } from './recall.ts';
import { benchReopen } from './reopen.ts';
import { isAvailable } from './rivals.ts';
import { benchSearch, CONTESTANTS } from './search.ts';
import { COUNT } from './truth.ts';
import { benchWrites } from './writes.ts';

const PARTS = ['data', 'search', 'recall', 'writes', 'filter', 'restart', 'large'] as const;
const DATA_SETS = ['random128', 'random768', 'sentences'] as const;
const USAGE = `Usage: npm run bench -- vectors [options]

  --parts LIST        default: search,writes,filter
      data            only make the data sets
      search          inserts/s, and searches/s at recall@10 of 0.95 (cosine, M 16, construction ef 200)
      recall          recall@10 and time of a search on sentences with default settings, against NumPy's exact search
      writes          latency of SET while VINDEX CREATE builds, on the first data set
      filter          recall and time with filters, on the first data set
      restart         time from the start of a process to its first answer
      large           memory, recall and speed with product quantization and a page cache of 256 MiB
  --data LIST         default: ${DATA_SETS.join(',')}
                      sentences are from Princeton's WordNet 3.1, embedded by all-MiniLM-L6-v2; both are downloaded once
  --contestants LIST  default: ${CONTESTANTS.join(',')}
                      embedded2 has two threads; server is one node with 50 connections
  --size N            vectors in a data set (100000, which is also the limit for sentences)
  --restart-size N    vectors of 128 dimensions for restart (1000000)
  --large-size N      vectors of 128 dimensions for large (10000000)
  --passes N          timed passes over the queries; the median counts (7)
  --python PROGRAM    runs the rivals, the model and NumPy; what it lacks is left out (python3)
  --cache DIRECTORY   keeps the data sets (envelopedb-vectors in the temporary directory)
`;

function chosen<T extends string>(option: string, list: string, known: readonly T[]): T[] {
  return list.split(',').map((word) => {
    const name = known.find((each) => each === word);
    if (name === undefined) throw new Error(`--${option} takes ${known.join(', ')}; got '${word}'`);
    return name;
  });
}

function integer(option: string, text: string, least: number): number {
  if (Number.isSafeInteger(Number(text)) && Number(text) >= least) return Number(text);
  throw new Error(`--${option} takes an integer of at least ${least}; got '${text}'`);
}

function parseOptions(args: readonly string[]) {
  const { values } = parseArgs({
    args: [...args],
    options: {
      parts: { type: 'string', default: 'search,writes,filter' },
      data: { type: 'string', default: DATA_SETS.join(',') },
      contestants: { type: 'string', default: CONTESTANTS.join(',') },
      size: { type: 'string', default: '100000' },
      'restart-size': { type: 'string', default: '1000000' },
      'large-size': { type: 'string', default: '10000000' },
      passes: { type: 'string', default: '7' },
      python: { type: 'string', default: 'python3' },
      cache: { type: 'string', default: join(tmpdir(), 'envelopedb-vectors') },
    },
  });
  return {
    parts: chosen('parts', values.parts, PARTS),
    data: chosen('data', values.data, DATA_SETS),
    contestants: chosen('contestants', values.contestants, CONTESTANTS),
    size: integer('size', values.size, COUNT),
    streamedSizes: {
      restart: integer('restart-size', values['restart-size'], COUNT),
      large: integer('large-size', values['large-size'], COUNT),
    },
    passes: integer('passes', values.passes, 1),
    python: values.python,
    cache: resolve(values.cache),
  };
}

async function runPart(
  part: (typeof PARTS)[number],
  options: ReturnType<typeof parseOptions>,
): Promise<void> {
  const { size, python } = options;
  if (part === 'restart' || part === 'large') {
    return await benchReopen(part, prepareData('streamed', options.streamedSizes[part], options));
  }
  if (part === 'recall' && !isAvailable(part, python)) return;
  const names = part === 'writes' || part === 'filter' ? options.data.slice(0, 1) : options.data;
  const sets = (part === 'recall' ? (['sentences'] as const) : names)
    .filter((name) => isCached(name, size, options) || isAvailable(name, python))
    .map((name) => prepareData(name, size, options));
  const contestants =
    part === 'search' ? options.contestants.filter((name) => isAvailable(name, python)) : [];
  for (const data of sets) {
    if (part === 'search') await benchSearch(data, { ...options, contestants });
    if (part === 'recall') await benchRecall(data, python);
    if (part === 'writes') await benchWrites(data);
    if (part === 'filter') await benchFilter(data);
  }
}

export async function benchVectors(args: readonly string[]): Promise<void> {
  if (args.includes('--help')) {
    process.stdout.write(USAGE);
    return;
  }
  const options = parseOptions(args);
  process.stdout.write(`Node ${process.version}, ${availableParallelism()} x ${cpus()[0]?.model}\n`);
  for (const part of options.parts) {
    const startMs = performance.now();
    announce(`Part ${part}`);
    await runPart(part, options);
    announce(`Part ${part} took ${((performance.now() - startMs) / 1000).toFixed(0)} s`);
  }
}
