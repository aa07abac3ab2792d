/** Three etcd nodes with their defaults. `h2load` repeats one gRPC call, so all load goes to one key. */
import { execFile, spawn } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { eventually } from '../test/process/cluster.ts';
import { freePorts } from '../test/process/ports.ts';
import type { LoadResult } from './load.ts';
import { type Server, START_MS, serverOf } from './servers.ts';

export interface EtcdLoad {
  readonly method: 'Put' | 'Range';
  readonly connections: number;
  readonly seconds: number;
  /** The value's length. It must be below 128, so that it fits in one byte of the protobuf message. */
  readonly valueBytes: number;
  readonly directory: string;
}

export async function startEtcd(program: string, directory: string): Promise<Server> {
  const all = await freePorts(6);
  const [ports, peers] = [all.slice(0, 3), all.slice(3)];
  const members = peers.map((peer, n) => `n${n}=${url(peer)}`).join(',');
  const children = ports.map((port, n) => {
    const args = [
      `--name=n${n}`,
      `--data-dir=${join(directory, `etcd-${n}`)}`,
      `--listen-client-urls=${url(port)}`,
      `--advertise-client-urls=${url(port)}`,
      `--listen-peer-urls=${url(peers[n])}`,
      `--initial-advertise-peer-urls=${url(peers[n])}`,
      `--initial-cluster=${members}`,
    ];
    return spawn(program, args, { stdio: 'ignore' });
  });
  try {
    const leader = await eventually('a leader of etcd', START_MS, async () => {
      const at = (await Promise.all(ports.map((port) => isLeader(port).catch(() => false)))).indexOf(true);
      return at < 0 ? null : at;
    });
    const order = [0, 1, 2].map((n) => (leader + n) % 3);
    return serverOf(
      order.map((n) => ports[n]),
      order.map((n) => children[n]),
    );
  } catch (error) {
    await serverOf(ports, children).stop();
    throw error;
  }
}

export async function loadEtcd({ ports: [port] }: Server, load: EtcdLoad): Promise<LoadResult> {
  const { method, connections, seconds, valueBytes, directory } = load;
  const [body, log] = [join(directory, 'grpc-body'), join(directory, 'h2load-log')];
  // In the protobuf message, field 1 is the key and field 2 is a Put's value. gRPC prefixes a flag and the length.
  const message = [0x0a, 16, ...Buffer.alloc(16, 'k')];
  if (method === 'Put') message.push(0x12, valueBytes, ...Buffer.alloc(valueBytes, 'v'));
  writeFileSync(body, Buffer.from([0, 0, 0, 0, message.length, ...message]));
  rmSync(log, { force: true });
  const before = await countSuccessfulCalls(port, method);
  await promisify(execFile)('h2load', [
    `--clients=${connections}`,
    `--duration=${Math.round(seconds * 1000)}ms`,
    `--data=${body}`,
    `--log-file=${log}`,
    '--header=content-type: application/grpc',
    '--header=te: trailers',
    `${url(port)}/etcdserverpb.KV/${method}`,
  ]);
  const lines = readFileSync(log, 'utf8').trim().split('\n');
  const latenciesMs = lines.map((line) => Number(line.split('\t')[2]) / 1000);
  // Uses etcd's own count, because a failed call also has HTTP status 200.
  return { operations: (await countSuccessfulCalls(port, method)) - before, seconds, latenciesMs };
}

async function isLeader(port: number): Promise<boolean> {
  return (await metric(port, 'etcd_server_is_leader')) === 1;
}

function countSuccessfulCalls(port: number, method: string): Promise<number> {
  return metric(port, `grpc_server_handled_total{grpc_code="OK",grpc_method="${method}"`);
}

async function metric(port: number, start: string): Promise<number> {
  const response = await fetch(`${url(port)}/metrics`, { signal: AbortSignal.timeout(START_MS) });
  const line = (await response.text()).split('\n').find((each) => each.startsWith(start));
  return Number(line?.split(' ').at(-1));
}

function url(port: number): string {
  return `http://127.0.0.1:${port}`;
}
