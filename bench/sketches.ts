/** `npm run bench -- sketches`: the accuracy of filters, and what filters, sketches and series cost as they grow. It needs Linux. */

import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Argument, Command } from '@commander-js/extra-typings';
import { open } from '../src/index.ts';
import { type Connection, type Words, withConnections } from './costs/connection.ts';
import { awaitIdle, costOf } from './costs/meter.ts';
import { atLeast, positive } from './options.ts';
import { memoryBytes, type Server, startCluster } from './servers.ts';
import { formatTable } from './table.ts';

const MIB = 1024 * 1024;
const AT_ONCE = 1000;
const CONNECTIONS = 20;
const GROWTH = 100;
const COPIES_MAX = 20;
/** What `BF.INFO` counts besides the bits of a filter with one table. */
const FILTER_OVERHEAD_BYTES = 96;
const STEP_MS = 1000;
const HOUR_MS = 3_600_000;
const START_MS = Date.UTC(2026, 0, 1);
const SAMPLE_MS = 10;

interface Options {
  readonly size: number;
  readonly errors: number;
  readonly capacity: number;
  readonly added: number;
  readonly loaded?: true;
  readonly ms: number;
  readonly memoryMib: number;
  readonly times: number;
}

type Table = string[][];

/** A filter or sketch, named for the command that adds one item. */
interface Sketch {
  readonly name: string;
  /** The verb and the settings for so many items. They leave room for as many again. */
  create(count: number): string;
  /** The start of a command that adds many. */
  add(key: string): Words;
  wordsOf(at: number): Words;
}

const itemAt = (at: number): Words => [`item:${at}`];
const SKETCHES: readonly Sketch[] = [
  {
    name: 'BF.ADD',
    create: (count) => `BF.RESERVE 0.01 ${2 * count}`,
    add: (key) => ['BF.MADD', key],
    wordsOf: itemAt,
  },
  {
    name: 'CF.ADD',
    create: (count) => `CF.RESERVE ${4 * count}`,
    add: (key) => ['CF.INSERT', key, 'ITEMS'],
    wordsOf: itemAt,
  },
  {
    name: 'CMS.INCRBY',
    create: (count) => `CMS.INITBYDIM ${Math.ceil(count / 5)} 5`,
    add: (key) => ['CMS.INCRBY', key],
    wordsOf: (at) => [...itemAt(at), '1'],
  },
  {
    name: 'TOPK.ADD',
    create: (count) => `TOPK.RESERVE 50 ${Math.ceil(count / 5)} 7 0.9`,
    add: (key) => ['TOPK.ADD', key],
    wordsOf: itemAt,
  },
  {
    name: 'TDIGEST.ADD',
    create: () => 'TDIGEST.CREATE',
    add: (key) => ['TDIGEST.ADD', key],
    wordsOf: (at) => [`${(7919 * at) % 10_007}`],
  },
];

const PARTS = { accuracy, growth, large, disk, memory };
const NAMES = Object.keys(PARTS) as (keyof typeof PARTS)[];

export const benchSketches = new Command('sketches')
  .description(
    'false positives, costs at 100 times the size, a filter of 900 MB, bytes of a sample, and memory with many series',
  )
  .addArgument(new Argument('[PART...]', 'by default all').choices(NAMES))
  .option(
    '--size <N>',
    'the items of the small filter and series; `disk` and `memory` take ten times as many',
    atLeast(100),
    10_000,
  )
  .option(
    '--errors <N>',
    'the false positives to expect of each filter in the part `accuracy`',
    atLeast(1),
    200,
  )
  .option('--capacity <N>', 'of the Bloom filter in the part `large`', atLeast(1), 500_000_000)
  .option(
    '--added <N>',
    'the items that it gets; the default touches nearly all chunks',
    atLeast(1),
    1_500_000,
  )
  .option('--loaded', 'first set half of the bits of that filter, as in a full one')
  .option('--ms <MS>', 'of each cost, after as much warm-up', atLeast(1), 1000)
  .option('--memory-mib <N>', "the node's budget in the part `memory`", atLeast(360), 512)
  .option('--times <N>', 'the bytes of the series in that part, in budgets', positive, 10)
  .action(async (chosen, options) => {
    for (const name of chosen.length > 0 ? chosen : NAMES)
      process.stdout.write(`${formatTable(await PARTS[name](options))}\n`);
  });

/** The words after the key that reserve a filter, the items that fill it, and its error rate. */
type Filter = readonly [prefix: 'BF' | 'CF', settings: string, items: number, rate: number];

