/**
 * Measures a continuous backup to MinIO on loopback: the age of the newest restorable moment, what it costs the nodes, its
 * requests while nothing is written, and the time of a restore.
 *
 * Two clusters get the same steady load at the same time, and take turns in being backed up.
 */

import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Command } from '@commander-js/extra-typings';
import { parseLogName } from '../src/backup/history/names.ts';
import { s3Environment, startMinio } from '../test/backup/s3_servers.ts';
import { eventually, ProcessCluster } from '../test/process/cluster.ts';
import { Follower } from '../test/process/follower.ts';
import { DataSet } from './data_set.ts';
import { oneOf } from './options.ts';
import { PacedWrites } from './paced_writes.ts';
import { processorUs, splitCluster, startCluster } from './servers.ts';
import { formatTable } from './table.ts';

const HOST = '127.0.0.1';
const WRITES_PER_SECOND = 1000;
const TURNS = 4;
const TURN_MS = 15_000;
const IDLE_MS = 120_000;
const RESTORED = { keys: 1_000_000, valueBytes: 1000, entries: 600 * WRITES_PER_SECOND };

/** MinIO behind a relay that notes each request once it is answered. */
interface Store {
  readonly address: string;
  readonly env: NodeJS.ProcessEnv;
  readonly answered: { readonly atMs: number; readonly path: string }[];
}

const PARTS: Readonly<Record<string, (store: Store) => Promise<string[][]>>> = {
  steady: (store) => steady(store, 0),
  shards: (store) => steady(store, 4),
  idle,
  restore,
};

export const benchBackup = new Command('backup')
  .description('a continuous backup: its age, its cost, and the time of a restore')
  .option('--only <PART>', `one of ${Object.keys(PARTS).join(', ')}`, oneOf(Object.keys(PARTS)))
  .addHelpText('after', '\nIt needs minio.')
  .action(async ({ only }) => {
    const minio = await startMinio();
    const answered: Store['answered'] = [];
    const relay = createServer((asked, answer) => {
      const { method, headers, url: path = '' } = asked;
      const passed = request(minio.env.AWS_ENDPOINT_URL + path, { method, headers }, (reply) => {
        answered.push({ atMs: Date.now(), path });
        reply.pipe(answer.writeHead(reply.statusCode ?? 500, reply.headers));
      });
      asked.pipe(passed).on('error', () => answer.destroy());
    }).listen(0, HOST);
    try {
      await once(relay, 'listening');
      const env = {
        ...process.env,
        ...s3Environment(`http://${HOST}:${(relay.address() as AddressInfo).port}`),
      };
      for (const [name, part] of Object.entries(PARTS)) {
        if (only !== undefined && name !== only) continue;
        process.stderr.write(`${name}...\n`);
        const direct = name === 'restore' && { env: { ...process.env, ...minio.env } };
        const rows = await part({ address: `${minio.address}/${name}`, env, answered, ...direct });
        process.stdout.write(formatTable([[name, ''], ...rows]));
      }
    } finally {
      relay.close();
      await minio.stop();
    }
  });

