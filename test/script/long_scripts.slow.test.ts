/** Scripts that span many turns. The nodes are simulated, the thread is real. */
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { format } from '../../sim/database/world/clients/dialect.ts';
import { setRareProbe } from '../../src/base/rare.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import type { Work } from '../../src/kv/work.ts';
import type { LuaRunner } from '../../src/script/lua_runner.ts';
import { ThreadLuaRunner } from '../../src/threads/thread_lua_runner.ts';
import { ServerRig, type TestClient } from '../server/rig.ts';

/** Lua pauses only at commands, so this sends a script to the thread. */
const LONG = 'for i = 1, 3e6 do end ';
/** Blocks between its read and its write until the test releases it. */
const GATED = `${LONG} local n = redis.call('get', 'n') redis.call('ping', 'gate') redis.call('set', 'n', n + 1) return n + 1`;

// From the sources, each start of the thread takes seconds on a busy machine.
describe('a long script', () => {
  const thread = new ThreadLuaRunner();
  let rig: ServerRig;
  let leader: number;
  let client: TestClient;
  let other: TestClient;
  let gate: 'shut' | 'reached' | 'open';
  let runs: number;

  /** Simulated time must stand still while the real thread works. */
  function* inNoTime<T>(work: Work<T>): Work<T> {
    try {
      for (let next = work.next(); ; next = work.next()) {
        if (next.done === true) return next.value;
        if (next.value !== 'wait' || gate === 'reached') yield next.value;
      }
    } finally {
      work.return(undefined as T);
    }
  }

  const luaRunner: LuaRunner = {
    run: (job, call) => {
      runs++;
      return inNoTime(
        thread.run(job, function* gated(words, purpose) {
          while (words.length === 2 && Buffer.from(words[1]).toString() === 'gate' && gate !== 'open') {
            gate = 'reached';
            yield 'wait';
          }
          return yield* call(words, purpose);
        }),
      );
    },
  };

  const ask = (to: TestClient, ...words: string[]): string =>
    to.askUntilAnswered(format(words, 'resp')).trim();
  const answerOf = (to: TestClient): string => to.askUntilAnswered('').trim();

  function stopAtGate(...scripts: string[]): void {
    client.send(scripts.map((source) => format(['EVAL', source, '0'], 'resp')).join(''));
    rig.run(100);
    expect(gate).toBe('reached');
  }

  beforeEach(() => {
    [gate, runs] = ['shut', 0];
    rig = new ServerRig(3, { luaRunner });
    leader = rig.leader();
    [client, other] = [leader, (leader % 3) + 1].map((id) => rig.connect(id));
    expect(ask(other, 'SET', 'n', '10')).toBe('+OK');
  });

  afterEach(() => expect(rig.machines.map(({ failure }) => failure)).toEqual([null, null, null]));

  it('does not block heartbeats or reads, but makes writes wait', () => {
    const { term } = rig.machine(leader).node?.replica.raft ?? {};
    stopAtGate(GATED);
    expect(ask(other, 'GET', 'n')).toBe('$2\r\n10');
    expect(other.ask('INCR n\n', 2500)).toBe('');
    gate = 'open';
    expect([answerOf(client), answerOf(other), runs]).toEqual([':11', ':12', 1]);
    expect(rig.machine(leader).node?.replica.raft.term).toBe(term);
  });

  it('gets a reply whose rows are made lazily, in either protocol', () => {
    ask(client, 'TS.ADD', 's', '0', '1', 'LABELS', 'room', 'hall');
    ask(client, 'TS.ADD', 's', '4999', '7');
    const found =
      "redis.call('TS.MRANGE', '-', '+', 'AGGREGATION', 'sum', 1, 'EMPTY', 'FILTER', 'room=hall')";
    const run = (source: string) => ask(other, 'EVAL_RO', LONG + source, '0');
    expect(run(`local rows = ${found}[1][3] return #rows + rows[5000][2]`)).toBe(':5007');
    expect(run(`redis.setresp(3) return ${found}.map.s[3][5000][2].double`)).toBe(':7');
    // TS.INFO has a part that differs between the protocols.
    expect(run("redis.setresp(3) return redis.call('TS.INFO', 's').map ~= nil")).toBe(':1');
  });

  it('drops waiting writes and scripts whose client has disconnected', () => {
    stopAtGate(GATED);
    const { router } = rig.machine(leader).node?.groups.get(1) ?? expect.unreachable();
    const requester = { waitingSinceMs: rig.machine(leader).clock.monotonicMs(), hasGivenUp: false };
    const source = utf8("return redis.call('incr', 'n')");
    for (const request of [
      { type: 'add', bucket: 'default', key: utf8('n'), by: 1n },
      { type: 'script', bucket: 'default', keys: [], source, args: [], mode: 'write' },
    ] as const)
      router.route([request], () => {}, 'nearest', requester);
    rig.run(100);
    requester.hasGivenUp = true;
    gate = 'open';
    expect([answerOf(client), ask(other, 'GET', 'n')]).toEqual([':11', '$2\r\n11']);
  });

  it('is run again by the next leader, and so are the writes that waited', () => {
    stopAtGate(GATED);
    other.ask('INCRBY m 5\n', 50);
    rig.machine(leader).node?.replica.transferLeadership((leader % 3) + 1);
    rig.run(300);
    expect(rig.leader()).not.toBe(leader);
    gate = 'open';
    expect([answerOf(client), answerOf(other), ask(other, 'GET', 'n')]).toEqual([':11', ':5', '$2\r\n11']);
  });

  it('restarts when a membership change takes the log index that it expected', () => {
    stopAtGate(`${GATED.replace('return n + 1', '')} return redis.call('getrev', 'n')[1]`);
    expect(other.ask(`MEMBER REMOVE ${((leader + 1) % 3) + 1}\n`)).not.toContain('ERR');
    gate = 'open';
    expect(answerOf(client)).toBe(ask(other, 'GETREV', 'n').split('\r\n')[1]);
    // The change has two entries, and each may restart the script.
    expect([2, 3]).toContain(runs);
  });

  it('is refused when the node stops, and so are the waiting writes and later scripts', () => {
    stopAtGate(GATED);
    const { replica } = rig.machine(leader).node ?? expect.unreachable();
    const results: unknown[] = [];
    replica.propose({ type: 'tick' }, (result) => results.push(result));
    expect(replica.isIdle).toBe(false);
    replica.stop();
    replica.execute([{ type: 'program', guards: [], steps: [] }], ({ refusal }) => results.push(refusal));
    expect(results).toMatchObject([{ code: 'unavailable' }, { code: 'unavailable' }]);
    expect(replica.isIdle).toBe(true);
  });

  it('fails without affecting others when its thread ends', () => {
    stopAtGate(GATED);
    thread.close();
    gate = 'open';
    expect(answerOf(client)).toContain('the interpreter has failed');
    expect(ask(client, 'EVAL', GATED, '0')).toBe(':11');
  });

  it('returns the same on a worker thread as on the main thread', () => {
    const cases = [
      "return {1, 'two', {3, {}, {'\\0\\255'}}, false, redis.status_reply('FINE'), 2^62, KEYS, ARGV}",
      "return redis.pcall('incr', KEYS[1], 'surplus')",
      "return {redis.call('mget', 'n', 'none'), redis.call('type', 'n'), redis.call('keys', 'none*')}",
      "redis.call('set', 'n', 0) error({err = 'MINE late'})",
      "redis.call('set', 'wide', ('x'):rep(5000)) return redis.call('get', 'wide')",
      "redis.setresp(3) return {redis.acl_check_cmd('set', 'n', 0), {map = {a = {double = 0.5}}}, {big_number = '1'}}",
      'return 1, 2',
      'local nothing',
      'error()',
      "local t = setmetatable({}, {__index = function(_, k) return redis.call('get', k) end}) return t.n .. t.n",
    ];
    for (const source of cases) {
      const [short, long] = [source, `${source} --${'x'.repeat(66_000)}`].map((text) =>
        ask(client, 'EVAL', text, '1', 'key', '', 'arg'),
      );
      expect(long).toBe(short);
    }
    expect(runs).toBe(cases.length);
  });

  it('stays on the main thread as long as it can pause, which it cannot inside pcall', () => {
    const loop = "for i = 1, 5000 do redis.call('incr', 'n') end return redis.call('get', 'n')";
    expect([ask(other, 'EVAL', loop, '0'), runs]).toEqual(['$4\r\n5010', 0]);
    expect([ask(other, 'EVAL', `return select(2, pcall(function() ${loop} end))`, '0'), runs]).toEqual([
      '$5\r\n10010',
      1,
    ]);
  });

  it('takes and returns long lists, which a transaction handles key by key', () => {
    const keys = Array.from({ length: 3000 }, (_none, n) => `key:${String(n).padStart(4, '0')}`);
    const fill = `${LONG} for i, key in ipairs(KEYS) do redis.call('set', key, i) end return redis.call('keys', 'key:*')`;
    expect(ask(other, 'EVAL', fill, String(keys.length), ...keys).match(/key:\d+/g)).toEqual(keys);
    const commands = [
      ['MULTI'],
      ['MSETNX', 'new', '1', keys[7], '1'],
      ['MSETNX', 'a', '1', 'b', '2'],
      ['MGET', 'a', 'new', 'b'],
      ['EXISTS', 'a', 'a', 'new'],
      ['DEL', 'a', 'a', ...keys],
      ['DBSIZE'],
    ];
    for (const words of commands) ask(other, ...words);
    expect(ask(other, 'EXEC').split('\r\n').join(' ')).toBe('*6 :0 :1 *3 $1 1 $-1 $1 2 :2 :3001 :2');
  });

  it('waits until the store has applied a large earlier entry, and sees its writes', () => {
    const fill = "for i = 1, 1500 do redis.call('set', 'key:' .. i, i) end";
    stopAtGate(`${LONG} ${fill} redis.call('ping', 'gate')`);
    other.ask(format(['EVAL', "return redis.call('dbsize')", '0'], 'resp'), 50);
    gate = 'open';
    expect(answerOf(other)).toBe(':1501');
  });

  it('scans one consistent state, in both directions, over many turns', () => {
    const keys = Array.from({ length: 2000 }, (_none, n) => `key:${String(n).padStart(4, '0')}`);
    const stored = keys.filter((_key, n) => n % 8 === 0);
    expect(ask(client, 'MSET', ...stored.flatMap((key) => [key, key]))).toBe('+OK');
    expect(ask(client, 'FLUSH')).toBe('+OK');
    const written = keys.filter((_key, n) => n % 8 !== 0);
    const scans = [[], ['REVERSE']].map((order) => ['RANGE', 'key:', 'key;', 'LIMIT', '5000', ...order]);
    for (const words of [['MULTI'], ['MSET', ...written.flatMap((key) => [key, key])], ...scans])
      ask(client, ...words);
    setRareProbe({ sometimes: () => {}, maybe: (name) => name === 'slow-script' });
    onTestFinished(() => setRareProbe(null));
    rig.connect(leader).send('MERGE\n');
    const entries = keys.flatMap((key) => [key, key]);
    expect(ask(client, 'EXEC').match(/key:\d+/g)).toEqual([...entries, ...entries.toReversed()]);
  });

  it("stays on the main thread with a source as long as BullMQ's", () => {
    expect(ask(client, 'EVAL', `return redis.call('incr', 'long') --${'x'.repeat(40_000)}`, '0')).toBe(':1');
    expect(runs).toBe(0);
  });

  it('is compiled on a worker thread by SCRIPT LOAD, which skips that check inside a transaction', () => {
    const padding = ` --${'x'.repeat(9000)}`;
    expect(ask(other, 'SCRIPT', 'LOAD', `return (${padding}`)).toContain('Error compiling script');
    const digest = ask(other, 'SCRIPT', 'LOAD', `return 7${padding}`).slice(-40);
    expect(runs).toBe(2);
    expect(ask(other, 'EVALSHA', digest, '0')).toBe(':7');
    for (const words of [['MULTI'], ['SCRIPT', 'LOAD', 'return ('], ['SCRIPT', 'LOAD', `return 7${padding}`]])
      ask(other, ...words);
    expect(ask(other, 'EXEC')).toMatch(new RegExp(`Error compiling script.*${digest}`, 's'));
  });
});

it('passes pipelined scripts to the next leader when their first entry is lost', () => {
  const rig = new ServerRig(3);
  const old = rig.leader();
  const client = rig.connect(old);
  expect(client.ask('SET n 0\n')).toBe('+OK\r\n');
  for (const { id } of rig.machines.filter((machine) => machine.id !== old)) {
    rig.network.block(`node${old}`, `node${id}`);
    rig.network.block(`node${id}`, `node${old}`);
  }
  client.send(format(['EVAL', "return redis.call('incr', 'n')", '0'], 'resp').repeat(3));
  while (!rig.machines.some(({ id, node }) => id !== old && node?.replica.isLeader === true)) rig.run(10);
  rig.network.healAll();
  expect(client.ask('', 3000)).toBe(':1\r\n:2\r\n:3\r\n');
});
