/** Continuous backups with real processes, against MinIO, SeaweedFS and a folder. */
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GRACE_MS } from '../../src/backup/history/pieces.ts';
import { deleteHistory } from '../../src/backup/history/pruning.ts';
import { FORMATS, withHistory } from '../../src/cli/history_source.ts';
import { Client } from '../../src/client/client.ts';
import { itemsOf, textOf } from '../../src/display/replies.ts';
import { runToEnd } from '../../src/io/node/run_to_end.ts';
import { HAS_MINIO, HAS_SEAWEED, startMinio, startSeaweed, useEnvironment } from '../backup/s3_servers.ts';
import { HISTORY_KEY_TEXT, HISTORY_KEYS } from '../fixtures/with_history.ts';
import { IS_LONG } from '../long.ts';
import { Bank } from './bank.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { Follower } from './follower.ts';

const at = (port: number) => `127.0.0.1:${port}`;

async function prepare(nodes: number): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.prepare([], nodes);
  onTestFinished(() => cluster.stop());
  return cluster;
}

async function inS3(start: typeof startMinio): Promise<string> {
  const server = await start();
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    await server.stop();
  });
  useEnvironment(server.env);
  return `${server.address}/my history`;
}

function follow(...settings: ConstructorParameters<typeof Follower>): Follower {
  const follower = new Follower(...settings);
  onTestFinished(async () => void (await follower.end('SIGKILL')));
  return follower;
}

/** Sends the command to the first node once that has a leader, and returns the texts of the reply. */
async function ask(cluster: ProcessCluster, name: string, ...words: string[]): Promise<string[]> {
  return await eventually(name, 60_000, async () => {
    const client = await cluster.connect(cluster.ports[0]).catch(() => null);
    const reply = await client?.command(name, ...words).finally(() => client.close());
    if (reply === undefined || reply.type === 'error') return null;
    return (reply.type === 'array' ? itemsOf(reply) : [reply]).map(textOf);
  });
}

/** Returns the new cluster, started, and what the restores have printed. */
async function restored(nodes: number, address: string, ...flags: string[]) {
  const cluster = await prepare(nodes);
  const peers = ['--peers', cluster.ports.map(at).join(), '--attempt', String(Date.now())];
  // Each node replays by itself, as on a machine of its own.
  const outputs = await Promise.all(
    cluster.ports.map((_port, place) =>
      cluster.run('restore', address, cluster.directory, ...peers, '--node', `${place + 1}`, ...flags),
    ),
  );
  for (const output of outputs) expect(output).toContain('restored, every checksum holds');
  for (const port of cluster.ports) cluster.start(port);
  return { cluster, output: outputs[0] };
}

async function undoesFlush(address: string): Promise<void> {
  const old = await prepare(1);
  const [port] = old.ports;
  const key = ['--encryption-key-file', `${old.directory}/key`];
  writeFileSync(key[1], `${randomBytes(32).toString('hex')}\n`);
  old.start(port);
  await ask(old, 'SET', 'in-base', '1');
  const follower = follow(port, address, key);
  await follower.says('a base is complete');
  await ask(old, 'SET', 'in-log', '1');
  await ask(old, 'FLUSHALL');
  const time = await eventually('the drop in the listing', 60_000, async () => {
    const listing = await old.run('inspect', address, ...key);
    return /emptied +all buckets, by \S+: undo --at (\S+)\n/.exec(listing)?.[1] ?? null;
  });
  const [{ cluster, output }, verified, unkeyed] = await Promise.all([
    restored(2, address, '--at', time, ...key),
    old.run('verify', address, ...key),
    old.run('restore', address, `${old.directory}/store`),
  ]);
  expect(output).toContain(`restoring the moment ${time}`);
  expect((await ask(cluster, 'KEYS', '*')).sort()).toEqual(['in-base', 'in-log']);
  expect(verified).toContain('every checksum holds');
  expect(unkeyed).toContain('--encryption-key-file');
  expect(await old.run('restore', address, `${old.directory}/store`, ...key)).toContain(
    `after the emptying of all buckets: to undo that, restore --at ${time}`,
  );
  expect(await follower.end()).toBe(0);
}

it.skipIf(!HAS_MINIO)('an encrypted history in MinIO undoes a FLUSHALL', async () =>
  undoesFlush(await inS3(startMinio)),
);