async function steady({ address, env, answered }: Store, shards: number): Promise<string[][]> {
  const servers = [await startCluster(), await startCluster()];
  const loads: PacedWrites[] = [];
  /** By whether the cluster was backed up. */
  const sums = [0, 1].map(() => ({ leaderUs: 0, allUs: 0, latenciesMs: [] as number[] }));
  const agesMs: number[] = [];
  let toolUs = 0;
  try {
    for (const server of servers) {
      if (shards > 0) await splitCluster(server, shards);
      loads.push(await PacedWrites.start(server.ports[0], WRITES_PER_SECOND));
    }
    await pause(TURN_MS);
    for (let turn = 0; turn < TURNS; turn++) {
      const follower = new Follower(servers[turn % 2].ports[0], `${address}/${turn}`, [], env);
      try {
        await follower.says('a base is complete');
        await pause(2000);
        const before = servers.map(({ pids }) => pids.map(processorUs));
        toolUs -= processorUs(follower.pid);
        for (const list of [answered, ...loads.map(({ latenciesMs }) => latenciesMs)]) list.length = 0;
        await pause(TURN_MS);
        toolUs += processorUs(follower.pid);
        for (const [at, { pids }] of servers.entries()) {
          const sum = sums[Number(at === turn % 2)];
          const spent = pids.map((pid, place) => processorUs(pid) - before[at][place]);
          sum.leaderUs += spent[0];
          sum.allUs += spent.reduce((all, us) => all + us);
          sum.latenciesMs.push(...loads[at].latenciesMs);
        }
        // The newest moment is oldest just before the next one is stored.
        const moments = answered.flatMap(({ atMs, path }) => {
          const log = parseLogName(/log\/[^?]*/.exec(path)?.[0] ?? '');
          return log?.isMoment ? { atMs, timeMs: log.timeMs } : [];
        });
        agesMs.push(...moments.slice(1).map(({ atMs }, at) => atMs - moments[at].timeMs));
      } finally {
        await follower.end();
      }
    }
  } finally {
    for (const load of loads) load.stop();
    for (const server of servers) await server.stop();
  }
  const [without, backedUp] = sums;
  const more = (field: 'leaderUs' | 'allUs'): string =>
    `${(100 * (backedUp[field] / without[field] - 1)).toFixed(1)} %`;
  const latencies = (share: number): string =>
    [backedUp, without]
      .map(({ latenciesMs }) => `${quantile(latenciesMs, share).toFixed(1)} ms`)
      .join(' against ');
  return [
    ['writes a second', String(Math.round((1000 * backedUp.latenciesMs.length) / (TURNS * TURN_MS)))],
    ['age of the newest moment at its oldest, median', `${quantile(agesMs, 0.5)} ms`],
    ['the same, at most', `${quantile(agesMs, 1)} ms`],
    [
      shards === 0 ? "the leader's extra processor time" : "the clients' node's extra processor time",
      more('leaderUs'),
    ],
    ["all nodes' extra processor time", more('allUs')],
    ["the backup's share of a core", `${(toolUs / (10 * TURNS * TURN_MS)).toFixed(1)} %`],
    ['median latency of a write', latencies(0.5)],
    ['99th percentile', latencies(0.99)],
  ];
}

async function idle({ address, env, answered }: Store): Promise<string[][]> {
  const server = await startCluster();
  const follower = new Follower(server.ports[0], address, [], env);
  try {
    await follower.says('a base is complete');
    await pause(2000);
    answered.length = 0;
    await pause(IDLE_MS);
    return [['requests a minute', String((answered.length * 60_000) / IDLE_MS)]];
  } finally {
    await follower.end();
    await server.stop();
  }
}

/** A server of 1 GB gets the steady load for ten minutes. */
async function restore({ address, env }: Store): Promise<string[][]> {
  const server = await startCluster(1);
  const [port] = server.ports;
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-restore-'));
  let follower: Follower | null = null;
  try {
    await new DataSet(RESTORED).fill(port);
    follower = new Follower(port, address, ['--bytes-per-second', '1GiB'], env);
    await follower.says('a base is complete', 600_000);
    const baseTime = /complete as of (\S+)/.exec(follower.output)?.[1] ?? '';
    const load = await PacedWrites.start(port, WRITES_PER_SECOND, RESTORED.keys);
    await eventually(
      'ten minutes of log',
      900_000,
      async () => load.latenciesMs.length >= RESTORED.entries || null,
    );
    load.stop();
    await pause(3000);
    await follower.end();
    await server.stop();
    const secondsOf = (...flags: string[]): number => {
      const startedAtMs = performance.now();
      const words = ['restore', address, join(directory, 'data'), '--as', 'server', ...flags];
      const { status, stderr } = spawnSync(process.execPath, [...ProcessCluster.program, ...words], { env });
      if (status !== 0) throw new Error(String(stderr));
      const seconds = (performance.now() - startedAtMs) / 1000;
      rmSync(join(directory, 'data'), { recursive: true });
      return seconds;
    };
    const pairs = [0, 1, 2].map(() => [secondsOf('--at', baseTime), secondsOf()]);
    const [base, all] = [0, 1].map((at) =>
      quantile(
        pairs.map((pair) => pair[at]),
        0.5,
      ),
    );
    return [
      ['base', /\(([^;]+);/.exec(follower.output)?.[1] ?? ''],
      ['restore of the base alone', `${base.toFixed(1)} s`],
      ['with ten minutes of log', `${all.toFixed(1)} s`],
      ['ratio', (all / base).toFixed(2)],
    ];
  } finally {
    await follower?.end();
    await server.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

function quantile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.min(values.length - 1, Math.floor(share * values.length))];
}
