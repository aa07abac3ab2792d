/** The life of a standby in real processes: through S3 and kills, a planned switch, and the way back. */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { itemsOf, textOf } from '../../src/display/replies.ts';
import { HAS_MINIO, startMinio, useEnvironment } from '../backup/s3_servers.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { Follower } from './follower.ts';
import { ProxyProcess } from './proxy_process.ts';
import { stoppedAfterTest } from './stopped_after_test.ts';

const ACCOUNTS = Array.from({ length: 8 }, (_none, at) => `account:${at}`);
const PASSWORD = 'a long password';
const WAIT_MS = 120_000;

afterEach(() => void vi.unstubAllEnvs());

/** Null while the node does not serve. */
async function read(cluster: ProcessCluster, port: number, ...keys: string[]): Promise<number[] | null> {
  const client = await cluster.connect(port).catch(() => null);
  const reply = await client?.command('MGET', ...keys).catch(() => null);
  client?.close();
  return reply?.type === 'array' ? itemsOf(reply).map((item) => Number(textOf(item))) : null;
}

it.skipIf(!HAS_MINIO)(
  'a standby follows through kills, and takes over without a lost transfer',
  async () => {
    const s3 = await startMinio();
    onTestFinished(() => s3.stop());
    useEnvironment(s3.env);
    const primary = stoppedAfterTest(await ProcessCluster.start());
    await primary.leader();
    await primary.split(3);
    await primary.lock('admin', PASSWORD);
    const [passwordFile, keyFile, history] = [
      `${primary.directory}/password`,
      `${primary.directory}/key`,
      `${s3.address}/shop`,
    ];
    writeFileSync(passwordFile, PASSWORD);
    writeFileSync(keyFile, randomBytes(32));
    const [login, key] = [
      ['--user', 'admin', '--password-file', passwordFile],
      ['--encryption-key-file', keyFile],
    ];
    const backup = new Follower(primary.ports[0], history, [...login, ...key]);
    onTestFinished(async () => void (await backup.end('SIGKILL')));
    const standby = stoppedAfterTest(await ProcessCluster.start(['--standby-of', history, ...key]));
    standby.access = primary.access;
    const proxy = await ProxyProcess.start(primary.ports, '--timeout-ms', '60s');
    onTestFinished(async () => void (await proxy.end()));
    onTestFinished(({ task }) => {
      if (task.result?.state === 'fail') console.log(primary.log, standby.log, backup.output, proxy.log);
    });

    const application = new Redis(proxy.url, { username: 'admin', password: PASSWORD, retryStrategy: null });
    onTestFinished(() => application.disconnect());
    const booked = ACCOUNTS.map(() => 0);
    let [transfers, isOpen] = [0, true];
    const teller = (async () => {
      for (; isOpen; transfers++, await pause(10)) {
        const [from, to] = [transfers % 8, (3 * transfers + 1) % 8];
        await application.multi().decr(ACCOUNTS[from]).incr(ACCOUNTS[to]).incr('transfers').exec();
        booked[from]--;
        booked[to]++;
      }
    })();
    const seen = new Map<number, number>();
    /** Waits until each node shows some later transfers, and checks whatever it shows until then. */
    const follows = async (cluster: ProcessCluster): Promise<void> => {
      const wanted = transfers + 2;
      for (const port of cluster.ports) {
        const caughtUp = eventually('later transfers', WAIT_MS, async () => {
          const [count, ...balances] = (await read(cluster, port, 'transfers', ...ACCOUNTS)) ?? [];
          if (count === undefined) return null;
          expect(balances.reduce((sum, balance) => sum + balance)).toBe(0);
          expect(count).toBeGreaterThanOrEqual(seen.get(port) ?? 0);
          seen.set(port, count);
          return count >= wanted || null;
        });
        await Promise.race([caughtUp, teller]);
      }
    };
    await follows(standby);

    const leader = await primary.leader();
    await primary.end(leader, 'SIGKILL');
    await follows(standby);
    primary.start(leader);
    await s3.restart(async () => {
      await standby.end(standby.ports[1], 'SIGKILL');
      standby.start(standby.ports[1]);
      const [count] = await eventually('an answer', WAIT_MS, () =>
        read(standby, standby.ports[1], 'transfers'),
      );
      expect(count).toBeGreaterThanOrEqual(seen.get(standby.ports[1]) ?? 1);
    });
    await follows(standby);

    const promote = (cluster: ProcessCluster, ...flags: string[]) =>
      cluster.run('promote', '--node', `127.0.0.1:${cluster.ports[0]}`, ...login, ...flags);
    expect(await promote(standby)).toContain('no write is lost');
    await follows(standby);
    await standby.end(standby.ports[0], 'SIGTERM');
    standby.start(standby.ports[0]);

    await eventually('all retired', WAIT_MS, async () => primary.log.split(' retired ').length > 3 || null);
    for (const port of primary.ports) await primary.end(port, 'SIGTERM');
    primary.options = [
      ...['--standby-of', `127.0.0.1:${standby.ports[1]}`],
      ...['--standby-user', 'admin', '--standby-password-file', passwordFile],
    ];
    for (const port of primary.ports) primary.start(port);
    await follows(primary);
    const kept = `${primary.directory}/node-${primary.ports[0]}/set-aside-1`;
    expect(
      await primary.run('unfollowed', kept, '--node', `127.0.0.1:${standby.ports[1]}`, ...login),
    ).toContain('has nothing that the new cluster lacks');
    expect(await promote(primary)).toContain('no write is lost');
    await follows(primary);

    isOpen = false;
    await teller;
    expect(await read(primary, primary.ports[2], 'transfers', ...ACCOUNTS)).toEqual([transfers, ...booked]);
  },
  900_000,
);
