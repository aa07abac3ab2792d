/** The limits of commands over several shards, and what a node may not conclude from group 1 alone. */
import { describe, expect, it } from 'vitest';
import { keyIn, ShardRig } from './rig.ts';

const KEYS = [0, 1, 2, 3].map((shard) => keyIn(shard, 4));
const [A, , , D] = KEYS;
const MIB = 1024 * 1024;

function split(nodes: number, replicas: number, options = {}): ShardRig {
  const rig = new ShardRig(nodes, options);
  rig.operate(`SHARD SET REPLICAS ${replicas}`, 'SHARD SPLIT INTO 4');
  return rig;
}

describe('a command over several shards', () => {
  const ROOMY = { store: {}, log: {} };

  it('is refused if its locks would not fit into an entry', () => {
    const client = split(1, 1, ROOMY).client();
    client.ask(`USE ${'b'.repeat(200)}`);
    const keys = Array.from({ length: 120_000 }, (_none, at) => `{${A}}${at}`.padEnd(70, 'x'));
    expect(client.ask(['DEL', D, ...keys])).toMatch(/^-ERR .* more than 33554432 bytes/);
    expect(client.ask(`MSET ${A} 1 ${D} 2`)).toBe('OK');
  });

  it('copies no more than a transaction in one shard may', () => {
    const client = split(1, 1, ROOMY).client();
    client.ask(['SET', A, 'v'.repeat(12 * MIB)]);
    const copies = [1, 2, 3].map((copy) => `COPY ${A} {${D}}${copy}`);
    expect(client.pipeline('MULTI', ...copies, 'EXEC').at(-1)).toMatch(/more than 33554432 bytes/);
    expect(client.ask('DBSIZE')).toBe(1);
  });

  it('has at most 128 commands that read in one shard and write in another', () => {
    const client = split(1, 1).client();
    const renames = (count: number) =>
      Array.from({ length: count }, (_none, at) => (at % 2 === 0 ? `RENAME ${A} ${D}` : `RENAME ${D} ${A}`));
    client.ask(`SET ${A} 1`);
    expect(client.pipeline('MULTI', ...renames(128), 'EXEC').at(-1)).toHaveLength(128);
    expect(client.pipeline('MULTI', ...renames(129), 'EXEC').at(-1)).toMatch(/more than 128 commands/);
    expect(client.ask(`MGET ${A} ${D}`)).toEqual(['1', null]);
  });
});

describe('a split cluster', () => {
  it('answers stale scans while transactions hold locks without a pause', () => {
    const rig = split(3, 3);
    const writers = Array.from({ length: 8 }, (_none, at) => ({
      client: rig.client(1 + (at % 3)),
      command: `MSET {${A}}${at} 1 {${D}}${at} 2`,
    }));
    const write = (): void => {
      rig.run(1);
      for (const { client, command } of writers) if (client.poll() !== undefined) client.send(command);
    };
    for (const { client, command } of writers) client.send(command);
    for (let ms = 0; ms < 100; ms++) write();
    const reader = rig.client(2);
    reader.send('READ STALE DBSIZE');
    let answer = reader.poll();
    for (let ms = 0; ms < 500 && answer === undefined; ms++, answer = reader.poll()) write();
    expect(answer).toBe(16);
  });

  it('refuses a stale read on a node that has missed the first password', () => {
    const rig = split(5, 3);
    const shards = rig.client(1).shards();
    const at = shards.findIndex(({ voters }) => voters.includes(5));
    const other = shards[at].voters.find((id) => id !== 5);
    rig.kill(5);
    rig.run(2000);
    const owner = rig.client(other);
    expect(owner.ask('ACL SETUSER default on >password ~* +@all')).toBe('OK');
    expect(owner.pipeline('AUTH password', `SET ${KEYS[at]} secret`)).toEqual(['OK', 'OK']);
    for (const id of [1, 2, 3, 4]) if (id !== other) rig.kill(id);
    rig.boot(5);
    rig.run(3000);
    expect(rig.client(5).ask(`READ STALE GET ${KEYS[at]}`)).toMatch(/^-/);
  });

  it('refuses a write on a running node that has missed the first password', () => {
    const rig = split(5, 3);
    const leader = rig.leader();
    const shards = rig.client(leader).shards();
    const at = shards.findIndex((shard) => shard.leader !== leader);
    const cutOff = shards[at].leader;
    const stranger = rig.client(cutOff);
    rig.network.block(`node${leader}`, `node${cutOff}`);
    rig.run(6000);
    expect(stranger.ask(`SET ${KEYS[at]} allowed`)).toBe('OK');
    expect(rig.client(leader).ask('ACL SETUSER default on >password ~* +@all')).toBe('OK');
    rig.run(500);
    expect(stranger.ask(`SET ${KEYS[at]} forbidden`)).toMatch(/^-/);
  });

  it("counts the shards' replicas in WAIT", () => {
    expect(split(3, 1).client().ask('WAIT 1 0')).toBe(0);
    expect(split(3, 3).client().ask('WAIT 1 0')).toBe(1);
  });
});

describe('the connection limit', () => {
  const admittedBy = (rig: ShardRig): number =>
    Array.from({ length: 120 }, () => rig.connect(1).ask('PING\r\n', 5)).indexOf(
      '-ERR max number of clients reached\r\n',
    );

  it('leaves four descriptors for each shard', () => {
    expect(admittedBy(split(1, 1, { descriptorsMax: 100 }))).toBe(84);
    expect(admittedBy(split(1, 1, { descriptorsMax: 200, connectionsMax: 100 }))).toBe(100);
  });

  it('leaves a few connections for operators, however many shards there are', () => {
    expect(admittedBy(split(1, 1, { descriptorsMax: 20 }))).toBe(16);
  });
});
