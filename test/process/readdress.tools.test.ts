/** `envelopedb readdress` moves a cluster to new addresses, after nodes have joined and left it. */
import { readFileSync, renameSync } from 'node:fs';
import { expect, it } from 'vitest';
import { runReaddress } from '../../src/cli/readdress.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { freePorts } from './ports.ts';
import { stoppedAfterTest } from './stopped_after_test.ts';

const votersAre = (running: ProcessCluster, port: number, voters: string): Promise<true> =>
  eventually(`the voters ${voters}`, 40_000, async () =>
    (await running.info(port))?.get('voters') === voters ? true : null,
  );

it('a readdressed cluster keeps all its data and accepts a new node', async () => {
  const running = stoppedAfterTest(await ProcessCluster.prepare());
  const [one = 0, two = 0, three = 0] = running.ports;
  const [four = 0, newTwo = 0, newThree = 0, newFour = 0, five = 0] = await freePorts(5);
  const directoryOf = (port: number): string => `${running.directory}/node-${port}`;
  for (const port of running.ports) running.start(port);
  await running.leader();
  running.join(four, two);
  for (const port of [one, two, three, four]) await votersAre(running, port, '1 2 3 4');
  const before = await running.connect(two);
  await before.set('a', '1');
  await eventually('the removal of node 1, after the change under way', 40_000, async () => {
    return (await before.command('MEMBER', 'REMOVE', '1')).type === 'integer' ? true : null;
  });
  before.close();
  for (const port of [two, three, four]) await votersAre(running, port, '2 3 4');
  const oldCluster = (await running.info(four))?.get('cluster');

  const moves = [newTwo, newThree, newFour].map((port) => `127.0.0.1:${port}`).join(', ');
  await expect(runReaddress(directoryOf(two), moves)).rejects.toMatchObject({ code: 'LOCKED' });
  await Promise.all([one, two, three, four].map((port) => running.end(port, 'SIGTERM')));
  await expect(runReaddress(directoryOf(two), `127.0.0.1:${newTwo}`)).rejects.toThrow(
    `--peers must give each member of the cluster its address, and nobody else; ${directoryOf(two)} knows 2=127.0.0.1:${two},3=`,
  );
  await expect(runReaddress(directoryOf(one), moves)).rejects.toThrow('has left its cluster');
  // A move can name a node by address or by id, and running it twice changes nothing more.
  expect(await runReaddress(directoryOf(two), moves)).toContain(
    `envelopedb node ${newTwo} --host 127.0.0.1 --data ${running.directory}`,
  );
  const written = readFileSync(`${directoryOf(two)}/identity.json`, 'utf8');
  await runReaddress(
    directoryOf(two),
    `4=127.0.0.1:${newFour} 2=127.0.0.1:${newTwo} 3=127.0.0.1:${newThree}`,
  );
  expect(readFileSync(`${directoryOf(two)}/identity.json`, 'utf8')).toBe(written);
  await runReaddress(directoryOf(three), moves);
  await runReaddress(directoryOf(four), moves);
  renameSync(directoryOf(two), directoryOf(newTwo));
  renameSync(directoryOf(three), directoryOf(newThree));
  renameSync(directoryOf(four), directoryOf(newFour));

  for (const port of [newTwo, newThree, newFour]) running.start(port);
  await eventually('a leader at a new address', 40_000, async () => {
    const address = (await running.info(newFour))?.get('leader_address') ?? 'none';
    return [newTwo, newThree, newFour].some((port) => address === `127.0.0.1:${port}`) ? true : null;
  });
  const client = await running.connect(newFour);
  expect(fromUtf8((await client.get('a')) ?? new Uint8Array(0))).toBe('1');
  await client.set('b', '2');
  running.join(five, newThree);
  await votersAre(running, five, '2 3 4 5');
  const reader = await running.connect(five);
  expect(fromUtf8((await reader.get('b')) ?? new Uint8Array(0))).toBe('2');
  const members = await reader.command('MEMBER', 'LIST');
  expect(members.type === 'bulk' ? fromUtf8(members.value ?? new Uint8Array(0)) : '').toMatch(
    new RegExp(`^2 127.0.0.1:${newTwo} .*\\r\\n3 127.0.0.1:${newThree} .*\\r\\n4 127.0.0.1:${newFour} `),
  );
  // The cluster id has changed, so a node that was not readdressed belongs to another cluster.
  expect((await running.info(five))?.get('cluster')).not.toBe(oldCluster);
  reader.close();
  client.close();
});
