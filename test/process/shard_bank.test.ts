/** Transfers across the shards of real nodes, while nodes die, join and leave. */
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFailed, onTestFinished } from 'vitest';
import { runCli, startCli } from '../cli/run_cli.ts';
import { Bank } from './bank.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { freePorts } from './ports.ts';

it('keeps the sum and fails no operation while a node is killed, one joins and one is drained', async () => {
  const cluster = await ProcessCluster.prepare([], 5);
  onTestFinished(() => cluster.stop());
  onTestFailed(() => console.error(cluster.log.replace(/^.* leader-(known|lost) .*\n/gm, '')));
  const { ports } = cluster;
  const via = (port: number): string[] => ['--node', `127.0.0.1:${port}`];
  const operate = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await runCli([...line.split(' '), ...via(ports[0])]);
    expect(code, stderr).toBe(0);
    return stdout;
  };
  for (const port of ports) cluster.start(port);
  await cluster.leader();
  await cluster.allConnected();
  await operate('shard set replicas 3');
  expect(await operate('shard split into 8')).toMatch(/^8 shards, settled\nreplicas 3,/);
  const bank = new Bank([...ports.slice(1), ports[0]]);
  onTestFinished(() => bank.close());
  await bank.works();

  // Node 2 coordinates a teller's transfers, and the drain is watched through it.
  const drain = startCli(['member', 'drain', '5', ...via(ports[1])]);
  const [output, exit] = [text(drain.stdout), once(drain, 'exit')];
  onTestFinished(() => void drain.kill());
  await Promise.race([once(drain.stderr, 'data'), exit]);
  await cluster.end(ports[1], 'SIGKILL');
  await bank.works();
  cluster.start(ports[1]);
  expect([await output, (await exit)[0]]).toEqual([expect.stringMatching(/^node 5 has no replicas/), 0]);
  await operate('member remove 5');
  await cluster.end(ports[4], 'SIGKILL');
  await bank.works();

  const [joined] = await freePorts(1);
  cluster.join(joined, ports[0], '--zone', 'rack-2');
  await eventually(
    'a new voter',
    60_000,
    async () => (await cluster.info(ports[0]))?.get('voters') === '1 2 3 4 6' || null,
  );
  expect(await operate('shard rebalance')).toMatch(/^6 +up +[45] +\d +rack-2$/m);
  await bank.check();
});
