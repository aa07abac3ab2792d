/** `envelopedb member can-stop` while a node of a split cluster is replaced. */
import { expect, it, onTestFailed, onTestFinished } from 'vitest';
import { runCli } from '../cli/run_cli.ts';
import { eventually, ProcessCluster } from './cluster.ts';

it('says no with status 3 until the replacement votes in every shard', async () => {
  const cluster = await ProcessCluster.start(['--election-timeout-ms', '1s']);
  onTestFinished(() => cluster.stop());
  onTestFailed(() => console.error(cluster.log));
  const [first, second, third] = cluster.ports;
  const operate = (line: string) => runCli([...line.split(' '), '--node', `127.0.0.1:${second}`]);
  await cluster.leader();
  await cluster.allConnected();
  const split = await operate('shard split into 8');
  expect(split).toMatchObject({ code: 0, stderr: expect.not.stringContaining('is down') });
  expect(await operate('member can-stop 3 --wait-ms 1min')).toMatchObject({
    code: 0,
    stdout: 'node 3 may be stopped\n',
  });
  expect(await operate('member can-stop 7')).toMatchObject({ code: 1, stdout: '' });

  await cluster.end(third, 'SIGTERM');
  await eventually('the removal', 60_000, async () => (await operate('member remove 3')).code === 0 || null);
  expect(await operate('member can-stop 1')).toMatchObject({
    code: 3,
    stdout: expect.stringMatching(/^node 1 must not be stopped now: the cluster /),
  });
  expect((await operate('shard status')).stdout).toContain('8 degraded');

  cluster.join(third, second, '--clear');
  expect((await operate('member can-stop 1 --wait-ms 2min')).code).toBe(0);
  await cluster.end(first, 'SIGTERM');
  const client = await cluster.connect(second);
  onTestFinished(() => client.close());
  // It needs a majority in every shard.
  await eventually(
    'a write',
    60_000,
    async () => (await client.command('FLUSHALL')).type !== 'error' || null,
  );
});
