import { expect, it } from 'vitest';
import { concatBytes, utf8 } from '../../src/codec/bytes.ts';
import { WriteAdmission } from '../../src/server/connection/write_admission.ts';
import { ProxyRig } from '../proxy/rig.ts';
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
    '-OOM overloaded: too many large writes wait\r\n',
  ]);
  expect(proposed()).toBe(2);
});

it.each(['leader', 'follower', 'proxy'])(
  'a burst at the %s waits there for credit, and smaller writes pass it',
  (where) => {
    const rig = new ProxyRig();
    const leader = rig.leader();
    const target = where === 'proxy' ? where : where === 'leader' ? leader : (leader % 3) + 1;
    const proposals = (): number => rig.machine(leader).node?.replica.counts.proposals ?? 0;
    const [medium, ...clients] = Array.from({ length: 25 }, () => rig.connect(target));
    medium.ask('SET k 0\n');
    const set = utf8(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1000000\r\n${'v'.repeat(1e6)}\r\n`);
    const [before, answers] = [proposals(), [] as string[]];
    for (const client of clients) client.send(set);
    let [inFlight, placeOfMedium] = [0, -1];
    for (let step = 0; step < 50_000 && answers.length < clients.length; step++) {
      rig.run(0.1);
      answers.push(...clients.map((client) => client.take()).filter(Boolean));
      if (inFlight === 0 && proposals() > before) medium.send(`SET m ${'v'.repeat(10_000)}\n`);
      if (medium.take() !== '') placeOfMedium = answers.length;
      inFlight = Math.max(inFlight, proposals() - before - answers.length - Number(placeOfMedium >= 0));
    }
    expect(answers).toEqual(Array(clients.length).fill('+OK\r\n'));
    expect(inFlight).toBeLessThan(12);
    expect(placeOfMedium).toBeGreaterThanOrEqual(0);
    expect(placeOfMedium).toBeLessThan(12);
  },
);

it("a shard that answers nothing holds up no other shard's writes, and does not stop their reading", () => {
  const rig = new ProxyRig(1, {}, 1);
  const admission = new WriteAdmission(rig.proxy.clock);
  const started: string[] = [];
  const add = (target: string) =>
    admission.add({
      bytes: 1e6,
      target,
      deadlineMs: rig.proxy.clock.monotonicMs() + 10_000,
      start: (release) => {
        started.push(target);
        if (target === 'healthy') rig.proxy.clock.after(5, release);
      },
      refuse: () => expect.fail(),
    });
  for (let count = 0; count < 30; count++) add('stuck');
  expect(admission.isBacklogged).toBe(true);
  for (let count = 0; count < 30; count++) add('healthy');
  rig.run(1500);
  expect([started.length, admission.isBacklogged]).toEqual([4 + 30, false]);
});
