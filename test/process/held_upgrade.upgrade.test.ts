/** The manual's upgrade from the last release, and the way back, while that release's drivers and proxy keep writing. */
import { execFile, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { Redis } from 'ioredis';
import { describe, expect, it, onTestFinished } from 'vitest';
import { OLDEST_PEER_REVISION, PEER_REVISION } from '../../src/base/peer_revision.ts';
import { open } from '../../src/index.ts';
import { TARGET as RUST_TARGET } from '../drivers/rust.ts';
import { Agent } from '../drivers/support/agent.ts';
import { hostsOf } from '../drivers/support/stage.ts';
import type { Program } from '../drivers/toolchain.ts';
import { lastRelease } from '../earlier.ts';
import { LOADER } from '../loader.ts';
import { IS_LONG } from '../long.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { freePorts } from './ports.ts';

const RELEASE = await lastRelease();
const OLD = RELEASE.program;
const NEW = ProcessCluster.program;
const HOLD = ['--hold-revision', `${OLDEST_PEER_REVISION}`];
const TOO_NEW = `holds data of peer revision ${PEER_REVISION}`;
/** Adds a member to four collections, and returns the least of their sizes. */
const ADD_MEMBER = `
  local hash, set, zset, stream = KEYS[1], KEYS[1] .. 's', KEYS[1] .. 'z', KEYS[1] .. 'x'
  local size = redis.call('HLEN', hash)
  local member = size .. string.rep('.', 100)
  redis.call('HSET', hash, member, size)
  redis.call('SADD', set, member)
  redis.call('ZADD', zset, size % 7, member)
  redis.call('XADD', stream, '*', 'member', member)
  return math.min(size + 1, redis.call('SCARD', set), redis.call('ZCOUNT', zset, 0, 7), redis.call('XLEN', stream))`;

const node = (...args: string[]) => promisify(execFile)(process.execPath, args);
const oldModule = (path: string) => JSON.stringify(pathToFileURL(join(RELEASE.directory, path)));

/** Lets the release's Rust driver reuse the compiled dependencies. Its own profile keeps Cargo from taking today's driver for it. */
function shareRustDependencies(): void {
  const directory = join(RELEASE.directory, '.cargo');
  const config = `build.build-dir = ${JSON.stringify(RUST_TARGET)}\nprofile.dev.package.envelopedb.codegen-units = 17\n`;
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, 'config.toml'), config);
}

async function oldAgents(): Promise<Agent[]> {
  shareRustDependencies();
  const build = `import(${oldModule('test/drivers/support/agent.ts')}).then((m) => m.selectedAgents()).then(JSON.stringify).then(console.log)`;
  const programs: [string, Program][] = JSON.parse(
    (await promisify(execFile)(process.execPath, ['--import', LOADER, '-e', build])).stdout,
  );
  const agents = programs.map(([name, program]) => new Agent(name, program));
  onTestFinished(() => agents.forEach((agent) => void agent.kill()));
  return agents;
}

function connect(port: number): Redis {
  const client = new Redis({ host: '127.0.0.1', port, maxRetriesPerRequest: null }).on('error', () => {});
  onTestFinished(() => client.disconnect());
  return client;
}

async function throughProxy(program: readonly string[], nodes: readonly number[]): Promise<Redis> {
  const [port] = await freePorts(1);
  const args = [...program, 'proxy', '--port', `${port}`, '--nodes', hostsOf(nodes)];
  const proxy = spawn(process.execPath, args, { stdio: 'ignore' });
  onTestFinished(() => void proxy.kill('SIGKILL'));
  return connect(port);
}

/** Repeats each increment until it is stopped. Every answer must be one more than the last. */
function keepCounting(increments: (() => Promise<unknown>)[]) {
  const counts = increments.map(() => 0);
  const faults: string[] = [];
  let isRunning = true;
  const loops = increments.map(async (increment, at) => {
    while (isRunning && faults.length === 0) {
      const answer = await increment().catch(String);
      if (Number(answer) !== ++counts[at]) faults.push(`writer ${at}, call ${counts[at]}: ${answer}`);
    }
  });
  return {
    async expectProgress() {
      const wanted = counts.map((count) => count + 5);
      const isOver = () => faults.length > 0 || counts.every((count, at) => count >= wanted[at]);
      await eventually('more writes', 60_000, async () => isOver() || null);
      expect(faults).toEqual([]);
    },
    async stop() {
      isRunning = false;
      await Promise.all(loops);
      expect(faults).toEqual([]);
    },
  };
}

async function expectUpgrade(cluster: ProcessCluster, stage: string): Promise<void> {
  for (const port of cluster.ports)
    await expect
      .poll(async () => (await cluster.info(port))?.get('upgrade'), { timeout: 60_000 })
      .toBe(stage);
}

async function expectNoNewCommand(client: Redis): Promise<void> {
  await expect(client.expireat('d', 253_402_300_799)).rejects.toThrow('invalid expire time');
}

/** A node takes its lock, and draws an identity if it has none, before it opens the data. */
const NO_DATA = /^(LOCK|founder\.json)/;

function digestsOf(directory: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((name) => !NO_DATA.test(name) && statSync(join(directory, name)).isFile())
    .map(
      (name) =>
        `${name} ${createHash('sha1')
          .update(readFileSync(join(directory, name)))
          .digest('hex')}`,
    )
    .sort();
}

async function expectRefusal(directory: string, why: string, ...args: string[]): Promise<void> {
  const before = digestsOf(directory);
  await expect(node(...args)).rejects.toThrow(why);
  expect(digestsOf(directory)).toEqual(before);
}

