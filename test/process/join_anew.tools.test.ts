/** `--join --clear` empties a node's directory so that it can rejoin as a new member, but only once the group accepts it. */
import { existsSync } from 'node:fs';
import { expect, it } from 'vitest';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { stoppedAfterTest } from './stopped_after_test.ts';

it('--join --clear keeps the directory while the node is still a member, and empties it once the node is removed', async () => {
  const running = stoppedAfterTest(await ProcessCluster.start());
  const leader = await running.leader();
  await running.allAnswer();
  const [port = 0] = running.ports.filter((other) => other !== leader);
  const id = 1 + running.ports.indexOf(port);
  const client = await running.connect(leader);
  await client.set('a', '1');

  expect(await running.end(port, 'SIGTERM')).toBe(0);
  running.join(port, leader, '--clear');
  await eventually('the end of the node', 20_000, async () => (running.isRunning(port) ? null : true));
  expect(running.log).toContain(
    `is node ${id} already, with another data directory: remove node ${id} first`,
  );
  const directory = `${running.directory}/node-${port}`;
  expect(existsSync(`${directory}/identity.json`)).toBe(false);
  running.start(port);
  await running.allAnswer();

  expect(await running.end(port, 'SIGTERM')).toBe(0);
  expect(await running.member(leader, 'remove', String(id))).toContain(`node ${id} has left the group`);
  running.join(port, leader, '--clear');
  await eventually('the vote of the node that replaces it', 20_000, async () => {
    return (await running.info(leader))?.get('voters')?.split(' ').includes('4') === true ? true : null;
  });
  expect(existsSync(`${directory}/founder.json`)).toBe(false);
  const reader = await running.connect(port);
  const value = await reader.get('a');
  expect(value === null ? null : fromUtf8(value)).toBe('1');
  reader.close();
  client.close();
});
