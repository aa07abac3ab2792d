import { expect, it } from 'vitest';
import { concatBytes, utf8 } from '../../src/codec/bytes.ts';
import { ServerRig, type TestClient } from './rig.ts';

const VALUE_BYTES = 9 * 1024 * 1024;
const SET = concatBytes([
  utf8(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$${VALUE_BYTES}\r\n`),
  new Uint8Array(VALUE_BYTES),
  utf8('\r\n'),
]);

/** Three clients whose large writes have arrived at a leader that cannot commit them, and does not notice. */
function stuck(): { rig: ServerRig; clients: TestClient[]; proposed: () => number; release: () => void } {
  const rig = new ServerRig(3, {
    timing: { heartbeatMs: 100, electionTimeoutMs: 4000 },
    timeouts: { noLeaderMs: 1700, answerMs: 2000 },
  });
  const id = rig.leader();
  const clients = [0, 1, 2].map(() => rig.connect(id));
  expect(clients[0].ask('SET k 0\n')).toBe('+OK\r\n');
  const followers = rig.machines.filter((machine) => machine.id !== id);
  const proposals = (): number => rig.machine(id).node?.replica.counts.proposals ?? 0;
  const before = proposals();
  for (const { process } of followers) process.pause();
  for (const client of clients) client.ask(SET, 100);
  const release = (): void => {
    for (const { process } of followers) process.resume();
  };
  return { rig, clients, proposed: () => proposals() - before, release };
}

it('proposes large writes one at a time, and lets small writes overtake them', { timeout: 60_000 }, () => {
  const { rig, clients, proposed, release } = stuck();
  expect(proposed()).toBe(1);
  rig.connect(rig.leader()).ask('SET small 1\n', 10);
  expect(proposed()).toBe(2);
  release();
  rig.run(1000);
  expect(clients.map((client) => client.take())).toEqual(['+OK\r\n', '+OK\r\n', '+OK\r\n']);
});

it('refuses a large write that has queued for the whole answer timeout', { timeout: 60_000 }, () => {
  const { rig, clients, proposed } = stuck();
  rig.run(2400);
  expect(clients.map((client) => client.take())).toEqual([
    expect.stringContaining('unknown outcome'),
    '',
    '-ERR overloaded: too many large writes wait\r\n',
  ]);
  expect(proposed()).toBe(2);
});