describe.skipIf(!RELEASE.isBuilt)('the last release', () => {
  if (IS_LONG)
    it.each([1, 2])(
      'takes back a held cluster of %i shards under load, and is refused by a finished one',
      async (shards) => {
        const agents = await oldAgents();
        const cluster = await ProcessCluster.prepare();
        onTestFinished(() => cluster.stop());
        const { ports, directory } = cluster;
        const first = hostsOf([ports[0]]);
        for (const port of ports) cluster.start(port, OLD);
        await cluster.leader();
        if (shards > 1) await cluster.split(shards);
        const proxies = [await throughProxy(OLD, ports), await throughProxy(NEW, ports)];
        for (const [at, proxy] of proxies.entries()) await proxy.call('JSON.SET', `doc${at}`, '$', '{"n":0}');
        for (const agent of agents)
          await agent.send({ op: 'connect', client: 'a', url: `envelopedb://${hostsOf(ports)}` });
        const load = keepCounting([
          ...agents.map((agent) => async () => {
            const { result, error } = await agent.send({
              op: 'increment',
              client: 'a',
              key: agent.name,
              by: '1',
              timeoutMs: 60_000,
            });
            return result ?? error?.message;
          }),
          ...proxies.map((proxy, at) => () => proxy.call('JSON.NUMINCRBY', `doc${at}`, '.n', 1)),
          // These collections outgrow their keys' records.
          ...proxies.map((proxy, at) => () => proxy.rpush(`list${at}`, 'element'.repeat(30))),
          ...proxies.map((proxy, at) => () => proxy.eval(ADD_MEMBER, 1, `{members${at}}`)),
          // With shards, the two keys lie in different shards.
          () => proxies[1].eval(`redis.call('JSON.SET', 'a', '$', '{}') return redis.call('INCR', 'b')`, 0),
        ]);
        const restartAll = async (program: readonly string[], options: string[]): Promise<void> => {
          cluster.options = options;
          for (const [at, port] of ports.entries()) {
            await node(...NEW, 'member', 'can-stop', `${at + 1}`, '--wait-ms', '1min', '--node', first);
            expect(await cluster.end(port, 'SIGTERM')).toBe(0);
            cluster.start(port, program);
            await cluster.leader();
            await load.expectProgress();
          }
        };

        await restartAll(NEW, HOLD);
        await expectUpgrade(cluster, 'held');
        await expectNoNewCommand(proxies[1]);
        await load.expectProgress();
        await restartAll(OLD, []);
        await restartAll(NEW, HOLD);
        // It is refused until this node has reached the restarted one.
        await expect
          .poll(() => cluster.member(ports[1], 'finish-upgrade'), { timeout: 60_000 })
          .toContain('the upgrade is finished');
        await expectUpgrade(cluster, 'complete');
        await load.expectProgress();
        await load.stop();
        expect(cluster.log).not.toMatch(/state-diverged|node-failed/);

        const [joiner] = await freePorts(1);
        const late = spawn(process.execPath, [
          ...OLD,
          'node',
          `${joiner}`,
          '--data',
          directory,
          '--join',
          first,
        ]);
        onTestFinished(() => void late.kill('SIGKILL'));
        let log = '';
        late.stderr.on('data', (text) => {
          log += text;
        });
        await expect.poll(() => log, { timeout: 60_000 }).toContain('has finished its upgrade');
        expect(await cluster.info(joiner)).toBeNull();
        for (const port of ports)
          expect((await cluster.info(port))?.get('common_peer_revision')).toBe(`${PEER_REVISION}`);
      },
    );

  it('refuses a finished node and all its copies, and changes none', async () => {
    const cluster = await ProcessCluster.prepare(HOLD, 1);
    onTestFinished(() => cluster.stop());
    const [port] = cluster.ports;
    const address = hostsOf([port]);
    const path = (name: string): string => join(cluster.directory, name);
    const readByOld = (name: string): string[] => [
      '-e',
      `import(${oldModule('dist/src/index.js')}).then((m) => m.open(process.argv[1]))
        .then((db) => { console.log(db.bucket('default', { values: 'json' }).get('doc')); return db.close(); })`,
      path(name),
    ];
    cluster.start(port);
    await connect(port).call('JSON.SET', 'doc', '$', '{"n":1}');
    await expectNoNewCommand(connect(port));
    expect(await cluster.member(port, 'finish-upgrade')).toContain('the upgrade is finished');
    await node(...NEW, 'backup', '--node', address, path('backup'));
    await cluster.end(port, 'SIGKILL');
    const own = path(`node-${port}`);
    await node(...NEW, 'restore', path('backup'), path('restored'), '--peers', address);
    await node(...NEW, 'repair', own, '--as', 'server', '--to', path(`repaired/node-${port}`));
    for (const data of ['', 'restored', 'repaired'].map(path)) {
      const start = [...OLD, 'node', `${port}`, '--data', data, '--peers', address];
      await expectRefusal(`${data}/node-${port}`, TOO_NEW, ...start);
    }
    await expectRefusal(own, TOO_NEW, ...OLD, 'repair', own, '--as', 'server');

    await node(...NEW, 'restore', path('backup'), path('store'));
    const db = await open(path('store'));
    await db.checkpoint(path('checkpoint'));
    await db.close();
    for (const name of ['store', 'checkpoint']) await expectRefusal(path(name), TOO_NEW, ...readByOld(name));
  });
});
