/** A node that cannot start exits with an error that says why, so its supervisor sees the failure. */
import { cpSync, readdirSync, rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { open } from '../../src/index.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { stoppedAfterTest } from './stopped_after_test.ts';

it('a node exits when its tables are ahead of its log, or its log is missing', async () => {
  const running = stoppedAfterTest(await ProcessCluster.start());
  const leader = await running.leader();
  await running.allAnswer();
  const [port = 0] = running.ports.filter((other) => other !== leader);
  const log = `${running.directory}/node-${port}/log`;
  expect(await running.end(port, 'SIGTERM')).toBe(0);
  cpSync(log, `${log}-before`, { recursive: true });
  running.start(port);
  await running.allAnswer();
  const client = await running.connect(port);
  await client.set('a', '1');
  // The write is the second entry. This node may not have applied it yet when it was acknowledged.
  await eventually('tables that cover the write', 20_000, async () => {
    await client.command('FLUSH');
    const info = await client.command('INFO');
    const text = info.type === 'bulk' ? String(info.value) : '';
    return Number(/flushed_index:(\d+)/.exec(text)?.[1]) >= 2 ? true : null;
  });
  client.close();
  expect(await running.end(port, 'SIGTERM')).toBe(0);

  const refusedWith = async (why: string): Promise<void> => {
    running.start(port);
    await eventually('the end of the node', 20_000, async () => (running.isRunning(port) ? null : true));
    expect(running.log).toContain(why);
  };
  rmSync(log, { recursive: true });
  await refusedWith('the log is missing beside a vote of term');
  rmSync(log, { recursive: true, force: true });
  cpSync(`${log}-before`, log, { recursive: true });
  await refusedWith('log records are missing, its last segments maybe');
});

it('a node refuses to open an embedded store, and says how to convert it', async () => {
  const running = stoppedAfterTest(await ProcessCluster.prepare());
  const [port = 0] = running.ports;
  const directory = `${running.directory}/node-${port}`;
  const store = await open(directory);
  await store.bucket().put('a', '1');
  await store.close();
  const before = readdirSync(directory);
  running.start(port);
  await eventually('the end of the node', 20_000, async () => (running.isRunning(port) ? null : true));
  expect(running.log).toContain(
    'it is an embedded store, of which envelopedb repair --as server makes a server',
  );
  expect(readdirSync(directory)).toEqual(before);
});
