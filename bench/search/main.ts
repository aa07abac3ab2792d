/** `npm run bench -- search`: the server's processor time for searches and indexed writes, each beside something to compare it with. */

import { availableParallelism, cpus, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Command } from '@commander-js/extra-typings';
import type { Words } from '../costs/connection.ts';
import { atLeast, listOf, oneOf } from '../options.ts';
import { memoryBytes } from '../servers.ts';
import { formatTable } from '../table.ts';
import { lowestEffort } from '../vectors/contestant.ts';
import {
  bytesOf,
  type DataOptions,
  isCached,
  prepareData,
  readBase,
  readQueries,
  readTruth,
  sentences,
} from '../vectors/data.ts';
import { announce } from '../vectors/progress.ts';
import { isAvailable } from '../vectors/rivals.ts';
import { recallOf } from '../vectors/truth.ts';
import { documents } from './documents.ts';
import { inTurns, type Node, type Row, withNode } from './node.ts';

interface Options extends DataOptions {
  readonly size: number;
  readonly against?: string | undefined;
}

const PARTS: Readonly<Record<string, (options: Options) => Promise<Row[]>>> = {
  neighbours,
  documents: (options) => documents(sentences(options.size, options).base, options.python, options.against),
  growth,
  writes,
};
const DOCUMENTS = 'FT.CREATE documents PREFIX 1 document: SCHEMA text TEXT tag TAG number NUMERIC';
const TAGS = 10;
const MATCHES = 100;
const WRITES = 10_000;

async function neighbours(options: Options): Promise<Row[]> {
  if (!isCached('sentences', options.size, options) && !isAvailable('sentences', options.python)) return [];
  const data = prepareData('sentences', options.size, options);
  const [base, truth] = [[...readBase(data)], readTruth(data)];
  const blobOf = (vector: Float32Array): string => bytesOf(vector).toString('latin1');
  const nearest = '*=>[KNN 10 @vector $query EF_RUNTIME $effort AS distance]';
  const returned = 'RETURN 1 distance SORTBY distance DIALECT 2 PARAMS 4 effort'.split(' ');
  const searches: ((query: Float32Array, effort: string) => Words)[] = [
    (query, effort) => ['FT.SEARCH', 'hashes', nearest, ...returned, effort, 'query', blobOf(query)],
    (query, effort) => ['VSEARCH', 'values', 'K', '10', 'VECTOR', `[${query}]`, 'EF', effort, 'NOCONTENT'],
  ];
  return await withNode(async (node) => {
    const field = `vector VECTOR HNSW 6 TYPE FLOAT32 DIM ${data.dimensions} DISTANCE_METRIC COSINE`;
    await node.call(`FT.CREATE hashes PREFIX 1 hash: SCHEMA ${field}`);
    await node.call(`VINDEX CREATE values ON default PREFIX value: PATH vector DIM ${data.dimensions}`);
    await node.fill(0, data.size, (row) => ['HSET', `hash:${row}`, 'vector', blobOf(base[row])]);
    await node.fill(0, data.size, (row) => ['JSON.SET', `value:${row}`, '$', `{"vector":[${base[row]}]}`]);
    for (const info of ['FT.INFO hashes', 'VINDEX INFO values'])
      while (!/pending(_vectors)?\r\n:0\r/.test(await node.call(info))) await sleep(100);
    const measures: (() => Promise<number>)[] = [];
    for (const search of searches) {
      const at = (effort: number): Words[] => readQueries(data).map((query) => search(query, `${effort}`));
      const commands = at(
        await lowestEffort(async (effort) => recallOf(await rowsFound(node, at(effort)), truth)),
      );
      measures.push(() => node.time(commands));
    }
    const [ours, other] = await inTurns(...measures);
    return [['ten neighbours', ours, 'VSEARCH', other]];
  });
}

async function rowsFound(node: Node, commands: readonly Words[]): Promise<number[][]> {
  const replies = await Promise.all(commands.map((command) => node.call(command)));
  return replies.map((reply) => [...reply.matchAll(/(?:hash|value):(\d+)/g)].map(([, row]) => Number(row)));
}

/** The numbers are spread over the documents, so that a range's matches are not neighbours on disk. */
function documentOf(prefix: string, row: number, size: number, texts: readonly string[]): Words {
  const number = (row * 7919) % size;
  return [
    'HSET',
    `${prefix}:${row}`,
    'text',
    texts[row % texts.length],
    'tag',
    `t${number % TAGS}`,
    'number',
    `${number}`,
  ];
}

