/** A founding node restarts with an empty directory. As docs/operations.md warns, it is refused and stops. */
import { rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { stoppedAfterTest } from './stopped_after_test.ts';

it('a founding node that lost its data stops with an error that says what to do, and can rejoin under a new id', async () => {
  const running = stoppedAfterTest(await ProcessCluster.start());
  await running.leader();
  await running.allAnswer();
  const leader = await running.leader();
  const [lost = 0] = running.ports.filter((port) => port !== leader);
  const client = await running.connect(leader);
  await client.set('a', '1');
  // The node is accepted when it restarts with its data intact.
  await running.end(lost, 'SIGTERM');
  running.start(lost);
  await running.allAnswer();

  await running.end(lost, 'SIGKILL');
  rmSync(`${running.directory}/node-${lost}`, { recursive: true });
  running.start(lost);
  await eventually('the end of the node', 20_000, async () => (running.isRunning(lost) ? null : true));
  const id = 1 + running.ports.indexOf(lost);
  expect(running.log).toContain(`the group refuses this node: node ${id} has lost its data directory`);
  await client.set('a', '2');

  expect(await running.member(leader, 'remove', String(id))).toContain(`node ${id} has left the group`);
  rmSync(`${running.directory}/node-${lost}`, { recursive: true });
  running.join(lost, leader);
  await eventually('the vote of the node that replaces it', 20_000, async () => {
    return (await running.info(leader))?.get('voters')?.split(' ').includes('4') === true ? true : null;
  });
  const reader = await running.connect(lost);
  const value = await reader.get('a');
  expect(value === null ? null : fromUtf8(value)).toBe('2');
  reader.close();
  client.close();
});
