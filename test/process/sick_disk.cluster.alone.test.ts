/** Real nodes with default settings, whose system calls `sick_disk.c` blocks or slows down. */

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import type { Client } from '../../src/client/client.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { lastRelease } from '../earlier.ts';
import { LOADER } from '../loader.ts';
import { IS_LONG } from '../long.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { freePorts } from './ports.ts';

const canPreload = process.platform === 'linux' && spawnSync('cc', ['--version']).status === 0;
if (!canPreload) process.stderr.write('left out: disks that hang or crawl; needs Linux and cc\n');

const EARLIER = await lastRelease();
const HANGS = -1;
const RESUME_MS = 3000;
const soon = (check: () => unknown) => vi.waitFor(check, { timeout: 30_000, interval: 100 });

let library = '';
let cluster: ProcessCluster;
const adminPorts = new Map<number, number>();
const clients: Client[] = [];

/** @param earlier How many of the nodes run `EARLIER`: the last ones. */
async function start(nodes: number, flags: readonly string[] = [], earlier = 0): Promise<void> {
  cluster = await ProcessCluster.prepare([], nodes);
  const free = await freePorts(nodes);
  for (const [at, port] of cluster.ports.entries()) {
    adminPorts.set(port, free[at]);
    cluster.options = ['--admin-port', `${free[at]}`, ...flags];
    vi.stubEnv('LD_PRELOAD', `${library}/sick_disk.so`);
    vi.stubEnv('SICK_DISK', `${cluster.directory}/${port}.sick`);
    cluster.start(port, at < nodes - earlier ? undefined : EARLIER.program);
    vi.unstubAllEnvs();
  }
  for (const port of cluster.ports)
    await soon(async () => expect(await get(port, '/readyz')).toBe('200 ok\n'));
}

/** @param part Only paths that contain this text are affected. If empty, the whole data directory is. */
function sicken(port: number, call: 'sync' | 'read' | 'write', part: string, ms: number): void {
  writeFileSync(`${cluster.directory}/${port}.sick`, `${call} ${part || cluster.directory} ${ms}`);
}

function heal(port: number): void {
  rmSync(`${cluster.directory}/${port}.sick`);
}

