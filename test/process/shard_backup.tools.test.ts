/** Backup, restore, import, export, verify, repair and readdress of a cluster with shards, with real processes. */

import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { IS_LONG } from '../long.ts';
import { makeAuthority } from './certificates.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { freePorts } from './ports.ts';

const KEYS = Array.from({ length: 1100 }, (_none, at) => `key${at}`).sort();
const clusters: ProcessCluster[] = [];
const at = (port: number) => `127.0.0.1:${port}`;

afterEach(async () => {
  for (const cluster of clusters.splice(0)) await cluster.stop();
});

async function prepare(nodes: number): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.prepare([], nodes);
  clusters.push(cluster);
  return cluster;
}

/** Sends operators' commands, and waits until the cluster has done what they ask. */
async function operate(cluster: ProcessCluster, port: number, ...commands: string[]): Promise<void> {
  const ask = async (command: string): Promise<string> => {
    const client = await cluster.connect(port).catch(() => null);
    const [name, ...words] = command.split(' ');
    const reply = await client?.command(name, ...words).finally(() => client.close());
    if (reply?.type === 'bulk') return fromUtf8(reply.value ?? new Uint8Array(0));
    return reply !== undefined && 'text' in reply ? reply.text : '';
  };
  for (const command of commands)
    await eventually(command, 40_000, async () => ((await ask(command)) === 'OK' ? true : null));
  await eventually('settled shards', 60_000, async () =>
    (await ask('SHARD STATUS')).includes('settled:yes') ? true : null,
  );
}

/** Starts three nodes with four shards of two replicas, and imports the keys. */
async function filled(): Promise<ProcessCluster> {
  const cluster = await prepare(3);
  const [port] = cluster.ports;
  for (const each of cluster.ports) cluster.start(each);
  await operate(cluster, port, 'SHARD SPLIT INTO 4', 'SHARD SET REPLICAS 2');
  const file = `${cluster.directory}/keys.txt`;
  writeFileSync(
    file,
    [
      ...KEYS.map((key) => `SET ${key} v-${key}`),
      'VADD vectors REDUCE 1 VALUES 2 1 0 one',
      'VINDEX CREATE i PREFIX doc: PATH v DIM 2',
    ].join('\n'),
  );
  expect(await cluster.run('import', file, '--node', at(port))).toContain('1102');
  return cluster;
}

async function expectAllKeys(cluster: ProcessCluster, port: number): Promise<void> {
  await operate(cluster, port);
  const file = `${cluster.directory}/exported.jsonl`;
  await cluster.run('export', file, '--node', at(port));
  const records = readFileSync(file, 'utf8')
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
  expect(records.slice(0, KEYS.length)).toEqual(KEYS.map((key) => ({ key, value: `v-${key}` })));
  expect(records.slice(KEYS.length)).toMatchObject([
    { vector_set: 'begin' },
    { name: 'one' },
    { input_dimensions: 2 },
    { vector_index: 'i' },
  ]);
}

it('shards go through import, an archive, a restore to fewer nodes, and export', async () => {
  const old = await filled();
  const archive = `${old.directory}/backup.tar.gz`;
  expect(await old.run('backup', '--node', at(old.ports[0]), archive)).toContain('complete with 4 shards');
  expect(await old.run('verify', archive)).toMatch(/^\S+: every checksum holds/);
  expect(await old.run('inspect', `${archive}/shard-4096/tables/CURRENT`)).toContain('manifest');
  expect(await old.run('restore', archive, `${old.directory}/store`)).toContain('--peers or --as server');
  const fresh = await prepare(2);
  expect(
    await fresh.run('restore', archive, fresh.directory, '--peers', fresh.ports.map(at).join()),
  ).toContain('restored, every checksum holds');
  for (const port of fresh.ports) fresh.start(port);
  await expectAllKeys(fresh, fresh.ports[1]);
});

