/** A standby, a stream and a backup share a link of 4 Mbit/s with 200 ms of delay, and a value takes longer than any reply may. */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { ChangesProcess } from './changes_process.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { Follower } from './follower.ts';
import { freePorts } from './ports.ts';
import { RunningTool } from './running_tool.ts';
import { stoppedAfterTest } from './stopped_after_test.ts';

const BYTES_PER_MS = 500;
const DELAY_MS = 200;
const PACKET_BYTES = 16 * 1024;
const VALUE_BYTES = 16 * 2 ** 20 - 1024;
const WAIT_MS = 300_000;

/** Forwards from one port to another. All connections share the rate of each direction. */
function startLink(from: number, to: number): void {
  const freeAtMs = [0, 0];
  async function carry(source: Socket, sink: Socket, way: number): Promise<void> {
    for await (const bytes of source)
      for (let at = 0; at < bytes.length; at += PACKET_BYTES) {
        const packet = bytes.subarray(at, at + PACKET_BYTES);
        freeAtMs[way] = Math.max(freeAtMs[way], performance.now()) + packet.length / BYTES_PER_MS;
        await pause(Math.max(0, freeAtMs[way] - performance.now()));
        setTimeout(() => sink.write(packet), DELAY_MS);
      }
  }
  const server = createServer((near) => {
    const far = connect(to, '127.0.0.1');
    const end = (): void => void setTimeout(() => [near, far].map((one) => one.destroy()), 2 * DELAY_MS);
    for (const one of [near, far]) one.on('error', () => {});
    void Promise.race([carry(near, far, 0), carry(far, near, 1)]).then(end, end);
  });
  server.listen(from, '127.0.0.1');
  onTestFinished(() => void server.close());
}

it('every follower gets a long value, and says its true lag meanwhile', async () => {
  const servers = stoppedAfterTest(await ProcessCluster.prepare([], 2));
  const [primaryPort, standbyPort] = servers.ports;
  const [linkPort] = await freePorts(1);
  const [far, place] = [`127.0.0.1:${linkPort}`, (name: string) => `${servers.directory}/${name}`];
  startLink(linkPort, primaryPort);
  const primary = new RunningTool(['server', '--port', `${primaryPort}`, '--data', place('primary')]);
  await eventually('the primary', WAIT_MS, () => servers.info(primaryPort));
  const standby = new RunningTool([
    'server',
    '--port',
    `${standbyPort}`,
    '--data',
    place('standby'),
    '--standby-of',
    far,
  ]);
  const backup = new Follower(linkPort, place('history'));
  onTestFinished(
    async () => void (await Promise.all([primary, standby, backup].map((one) => one.end('SIGKILL')))),
  );
  const stream = new ChangesProcess([far, '--data', place('stream'), '--to', place('events')]);
  const field = async (port: number, name: string) => (await servers.info(port))?.get(name);
  await stream.says('following');
  await standby.says('standby-serving');
  await eventually('a backup', WAIT_MS, async () => (await field(primaryPort, 'backup_age_ms')) ?? null);

  const client = await servers.connect(primaryPort);
  onTestFinished(() => client.close());
  await client.command('SET', 'long', randomBytes(VALUE_BYTES));
  const writtenAtMs = performance.now();
  const lagsMs = async (): Promise<number[]> => {
    const info = [...((await servers.info(primaryPort)) ?? [])];
    const shown = info.flatMap(([name, text]) =>
      name.startsWith('follower_') ? (text.match(/(?<=lag_ms=)\d+/) ?? []) : [],
    );
    return [
      ...shown,
      await field(standbyPort, 'standby_lag_ms'),
      await field(primaryPort, 'backup_age_ms'),
    ].map(Number);
  };
  await eventually('a long lag', WAIT_MS, async () => (await lagsMs()).some((ms) => ms > 25_000) || null);
  const [lags, elapsedMs] = [await lagsMs(), performance.now() - writtenAtMs];
  console.log(`after ${Math.round(elapsedMs)} ms the lags are ${lags.join(', ')}`);
  expect(lags.map((ms) => Math.abs(ms - elapsedMs) < 5000)).toEqual([true, true, true, true]);
  await eventually('no lag', WAIT_MS, async () => (await lagsMs()).every((ms) => ms < 5000) || null);
  console.log(`all have it after ${Math.round(performance.now() - writtenAtMs)} ms`);
  expect(readFileSync(place('events')).length).toBeGreaterThan(VALUE_BYTES);
  const reader = await servers.connect(standbyPort);
  onTestFinished(() => reader.close());
  expect(await reader.command('STRLEN', 'long')).toMatchObject({ value: VALUE_BYTES });
}, 600_000);
