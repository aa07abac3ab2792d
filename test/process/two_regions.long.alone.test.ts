/** One database in two regions, in real processes: all that follows it goes on by itself through switches and a disaster. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { expect, it, onTestFinished } from 'vitest';
import { connect } from '../../src/client/index.ts';
import { ChangesProcess } from './changes_process.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { Follower } from './follower.ts';
import { ProxyProcess } from './proxy_process.ts';
import { stoppedAfterTest } from './stopped_after_test.ts';

const ACCOUNTS = Array.from({ length: 8 }, (_none, at) => `account:${at}`);
const PASSWORD = 'a long password';
const WAIT_MS = 120_000;

const addressOf = ({ ports }: ProcessCluster): string => `127.0.0.1:${ports[0]}`;
const upTo = (last: number): number[] => Array.from({ length: last }, (_none, at) => at + 1);

function until(what: string, condition: () => unknown): Promise<unknown> {
  return eventually(what, WAIT_MS, async () => (await condition()) || null);
}

async function ask(cluster: ProcessCluster, ...words: string[]): Promise<string> {
  const client = await cluster.connect(cluster.ports[0]).catch(() => null);
  const reply = await client?.command(...words).catch(() => null);
  client?.close();
  if (reply?.type === 'bulk') return `${Buffer.from(reply.value ?? [])}`;
  return reply?.type === 'error' || reply?.type === 'simple' ? reply.text : '';
}

it('loses no write, event or message in a switch and back, and ends equal after a disaster', async () => {
  const east = stoppedAfterTest(await ProcessCluster.prepare());
  const [passwordFile, eventFile, history] = ['password', 'events.jsonl', 'history'].map(
    (name) => `${east.directory}/${name}`,
  );
  writeFileSync(passwordFile, PASSWORD);
  const login = ['--user', 'admin', '--password-file', passwordFile];
  east.options = ['--standby-user', 'admin', '--standby-password-file', passwordFile];
  for (const port of east.ports) east.start(port);
  await east.leader();
  await east.split(3);
  await east.lock('admin', PASSWORD);
  const following = [...east.options, '--standby-of', addressOf(east)];
  const west = stoppedAfterTest(await ProcessCluster.start(following));
  const second = stoppedAfterTest(await ProcessCluster.prepare(following, 1));
  second.start(second.ports[0]);
  west.access = second.access = east.access;
  const backup = new Follower(east.ports[0], history, login);
  onTestFinished(async () => void (await backup.end('SIGKILL')));
  const stream = new ChangesProcess([
    addressOf(east),
    '--data',
    `${east.directory}/stream`,
    '--to',
    eventFile,
    ...login,
  ]);
  const proxy = await ProxyProcess.start(east.ports, '--timeout-ms', '60s');
  onTestFinished(async () => void (await proxy.end()));
  onTestFinished(({ task }) => {
    if (task.result?.state === 'fail')
      console.log([east.log, west.log, second.log, backup.output, stream.errors, proxy.log].join('\n----\n'));
  });
  await stream.says('following');

  const [application, subscriber] = [1, 2].map(
    () => new Redis(proxy.url, { username: 'admin', password: PASSWORD, retryStrategy: null }),
  );
  const driver = await connect(`envelopedb://admin:${encodeURIComponent(PASSWORD)}@${addressOf(east)}`);
  onTestFinished(async () => {
    for (const client of [application, subscriber]) client.disconnect();
    await driver.close();
  });
  const heard: number[] = [];
  subscriber.on('message', (_channel, text) => heard.push(Number(text)));
  await subscriber.subscribe('news');

  let [transfers, isOpen, longestMs] = [0, true, 0];
  const teller = (async () => {
    for (; isOpen; await pause(10)) {
      const [from, to, beganAtMs] = [transfers % 8, (3 * transfers + 1) % 8, performance.now()];
      await application.multi().decr(ACCOUNTS[from]).incr(ACCOUNTS[to]).incr('transfers').exec();
      await application.publish('news', `${transfers + 1}`);
      await driver.bucket().put('by driver', `${transfers + 1}`);
      longestMs = Math.max(longestMs, performance.now() - beganAtMs);
      transfers++;
    }
  })();
  const events = () =>
    readFileSync(eventFile, 'utf8')
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line));
  const valuesOf = (key: string): number[] =>
    events().flatMap((event) => (event.key === key ? Number(event.after) : []));
  const moments: { at: string; least: number; most: number }[] = [];
  /** Waits until the followers have later transfers, and notes a moment to restore. */
  async function allFollow(primary: ProcessCluster, ...standbys: ProcessCluster[]): Promise<void> {
    const ageOfBackup = async () => Number((await primary.info(primary.ports[0]))?.get('backup_age_ms'));
    await Promise.race([teller, until('a backup', async () => (await ageOfBackup()) < 3000)]);
    const least = transfers;
    const sinceMs = performance.now();
    await until('a later backup', async () => (await ageOfBackup()) < performance.now() - sinceMs - 500);
    moments.push({ at: new Date().toISOString(), least, most: transfers + 1 });
    const wanted = transfers + 2;
    for (const standby of standbys)
      await until('a standby', async () => Number(await ask(standby, 'GET', 'transfers')) >= wanted);
    await until('the stream', () => valuesOf('transfers').includes(wanted));
  }
  const promote = (cluster: ProcessCluster, ...flags: string[]) =>
    cluster.run('promote', '--node', addressOf(cluster), ...login, ...flags);

  await allFollow(east, west, second);
  longestMs = 0;
  expect(await promote(west)).toContain('no write is lost');
  await allFollow(west, second);
  // It stays the standby that it has become over a restart with its old settings.
  await until('a former primary', async () => (await east.info(east.ports[1]))?.has('standby_source'));
  await east.end(east.ports[1], 'SIGKILL');
  east.start(east.ports[1]);
  await east.allAnswer();
  await until('a refusal', async () => /has retired in favour of/.test(await ask(east, 'GET', 'transfers')));
  expect(await promote(east)).toContain('no write is lost');
  await allFollow(east, west, second);
  isOpen = false;
  await teller;
  console.log(`${transfers} transfers; the longest took ${Math.round(longestMs)} ms`);
  await until('the last event', () => valuesOf('by driver').includes(transfers));
  await until('the last message', () => heard.includes(transfers));
  for (const seen of [valuesOf('transfers'), valuesOf('by driver'), heard])
    expect(seen).toEqual(upTo(transfers));
  expect(events().filter(({ cause }) => cause === 'switch')).toEqual([]);

  await until('the standby', async () => (await ask(west, 'GET', 'by driver')) === `${transfers}`);
  subscriber.disconnect();
  for (const port of west.ports) west.freeze(port);
  await application.multi().set('ghost', 'lost value').del('transfers').exec();
  await until('the lost write', () => events().some(({ key }) => key === 'ghost'));
  for (const port of east.ports) await east.end(port, 'SIGKILL');
  for (const port of west.ports) west.thaw(port);
  expect(await promote(west, '--primary-is-lost')).toContain('takes writes');
  expect(await application.incr('transfers')).toBe(transfers + 1);
  await driver.bucket().put('by driver', 'after the disaster');
  await until('the stream', () => events().some(({ after }) => after === 'after the disaster'));
  const target = new Map(events().map(({ key, after }) => [key, after ?? '']));
  for (const [key, value] of target) expect(await ask(west, 'GET', key), key).toBe(value);
  await until(
    'the second standby',
    async () => (await ask(second, 'GET', 'by driver')) === 'after the disaster',
  );

  for (const port of east.ports) east.start(port);
  await until('a refusal', async () => {
    const reply = await ask(east, 'SET', 'late', 'write');
    expect(reply).not.toBe('OK');
    return /has retired/.test(reply);
  });
  await until('a former primary', async () => (await east.info(east.ports[0]))?.has('standby_source'));
  const kept = `${east.directory}/node-${east.ports[0]}/set-aside-1`;
  const values = `${east.directory}/values`;
  await east.run('unfollowed', kept, '--node', addressOf(west), '--values', values, ...login);
  expect(
    readdirSync(values)
      .map((name) => readFileSync(`${values}/${name}`))
      .join(),
  ).toContain('lost value');

  await until('a backup', async () => Number((await west.info(west.ports[0]))?.get('backup_age_ms')) < 1500);
  moments.push({ at: new Date().toISOString(), least: transfers + 1, most: transfers + 1 });
  for (const [number, { at, least, most }] of moments.entries()) {
    const restored = stoppedAfterTest(await ProcessCluster.prepare([], 1));
    const [port] = restored.ports;
    const output = await east.run(
      'restore',
      history,
      restored.directory,
      '--peers',
      `127.0.0.1:${port}`,
      '--at',
      at,
    );
    restored.start(port);
    restored.access = east.access;
    const count = Number(
      await until(`moment ${number}: ${output}`, async () => Number(await ask(restored, 'GET', 'transfers'))),
    );
    expect([count >= least, count <= most], `${at}: ${least} <= ${count} <= ${most}`).toEqual([true, true]);
    await restored.stop();
  }
}, 900_000);