async function get(port: number, path: string): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${adminPorts.get(port)}${path}`);
  return `${response.status} ${await response.text()}`;
}

async function connect(port: number): Promise<Client> {
  const client = await cluster.connect(port);
  clients.push(client);
  return client;
}

/** The reply as text, also if it is an error. */
async function ask(client: Client, ...words: [string, ...string[]]): Promise<string> {
  const reply = await client.command(...words);
  if (reply.type === 'bulk') return reply.value === null ? '(nil)' : fromUtf8(reply.value);
  return 'text' in reply ? reply.text : reply.type;
}

async function field(port: number, name: string): Promise<string | undefined> {
  return (await cluster.info(port))?.get(name);
}

async function roles(): Promise<{ leader: number; followers: number[] }> {
  const leader = await cluster.leader();
  return { leader, followers: cluster.ports.filter((port) => port !== leader) };
}

/**
 * Writes through `via` until a node other than `sick` leads and a write succeeds. Returns the longest gap between successful
 * writes.
 */
async function writeUntilReplaced(via: number, sick: number, value = 'v'): Promise<number> {
  const client = await connect(via);
  let [lastMs, longestMs] = [performance.now(), 0];
  await eventually('a write under another leader', 20_000, async () => {
    const leader = await field(via, 'leader_address');
    if ((await ask(client, 'SET', `k${lastMs}`, value)) !== 'OK') return null;
    longestMs = Math.max(longestMs, performance.now() - lastMs);
    lastMs = performance.now();
    return leader === 'none' || leader?.endsWith(`:${sick}`) ? null : true;
  });
  return longestMs;
}

describe.runIf(canPreload)('a hung or slow disk', () => {
  beforeAll(() => {
    library = mkdtempSync(join(tmpdir(), 'envelopedb-sick-disk-'));
    const source = fileURLToPath(new URL('./sick_disk.c', import.meta.url));
    execFileSync('cc', ['-std=c23', '-shared', '-fPIC', '-o', `${library}/sick_disk.so`, source, '-ldl']);
  });

  afterAll(() => rmSync(library, { recursive: true, force: true }));

  afterEach(async () => {
    for (const client of clients.splice(0)) client.close();
    await cluster.stop();
  });

  it('makes the leader transfer leadership, report it, serve through the others, and recover', async () => {
    await start(3);
    const { leader, followers } = await roles();
    const own = await connect(leader);
    const id = (await field(leader, 'node')) ?? '';
    sicken(leader, 'sync', '', HANGS);
    const inFlight = ask(own, 'SET', 'a', '1');
    expect(await writeUntilReplaced(followers[0], leader)).toBeLessThan(RESUME_MS);
    expect(await inFlight).toBe('OK');
    expect(await ask(own, 'SET', 'a', '2')).toBe('OK');
    expect(await ask(own, 'GET', 'a')).toBe('2');
    expect(await ask(own, 'MEMBER', 'TRANSFER', id)).toMatch(/cannot lead: its disk/);

    await soon(async () => expect(await get(leader, '/readyz')).toBe('503 disk hung\n'));
    expect(Object.fromEntries((await cluster.info(leader)) ?? [])).toMatchObject({
      disk: 'hung',
      problems: '1',
      problem_1: expect.stringMatching(/^disk-hung since /),
    });
    const metrics = await get(leader, '/metrics');
    expect(metrics).toContain('envelopedb_not_ready{reason="disk hung"} 1');
    expect(Number(/^envelopedb_disk_wait_seconds (.*)/m.exec(metrics)?.[1])).toBeGreaterThanOrEqual(3);
    await soon(() => expect(cluster.log).toContain('disk-hung'));
    for (const port of followers) expect(await get(port, '/readyz')).toBe('200 ok\n');

    heal(leader);
    await soon(async () => expect(await get(leader, '/readyz')).toBe('200 ok\n'));
    await soon(() => expect(cluster.log).toContain('disk-recovered'));
    await soon(async () => {
      await ask(own, 'MEMBER', 'TRANSFER', id);
      expect(await field(leader, 'role')).toBe('leader');
    });
    expect(await ask(own, 'GET', 'a')).toBe('2');
  });

  it.each([
    ...(IS_LONG
      ? [['syncs take 400 ms', 'sync', '', 400] as const, ['flushes hang', 'sync', '/table-', HANGS] as const]
      : []),
    ['writes block the process for 170 ms', 'write', '', 170],
  ] as const)('makes the leader transfer leadership when its %s', async (_what, call, part, ms) => {
    await start(3, ['--memtable-bytes', '64KiB']);
    const { leader, followers } = await roles();
    // Flush once, so that the table-writer thread is running before the fault.
    const own = await connect(leader);
    for (const words of [['SET', 'a', '1'], ['FLUSH']] as [string][])
      expect(await ask(own, ...words)).toBe('OK');
    sicken(leader, call, part, ms);
    expect(await writeUntilReplaced(followers[0], leader, 'v'.repeat(20_000))).toBeLessThan(RESUME_MS);
    await soon(async () => expect(await get(leader, '/readyz')).toMatch(/^503 disk (slow|hung)/));
  });

  if (IS_LONG)
    it.runIf(EARLIER.isBuilt)(
      'makes the leader transfer leadership to nodes of an earlier version',
      async () => {
        await start(3, [], 2);
        const [leader, follower] = cluster.ports;
        const own = await connect(leader);
        await soon(async () => {
          await ask(own, 'MEMBER', 'TRANSFER', '1');
          expect(await cluster.leader()).toBe(leader);
        });
        sicken(leader, 'sync', '', HANGS);
        expect(await writeUntilReplaced(follower, leader)).toBeLessThan(RESUME_MS);
        expect(await ask(own, 'SET', 'a', '1')).toBe('OK');
        expect(await ask(own, 'GET', 'a')).toBe('1');
        expect(cluster.log).not.toContain('peer-message-refused');
      },
    );

  it('lets the others take over when a read blocks the whole process', async () => {
    await start(3, ['--read-tables', 'pieces']);
    const { leader, followers } = await roles();
    const own = await connect(leader);
    for (const words of [['SET', 'a', '1'], ['FLUSH']] as [string][])
      expect(await ask(own, ...words)).toBe('OK');
    sicken(leader, 'read', '/table-', HANGS);
    const blocked = ask(own, 'GET', 'a');
    expect(await writeUntilReplaced(followers[0], leader)).toBeLessThan(RESUME_MS);
    heal(leader);
    expect(await blocked).toBe('1');
  });

  if (IS_LONG)
    it('is detected on an idle follower, which keeps serving reads and logins', async () => {
      await start(3);
      const { leader, followers } = await roles();
      const own = await connect(followers[0]);
      expect(await ask(own, 'ACL', 'SETUSER', 'ann', 'on', '>secret', '~*', '+@all')).toBe('OK');
      const term = await field(leader, 'term');
      await soon(async () =>
        expect(await field(followers[0], 'applied_index')).toBe(await field(leader, 'last_index')),
      );
      sicken(followers[0], 'sync', '', HANGS);
      await soon(async () => expect(await get(followers[0], '/readyz')).toBe('503 disk hung\n'));
      expect(await ask(own, 'AUTH', 'ann', 'secret')).toBe('OK');
      expect(await ask(own, 'SET', 'a', '1')).toBe('OK');
      const startMs = performance.now();
      expect(await ask(own, 'GET', 'a')).toBe('1');
      expect(performance.now() - startMs).toBeLessThan(RESUME_MS);
      expect(await field(leader, 'term')).toBe(term);
    });

  it('leaves threads for name lookups and password hashes, however many syncs hang', async () => {
    cluster = await ProcessCluster.prepare([], 1);
    const [port] = cluster.ports;
    sicken(port, 'sync', '', HANGS);
    const script = fileURLToPath(new URL('./hung_syncs.ts', import.meta.url));
    const sick = { LD_PRELOAD: `${library}/sick_disk.so`, SICK_DISK: `${cluster.directory}/${port}.sick` };
    const child = spawn(process.execPath, ['--import', LOADER, script, cluster.directory], {
      env: { ...process.env, ...sick, UV_THREADPOOL_SIZE: '4' },
    });
    try {
      await soon(() => expect(String(child.stdout.read())).toBe('done'));
    } finally {
      child.kill('SIGKILL');
    }
  });

  if (IS_LONG)
    it('makes a single server refuse writes at once, answer reads, and resume', async () => {
      await start(1);
      const [port] = cluster.ports;
      const client = await connect(port);
      await client.set('a', '1');
      sicken(port, 'sync', '', HANGS);
      await soon(async () => expect(await get(port, '/readyz')).toBe('503 disk hung\n'));
      expect(await ask(client, 'SET', 'a', '2')).toMatch(/^TRYAGAIN the disk of the leader hangs/);
      expect(await ask(client, 'GET', 'a')).toBe('1');
      heal(port);
      await soon(async () => expect(await ask(client, 'SET', 'b', '1')).toBe('OK'));
      expect(await ask(client, 'GET', 'a')).toBe('1');
    });

  if (IS_LONG)
    it('causes no leader change when every sync takes 2 s on all nodes, and a dead leader is still replaced', async () => {
      await start(3);
      const { leader, followers } = await roles();
      const client = await connect(followers[0]);
      const term = Number(await field(leader, 'term'));
      for (const port of cluster.ports) sicken(port, 'sync', '', 2000);
      for (const value of ['1', '2', '3']) expect(await ask(client, 'SET', 'a', value)).toBe('OK');
      for (const port of cluster.ports) expect(await get(port, '/readyz')).toBe('200 ok\n');
      expect(Number(await field(leader, 'term'))).toBe(term);

      await cluster.end(leader, 'SIGKILL');
      await eventually('a write under the next leader', 80_000, async () =>
        (await ask(client, 'SET', 'a', '4')) === 'OK' ? true : null,
      );
      // A vote may be split.
      expect(Number(await field(followers[0], 'term'))).toBeLessThanOrEqual(term + 3);
    });
});
