import { describe, expect, it } from 'vitest';
import { PromotionLink } from '../../src/standby/promotion/promotion_link.ts';
import { keyIn, ShardRig } from '../shards/rig.ts';
import { QUIET, runTool, toolMachine } from '../shards/tool_rig.ts';
import { HistoryRig } from './history_rig.ts';

const READONLY = /^-READONLY .* retired in favour of other:9000$/;

function retire(rig: ShardRig, changes = {}, login?: [string, string]): void {
  const machine = toolMachine(rig);
  const network = rig.network.attach(machine.process, 'tool');
  runTool(rig, machine, ({ clock }) =>
    new PromotionLink(
      [{ host: 'node2', port: 9000 }],
      { ...QUIET, network, clock, ...(login && { login }) },
      5000,
    ).ask(
      {
        type: 'retire',
        successor: ['other:9000'],
        ids: ['one'],
        isServing: false,
        replaces: false,
        ...changes,
      },
      10_000,
    ),
  );
}

describe('a retired cluster', () => {
  it.each([1, 4])('refuses every write and every read on %i shards, also after a power cut', (shards) => {
    const rig = new ShardRig(3);
    if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
    const [a, b] = [keyIn(0, 4), keyIn(3, 4)];
    let client = rig.client();
    const session = client.ask('SESSION OPEN');
    const repeats = [`SESSION DO ${session} 1 INCR ${a}`, `SESSION DO ${session} 2 MSET ${a} 1 ${b} 2`];
    expect(client.pipeline(...repeats)).toEqual([1, 'OK']);
    const waiter = rig.client(3);
    waiter.send('BLPOP queue 0');
    rig.run(200);
    retire(rig);
    expect(waiter.next()).toMatch(READONLY);

    for (let round = 0; round < 2; round++) {
      for (const write of [
        `SET ${a} 9`,
        `MSET ${a} 9 ${b} 9`,
        'FLUSHALL',
        'BLPOP queue 0',
        'ACL SETUSER eve',
        'SESSION OPEN',
        'FT.CREATE idx SCHEMA name TEXT',
        `SESSION DO ${session} 3 MSET ${a} 9 ${b} 9`,
        ['EVAL', "redis.call('SET', KEYS[1], 9)", '1', a],
        ['EVAL', "for _, key in ipairs(KEYS) do redis.call('DEL', key) end", '2', a, b],
      ])
        expect(client.ask(write), String(write)).toMatch(READONLY);
      expect(client.pipeline('MULTI', `INCR ${a}`, `INCR ${b}`, 'EXEC')[3]).toMatch(READONLY);
      expect(client.pipeline(...repeats)).toEqual([1, 'OK']);
      for (const read of [
        `GET ${a}`,
        `MGET ${a} ${b}`,
        'DBSIZE',
        ['EVAL', "return redis.call('GET', KEYS[1])", '1', a],
      ])
        expect(client.ask(read), String(read)).toMatch(READONLY);
      for (const { id } of rig.machines) rig.crash(id);
      for (const { id } of rig.machines) rig.boot(id);
      rig.leader();
      rig.settle();
      client = rig.client();
    }
  });

  it('has no shard that takes writes, though it was splitting', () => {
    const rig = new ShardRig(3);
    rig.operate('SHARD SPLIT INTO 2');
    const client = rig.client();
    expect(client.ask('SHARD SPLIT INTO 8')).toBe('OK');
    while (rig.shardsOf(1).map.all.length === 2) rig.run(1);
    retire(rig);
    rig.settle();
    expect(client.shards()).toHaveLength(8);
    for (let shard = 0; shard < 8; shard++) expect(client.ask(`SET ${keyIn(shard, 8)} 1`)).toMatch(READONLY);
  });

  it('takes writes again once it is restored', () => {
    const rig = new ShardRig(2);
    rig.operate('SHARD SPLIT INTO 2');
    retire(rig);
    const history = new HistoryRig(rig);
    history.start(null);
    while (history.ends.length === 0) rig.run(100);
    const writes = history
      .restore()
      .client()
      .pipeline(`MSET ${keyIn(0, 2)} 1 ${keyIn(1, 2)} 1`, 'ACL SETUSER eve');
    expect(writes).toEqual(['OK', 'OK']);
  });

  it('takes its successor only from a user who may write, and keeps it', () => {
    const rig = new ShardRig(2);
    expect(rig.client().ask('ACL SETUSER reader on >secret %R~* allbuckets +standby')).toBe('OK');
    expect(() => retire(rig, {}, ['reader', 'secret'])).toThrow(/read and write all keys/);
    expect(() => retire(rig, { isServing: true })).toThrow(/has not retired/);
    retire(rig);
    for (const isServing of [false, true])
      expect(() => retire(rig, { successor: ['third:9000'], ids: ['two'], isServing })).toThrow(
        /in favour of other/,
      );
  });
});
