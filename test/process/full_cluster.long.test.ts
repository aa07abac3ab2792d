/** Three nodes with default settings, each on a real file system of 16 MiB in a mount namespace of its own. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, it, onTestFailed, onTestFinished } from 'vitest';
import type { Client } from '../../src/client/client.ts';
import { eventually, ProcessCluster } from './cluster.ts';

const DISK_BYTES = 16 << 20;
const VALUE = 'v'.repeat(4000);
const BATCH = 20;
const mounted = (directory: string, command: readonly string[]) => [
  ...[
    '--mount',
    '--map-root-user',
    'sh',
    '-c',
    `mount -t tmpfs -o size=${DISK_BYTES} tmpfs "$0" && exec "$@"`,
  ],
  ...[directory, ...command],
];
const mayMount = spawnSync('unshare', mounted(tmpdir(), ['true'])).status === 0;
const left = mayMount ? '' : ' (left out: this system does not let unshare(1) mount a file system)';

/** Returns the nodes' disks as this process reaches them. */
async function start(cluster: ProcessCluster): Promise<string[]> {
  const peers = cluster.ports.map((port) => `127.0.0.1:${port}`).join();
  const children: ChildProcess[] = [];
  onTestFinished(async () => {
    for (const child of children) if (child.kill('SIGKILL')) await once(child, 'exit');
    await cluster.stop();
  });
  onTestFailed(() => console.error(cluster.log));
  const disks = cluster.ports.map((port) => {
    const data = `${cluster.directory}/disk-${port}`;
    mkdirSync(data);
    const node = ['node', String(port), '--data', data, '--peers', peers, '--election-timeout-ms', '2s'];
    const child = spawn('unshare', mounted(data, [process.execPath, ...ProcessCluster.program, ...node]));
    child.stderr.on('data', (bytes) => {
      cluster.log += bytes;
    });
    children.push(child);
    return `/proc/${child.pid}/root${data}`;
  });
  await cluster.allAnswer();
  await eventually('a leader', 60_000, async () =>
    (await cluster.info(cluster.ports[0]))?.get('ready') === 'yes' ? true : null,
  );

  return disks;
}

const keyOf = (at: number): string => `key${(at * 7919) % 100_003}`;

/** Writes until the disks are full. A compaction may take their space for a moment before that. Returns the keys that were stored. */
async function fill(client: Client): Promise<string[]> {
  const stored: string[] = [];
  for (let at = 0; ; at += BATCH) {
    const keys = Array.from({ length: BATCH }, (_none, offset) => keyOf(at + offset));
    const replies = await Promise.all(keys.map((key) => client.command('SET', key, VALUE)));
    stored.push(...keys.filter((_key, offset) => replies[offset].type !== 'error'));
    const refusal = replies.find((reply) => reply.type === 'error');
    if (refusal === undefined) continue;
    expect(refusal).toMatchObject({ text: expect.stringContaining('has no space for this write') });
    if (stored.length * VALUE.length > DISK_BYTES / 2) return stored;
    await writesResume(client);
  }
}

async function writesResume(client: Client): Promise<void> {
  await eventually(
    'a write',
    60_000,
    async () => (await client.command('SET', 'probe', VALUE)).type !== 'error' || null,
  );
}

function takeEveryByte(path: string): void {
  const file = openSync(path, 'w');
  expect(() => {
    for (;;) writeSync(file, new Uint8Array(4096));
  }).toThrow('ENOSPC');
  closeSync(file);
}

it.skipIf(!mayMount).each([1, 4])(
  `full disks take deletions, and then writes again, with %i shards${left}`,
  async (shards) => {
    const cluster = await ProcessCluster.prepare();
    const disks = await start(cluster);
    const node = `127.0.0.1:${cluster.ports[0]}`;
    if (shards > 1)
      expect(await cluster.run('shard', 'split', 'into', String(shards), '--node', node)).toContain(
        'settled',
      );
    const client = await cluster.connect(cluster.ports[1]);
    onTestFinished(() => client.close());
    const everyNodeHas = (what: string, holds: (info: Map<string, string>) => boolean) =>
      eventually(what, 90_000, async () => {
        const infos = await Promise.all(cluster.ports.map((port) => cluster.info(port)));
        return infos.every((info) => info !== null && holds(info)) || null;
      });

    const stored = await fill(client);
    await everyNodeHas('a short log', (info) => Number(info.get('log_bytes')) < DISK_BYTES / 8);
    const deleted = stored.filter((_key, at) => at % 3 === 0);
    for (let at = 0; at < deleted.length; at += 500) {
      const keys = deleted.slice(at, at + 500);
      expect(await client.command('DEL', ...keys)).toEqual({ type: 'integer', value: keys.length });
    }
    await writesResume(client);
    await everyNodeHas('free space', (info) => Number(info.get('disk_free_bytes')) > DISK_BYTES / 4);

    for (const disk of disks) takeEveryByte(`${disk}/filler`);
    await eventually(
      'FLUSHALL',
      60_000,
      async () => (await client.command('FLUSHALL')).type !== 'error' || null,
    );
    await everyNodeHas(
      'empty tables',
      (info) => Number(info.get('table_bytes')) < 100_000 && info.get('out_of_space') === 'no',
    );
    await writesResume(client);
  },
);