it.skipIf(!HAS_MINIO)('two clusters at one address in MinIO are two histories', async () => {
  const address = await inS3(startMinio);
  const places = await Promise.all([prepare(1), prepare(1)]);
  for (const [at, place] of places.entries()) {
    place.start(place.ports[0]);
    await ask(place, 'SET', `key${at}`, '1');
    await place.run('backup', '--node', `127.0.0.1:${place.ports[0]}`, address);
  }
  const [place] = places;
  const refusal = await place.run('restore', address, `${place.directory}/store`);
  const names = [...refusal.matchAll(/^ {2}(\w+) {2}\S+ to \S+, a base of/gm)].map(([, name]) => name);
  expect(names, refusal).toHaveLength(2);
  const { cluster } = await restored(1, address, '--history', names[0]);
  expect(await ask(cluster, 'KEYS', '*')).toEqual(['key0']);
  expect(await place.run('delete-history', address, names[0])).toContain('its cluster may be running');
  const options = { ...FORMATS, nowMs: Date.now() + 2 * GRACE_MS };
  await withHistory(address, { encryptionKeyFile: '' }, ({ store, outline }) =>
    runToEnd(deleteHistory(store, outline, names[0], options)),
  );
  expect(await place.run('verify', address)).toContain('every checksum holds');
  expect(await place.run('restore', address, `${place.directory}/store`)).toContain(`of history ${names[1]}`);
});

if (IS_LONG)
  it.skipIf(!HAS_SEAWEED)('so does one in SeaweedFS', async () => undoesFlush(await inS3(startSeaweed)));

describe('a history in a folder', () => {
  it('of the first format is restored', async () => {
    const place = await prepare(0);
    const [folder, key] = [
      'test/fixtures/62551309/history',
      ['--encryption-key-file', `${place.directory}/key`],
    ];
    writeFileSync(key[1], HISTORY_KEY_TEXT);
    const time = /undo --at (\S+)/.exec(await place.run('inspect', folder, ...key))?.[1] ?? '';
    const { cluster } = await restored(1, folder, '--at', time, ...key);
    expect((await ask(cluster, 'KEYS', '*')).sort()).toEqual(HISTORY_KEYS);
  });

  it('takes single backups, reads a time without a zone, and names a short object', async () => {
    vi.stubEnv('TZ', 'Asia/Kolkata');
    onTestFinished(() => void vi.unstubAllEnvs());
    const old = await prepare(1);
    const [port] = old.ports;
    const [folder, store, key] = ['history', 'store', 'key'].map((name) => `${old.directory}/${name}`);
    writeFileSync(key, randomBytes(32));
    const run = (...words: string[]) => old.run(...words, '--encryption-key-file', key);
    old.start(port);
    await ask(old, 'SET', 'a-secret-name', '1');
    expect(await run('backup', '--node', at(port), old.directory)).toContain(
      'is neither empty nor a history',
    );
    expect(await run('backup', '--node', at(port), folder)).toMatch(/complete as of \S+\+05:30/);
    const [piece] = readdirSync(`${folder}/pieces`).map((name) => `${folder}/pieces/${name}`);
    expect(readFileSync(piece, 'latin1')).not.toContain('a-secret-name');

    const output = await run('restore', folder, store, '--at', '2099-01-01 14:05');
    expect(output).toContain('is read in Asia/');
    expect(output).toContain('2099-01-01T14:05:00.000+05:30');
    expect(output).toContain('the history ends there');
    expect(await run('backup', store, `${folder}2`)).toContain('complete as of');
    expect(await run('restore', `${folder}2`, `${store}2`)).toContain('complete, every checksum holds');

    truncateSync(piece, 60);
    for (const words of [
      ['verify', folder],
      ['restore', folder, `${store}3`],
    ])
      expect(await run(...words)).toContain(piece);
    expect(readdirSync(old.directory).filter((name) => /^\.|store3/.test(name))).toEqual([]);
  });
});

/** Writes numbered keys one after another, each through another node, and notes when each began. */
class OrderedWrites {
  readonly beganAtMs: number[] = [];
  isOpen = true;
  readonly done: Promise<void>;