function filtersUpTo(capacityMax: number): Filter[] {
  const capacities = [1, 10, 100, 1000, capacityMax];
  const blooms = capacities.flatMap((capacity) =>
    [0.25, 0.01, 0.001, 0.0001].flatMap((rate): Filter[] => [
      ['BF', `${rate} ${capacity} NONSCALING`, capacity, rate],
      // Four tables of each are full.
      ['BF', `${rate} ${capacity}`, 15 * capacity, rate],
      ['BF', `${rate} ${capacity} EXPANSION 1`, 4 * capacity, rate],
    ]),
  );
  // A cuckoo filter takes no rate. An item matches each slot of its two buckets with a chance of 1 in 255.
  const cuckoos = [128, 1000, 8192].flatMap((capacity) =>
    [1, 2, 4].map((slots): Filter => ['CF', `${capacity} BUCKETSIZE ${slots}`, capacity, (2 * slots) / 255]),
  );
  return [...blooms, ...cuckoos];
}

/** Fills several filters of each shape, and asks for their items and for as many others as should give `errors` false positives. */
function accuracy({ size, errors }: Options): Promise<Table> {
  return withNode([], async (_server, connection) => {
    const table = [['filter', 'items', 'false negatives', 'false positives', 'times the rate']];
    for (const [prefix, settings, items, rate] of filtersUpTo(size)) {
      const copies = Math.min(COPIES_MAX, Math.ceil(size / items));
      const others = Math.ceil(errors / rate / copies);
      let [missing, wrong] = [0, 0];
      for (let copy = 0; copy < copies; copy++) {
        const send = (start: Words, name: string, count: number) =>
          inParts(connection, start, count, (at) => [`${name}:${copy}:${at}`]);
        await connection.call(['DEL', 'filter']);
        await connection.call([`${prefix}.RESERVE`, 'filter', ...settings.split(' ')]);
        await send([`${prefix}.INSERT`, 'filter', 'ITEMS'], 'item', items);
        missing += items - (await send([`${prefix}.MEXISTS`, 'filter'], 'item', items));
        wrong += await send([`${prefix}.MEXISTS`, 'filter'], 'other', others);
      }
      const share = wrong / (copies * others);
      table.push([
        `${prefix}.RESERVE ${settings}`,
        `${items}`,
        `${missing}`,
        `${(100 * share).toPrecision(3)} %`,
        (share / rate).toFixed(2),
      ]);
    }
    return table;
  });
}

function growth({ size, ms }: Options): Promise<Table> {
  return withNode([], async (server, connection) => {
    const sizes = [size, GROWTH * size];
    for (const count of sizes) {
      for (const { name, create, add, wordsOf } of SKETCHES) {
        const key = `${name}:${count}`;
        const [verb, ...settings] = create(count).split(' ');
        await connection.call([verb, key, ...settings]);
        await inParts(connection, add(key), count, wordsOf);
      }
      await connection.call(['TS.CREATE', `series:${count}`, 'DUPLICATE_POLICY', 'LAST']);
      await inParts(connection, ['TS.MADD'], count, (at) => [
        `series:${count}`,
        `${timeOf(at)}`,
        `${slowValue(at)}`,
      ]);
    }
    const lastHour = (count: number): Words => {
      const endMs = timeOf(count - 1);
      return ['TS.RANGE', `series:${count}`, `${endMs - HOUR_MS}`, `${endMs}`];
    };
    const shapes: Record<string, (count: number, round: number) => Words> = {
      'BF.EXISTS': (count, round) => ['BF.EXISTS', `BF.ADD:${count}`, `item:${(7919 * round) % count}`],
      ...Object.fromEntries(
        SKETCHES.map(({ name, wordsOf }) => [
          name,
          (count: number, round: number) => [name, 'copy', ...wordsOf(count + round)],
        ]),
      ),
      'TS.RANGE of the last hour': lastHour,
      'the same in minutes': (count) => [...lastHour(count), 'AGGREGATION', 'avg', '60000'],
      'TS.ADD': (count, round) => [
        'TS.ADD',
        `series:${count}`,
        `${timeOf(count + round)}`,
        `${slowValue(round)}`,
      ],
    };
    const table = [['processor time, us', ...sizes.map((count) => `${count} items`), 'ratio']];
    for (const [name, wordsOf] of Object.entries(shapes)) {
      const costs: number[] = [];
      // Each round adds to a fresh copy, which so grows no further while it is measured.
      const isCopied = SKETCHES.some((sketch) => sketch.name === name);
      for (const count of sizes) {
        const renew = async (): Promise<void> => {
          if (isCopied) await connection.call(['COPY', `${name}:${count}`, 'copy', 'REPLACE']);
        };
        const roundsMax = isCopied ? size : Number.POSITIVE_INFINITY;
        costs.push(await usOf(server, { ms, roundsMax, renew, wordsOf: (round) => wordsOf(count, round) }));
      }
      table.push(rowOf(isCopied ? `${name}, to a fresh copy` : name, costs));
    }
    // A copy has none of its chunks in memory. One that is in use has those that fit.
    for (const { name, add, wordsOf } of SKETCHES) {
      const costs: number[] = [];
      for (const count of sizes) {
        const key = `${name}:${count}`;
        let next = count;
        const renew = async () =>
          void (await inParts(connection, add(key), count / 10, () => wordsOf(next++)));
        const load = { ms, roundsMax: 0.4 * size, renew, wordsOf: () => [name, key, ...wordsOf(next++)] };
        costs.push(await usOf(server, load));
      }
      table.push(rowOf(`${name}, in use`, costs));
    }
    return table;
  });
}

