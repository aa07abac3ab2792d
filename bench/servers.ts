/** Starts servers on loopback, and reads their resource use from Linux's /proc. On other systems the figures are NaN. */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { Client } from '../src/client/client.ts';
import { textOf } from '../src/display/replies.ts';
import { makeAuthority } from '../test/process/certificates.ts';
import { eventually, ProcessCluster } from '../test/process/cluster.ts';
import { freePorts } from '../test/process/ports.ts';
import { withLoad } from './load.ts';

export interface Server {
  readonly adminPorts?: readonly number[];
  /** The leader's port comes first. */
  readonly ports: readonly number[];
  readonly pids: readonly number[];
  /** If set, clients connect with TLS and trust this certificate authority. */
  readonly ca?: string;
  stop(): Promise<void>;
}

export const START_MS = 30_000;
/** /proc counts in hundredths of a second, whatever the kernel's own tick is. */
const TICK_US = 10_000;

export async function startCluster(
  nodes = 3,
  flags: readonly string[] = [],
  admin?: 'with-admin-ports',
): Promise<Server> {
  const cluster = await ProcessCluster.prepare(flags, nodes);
  const adminPorts = admin === undefined ? [] : await freePorts(nodes);
  try {
    for (const [at, port] of cluster.ports.entries()) {
      if (admin !== undefined) cluster.options = [...flags, '--admin-port', String(adminPorts[at])];
      cluster.start(port);
    }
    await cluster.allAnswer();
    const leader = nodes === 1 ? cluster.ports[0] : await cluster.leader();
    const ports = [leader, ...cluster.ports.filter((port) => port !== leader)];
    return { ports, adminPorts, pids: ports.map((port) => cluster.pidOf(port)), stop: () => cluster.stop() };
  } catch (error) {
    await cluster.stop();
    throw error;
  }
}

export async function splitCluster({ ports: [port] }: Server, shards: number): Promise<void> {
  const client = await Client.connect({ host: '127.0.0.1', port });
  const says = (text: string, ...words: string[]) =>
    eventually(
      text,
      60_000,
      async () => textOf(await client.command('SHARD', ...words)).includes(text) || null,
    );
  await says('OK', 'SPLIT', 'INTO', String(shards));
  await says('settled:yes', 'STATUS');
  client.close();
}

/** A cluster with mutual TLS between the nodes. It also accepts plain clients, which load its data. */
export async function startTlsCluster(): Promise<Server> {
  const { ca, issue, remove } = await makeAuthority();
  const server = await startCluster(3, [...(await issue()).flags, '--tls-clients', 'accept']);
  return { ...server, ca, stop: () => server.stop().finally(remove) };
}

/** One Redis server that syncs before each reply. */
export async function startRedis(directory: string, flags: readonly string[] = []): Promise<Server> {
  const ports = await freePorts(1);
  const durable = ['--appendonly', 'yes', '--appendfsync', 'always', '--save', ''];
  const args = ['--bind', '127.0.0.1', '--port', `${ports[0]}`, '--dir', directory, ...durable, ...flags];
  const server = serverOf(ports, [spawn('redis-server', args, { stdio: 'ignore' })]);
  return await eventually('Redis listens', START_MS, () =>
    withLoad(ports, 1, async () => server).catch(() => null),
  );
}

export function serverOf(ports: readonly number[], children: readonly ChildProcess[]): Server {
  const stop = async (): Promise<void> => {
    for (const child of children) if (child.kill('SIGKILL')) await once(child, 'exit');
  };
  return { ports, pids: children.map(({ pid }) => pid ?? 0), stop };
}

/** Returns whether the program is installed. Prints its version, or a "not installed" note, to standard error. */
export function isInstalled(program: string): boolean {
  const { status, stdout } = spawnSync(program, ['--version'], { encoding: 'utf8' });
  process.stderr.write(
    status === 0 ? `${stdout.split('\n')[0]}\n` : `${program} is not installed: left out\n`,
  );
  return status === 0;
}

/** User and system time of all threads. */
export function processorUs(pid: number): number {
  return usIn(proc(pid, 'stat'));
}

export function mainThreadUs(pid: number): number {
  return usIn(proc(pid, `task/${pid}/stat`));
}

function usIn(stat: string): number {
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[11]) + Number(fields[12])) * TICK_US;
}

/** Resident memory. Mapped files are excluded, because they belong to the system's page cache. */
export function memoryBytes(pid: number): number {
  return Number(/RssAnon:\s*(\d+)/.exec(proc(pid, 'status'))?.[1]) * 1024;
}

/** The highest resident memory since the process started, mapped files included. */
export function peakMemoryBytes(pid: number): number {
  return Number(/VmHWM:\s*(\d+)/.exec(proc(pid, 'status'))?.[1]) * 1024;
}

function proc(pid: number, file: string): string {
  const path = `/proc/${pid}/${file}`;
  return existsSync(path) ? readFileSync(path, 'utf8') : '';
}
