/** How long the commands of a connection wait when there is no leader, with default settings. */
import { expect, it } from 'vitest';
import { DEFAULT_TIMEOUTS } from '../../src/server/options/node_options.ts';
import { ServerRig, type TestClient } from './rig.ts';

const { noLeaderMs } = DEFAULT_TIMEOUTS;
const REFUSED = '-ERR no leader\r\n';
/** Only the last refusals of a pipeline invite a retry. */
const DOWN = '-CLUSTERDOWN no leader\r\n';

/** A client of a node that has been without its peers for `ms`. */
function withoutLeader(ms: number): { rig: ServerRig; client: TestClient; id: number } {
  const rig = new ServerRig(3);
  const id = rig.leader();
  const client = rig.connect(id);
  expect(client.ask('SET x 0\n')).toBe('+OK\r\n');
  // This read gives the node the proof of freshness that a later stale read needs.
  client.ask('GET x\n');
  for (const machine of rig.machines) if (machine.id !== id) machine.process.pause();
  rig.run(ms);
  return { rig, client, id };
}

it('gives a later command its own full timeout to wait for a leader', () => {
  const { client } = withoutLeader(1000);
  expect(client.ask('SET x 1\n', 1000)).toBe('');
  expect(client.ask('GET x\n', noLeaderMs - 100)).toBe(REFUSED);
  expect(client.ask('', 200)).toBe(DOWN);
});

it('does not keep a PING waiting for a command that came after it', () => {
  const { client } = withoutLeader(1000);
  expect(client.ask('DBSIZE\nPING\n', 1000)).toBe('');
  expect(client.ask('GET x\n', noLeaderMs - 900)).toBe(`${REFUSED}+PONG\r\n${DOWN}`);
});

it('counts the time that input spent in the socket buffer towards the wait', () => {
  const { client } = withoutLeader(1000);
  const pair = `SET x ${'v'.repeat(10_000)}\nGET x\n`;
  expect(client.ask(pair.repeat(100), 2000).replaceAll(DOWN, REFUSED)).toBe(REFUSED.repeat(200));
  expect(client.ask('GET x\n', noLeaderMs - 100)).toBe('');
});

it('refuses pipelined logins, writes and feeds after one shared wait for a leader', () => {
  const { client } = withoutLeader(6000);
  expect(
    client.ask('AUTH secret\nINCR n\nFEED 0 WAIT 100\nAUTH secret\nGET n\n', 2000).replaceAll(DOWN, REFUSED),
  ).toBe(REFUSED.repeat(5));
});

it("still answers a half-closed client's stale read after its write was refused", () => {
  const { client } = withoutLeader(1000);
  client.send('SET x 1\nREAD STALE MAXAGE 60000 GET x\n');
  client.endSending();
  expect(client.ask('', 2500)).toMatch(/^-ERR no leader\r\n[^-]/);
});

it('executes no command of a client that disconnected while the node was paused', () => {
  const { rig, client, id } = withoutLeader(1000);
  client.ask('SET x 1\nGET x\nINCR n\n', 100);
  client.endSending();
  rig.run(10);
  rig.machine(id).process.pause();
  for (const machine of rig.machines) if (machine.id !== id) machine.process.resume();
  rig.run(2000);
  rig.machine(id).process.resume();
  rig.run(2000);
  expect(client.take()).toBe(DOWN.repeat(3));
});