  constructor(ports: readonly number[]) {
    this.done = this.#run(ports);
  }

  async #run(ports: readonly number[]): Promise<void> {
    const clients = new Map<number, Client>();
    for (let attempt = 0, next = 0; this.isOpen; attempt++) {
      const port = ports[attempt % ports.length];
      this.beganAtMs[next] ??= Date.now();
      try {
        const client = clients.get(port) ?? (await Client.connect({ host: '127.0.0.1', port }));
        clients.set(port, client);
        await client.set(`order:${next}`, '');
        next++;
      } catch {
        clients.get(port)?.close();
        clients.delete(port);
      }
    }
    for (const client of clients.values()) client.close();
  }
}

if (IS_LONG)
  it.skipIf(!HAS_MINIO)(
    'twenty moments of transfers and ordered writes are consistent, under kills, splits and skewed clocks',
    async () => {
      const address = await inS3(startMinio);
      const cluster = await prepare(5);
      const { ports } = cluster;
      const start = (place: number): void => {
        const skew = `const now = Date.now; Date.now = () => now() + ${[0, 4000, -4000, 1500, -700][place]}`;
        cluster.start(ports[place], ['--import', `data:text/javascript,${skew}`, ...ProcessCluster.program]);
      };
      for (const place of ports.keys()) start(place);
      await cluster.allAnswer();
      await cluster.allConnected();
      await ask(cluster, 'SHARD', 'SET', 'REPLICAS', '3');
      await cluster.split(4);
      const flags = ['--base-every-ms', '15s'];
      let follower = follow(ports[0], address, flags);
      await follower.says('a base is complete');
      const [bank, ordered] = [new Bank(ports), new OrderedWrites(ports)];
      onTestFinished(() => bank.close());
      const fromMs = Date.now();
      /** Keeps up the load until a node knows of a moment from after the call. */
      const isStored = async (): Promise<void> => {
        const sinceMs = Date.now();
        await bank.works();
        await eventually('a new moment', 60_000, async () => {
          const spans = (await cluster.run('inspect', address, '--json')).match(/^\{"type":"span".*/gm) ?? [];
          return spans.some((span) => Date.parse(JSON.parse(span).to) > sinceMs + 4000) || null;
        });
      };
      for (const place of ports.keys()) {
        await cluster.end(ports[place], 'SIGKILL');
        await isStored();
        start(place);
        await cluster.allAnswer();
        if (place === 1) await ask(cluster, 'SHARD', 'SPLIT', 'INTO', '8');
        if (place === 2) {
          await follower.end('SIGKILL');
          follower = follow(ports[4], address, flags);
        }
      }
      ordered.isOpen = false;
      const toMs = Date.now();
      await Promise.all([ordered.done, bank.check()]);
      await follower.end();
      await cluster.stop();

      const seen = new Set<string>();
      // Two times may lead to the same moment.
      for (let at = 1; at <= 24; at++) {
        const wantedMs = Math.round(fromMs + 2000 + ((toMs - fromMs - 2000) * at) / 24);
        const { cluster: copy, output } = await restored(
          1,
          address,
          '--at',
          new Date(wantedMs).toISOString(),
        );
        const moment = /restoring the moment (\S+)/.exec(output)?.[1] ?? '';
        const orders = (await ask(copy, 'KEYS', 'order:*')).map((key) => Number(key.slice('order:'.length)));
        const accounts = await ask(copy, 'KEYS', 'account:*');
        const balances = await ask(copy, 'MGET', 'none', ...accounts);
        await copy.stop();
        expect(Date.parse(moment)).toBeLessThanOrEqual(wantedMs);
        expect(
          orders.sort((a, b) => a - b),
          moment,
        ).toEqual([...orders.keys()]);
        expect(ordered.beganAtMs[orders.length - 1], moment).toBeLessThanOrEqual(Date.parse(moment));
        expect(accounts.length, moment).toBeGreaterThan(0);
        expect(
          balances.reduce((sum, balance) => sum + Number(balance), 0),
          moment,
        ).toBe(0);
        seen.add(`${moment}: ${orders.length} ordered writes`);
      }
      process.stderr.write(`${[...seen].join('\n')}\n`);
      expect(seen.size).toBeGreaterThanOrEqual(20);
    },
    600_000,
  );
