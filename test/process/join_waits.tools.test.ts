/** With `--join` and no leader, the node waits and logs why. It joins once a leader is elected. */
import { it } from 'vitest';
import { eventually, ProcessCluster } from './cluster.ts';
import { freePorts } from './ports.ts';
import { stoppedAfterTest } from './stopped_after_test.ts';

it('a node joins a leaderless group as soon as the group elects a leader', async () => {
  const running = stoppedAfterTest(await ProcessCluster.start());
  await running.leader();
  for (const port of running.ports) await running.end(port, 'SIGKILL');
  const [first = 0, ...others] = running.ports;
  const [port = 0] = await freePorts(1);
  running.join(port, first);
  const saysThat = (why: string): Promise<true> =>
    eventually(why, 30_000, async () => (running.log.includes(why) ? true : null));
  await saysThat('s more: connection with 127.0.0.1:');
  running.start(first);
  await saysThat('s more: no leader');
  for (const other of others) running.start(other);
  await eventually('the new node among the voters', 40_000, async () => {
    return (await running.info(first))?.get('voters') === '1 2 3 4' ? true : null;
  });
});
