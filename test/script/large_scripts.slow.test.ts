/** Scripts that outlast timeouts or outgrow a transaction, the settings that limit them, and SCRIPT KILL. */
import { describe, expect, it } from 'vitest';
import { tuningOf } from '../../src/cli/settings.ts';
import { decodeWrite } from '../../src/kv/operations/write_codec.ts';
import { DEFAULT_SCRIPT_LIMITS } from '../../src/kv/transactions/script_limits.ts';
import { type LuaRunner, SAME_THREAD } from '../../src/script/lua_runner.ts';
import { ShardRig } from '../shards/rig.ts';

const ROOMY = { store: { memtableBytes: 1 << 20 }, log: { segmentBytes: 1 << 20 } };
const ANSWER_MS = 200;
const TIMEOUTS = { noLeaderMs: 1700, answerMs: ANSWER_MS };
const KILLED = '-ERR Script killed by user with SCRIPT KILL...';
const NOT_BUSY = '-NOTBUSY No scripts in execution right now.';

/** A thread that takes as many milliseconds as the script's first argument says. */
const luaRunner: LuaRunner = {
  *run(job, call) {
    for (let ms = Number(Buffer.from(job.args[0])); ms > 0; ms--) yield 'wait';
    return yield* SAME_THREAD.run(job, call);
  },
};

/** A source of this length runs on the thread. */
function slow(ms: number, key = 'n'): string[] {
  return ['EVAL', `return redis.call('INCR', KEYS[1]) --${'x'.repeat(66_000)}`, '1', key, String(ms)];
}

function followerOf(rig: ShardRig): number {
  return (rig.leader() % 3) + 1;
}

function lastEntry(rig: ShardRig) {
  const log = rig.machine(rig.leader()).node?.groupLog ?? expect.unreachable();
  const [{ payload }] = log.entries(log.lastIndex, log.lastIndex + 1, Number.MAX_SAFE_INTEGER);
  return { type: decodeWrite(payload).write.type, bytes: payload.length };
}

describe('a script that outlasts the answer timeout', () => {
  it('is answered through a follower, and so are the writes and scripts that wait for it', () => {
    const rig = new ShardRig(3, { luaRunner, timeouts: TIMEOUTS });
    const [first, ...others] = [followerOf(rig), followerOf(rig), followerOf(rig), rig.leader()].map((id) =>
      rig.client(id),
    );
    first.send(slow(5 * ANSWER_MS));
    rig.run(50);
    for (const [at, command] of ['INCR n', slow(ANSWER_MS), slow(ANSWER_MS)].entries()) {
      others[at].send(command);
      rig.run(20);
    }
    expect([first, ...others].map((client) => client.next())).toEqual([1, 2, 3, 4]);
  });

  it.each(['a', 'b'])('delays a write over several shards, and does not fail it: key %s', (key) => {
    const rig = new ShardRig(3, { luaRunner, timeouts: { ...TIMEOUTS, answerMs: 1000 } });
    rig.operate('SHARD SPLIT INTO 2');
    const [client, other] = [rig.client(1), rig.client(2)];
    client.send(slow(4000, key));
    rig.run(100);
    expect([other.ask('MSET a 7 b 7'), client.next(), other.ask('MGET a b')]).toEqual(['OK', 1, ['7', '7']]);
  });

  it('is given up by a follower whose leader hangs', () => {
    const rig = new ShardRig(3, { luaRunner, timeouts: TIMEOUTS });
    const client = rig.client(followerOf(rig));
    client.send(slow(60_000));
    rig.run(3 * ANSWER_MS);
    expect(client.poll()).toBeUndefined();
    rig.machine(rig.leader()).process.pause();
    expect(client.next()).toMatch(/^-ERR unknown outcome/);
  });

  it('fails no write, script or read that waits while its entry is applied', () => {
    const rig = new ShardRig(3, { ...ROOMY, timeouts: TIMEOUTS });
    const leader = rig.leader();
    const clients = [followerOf(rig), leader, leader, leader, followerOf(rig)].map((id) => rig.client(id));
    const { replica } = rig.machine(leader).node ?? expect.unreachable();
    const { commitIndex } = replica.raft;
    // Each command is charged for a long value, so the entry has many slices. Each slice takes some milliseconds.
    const source = `redis.call('SET', 'k', ('x'):rep(4e6))
      for i = 1, 200 do redis.call('SETNX', 'k', i) end return redis.call('INCR', 'n')`;
    clients[0].send(['EVAL', source, '0']);
    for (const { process } of rig.machines) process.setTaskUs(2000);
    while (replica.raft.commitIndex === commitIndex) rig.run(1);
    const commands = ['INCR m', ['EVAL', "return redis.call('GET', 'n')", '0'], 'GET n', 'GET n'];
    for (const [at, command] of commands.entries()) clients[at + 1].send(command);
    rig.run(1.5 * ANSWER_MS);
    expect(replica.appliedIndex).toBe(commitIndex);
    expect(clients.map((client) => client.next())).toEqual([1, 1, '1', '1', '1']);
  });
});