async function growth(options: Options): Promise<Row[]> {
  const { base } = sentences(options.size, options);
  const [few, many] = [options.size, 10 * options.size];
  const fill = async (node: Node, size: number): Promise<() => Promise<number>> => {
    await node.call(DOCUMENTS);
    await node.fill(0, size, (row) => documentOf('document', row, size, base));
    const query = (_none: unknown, at: number): Words => {
      const low = Math.floor(Math.random() * (size - MATCHES * TAGS));
      return ['FT.SEARCH', 'documents', `@tag:{t${at % TAGS}} @number:[${low} (${low + MATCHES * TAGS}]`];
    };
    const reply = await node.call(query(null, 0));
    if (!reply.includes(`\r\n:${MATCHES}\r\n`)) throw new Error(`expected ${MATCHES} matches, got ${reply}`);
    return () => node.time(Array.from({ length: 500 }, query));
  };
  return await withNode((small) =>
    withNode(async (large) => {
      let peakBytes = 0;
      const watch = setInterval(() => {
        peakBytes = Math.max(peakBytes, memoryBytes(large.server.pids[0]));
      }, 50).unref();
      const [us, otherUs] = await inTurns(await fill(large, many), await fill(small, few));
      clearInterval(watch);
      process.stdout.write(
        `With ${many} documents, the node took at most ${Math.round(peakBytes / 2 ** 20)} MiB.\n`,
      );
      return [[`a tag and a range, ${many} documents`, us, `${few} documents`, otherUs]];
    }),
  );
}

/** Each side has its own node, which also pays for its flushes and compactions. So the mean counts, not the median. */
async function writes(options: Options): Promise<Row[]> {
  const { base } = sentences(options.size, options);
  return await withNode((indexed) =>
    withNode(async (plain) => {
      await indexed.call(DOCUMENTS);
      const sums = [0, 0];
      for (let first = 0; first < base.length; first += WRITES) {
        const length = Math.min(WRITES, base.length - first);
        const commands = Array.from({ length }, (_none, at) =>
          documentOf('document', first + at, base.length, base),
        );
        for (const [at, node] of [indexed, plain].entries())
          sums[at] += (length * (await node.timeUntilIdle(commands))) / base.length;
      }
      return [['HSET with a tag, a number and a sentence', sums[0], 'no index', sums[1]]];
    }),
  );
}

const PARTS_HELP = `
Parts:
  neighbours      KNN at a recall@10 of 0.95, against VSEARCH
  documents       writes and searches of documents of 40 words, against SQLite's FTS5
  growth          a tag and a range, among ten times as many documents; the node's memory
  writes          HSET of an indexed hash, against one that no index covers`;

export const benchSearch = new Command('search')
  .description('FT.SEARCH against VSEARCH and FTS5, its growth, and indexed writes')
  .option('--parts <LIST>', 'see below', listOf(oneOf(Object.keys(PARTS))), Object.keys(PARTS))
  .option('--size <N>', 'sentences; the default is also the limit', atLeast(2000), 100_000)
  .option('--against <DIRECTORY>', 'another checkout, which is built, for the part documents')
  .option('--python <PROGRAM>', 'runs the model and SQLite', 'python3')
  .option(
    '--cache <DIRECTORY>',
    "keeps the data sets of 'bench -- vectors'",
    join(tmpdir(), 'envelopedb-vectors'),
  )
  .addHelpText('after', PARTS_HELP)
  .action(async ({ parts, size, python, cache, against }) => {
    const options = { size, python, against, cache: resolve(cache) };
    process.stdout.write(`Node ${process.version}, ${availableParallelism()} x ${cpus()[0]?.model}\n`);
    const rows: Row[] = [];
    for (const part of parts) {
      announce(`Part ${part}`);
      rows.push(...(await PARTS[part](options)));
    }
    const cells = rows.map(([what, us, against, otherUs]) => [
      what,
      us.toFixed(0),
      against,
      otherUs.toFixed(0),
      (us / otherUs).toFixed(2),
    ]);
    process.stdout.write(formatTable([['processor time', 'µs', 'against', 'µs', 'ratio'], ...cells]));
  });
