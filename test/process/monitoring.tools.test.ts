/** Tests the admin port, the logs and systemd notifications on real nodes started from a configuration file. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { get as getPlain } from 'node:http';
import { get as getSecure } from 'node:https';
import { text } from 'node:stream/consumers';
import { afterEach, expect, it, vi } from 'vitest';
import { makeAuthority } from './certificates.ts';
import { ProcessCluster } from './cluster.ts';
import { freePorts } from './ports.ts';

const has = (program: string) => spawnSync(program, ['--version']).status === 0;
const hasPromtool = has('promtool');
const canNotify = process.platform === 'linux' && has('python3');
if (!hasPromtool)
  process.stderr.write('left out: the check of metrics, alerts and dashboard; needs promtool\n');
if (!canNotify) process.stderr.write('left out: NOTIFY_SOCKET; needs Linux and Python\n');

let cluster: ProcessCluster;
const adminPorts = new Map<number, number>();
const soon = (check: () => unknown) => vi.waitFor(check, 30_000);

afterEach(async () => {
  vi.unstubAllEnvs();
  await cluster.stop();
});

async function start(nodes: number, flags: string[] = []): Promise<void> {
  cluster = await ProcessCluster.prepare([], nodes);
  const free = await freePorts(nodes);
  for (const [at, port] of cluster.ports.entries()) {
    const file = `${cluster.directory}/${port}.toml`;
    adminPorts.set(port, free[at]);
    // On a busy machine an election would add errors that the test does not count.
    writeFileSync(
      file,
      `admin-port = ${free[at]}\nelection-timeout-ms = "2500ms"\nmemtable-bytes = "64KiB"\n[log]\nformat = "json"\n`,
    );
    cluster.options = ['--config', file, ...flags];
    cluster.start(port);
  }
  for (const port of cluster.ports)
    await soon(async () => expect(await get(port, '/readyz')).toEqual([200, 'ok\n']));
}

async function get(node: number, path: string, options = {}): Promise<[number, string]> {
  const request = ('ca' in options ? getSecure : getPlain)({
    host: '127.0.0.1',
    port: adminPorts.get(node),
    path,
    agent: false,
    ...options,
  });
  const [response] = await once(request, 'response');
  return [response.statusCode, await text(response)];
}

async function scrape(node: number): Promise<Record<string, number>> {
  const [, body] = await get(node, '/metrics');
  return Object.fromEntries(
    [...body.matchAll(/^envelopedb_(.*) (\S+)$/gm)].map(([, name, value]) => [name, Number(value)]),
  );
}

const events = () => (cluster.log.match(/^.+\n/gm) ?? []).map((line) => JSON.parse(line));

it('metrics count the commands sent and show killed nodes', async () => {
  await start(3);
  const leader = await cluster.leader();
  const [asked, killed] = cluster.ports.filter((port) => port !== leader);
  const client = await cluster.connect(asked);
  const SETS = 'requests_total{command="set"}';
  for (let round = 0; round < 10; round++) {
    const many = (count: number, ...words: string[]) =>
      Array.from({ length: count }, (_none, n) => client.command(words[0], `k${n}`, ...words.slice(1)));
    const answers = Promise.all([
      ...many(200, 'SET', 'v'.repeat(100)),
      ...many(300, 'GET'),
      ...many(1, 'INCR'),
      ...many(2, 'NONSENSE'),
    ]);
    const sets = (await scrape(asked))[SETS] ?? 0;
    expect(sets >= 200 * round && sets <= 200 * (round + 1)).toBe(true);
    await answers;
  }
  expect(await scrape(asked)).toMatchObject({
    [SETS]: 2000,
    'request_duration_seconds_count{command="get"}': 3000,
    'request_duration_seconds_bucket{command="set",le="+Inf"}': 2000,
    'keyspace_lookups_total{result="miss"}': 1000,
    'request_errors_total{command="incr",code="rejected"}': 10,
    'request_errors_total{command="unknown",code="rejected"}': 20,
    'request_errors_total{command="set",code="rejected"}': 0,
    is_leader: 0,
  });
  const counted = await scrape(leader);
  expect(counted).toMatchObject({ is_leader: 1, proposals_total: 2010, commit_duration_seconds_count: 2010 });
  for (const name of [
    'commit_duration_seconds_sum',
    'apply_duration_seconds_sum',
    'log_sync_duration_seconds_sum',
    'flushes_total',
    'disk_free_bytes',
  ])
    await soon(async () => expect((await scrape(leader))[name], name).toBeGreaterThan(0));
  const peer = JSON.parse((await get(killed, '/status'))[1]).node;

  await soon(async () =>
    expect(await scrape(leader)).toMatchObject({
      [`peer_up{peer="${peer}"}`]: 1,
      [`follower_lag_entries{peer="${peer}"}`]: 0,
    }),
  );
  await client.command('CONFIG', 'SET', 'loglevel', 'debug');
  await cluster.end(killed, 'SIGKILL');
  await client.set('k', 'v');
  client.close();
  await soon(async () =>
    expect(await scrape(leader)).toMatchObject({
      [`peer_up{peer="${peer}"}`]: 0,
      [`follower_lag_entries{peer="${peer}"}`]: 1,
    }),
  );
  await soon(() =>
    expect(events()).toContainEqual(
      expect.objectContaining({ level: 'debug', event: 'peer-link-down', peer }),
    ),
  );
  expect(await get(asked, '/readyz')).toEqual([200, 'ok\n']);

  await cluster.end(leader, 'SIGKILL');
  await soon(async () => expect(await get(asked, '/readyz')).toEqual([503, 'no leader\n']));
  expect(await get(asked, '/livez')).toEqual([200, 'ok\n']);
  expect(await scrape(asked)).toMatchObject({ has_leader: 0, 'not_ready{reason="no leader"}': 1 });
  await soon(() =>
    expect(events().map(({ event }) => event)).toEqual(
      expect.arrayContaining(['leader-lost', 'peer-unreachable']),
    ),
  );
});

it('the admin port requires TLS and a user, except for health probes', async () => {
  const authority = await makeAuthority();
  const { ca } = authority;
  await start(1, (await authority.issue()).flags);
  const [port] = cluster.ports;
  cluster.access = { tls: { ca } };
  await cluster.lock('root', 'pä:ss');
  const client = await cluster.connect(port);
  await client.command('ACL', 'SETUSER', 'app', 'on', '>app', '+get');
  await client.command('ACL', 'SETUSER', 'scraper', 'on', '+info');
  client.close();
  const ways = [
    { auth: 'root:pä:ss' },
    { ca },
    { ca, auth: 'root:no' },
    { ca, auth: 'app:app' },
    { ca, auth: 'root:pä:ss' },
    (await authority.issue('scraper')).tls,
  ];
  authority.remove();
  const [, metrics] = await get(port, '/metrics', ways[4]);
  expect(Number(/^envelopedb_tls_expires_in_seconds (\d+)$/m.exec(metrics)?.[1]) / 86_400).toBeCloseTo(
    365,
    0,
  );
  for (const path of ['/metrics', '/status'])
    expect(await Promise.all(ways.map(async (way) => (await get(port, path, way))[0]))).toEqual([
      403, 401, 401, 403, 200, 200,
    ]);
  expect(
    [
      await get(port, '/readyz?verbose'),
      await get(port, '/other'),
      await get(port, '/'),
      await get(port, '/livez', { method: 'POST' }),
    ].map(([code]) => code),
  ).toEqual([200, 404, 403, 405]);
});

it.skipIf(!hasPromtool)(
  'Prometheus accepts the metrics, alerts and dashboard, and they are consistent with each other',
  async () => {
    await start(1);
    await cluster.info(cluster.ports[0]);
    const [, input] = await get(cluster.ports[0], '/metrics');
    execFileSync('promtool', ['check', 'metrics'], { input });
    const [dashboard, alerts] = ['dashboard.json', 'alerts.yml'].map((name) =>
      readFileSync(`docs/monitoring/${name}`, 'utf8'),
    );
    const rules = JSON.parse(dashboard.replaceAll('$__rate_interval', '1m'))
      .panels.flatMap(({ targets = [] }) => targets)
      .map(({ expr }: { expr: string }, at: number) => ({ record: `panel${at}`, expr }));
    expect(rules.length).toBeGreaterThan(20);
    writeFileSync(`${cluster.directory}/panels.yml`, JSON.stringify({ groups: [{ name: 'panels', rules }] }));
    execFileSync('promtool', [
      'check',
      'rules',
      'docs/monitoring/alerts.yml',
      `${cluster.directory}/panels.yml`,
    ]);
    execFileSync('promtool', ['test', 'rules', 'test/process/alerts.yml']);
    for (const [name] of (dashboard + alerts).matchAll(/\b(envelopedb|process|nodejs)_\w+/g))
      expect(input).toContain(`# TYPE ${name.replace(/_(bucket|count|sum)$/, '')} `);
  },
  60_000,
);

it.skipIf(!canNotify)(
  'a node notifies systemd when it is ready and when it stops',
  async () => {
    const name = `envelopedb-test-${process.pid}`;
    const listen = `import socket\ns = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)\ns.settimeout(60)\ns.bind('\\0${name}')\nprint(flush=True)\nprint(s.recv(99).decode(), s.recv(99).decode())`;
    const { stdout } = spawn('python3', ['-c', listen]);
    await once(stdout, 'readable');
    const heard = text(stdout);
    vi.stubEnv('NOTIFY_SOCKET', `@${name}`);
    await start(1);
    await cluster.end(cluster.ports[0], 'SIGTERM');
    expect((await heard).trim()).toBe('READY=1 STOPPING=1');
  },
  60_000,
);
