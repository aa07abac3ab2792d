/**
 * Measures expensive commands on time series at two sizes, each on a new node with a budget of 512 MiB: its peak memory, its
 * processor time, and the longest wait of another client's PING.
 */

import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { Argument, Command } from '@commander-js/extra-typings';
import { Client } from '../src/client/client.ts';
import { atLeast, listOf } from './options.ts';
import { memoryBytes, processorUs, splitCluster, startCluster } from './servers.ts';

type Words = readonly string[];

interface Case {
  readonly writes: Iterable<Words>;
  readonly measured: readonly Words[];
}

const MIB = 1024 * 1024;
const HOST = '127.0.0.1';
const SAMPLE_MS = 10;
const COMMAND_SAMPLES_MAX = 40_000;
/** The reply to this follows that of the measured command. */
const END = 'end-of-the-reply';

const times = <T>(count: number, item: (at: number) => T): T[] =>
  Array.from({ length: count }, (_none, at) => item(at));
const words = (text: string): Words => text.split(' ');

/** One command cannot give a series ten times as many labels, so a larger size has more series. */
function labelled(series: number, filters: number): Case {
  const labels = times(30_000, (at) => [`l${at}`, 'v']).flat();
  return {
    writes: times(series, (at) => ['TS.CREATE', `wide${at}`, 'LABELS', ...labels]),
    measured: [['TS.QUERYINDEX', ...times(filters, (at) => `l${29_999 - at}=v`)]],
  };
}

function grouped(series: number, samples: number, startOf: (at: number) => number): Case {
  function* writes(): Iterable<Words> {
    for (let at = 0; at < series; at++) {
      yield words(`TS.CREATE pod:${at} LABELS app web`);
      const sample = (step: number) => [
        `pod:${at}`,
        `${startOf(at) + step}`,
        `${((at + step * step) % 997) / 10}`,
      ];
      yield ['TS.MADD', ...times(samples, sample).flat()];
    }
  }
  return { writes: writes(), measured: [words('TS.MRANGE - + FILTER app=web GROUPBY app REDUCE sum')] };
}

/** As few commands as the limit on their words allows. */
function inCommands(samples: readonly Words[]): Words[] {
  return times(Math.ceil(samples.length / COMMAND_SAMPLES_MAX), (at) => [
    'TS.MADD',
    ...samples.slice(at * COMMAND_SAMPLES_MAX, (at + 1) * COMMAND_SAMPLES_MAX).flat(),
  ]);
}

const CASES = {
  /** A million rows from two samples. */
  rows: (scale) => ({
    writes: [words('TS.ADD s 0 1 LABELS room hall'), words(`TS.ADD s ${1e6 * scale - 1} 1`)],
    measured: [words('TS.MRANGE - + AGGREGATION sum 1 EMPTY FILTER room=hall')],
  }),
  /** 50 names, over 1,000 series of 50 labels. */
  selected: (scale) => ({
    writes: times(1000 * scale, (at) =>
      words(`TS.ADD s${at} 1 1 LABELS ${times(50, (label) => `label${100 + label} v`).join(' ')}`),
    ),
    measured: [
      ['TS.MGET', 'SELECTED_LABELS', ...times(50, (at) => `label${100 + at}`), 'FILTER', 'label100=v'],
    ],
  }),
  /** 3,000 filters, on a series with 30,000 labels. */
  filters: (scale) => labelled(1, 3000 * scale),
  labels: (scale) => labelled(scale, 3000),
  /** GROUPBY over series that follow each other in time. */
  pods: (scale) => grouped(3000 * scale, 50, (at) => 50 * at),
  /** GROUPBY over series side by side. */
  sums: (scale) => grouped(1200 * scale, 1440, () => 0),
  /** Samples in the order 1 0 3 2, under a rule. */
  swapped: (scale) => ({
    writes: ['TS.CREATE raw', 'TS.CREATE sums', 'TS.CREATERULE raw sums AGGREGATION sum 3600000'].map(words),
    measured: inCommands(times(12_000 * scale, (at) => ['raw', `${at ^ 1}`, '1'])),
  }),
} satisfies Record<string, (scale: number) => Case>;

export const benchSeries = new Command('series')
  .description('memory, processor time and stalls of expensive commands on time series')
  .addArgument(new Argument('[CASE...]').choices(Object.keys(CASES) as (keyof typeof CASES)[]))
  .option('--scales <LIST>', 'the sizes, as multiples of the least', listOf(atLeast(1)), [1, 10])
  .option('--shards <N>', 'splits the node into so many shards', atLeast(1), 1)
  .action(async (chosen, { scales, shards }) => {
    process.stdout.write("| case | size | reply | peak, MiB | processor, ms | other's longest wait, ms |\n");
    for (const name of chosen.length > 0 ? chosen : (Object.keys(CASES) as (keyof typeof CASES)[]))
      for (const scale of scales) {
        const figures = await measure(CASES[name](scale), shards);
        process.stdout.write(`| ${[name, `${scale}x`, ...figures].join(' | ')} |\n`);
      }
  });

async function measure({ writes, measured }: Case, shards: number): Promise<(string | number)[]> {
  const server = await startCluster(1, ['--memory-bytes', '512MiB']);
  const [[port], [pid]] = [server.ports, server.pids];
  try {
    if (shards > 1) await splitCluster(server, shards);
    await fill(port, writes);
    const other = await Client.connect({ host: HOST, port });
    const input = measured.map(encode).join('');
    const startUs = processorUs(pid);
    let [isOver, peakBytes, waitMs] = [false, 0, 0];
    const sampler = setInterval(() => {
      peakBytes = Math.max(peakBytes, memoryBytes(pid));
    }, SAMPLE_MS).unref();
    const reply = skim(port, input).finally(() => {
      isOver = true;
    });
    for (; !isOver; await pause(SAMPLE_MS)) {
      const sentMs = performance.now();
      await other.command('PING');
      waitMs = Math.max(waitMs, performance.now() - sentMs);
    }
    clearInterval(sampler);
    other.close();
    return [await reply, ...[peakBytes / MIB, (processorUs(pid) - startUs) / 1000, waitMs].map(Math.round)];
  } finally {
    await server.stop();
  }
}

async function fill(port: number, writes: Iterable<Words>): Promise<void> {
  let input = '';
  const send = async (): Promise<void> => {
    const reply = await skim(port, input);
    if (!reply.endsWith('MiB')) throw new Error(`a write has failed: ${reply}`);
    input = '';
  };
  for (const write of writes) {
    input += encode(write);
    if (input.length >= MIB) await send();
  }
  await send();
}

function encode(command: Words): string {
  return `*${command.length}\r\n${command.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
}

/** Reads the replies without parsing them, which would delay the other client. Returns their length, or the first error. */
async function skim(port: number, input: string): Promise<string> {
  const socket = connect(port, HOST);
  await once(socket, 'connect');
  socket.write(input + encode(['ECHO', END]));
  let [error, end, bytes] = ['', '', 0];
  for await (const chunk of socket as AsyncIterable<Buffer>) {
    const errorAt = bytes === 0 && chunk[0] === 0x2d ? 0 : chunk.indexOf('\n-');
    if (errorAt >= 0)
      error ||= chunk
        .toString('latin1', errorAt, errorAt + 200)
        .trim()
        .split('\r')[0];
    end = (end + chunk.subarray(-64).toString('latin1')).slice(-64);
    bytes += chunk.length;
    if (end.endsWith(`${END}\r\n`)) return error || `${(bytes / MIB).toFixed(1)} MiB`;
  }
  return 'connection closed';
}
