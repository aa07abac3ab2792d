/** The real proxy before three real nodes with mutual TLS. */
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { Redis, type RedisOptions } from 'ioredis';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { runCli } from '../cli/run_cli.ts';
import { makeAuthority } from './certificates.ts';
import { ProcessCluster } from './cluster.ts';
import { freePorts } from './ports.ts';
import { ProxyProcess } from './proxy_process.ts';

const LOGIN = { username: 'admin', password: 'for-a-test' };
let authority: Awaited<ReturnType<typeof makeAuthority>>;
let cluster: ProcessCluster;
let tlsFlags: string[];

beforeAll(async () => {
  authority = await makeAuthority();
  cluster = await ProcessCluster.start([...(await authority.issue()).flags, '--tls-clients', 'certificate']);
  // It has the name of the administrator.
  const { tls, flags } = await authority.issue(LOGIN.username);
  cluster.access = { tls };
  tlsFlags = flags;
  await cluster.leader();
  await cluster.lock(LOGIN.username, LOGIN.password);
});

afterAll(async () => {
  await cluster.stop();
  authority.remove();
});

async function startProxy(...flags: string[]): Promise<ProxyProcess> {
  const proxy = await ProxyProcess.start(cluster.ports, ...flags);
  onTestFinished(async () => void (await proxy.end()));
  return proxy;
}

function connect(options: Omit<RedisOptions, 'replyMapping'>): Redis {
  const client = new Redis({ host: '127.0.0.1', ...options }).on('error', () => {});
  onTestFinished(() => client.disconnect());
  return client;
}

it('lends its clients none of the rights of its certificate', async () => {
  const { port } = await startProxy(...tlsFlags);
  await expect(connect({ port, enableReadyCheck: false }).get('k')).rejects.toThrow(/^NOAUTH/);
  expect(await connect({ port, ...LOGIN }).set('k', 'v')).toBe('OK');
});

it('says why it cannot connect without a certificate', async () => {
  const [admin] = await freePorts(1);
  await startProxy('--tls-ca', authority.caFile, '--admin-port', `${admin}`);
  const ready = await fetch(`http://127.0.0.1:${admin}/readyz`);
  expect([ready.status, await ready.text()]).toEqual([503, expect.stringMatching(/certificate/i)]);
});

it('listens on a Unix socket, also after it was killed, and removes it when it stops', async () => {
  const path = join(cluster.directory, 'proxy.sock');
  await (await startProxy(...tlsFlags, '--socket', path)).end();
  const proxy = await startProxy(...tlsFlags, '--socket', path);
  expect(statSync(path).mode & 0o777).toBe(0o660);
  const client = connect({ path, ...LOGIN });
  expect(await client.incr('socket')).toBe(1);
  expect(await proxy.end('SIGTERM')).toBe(0);
  expect(existsSync(path)).toBe(false);
});

it('is a sentinel that names itself', async () => {
  const { port } = await startProxy(...tlsFlags);
  const client = connect({
    name: 'mymaster',
    sentinels: [{ host: '127.0.0.1', port }],
    ...LOGIN,
    sentinelUsername: LOGIN.username,
    sentinelPassword: LOGIN.password,
  });
  expect(await client.incr('sentinel')).toBe(1);
  expect(client.stream.remotePort).toBe(port);
});

it('has health and metrics', async () => {
  const [admin] = await freePorts(1);
  const { port } = await startProxy(...tlsFlags, '--admin-port', `${admin}`);
  const get = async (path: string) => await (await fetch(`http://127.0.0.1:${admin}${path}`)).text();
  await connect({ port, ...LOGIN }).incr('metrics');
  await expect.poll(() => get('/readyz'), { timeout: 10_000 }).toMatch(/^ready/);
  expect(JSON.parse(await get('/status'))).toMatchObject({ connections: 1 });
  expect(await get('/metrics')).toMatch(/^envelopedb_proxy_\w+\{command="incr"\} 1$/m);
});

it('passes a value of 16 MiB both ways', async () => {
  const client = connect({ port: (await startProxy(...tlsFlags)).port, ...LOGIN });
  const value = Buffer.alloc(16 * 1024 * 1024, 'v');
  await client.set('large', value);
  expect((await client.getBuffer('large'))?.equals(value)).toBe(true);
});

it.each([
  [['--host', '192.0.2.1'], 'is no loopback address'],
  [['--port', '0'], '--port 0 needs --socket'],
])('refuses %j', async (flags, message) => {
  expect(await runCli(['proxy', ...flags])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(message),
  });
});