function rowOf(name: string, costsUs: readonly number[]): string[] {
  return [name, ...costsUs.map((us) => us.toFixed(1)), (costsUs[1] / costsUs[0]).toFixed(2)];
}

interface Load {
  readonly ms: number;
  /** The warm-up and the measurement each run at most this many rounds. */
  readonly roundsMax: number;
  /** Runs before the warm-up, and again before the measurement. */
  renew(): Promise<void>;
  wordsOf(round: number): Words;
}

function usOf(server: Server, { ms, roundsMax, renew, wordsOf }: Load): Promise<number> {
  return withConnections(server.ports[0], CONNECTIONS, async (connections) => {
    let round = 0;
    const repeat = async (): Promise<number> => {
      const [first, endMs] = [round, performance.now() + ms];
      const send = async (connection: Connection): Promise<void> => {
        while (performance.now() < endMs && round - first < roundsMax)
          await connection.call(wordsOf(round++));
      };
      await Promise.all(connections.map(send));
      return round - first;
    };
    await renew();
    await repeat();
    await renew();
    await awaitIdle(server);
    return (await costOf(server, repeat)).us;
  });
}

/** By default the filter has 900 MB, of which the node keeps little in memory. */
function large({ capacity, added, loaded, ms }: Options): Promise<Table> {
  return withNode([], async (server, connection) => {
    const table = [
      [`a filter for ${capacity} items`, 'seconds', 'us for each', 'peak MiB', 'longest PING, ms'],
    ];
    const step = async (name: string, count: number, work: () => Promise<unknown>): Promise<void> => {
      let us = 0;
      const watched = await watching(server, async () => {
        ({ us } = await costOf(server, () => work().then(() => count)));
      });
      table.push([name, watched.seconds, us.toFixed(0), watched.peakMib, watched.pingMs]);
    };
    await connection.call(['BF.RESERVE', 'filter', '0.001', `${capacity}`, 'NONSCALING']);
    const size = /:(\d+)/.exec(`${await connection.call(['BF.INFO', 'filter', 'SIZE'])}`)?.[1];
    const bytes = Number(size) - FILTER_OVERHEAD_BYTES;
    if (loaded)
      await step('load it, in MiB', bytes / MIB, async () => {
        for (let at = 0; at < bytes; at += MIB) {
          const piece = randomBytes(Math.min(MIB, bytes - at)).toString('latin1');
          await connection.call(['BF.LOADCHUNK', 'filter', `${1 + at + piece.length}`, piece]);
        }
      });
    await step(`add ${added} items`, added, () => inParts(connection, ['BF.MADD', 'filter'], added, itemAt));
    const sought = Math.ceil(added / 20);
    await step(`find ${sought} of them`, sought, async () => {
      const found = await inParts(connection, ['BF.MEXISTS', 'filter'], sought, (at) =>
        itemAt(Math.min(20 * at, added - 1)),
      );
      if (found < sought) throw new Error(`${sought - found} false negatives`);
    });
    const wordsOf = (round: number): Words => ['BF.ADD', 'filter', ...itemAt(added + round)];
    const us = await usOf(server, { ms, roundsMax: capacity / 10, renew: async () => {}, wordsOf });
    table.push(['BF.ADD', '', us.toFixed(0), '', '']);
    return table;
  });
}

/** Samples the node's memory while the work runs, and how long a PING takes. */
function watching(server: Server, work: () => Promise<unknown>) {
  return withConnections(server.ports[0], 1, async ([connection]) => {
    let [peakBytes, longestMs, isOver] = [0, 0, false];
    const sample = async (): Promise<void> => {
      for (let isLast = false; !isLast; await pause(SAMPLE_MS)) {
        isLast = isOver;
        const sentMs = performance.now();
        await connection.call(['PING']);
        longestMs = Math.max(longestMs, performance.now() - sentMs);
        peakBytes = Math.max(peakBytes, memoryBytes(server.pids[0]));
      }
    };
    const startMs = performance.now();
    const working = work().finally(() => {
      isOver = true;
    });
    await Promise.all([sample(), working]);
    const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
    return { seconds, peakMib: `${Math.round(peakBytes / MIB)}`, pingMs: longestMs.toFixed(0) };
  });
}

