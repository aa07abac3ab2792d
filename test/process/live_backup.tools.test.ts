/** Backups of running nodes, as docs/backups.md describes them. */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { afterEach, expect, it, vi } from 'vitest';
import { restore as restoreHere } from '../../src/cli/live_backup.ts';
import { OnceClient, open } from '../../src/index.ts';
import { startCli } from '../cli/run_cli.ts';
import { PROGRAM } from '../loader.ts';
import { IS_LONG } from '../long.ts';
import { ProcessCluster } from './cluster.ts';

const clusters: ProcessCluster[] = [];
const at = (port: number) => `127.0.0.1:${port}`;

afterEach(async () => {
  for (const cluster of clusters.splice(0)) await cluster.stop();
});

it('restores a backup taken under load at other addresses, with exactly the state at its revision', async () => {
  const old = await ProcessCluster.start(['--memtable-bytes', '256KiB', '--compression', 'deflate']);
  clusters.push(old);
  const leader = await old.leader();
  await old.allAnswer();
  const from = at(old.ports.find((port) => port !== leader) ?? 0);
  const writer = new OnceClient({ addresses: old.ports.map((port) => ({ host: '127.0.0.1', port })) });
  const writes: { key: string; revision: number; value: string }[] = [];
  let isLoading = true;
  const load = Array.from({ length: 8 }, async (_none, lane) => {
    for (let n = 0; isLoading; n++) {
      const [key, value] = [`k${lane}:${n % 50}`, String(n).repeat(50)];
      const reply = await writer.write('SET', key, value, 'REV');
      writes.push({
        key,
        value,
        revision: reply.type === 'integer' ? reply.value : expect.fail(JSON.stringify(reply)),
      });
    }
  });
  // Avoid an unhandled rejection: a failure is reported where `load` is awaited, unless the test has already ended.
  void Promise.allSettled(load);
  const [first, second] = [`${old.directory}/first`, `${old.directory}/second.tar.gz`];
  expect(await old.run('backup', '--node', from, first)).toContain('every checksum holds');
  const acknowledged = Math.max(...writes.map(({ revision }) => revision));
  const index = Number(
    /revision (\d+)/.exec(await old.run('backup', '--node', from, '--base', first, second))?.[1],
  );
  await vi.waitFor(() => expect(writes.at(-1)?.revision).toBeGreaterThan(index), 20_000);
  isLoading = false;
  await Promise.all(load);
  await writer.close();
  expect(index).toBeGreaterThanOrEqual(acknowledged);

  const fresh = await ProcessCluster.prepare();
  clusters.push(fresh);
  const restore = ['--peers', fresh.ports.map(at).join()];
  const attempt = String(Math.floor(Date.now() / 1000));
  // The third node is restored from the wrong backup.
  for (const [place, backup] of [second, second, first].entries())
    expect(
      await fresh.run(
        'restore',
        backup,
        fresh.directory,
        ...restore,
        '--node',
        String(place + 1),
        '--attempt',
        attempt,
      ),
    ).toContain(`envelopedb node ${fresh.ports[place]}`);
  for (const port of fresh.ports) fresh.start(port);
  const client = await fresh.connect(await fresh.leader());
  const expected = new Map(
    writes.filter(({ revision }) => revision <= index).map((write) => [write.key, write]),
  );
  expect(await client.command('DBSIZE')).toEqual({ type: 'integer', value: expected.size });
  const found = await Promise.all([...expected.keys()].map((key) => client.getRevision(key)));
  expect(found.map((one) => [one?.revision, new TextDecoder().decode(one?.value)])).toEqual(
    [...expected.values()].map(({ revision, value }) => [revision, value]),
  );
  await client.set('after', 'restore');
  client.close();
  await fresh.allAnswer();
  const [right, , wrong] = await Promise.all(fresh.ports.map((port) => fresh.info(port)));
  expect([wrong?.get('leader'), wrong?.get('cluster') === right?.get('cluster')]).toEqual(['none', false]);
});

if (IS_LONG)
  it('a backup respects its rate limit, resumes, fetches only new data, and works through a pipe', async () => {
    const server = await ProcessCluster.prepare(['--table-bytes', '100kB'], 1);
    clusters.push(server);
    const { directory, ports } = server;
    server.start(ports[0]);
    await server.allAnswer();
    const client = await server.connect(ports[0]);
    await Promise.all(Array.from({ length: 400 }, (_none, n) => client.set(`k${n}`, 'v'.repeat(10_240))));
    await client.command('MERGE');
    client.close();
    const backup = ['backup', '--node', at(ports[0])];
    const slow = startCli([...backup, `${directory}/a`, '--bytes-per-second', '200kB']);
    await vi.waitFor(
      () => expect(readdirSync(`${directory}/a.partial/tables`).length).toBeGreaterThan(3),
      30_000,
    );
    slow.kill('SIGKILL');
    await once(slow, 'exit');
    expect(existsSync(`${directory}/a`)).toBe(false);
    expect(await server.run(...backup, `${directory}/a`)).toMatch(
      /(3\.9\d|4|4\.0\d)MiB; ([12](\.\d+)?|3|3\.[0-8]\d?)MiB fetched/,
    );
    const piped = spawnSync(process.execPath, [...PROGRAM, ...backup, '-', '--base', `${directory}/a`], {
      maxBuffer: 2 ** 24,
    });
    expect(String(piped.stderr)).toContain('0B fetched');

    const restore = (input: Buffer) =>
      spawnSync(process.execPath, [...PROGRAM, 'restore', '-', `${directory}/store`], { input }).status;
    expect([piped.stdout.subarray(0, 2 ** 21), readFileSync('README.md'), piped.stdout].map(restore)).toEqual(
      [1, 1, 0],
    );
    const db = await open(`${directory}/store`);
    expect(db.bucket('default').get('k399')).toHaveLength(10_240);
    await db.close();
    expect(readdirSync(directory).sort()).toEqual(['a', `node-${ports[0]}`, 'store']);
  });

it('backups that differ in only one value restore to different clusters', async () => {
  const place = await ProcessCluster.prepare();
  clusters.push(place);
  const numbers = [];
  const attempt = String(Date.now());
  for (const value of ['v1', 'v2']) {
    const path = `${place.directory}/${value}`;
    const db = await open(path);
    await db.bucket().put('k', value);
    await db.flush();
    await db.backup(`${path}.backup`);
    await db.close();
    await restoreHere(`${path}.backup`, `${path}.nodes`, {
      peers: '127.0.0.1:1',
      node: 0,
      as: '',
      attempt,
    });
    numbers.push(JSON.parse(readFileSync(`${path}.nodes/node-1/identity.json`, 'utf8')).cluster);
  }
  expect(numbers[0]).not.toBe(numbers[1]);
  // Two restores of one backup must not mix either.
  const again = (name: string, node: number) =>
    restoreHere(`${place.directory}/v1.backup`, `${place.directory}/${name}`, {
      peers: '127.0.0.1:1,127.0.0.1:2',
      node,
      as: '',
    });
  const numberOf = (name: string, node: number) =>
    JSON.parse(readFileSync(`${place.directory}/${name}/node-${node}/identity.json`, 'utf8')).cluster;
  for (const name of ['a', 'b']) await again(name, 0);
  expect(numberOf('a', 1)).toBe(numberOf('a', 2));
  expect(numberOf('a', 1)).not.toBe(numberOf('b', 1));
  await expect(again('c', 2)).rejects.toThrow('give --attempt');
});
