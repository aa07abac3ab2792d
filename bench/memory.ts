/** Measures the private memory of three nodes and a proxy under the loads of `floods.ts`, and what another client notices. */

import type { Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { Argument, Command } from '@commander-js/extra-typings';
import { Client } from '../src/client/client.ts';
import { ProxyProcess } from '../test/process/proxy_process.ts';
import { FLOODS, type Flood, openSockets } from './floods.ts';
import { memoryBytes, startCluster } from './servers.ts';

const MIB = 1024 * 1024;
const HOST = '127.0.0.1';
const BUDGET = ['--memory-bytes', '512MiB'];
const TARGETS = ['leader', 'follower', 'proxy'] as const;
const SAMPLE_MS = 10;

export interface FloodFigures {
  /** The peak of the largest node, and of the proxy. */
  readonly nodeMib: number;
  readonly proxyMib: number;
  readonly seconds: number;
  readonly failures: number;
  readonly elections: number;
  /** Of another client, which writes a few bytes at a time. */
  readonly otherFailures: number;
  readonly otherWaitMs: number;
}

export const benchMemory = new Command('memory')
  .description('the memory budget of nodes and a proxy under floods')
  .addArgument(new Argument('[NAME...]', 'floods and targets').choices([...Object.keys(FLOODS), ...TARGETS]))
  .action(async (args) => {
    const chosen = <Name extends string>(all: readonly Name[]): readonly Name[] =>
      all.some((name) => args.includes(name)) ? all.filter((name) => args.includes(name)) : all;
    process.stdout.write(
      "| flood | at | node, MiB | proxy, MiB | seconds | failed | elections | other's failures | other's longest wait, ms |\n",
    );
    for (const name of chosen(Object.keys(FLOODS) as (keyof typeof FLOODS)[]))
      for (const target of chosen(TARGETS)) {
        const figures = Object.values(await measureFlood(FLOODS[name], target));
        process.stdout.write(`| ${[name, target, ...figures].join(' | ')} |\n`);
      }
  });

/** @throws if a process has ended. */
export async function measureFlood(
  flood: Flood,
  target: (typeof TARGETS)[number],
  flags: readonly string[] = [],
): Promise<FloodFigures> {
  const { ports, pids, stop } = await startCluster(3, [...BUDGET, ...flags]);
  const proxy = target === 'proxy' ? await ProxyProcess.start(ports, ...BUDGET) : null;
  const port = proxy?.port ?? ports[target === 'leader' ? 0 : 1];
  const sockets: Socket[] = [];
  let [nodeBytes, proxyBytes] = [0, 0];
  const sample = (): void => {
    nodeBytes = Math.max(nodeBytes, ...pids.map(memoryBytes));
    if (proxy !== null) proxyBytes = Math.max(proxyBytes, memoryBytes(proxy.pid));
  };
  const sampler = setInterval(sample, SAMPLE_MS);
  try {
    const connect = (to: number): Promise<Client> => Client.connect({ host: HOST, port: to });
    const operator = await connect(ports[0]);
    let other = await connect(port);
    const firstTerm = await termOf(operator);
    let [isOver, otherFailures, otherWaitMs] = [false, 0, 0];
    const startMs = performance.now();
    const flooding = flood(async (count) => {
      const opened = await openSockets(port, count);
      sockets.push(...opened);
      return opened;
    }).finally(() => {
      isOver = true;
    });
    for (; !isOver; await pause(SAMPLE_MS)) {
      const sentMs = performance.now();
      const reply = await other.command('INCR', 'n').catch(() => null);
      // The proxy closes a connection after a write of unknown outcome.
      if (reply === null) other = await connect(port);
      else if (reply.type === 'error') otherFailures++;
      otherWaitMs = Math.max(otherWaitMs, Math.round(performance.now() - sentMs));
    }
    const seconds = Math.round((performance.now() - startMs) / 100) / 10;
    const [failures, elections] = [await flooding, (await termOf(operator)) - firstTerm];
    for (const client of [other, operator]) client.close();
    sample();
    if (Number.isNaN(nodeBytes + proxyBytes)) throw new Error('a process has ended');
    const [nodeMib, proxyMib] = [nodeBytes, proxyBytes].map((bytes) => Math.round(bytes / MIB));
    return { nodeMib, proxyMib, seconds, failures, elections, otherFailures, otherWaitMs };
  } finally {
    clearInterval(sampler);
    for (const socket of sockets) socket.destroy();
    await proxy?.end();
    await stop();
  }
}

async function termOf(client: Client): Promise<number> {
  const reply = await client.command('INFO');
  const text = reply.type === 'bulk' && reply.value !== null ? Buffer.from(reply.value).toString() : '';
  return Number(/^term:(\d+)/m.exec(text)?.[1]);
}