/** The tables of a store that holds one series, after a compaction. A node stores the same records. */
async function disk({ size }: Options): Promise<Table> {
  const samples = 10 * size;
  const table = [['a sample each second', 'samples', 'bytes on disk for each']];
  for (const [name, sampleAt] of Object.entries({
    'a temperature with one decimal': slowValue,
    'a counter': (at: number) => 3 * at + (at % 3),
    'random doubles': Math.random,
  })) {
    const directory = mkdtempSync(join(tmpdir(), 'envelopedb-bench-'));
    const db = await open(directory, { background: 'steps' });
    try {
      const series = db.timeSeries(db.bucket('bench'), 'series');
      const add = (at: number) => series.add(sampleAt(at), { timeMs: timeOf(at), durability: 'buffered' });
      for (let first = 0; first < samples; first += AT_ONCE)
        await Promise.all(partFrom(first, samples).map(add));
      await db.flush();
      await db.compact();
      table.push([name, `${samples}`, (db.stats().tableBytes / samples).toFixed(2)]);
    } finally {
      await db.close();
      rmSync(directory, { recursive: true, force: true });
    }
  }
  return table;
}

/** The series are copies of one with random values, since adding a billion samples would take long. Each is then added to and read. */
function memory({ size, memoryMib, times }: Options): Promise<Table> {
  return withNode(['--memory-bytes', `${memoryMib}MiB`], async (server, connection) => {
    const samples = 10 * size;
    await connection.call(['TS.CREATE', 'series']);
    await inParts(connection, ['TS.MADD'], samples, (at) => ['series', `${timeOf(at)}`, `${Math.random()}`]);
    const bytes = Number((await connection.call(['MEMORY', 'USAGE', 'series'])).toString('latin1', 1));
    const count = Math.ceil((times * memoryMib * MIB) / bytes);
    const table = [
      [
        `${count} series of ${samples} samples, ${Math.round((count * bytes) / MIB)} MiB`,
        'seconds',
        'peak MiB',
        'budget MiB',
      ],
    ];
    const endMs = timeOf(samples);
    for (const [name, wordsOf] of Object.entries<(key: string) => Words>({
      'copy them': (key) => ['COPY', 'series', key],
      'add to each': (key) => ['TS.ADD', key, `${endMs}`, '1'],
      'read the last hour of each': (key) => [
        'TS.RANGE',
        key,
        `${endMs - HOUR_MS}`,
        '+',
        'AGGREGATION',
        'avg',
        '60000',
      ],
      'read the first hour of each': (key) => [
        'TS.RANGE',
        key,
        '-',
        `${START_MS + HOUR_MS}`,
        'AGGREGATION',
        'avg',
        '60000',
      ],
    })) {
      let next = 0;
      const send = async (one: Connection): Promise<void> => {
        while (next < count) await one.call(wordsOf(`series:${next++}`));
      };
      const { seconds, peakMib } = await watching(server, () =>
        withConnections(server.ports[0], 4, (all) => Promise.all(all.map(send))),
      );
      table.push([name, seconds, peakMib, `${memoryMib}`]);
    }
    return table;
  });
}

async function withNode<T>(
  flags: readonly string[],
  use: (server: Server, connection: Connection) => Promise<T>,
): Promise<T> {
  const server = await startCluster(1, flags);
  try {
    return await withConnections(server.ports[0], 1, ([connection]) => use(server, connection));
  } finally {
    await server.stop();
  }
}

/** Sends the words of all items, some in each command. Returns how many were answered with 1. @throws if one was refused. */
async function inParts(
  connection: Connection,
  start: Words,
  count: number,
  wordsOf: (at: number) => Words,
): Promise<number> {
  let ones = 0;
  for (let first = 0; first < count; first += AT_ONCE) {
    const reply = await connection.call([...start, ...partFrom(first, count).flatMap(wordsOf)]);
    const lines = reply.toString('latin1').split('\r\n');
    const error = lines.find((line) => line.startsWith('-'));
    if (error !== undefined) throw new Error(`${start[0]}: ${error}`);
    ones += lines.filter((line) => line === ':1').length;
  }
  return ones;
}

function partFrom(first: number, count: number): number[] {
  return Array.from({ length: Math.min(AT_ONCE, count - first) }, (_none, at) => first + at);
}

function timeOf(sample: number): number {
  return START_MS + STEP_MS * sample;
}

/** It swings by five degrees in about ten minutes, so the last digit changes at about every third sample. */
function slowValue(sample: number): number {
  return Math.round(200 + 50 * Math.sin(sample / 100)) / 10;
}
