/** Redis' clients, unmodified, against three real nodes. All talk to the leader, which is killed in the middle. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { makeAuthority } from '../certificates.ts';
import { ProcessCluster } from '../cluster.ts';
import { NODE_CLIENTS } from './node_clients.mjs';
import { buildOtherClients, OTHER_CLIENTS } from './other_clients.mjs';

type Job = () => Promise<number>;

const CLIENTS: Record<string, (target: object) => Job | Promise<Job>> = { ...NODE_CLIENTS, ...OTHER_CLIENTS };
const NAMES = Object.keys(CLIENTS);
const LOGIN = { username: 'app', password: 'for-a-test' };

beforeAll(buildOtherClients, 600_000);

describe.each(['plain', 'TLS and a password'])('%s', (mode) => {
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
    const { ca, caFile, issue, remove } = await makeAuthority();
    const isSecure = mode !== 'plain';
    cluster = await ProcessCluster.start(isSecure ? (await issue()).flags : []);
    endings.push(remove, () => cluster.stop());
    if (isSecure) cluster.access = { tls: { ca } };
    await cluster.allAnswer();
    port = await cluster.leader();
    if (isSecure) await cluster.lock(LOGIN.username, LOGIN.password);
    target = {
      port,
      ports: cluster.ports,
      onEnd: (end: () => unknown) => endings.push(end),
      ...(isSecure && { ca, caFile, login: LOGIN }),
    };
  });

  afterAll(async () => {
    await Promise.allSettled(endings.reverse().map(async (end) => end()));
  });

  it.each(NAMES)('%s connects and does its job', async (name) => {
    const job = await CLIENTS[name](target);
    jobs.set(name, job);
    expect([await job(), await job()]).toEqual([1, 2]);
  });

  describe('while the killed node is down', () => {
    beforeAll(async () => {
      await cluster.end(port, 'SIGKILL');
    });
    it.each(NAMES.filter((name) => name.includes('cluster')))('%s follows the new leader', goesOn);
  });

  describe('after the killed node is back', () => {
    beforeAll(async () => {
      cluster.start(port);
      await cluster.allAnswer();
    });
    it.each(NAMES.filter((name) => !name.includes('cluster')))('%s continues', goesOn);
  });
});
