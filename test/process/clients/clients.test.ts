/** Redis' clients, unmodified, against three real nodes. All talk to the leader or a proxy, and the leader is killed in the middle. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { makeDeployedCertificates } from '../certificates.ts';
import { ProcessCluster } from '../cluster.ts';
import { ProxyProcess } from '../proxy_process.ts';
import { NODE_CLIENTS } from './node_clients.mjs';
import { buildOtherClients, OTHER_CLIENTS } from './other_clients.mjs';

type Job = () => Promise<number>;

const CLIENTS: Record<string, (target: object) => Job | Promise<Job>> = { ...NODE_CLIENTS, ...OTHER_CLIENTS };
/** These clients know several nodes. */
const FINDS_NODES = /cluster|sentinel/;
/** It checks `cluster_enabled` at its seed. */
const NEEDS_CLUSTER_PORT = 'redis-py 4 cluster';
const LOGIN = { username: 'app', password: 'for-a-test' };

beforeAll(buildOtherClients, 600_000);

/** The first mode is a plain cluster too, apart from its login. */
const MODES = ['TLS and a password', 'four shards', 'through the proxy'];

describe.each(MODES)('%s', (mode) => {
  const isProxied = mode === 'through the proxy';
  const NAMES = Object.keys(CLIENTS).filter(
    (name) =>
      (!isProxied || !/cluster|sentinel|MasterReplica/.test(name)) &&
      (name !== NEEDS_CLUSTER_PORT || mode === 'four shards'),
  );
  const jobs = new Map<string, Job>();
  const endings: (() => unknown)[] = [];
  let cluster: ProcessCluster;
  let port: number;
  let target: object;
  /** A client may report the lost connection once, as it would with Redis. Its count must continue where it stopped. */
  const goesOn = async (name: string): Promise<void> => {
    expect(
      await vi.waitFor(jobs.get(name) as Job, { timeout: 25_000, interval: 200 }),
    ).toBeGreaterThanOrEqual(3);
  };

  beforeAll(async () => {
    const { ca, caFile, flags, remove } = makeDeployedCertificates();
    const isSecure = mode === 'TLS and a password';
    // Cluster clients need the cluster ports of a split cluster.
    cluster =
      mode === 'four shards'
        ? await ProcessCluster.startWithClusterPorts()
        : await ProcessCluster.start(isSecure ? flags : []);
    endings.push(remove, () => cluster.stop());
    if (isSecure) cluster.access = { tls: { ca } };
    await cluster.allAnswer();
    await cluster.leader();
    if (mode === 'four shards') await cluster.split(4);
    port = await cluster.leader();
    const proxy = isProxied ? await ProxyProcess.start(cluster.ports) : null;
    endings.push(() => proxy?.end());
    if (isSecure) await cluster.lock(LOGIN.username, LOGIN.password);
    target = {
      port: proxy?.port ?? port,
      ports: cluster.ports,
      onEnd: (end: () => unknown) => endings.push(end),
      ...(isSecure && { ca, caFile, login: LOGIN }),
    };
  });

  afterAll(async () => {
    await Promise.allSettled(endings.reverse().map(async (end) => end()));
  });

  it.each(NAMES)('%s connects and does its job', async (name) => {
    const seed = name === NEEDS_CLUSTER_PORT && {
      port: Number((await cluster.info(port))?.get('cluster_port')),
    };
    const job = await CLIENTS[name]({ ...target, ...seed });
    jobs.set(name, job);
    expect([await job(), await job()]).toEqual([1, 2]);
  });

  describe('while the killed node is down', () => {
    beforeAll(async () => {
      await cluster.end(port, 'SIGKILL');
    });
    it.concurrent.each(NAMES.filter((name) => FINDS_NODES.test(name)))('%s follows the new leader', goesOn);
    it.each(isProxied ? NAMES : [])('%s notices nothing', async (name) => {
      expect(await jobs.get(name)?.()).toBe(3);
    });
  });

  describe('after the killed node is back', () => {
    beforeAll(async () => {
      cluster.start(port);
      await cluster.allAnswer();
    });
    it.concurrent.each(NAMES.filter((name) => !FINDS_NODES.test(name)))('%s continues', goesOn);
  });
});