describe('SCRIPT KILL', () => {
  it('ends a long script from any node, and spares a short one', () => {
    const rig = new ShardRig(3, { luaRunner });
    const [client, waiting] = [rig.client(followerOf(rig)), rig.client()];
    for (const id of [1, 2, 3]) {
      const killer = rig.client(id);
      expect(killer.ask('SCRIPT KILL')).toBe(NOT_BUSY);
      client.send(slow(60_000));
      rig.run(50);
      waiting.send('INCR n');
      expect([killer.ask('SCRIPT KILL'), client.next(), waiting.next()]).toEqual(['OK', KILLED, id]);
    }
    client.send(slow(200));
    rig.run(50);
    expect([waiting.ask('SCRIPT KILL'), client.next()]).toEqual([NOT_BUSY, 4]);
  });

  it('discards the writes of a script and of its transaction, and lets the pipeline go on', () => {
    const rig = new ShardRig(1);
    const [client, killer] = [rig.client(), rig.client()];
    const endless = ['EVAL', "redis.call('SET', 'k', 1) while true do redis.call('GET', 'k') end", '0'];
    client.send(endless, 'MULTI', 'SET other 1', endless, 'EXEC', 'EXISTS k other');
    rig.machine(1).process.setTaskUs(100_000);
    rig.run(500);
    expect([killer.ask('SCRIPT KILL'), client.next()]).toEqual(['OK', KILLED]);
    rig.run(500);
    expect(killer.ask('SCRIPT KILL')).toBe('OK');
    expect([1, 2, 3, 4, 5].map(() => client.next())).toEqual([
      'OK',
      'QUEUED',
      'QUEUED',
      expect.stringMatching(/^-EXECABORT .*killed/),
      0,
    ]);
  });

  it('reaches every shard', () => {
    const rig = new ShardRig(3, { luaRunner });
    rig.operate('SHARD SPLIT INTO 2');
    const [low, high, killer] = [1, 2, 3].map((id) => rig.client(id));
    low.send(slow(60_000, 'b'));
    high.send(slow(60_000, 'a'));
    rig.run(100);
    expect([killer.ask('SCRIPT KILL'), low.next(), high.next()]).toEqual(['OK', KILLED, KILLED]);
    expect([killer.ask('SCRIPT KILL'), killer.ask('EXISTS a b')]).toEqual([NOT_BUSY, 0]);
  });
});

describe('the entry of a large script', () => {
  const FILL = "for i = 1, 1500 do redis.call('HSET', 'job:' .. i, 'n', i) redis.call('RPUSH', 'ids', i) end";
  const REMOVE = `local count = 0
    for _, id in ipairs(redis.call('LRANGE', 'ids', 1, -1)) do
      count = count + redis.call('DEL', 'job:' .. id, 'job:' .. id .. ':logs', 'job:' .. id)
    end
    return {count, redis.call('DEL', 'missing')}`;
  const LARGE = "local s = ('x'):rep(1e5) for i = 1, 200 do redis.call('SET', 'large', s .. i) end return 1";

  function fillAndRemove(rig: ShardRig): string[] {
    const client = rig.client(followerOf(rig));
    expect(client.ask(['EVAL', FILL, '0'])).toBeNull();
    const filled = lastEntry(rig).type;
    expect(client.ask(['EVAL', REMOVE, '0'])).toEqual([1499, 0]);
    for (const id of [1, 2, 3])
      expect(rig.client(id).pipeline('DBSIZE', 'HGET job:1 n', 'LINDEX ids 1499')).toEqual([2, '1', '1500']);
    return [filled, lastEntry(rig).type];
  }

  it('is packed, and may hold more than a transaction', () => {
    const rig = new ShardRig(3, ROOMY);
    expect(fillAndRemove(rig)).toEqual(['packed-writes', 'packed-writes']);
    expect(rig.client().pipeline(['EVAL', LARGE, '0'], 'GETRANGE large -4 -1')).toEqual([1, 'x200']);
    rig.expectNoFailure();
  });
});

it('a script stays on the main thread while it loops over a long reply and returns a long list', () => {
  const rig = new ShardRig(1, { ...ROOMY, luaRunner: { run: () => expect.unreachable() } });
  const source = `for i = 1, 2 do redis.call('RPUSH', 'ids', string.byte(('a'):rep(600), 1, -1)) end
    local kept = {}
    for _, id in ipairs(redis.call('LRANGE', 'ids', 0, -1)) do
      for i = 1, 2000 do end
      for i = 1, 10 do table.insert(kept, id) end
    end
    return {kept, #kept}`;
  expect(rig.client().ask(['EVAL', source, '0'])).toEqual([Array(12_000).fill('97'), 12_000]);
});

it.each([
  ['script-steps-max', 100_000, 'for i = 1, 1e7 do end'],
  ['script-memory-bytes-max', 32 << 20, "local s = ('x'):rep(4e7)"],
  [
    'script-read-bytes-max',
    1 << 20,
    "redis.call('SET', 'k', ('x'):rep(1e5)) for i = 1, 20 do redis.call('GET', 'k') end",
  ],
  [
    'script-write-bytes-max',
    1 << 20,
    "redis.call('SET', 'k', ('x'):rep(1e5)) for i = 1, 20 do redis.call('COPY', 'k', i) end",
  ],
  ['script-scan-records-max', 1000, "for i = 1, 100 do redis.call('DBSIZE') end"],
])('a script that exceeds %s is told so, and passes by default', (setting, value, source) => {
  const ask = (values: Record<string, number>) => {
    const { scriptLimits = DEFAULT_SCRIPT_LIMITS } = tuningOf(values);
    return new ShardRig(1, { ...ROOMY, scriptLimits }).client().ask(['EVAL', source, '0']);
  };
  expect(ask({ [setting]: value })).toMatch(new RegExp(`^-ERR .* ${value} .*: raise ${setting}$`));
  expect(ask({})).toBeNull();
});
