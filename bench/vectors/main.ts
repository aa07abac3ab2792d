/** `npm run bench -- vectors`: reads the options and runs the chosen parts. */

import { availableParallelism, cpus, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Command } from '@commander-js/extra-typings';
import { atLeast, listOf, oneOf } from '../options.ts';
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

const PARTS_HELP = `
Parts:
  data            only make the data sets
  search          inserts/s, and searches/s at recall@10 of 0.95 (cosine, M 16, construction ef 200)
  recall          recall@10 and time of a search on sentences with default settings, against NumPy's exact search
  writes          latency of SET while VINDEX CREATE builds, on the first data set
  filter          recall and time with filters, on the first data set
  restart         time from the start of a process to its first answer
  large           memory, recall and speed with product quantization and a page cache of 256 MiB`;

interface Options {
  readonly data: readonly (typeof DATA_SETS)[number][];
  readonly contestants: readonly (typeof CONTESTANTS)[number][];
  readonly size: number;
  readonly restartSize: number;
  readonly largeSize: number;
  readonly passes: number;
  readonly python: string;
  readonly cache: string;
}

async function runPart(part: (typeof PARTS)[number], options: Options): Promise<void> {
  const { size, python } = options;
  if (part === 'restart' || part === 'large') {
    return await benchReopen(part, prepareData('streamed', options[`${part}Size`], options));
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

export const benchVectors = new Command('vectors')
  .description('vector search against hnswlib, faiss and usearch')
  .option('--parts <LIST>', 'see below', listOf(oneOf(PARTS)), ['search', 'writes', 'filter'] as const)
  .option(
    '--data <LIST>',
    "sentences are from Princeton's WordNet 3.1, embedded by all-MiniLM-L6-v2; both are downloaded once",
    listOf(oneOf(DATA_SETS)),
    [...DATA_SETS],
  )
  .option(
    '--contestants <LIST>',
    'embedded2 has two threads; server is one node with 50 connections',
    listOf(oneOf(CONTESTANTS)),
    [...CONTESTANTS],
  )
  .option(
    '--size <N>',
    'vectors in a data set; the default is also the limit for sentences',
    atLeast(COUNT),
    100_000,
  )
  .option('--restart-size <N>', 'vectors of 128 dimensions for restart', atLeast(COUNT), 1_000_000)
  .option('--large-size <N>', 'vectors of 128 dimensions for large', atLeast(COUNT), 10_000_000)
  .option('--passes <N>', 'timed passes over the queries; the median counts', atLeast(1), 7)
  .option('--python <PROGRAM>', 'runs the rivals, the model and NumPy; what it lacks is left out', 'python3')
  .option('--cache <DIRECTORY>', 'keeps the data sets', join(tmpdir(), 'envelopedb-vectors'))
  .addHelpText('after', PARTS_HELP)
  .action(async (values) => {
    const options = { ...values, cache: resolve(values.cache) };
    process.stdout.write(`Node ${process.version}, ${availableParallelism()} x ${cpus()[0]?.model}\n`);
    for (const part of options.parts) {
      const startMs = performance.now();
      announce(`Part ${part}`);
      await runPart(part, options);
      announce(`Part ${part} took ${((performance.now() - startMs) / 1000).toFixed(0)} s`);
    }
  });
