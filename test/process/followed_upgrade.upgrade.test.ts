/** Followers of this version, and a primary of the last release that is upgraded under them. All connections use TLS. */
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { itemsOf, textOf } from '../../src/display/replies.ts';
import { PEER_REVISION } from '../../src/server/peers/peer_protocol.ts';
import { eventsOfLines } from '../changes/rebuilt_keys.ts';
import { lastRelease } from '../earlier.ts';
import { makeAuthority } from './certificates.ts';
import { ChangesProcess } from './changes_process.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { stoppedAfterTest } from './stopped_after_test.ts';

const EARLIER = await lastRelease();
const ACCOUNTS = Array.from({ length: 8 }, (_none, at) => `account:${at}`);
const WAIT_MS = 60_000;

it.skipIf(!EARLIER.isBuilt)('a standby and a change stream miss no transfer of an upgrade', async () => {
  const authority = await makeAuthority();
  onTestFinished(() => authority.remove());
  const { flags, tls } = await authority.issue();
  const primary = stoppedAfterTest(await ProcessCluster.prepare(flags));
  primary.access = { tls };
  for (const port of primary.ports) primary.start(port, EARLIER.program);
  await primary.leader();
  await primary.split(3, ...flags);

  const source = `127.0.0.1:${primary.ports[0]}`;
  const toSource = flags.map((word) => word.replace(/^--/, '--standby-'));
  const standby = stoppedAfterTest(
    await ProcessCluster.prepare([...flags, ...toSource, '--standby-of', source], 1),
  );
  standby.access = { tls };
  standby.start(standby.ports[0]);
  const file = `${standby.directory}/events`;
  const stream = new ChangesProcess([
    source,
    ...flags,
    '--data',
    `${standby.directory}/stream`,
    '--to',
    file,
  ]);
  onTestFinished(({ task }) => {
    if (task.result?.state === 'fail') console.log(primary.log, standby.log, stream.errors);
  });
  await stream.says('following');

  const ask = async (cluster: ProcessCluster, port: number, ...words: string[]) => {
    const client = await cluster.connect(port);
    return await client.command(...words).finally(() => client.close());
  };
  const booked = ACCOUNTS.map(() => 0);
  let transfers = 0;
  const transfer = async (port: number): Promise<void> => {
    const [from, to] = [transfers % 8, (3 * transfers + 1) % 8];
    const writes = `2 DECR ${ACCOUNTS[from]} 2 INCR ${ACCOUNTS[to]} 2 INCR transfers`;
    expect(await ask(primary, port, 'TXN', 'THEN', ...writes.split(' '))).not.toHaveProperty('type', 'error');
    booked[from]--;
    booked[to]++;
    transfers++;
  };
  const standbyHasAll = () =>
    eventually('all transfers at the standby', WAIT_MS, async () => {
      const reply = await ask(standby, standby.ports[0], 'MGET', 'transfers', ...ACCOUNTS).catch(() => null);
      if (reply?.type !== 'array') return null;
      const [count, ...balances] = itemsOf(reply).map((item) => Number(textOf(item)));
      expect(balances.reduce((sum, balance) => sum + balance)).toBe(0);
      return count === transfers ? balances : null;
    });
  await transfer(primary.ports[0]);
  await standbyHasAll();

  for (const [at, port] of primary.ports.entries()) {
    let isUpgraded = false;
    const teller = async (): Promise<void> => {
      for (; !isUpgraded; await pause(10)) await transfer(primary.ports[(at + 1) % 3]);
    };
    const upgrade = async (): Promise<void> => {
      await primary.end(port, 'SIGTERM');
      primary.start(port);
      await primary.leader();
      isUpgraded = true;
    };
    await Promise.all([teller(), upgrade()]);
    expect(await standbyHasAll()).toEqual(booked);
  }
  await eventually('the end of the upgrade', WAIT_MS, async () => {
    await transfer(primary.ports[0]);
    return (await primary.info(primary.ports[0]))?.get('common_peer_revision') === `${PEER_REVISION}` || null;
  });
  await transfer(primary.ports[0]);

  expect(await standby.run('promote', '--node', `127.0.0.1:${standby.ports[0]}`, ...flags)).toContain(
    'no write is lost',
  );
  expect(await standbyHasAll()).toEqual(booked);
  const counts = await eventually('all transfers in the file', WAIT_MS, async () => {
    const text = readFileSync(file, 'utf8');
    const events = eventsOfLines(text.slice(0, text.lastIndexOf('\n') + 1));
    const found = events.filter(({ key }) => key === 'transfers').map(({ after }) => Number(after));
    return found.at(-1) === transfers ? found : null;
  });
  expect(counts).toEqual(Array.from({ length: transfers }, (_none, at) => at + 1));
});