if (IS_LONG)
  it('stopped nodes with shards are verified, and move to other addresses', async () => {
    const cluster = await filled();
    const directoryOf = (port: number): string => `${cluster.directory}/node-${port}`;
    const stop = (ports: readonly number[]) => Promise.all(ports.map((port) => cluster.end(port, 'SIGTERM')));
    await stop(cluster.ports);
    const first = directoryOf(cluster.ports[0]);
    expect(await cluster.run('verify', first)).toMatch(/^\S+: every checksum holds/);

    // The founders move by a new --peers alone, although the shards have recorded the old addresses.
    const ports = await freePorts(8);
    const [second, third] = [ports.slice(0, 4), ports.slice(4)];
    const founders = second.slice(0, 3);
    for (const [place, port] of founders.entries()) {
      renameSync(directoryOf(cluster.ports[place]), directoryOf(port));
      cluster.startAmong(port, founders);
    }
    await expectAllKeys(cluster, second[0]);

    cluster.join(second[3], second[0]);
    await eventually('a fourth voter', 40_000, async () =>
      (await cluster.info(second[3]))?.get('voters') === '1 2 3 4' ? true : null,
    );
    await operate(cluster, second[0], 'SHARD REBALANCE');
    await stop(second);
    for (const [place, port] of third.entries()) {
      expect(
        await cluster.run('readdress', directoryOf(second[place]), '--peers', third.map(at).join()),
      ).toContain('from now on');
      renameSync(directoryOf(second[place]), directoryOf(port));
    }
    for (const port of third) cluster.startAmong(port, third);
    await expectAllKeys(cluster, third[3]);
  });

if (IS_LONG)
  it('the last node of a cluster is repaired, and serves all shards alone', async () => {
    const old = await prepare(3);
    for (const each of old.ports) old.start(each);
    await operate(old, old.ports[0], 'SHARD SPLIT INTO 4', 'MSET a 1 b 2 c 3 d 4');
    await Promise.all(old.ports.map((port) => old.end(port, 'SIGTERM')));
    const alone = await prepare(1);
    const [port] = alone.ports;
    const [from, to] = [`${old.directory}/node-${old.ports[0]}`, `${alone.directory}/node-${port}`];
    expect(await old.run('repair', from, '--as', 'server', '--to', to)).toContain('nothing is lost');
    alone.start(port);
    await operate(alone, port, 'RENAME a e');
    expect(await alone.run('export', '-', '--node', at(port))).toContain('{"key":"e","value":"1"}');
    expect(await alone.run('backup', '--node', at(port), `${alone.directory}/backup`)).toContain(
      'complete with 4 shards',
    );
  });

if (IS_LONG)
  it('a backup fetches shards from other nodes with its login and TLS, and a restore keeps the users', async () => {
    const authority = await makeAuthority();
    onTestFinished(authority.remove);
    const { flags } = await authority.issue();
    const [old, fresh] = [await prepare(2), await prepare(1)];
    old.options = fresh.options = flags;
    old.access = { tls: { ca: authority.ca } };
    for (const each of old.ports) old.start(each);
    await operate(old, old.ports[0], 'SHARD SET REPLICAS 1', 'SHARD SPLIT INTO 4', 'MSET a 1 b 2 c 3 d 4');
    await old.lock('admin', 'secret');
    const tls = ['--tls-ca', authority.caFile];
    const login = [...tls, '--user', 'admin', '--password-file', authority.file('password', 'secret')];
    const backup = `${old.directory}/backup`;
    expect(await old.run('backup', '--node', at(old.ports[0]), backup, ...tls)).toContain('NOAUTH');
    // A node deletes a removed replica about an election timeout after the cluster has settled.
    await eventually('two shards that the first node must fetch', 40_000, async () =>
      (await old.info(old.ports[0]))?.get('shards_hosted') === '2' ? true : null,
    );
    expect(await old.run('backup', '--node', at(old.ports[0]), backup, ...login)).toContain(
      'complete with 4 shards',
    );

    const [port] = fresh.ports;
    await fresh.run('restore', backup, fresh.directory, '--peers', at(port));
    fresh.access = old.access;
    fresh.start(port);
    await operate(fresh, port);
    const exported = await fresh.run('export', '-', '--node', at(port), ...login);
    expect(exported.match(/"value":"\d"/g)).toHaveLength(4);
    expect(await fresh.run('export', '-', '--node', at(port), ...tls)).toContain('NOAUTH');
  });
