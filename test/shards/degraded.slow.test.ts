/** What a cluster says while it is short of voters, and whether a node may be stopped. */
import { describe, expect, it } from 'vitest';
import { ShardRig } from './rig.ts';

function split(nodes: number, shards: number): ShardRig {
  const rig = new ShardRig(nodes);
  rig.operate('SHARD SET REPLICAS 3', `SHARD SPLIT INTO ${shards}`);
  return rig;
}

function loseNodeThree(rig: ShardRig): void {
  rig.crash(3);
  rig.run(2000);
  expect(rig.client(1).ask('MEMBER REMOVE 3')).toBe(3);
  rig.run(3000);
}

function runUntilReady(rig: ShardRig, id: number): void {
  for (let ms = 0; rig.machine(id).node?.readiness().isReady !== true; ms++) {
    if (ms > 20_000) throw new Error(`not ready: ${rig.machine(id).node?.whyNotReady()}`);
    rig.run(1);
  }
}

describe('a shard with fewer voters than replicas', () => {
  it('is degraded in every report, until a new node has taken its place and is ready', () => {
    const rig = split(3, 8);
    loseNodeThree(rig);
    const client = rig.client(1);
    const all = '0 2048 4096 6144 8192 10240 12288 14336';
    expect(client.shards().map(({ voters, state }) => [voters, state])).toEqual(
      Array(8).fill([[1, 2], 'degraded']),
    );
    expect(client.fields('INFO').shards_degraded).toBe(all);
    expect(client.fields('SHARD STATUS').degraded).toBe('8');
    expect(rig.machine(1).node?.readiness()).toEqual({ isReady: true, text: `ok\ndegraded shards: ${all}` });

    runUntilReady(rig, rig.addNode(0));
    expect(rig.machine(4).node?.readiness().text).toBe('ok');
    rig.kill(1);
    rig.run(3000);
    const keys = Array.from({ length: 40 }, (_none, at) => `key${at}`);
    expect(rig.client(2).pipeline(...keys.map((key) => `SET ${key} 1`))).toEqual(keys.map(() => 'OK'));
  });
});

it('a node that joins a cluster without shards is ready only as a voter', () => {
  const rig = new ShardRig(3);
  loseNodeThree(rig);
  runUntilReady(rig, rig.addNode(0));
  rig.kill(1);
  rig.run(3000);
  expect(rig.client(2).ask('SET key 1')).toBe('OK');
});

it('no node of a healthy cluster is down, and no shard degraded, during the first split', () => {
  const rig = new ShardRig(3);
  rig.run(5000);
  const client = rig.client(2);
  const statuses = client.pipeline('SHARD STATUS', 'SHARD SPLIT INTO 2', 'SHARD STATUS');
  for (let round = 0; round < 50; round++, rig.run(20)) statuses.push(client.ask('SHARD STATUS'));
  for (const status of statuses) expect(status).not.toMatch(/state=down|degraded:[^0]/);
  rig.kill(3);
  rig.run(2000);
  expect(client.fields('SHARD STATUS').node_3).toMatch(/^state=down/);
});

describe('MEMBER CANSTOP', () => {
  const canStop = (rig: ShardRig, id: number, via = 1) => rig.client(via).ask(`MEMBER CANSTOP ${id}`);

  it('allows any one node of three, and then no second one', () => {
    const rig = new ShardRig(3);
    rig.run(1000);
    expect([1, 2, 3].map((id) => canStop(rig, id))).toEqual(['OK', 'OK', 'OK']);
    expect(canStop(rig, 9)).toBe('-ERR there is no node 9');
    rig.kill(3);
    rig.run(2000);
    expect(canStop(rig, 3)).toBe('OK');
    expect(rig.client(2).ask('MEMBER CANSTOP')).toBe(
      '-ERR node 2 must not be stopped now: the cluster would lose the majority (voters 1,2,3, node 3 does not answer)',
    );
  });

  it('does not count a node that is connected but cannot store entries', () => {
    const rig = new ShardRig(3);
    const leader = rig.leader();
    const [behind, other] = [1, 2, 3].filter((id) => id !== leader);
    rig.machine(behind).disk.lack('space-at-sync');
    rig.client(leader).pipeline('SET a 1', 'SET b 2');
    expect(canStop(rig, other, other)).toContain(`node ${behind} is not ready`);
    rig.machine(behind).disk.restoreSpace();
    rig.run(2000);
    expect(canStop(rig, other, other)).toBe('OK');
  });

  it('does not allow the only node that reaches both others', () => {
    const rig = new ShardRig(3);
    const leader = rig.leader();
    const [a, b] = [1, 2, 3].filter((id) => id !== leader);
    rig.network.block(`node${a}`, `node${b}`);
    rig.network.block(`node${b}`, `node${a}`);
    rig.run(10_000);
    expect(canStop(rig, leader, leader)).toContain('the others do not reach each other');
    expect(canStop(rig, a, leader)).toBe('OK');
  });

  it('judges each shard by its own voters, also while it sleeps', () => {
    const rig = split(5, 2);
    rig.run(3000);
    const shards = rig.client().shards();
    const [lost] = shards[0].voters.filter((id) => !shards[1].voters.includes(id));
    rig.kill(lost);
    rig.run(3000);
    const others = [1, 2, 3, 4, 5].filter((id) => id !== lost);
    for (const id of others)
      expect(canStop(rig, id, others[0]), `node ${id}`).toMatch(
        shards[0].voters.includes(id) ? /must not be stopped now: shard 0 would lose the majority/ : /^OK$/,
      );
  });

  it('allows no node of a replaced cluster until every shard has its third voter', () => {
    const rig = split(3, 8);
    loseNodeThree(rig);
    rig.addNode(0);
    expect(canStop(rig, 1)).toMatch(/must not be stopped now: .*shards /);
    for (let round = 0; round < 30 && canStop(rig, 1) !== 'OK'; round++);
    expect(
      rig
        .client(1)
        .shards()
        .map(({ voters }) => voters.length),
    ).toEqual(Array(8).fill(3));
    expect(canStop(rig, 1)).toBe('OK');
  });
});
