/** A defect in a request's code fails that request, on each way in. The node lives, frees what the request held, and serves others. */

import { beforeAll, describe, expect, it } from 'vitest';
import { Rights } from '../../src/access/rights.ts';
import { assert } from '../../src/base/assert.ts';
import { raiseMemoryAlarm } from '../../src/base/memory_alarm.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { defectLog } from '../../src/io/defect_log.ts';
import type { LogFields } from '../../src/io/logger.ts';
import { findOperation } from '../../src/kv/operations/operation.ts';
import type { Reading } from '../../src/kv/records/reading.ts';
import type { Result } from '../../src/kv/requests/result.ts';
import { SLICE_COST } from '../../src/kv/slices.ts';
import type { Work } from '../../src/kv/work.ts';
import { Store } from '../../src/lsm/store.ts';
import { Raft } from '../../src/raft/raft.ts';
import { Sandbox } from '../../src/script/sandbox/sandbox.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';
import { MAINTENANCE } from '../../src/server/features/maintenance/index.ts';
import { PERSISTENCE } from '../../src/server/features/persistence/index.ts';
import { PubSub } from '../../src/server/features/pubsub/pubsub.ts';
import { Subscriptions } from '../../src/server/features/pubsub/subscriptions.ts';
import { Relay } from '../../src/server/frontends/relay/relay.ts';
import { ProxyRig } from '../proxy/rig.ts';
import { keyIn, type ShardClient, ShardRig } from '../shards/rig.ts';
import { command, RawDriver } from './driver/raw_driver.ts';
import { expectDefects, fail, plant, plantInOperation } from './planted_defects.ts';
import { started } from './standby/rig.ts';

const FAILED = expect.stringMatching(/^-ERR a defect has failed this request/);
const UNKNOWN = expect.stringMatching(/^-ERR unknown outcome: a defect/);
const LONG = 'for i = 1, 1e5 do end ';
const [A, B] = [keyIn(0, 2), keyIn(1, 2)];
const DATA = [`SET ${A} a`, `SET ${B} b`, 'HSET h f v', 'FT.CREATE i SCHEMA f TAG'];

const rowOf = (verb: string) => COMMAND_TABLE.find(utf8(verb));

function plantInReply(verb: string): void {
  const { parse } = rowOf(verb) ?? expect.unreachable();
  plant(rowOf(verb), 'parse', (...args: Parameters<typeof parse>) => ({ ...parse(...args), form: fail }));
}

/** Returns a check that the pins from now on were released, and that no node holds memory for reads or a lock. */
function watchResources(rig: ShardRig): () => void {
  const pins = new Set<object>();
  const { pin } = Store.prototype;
  plant(Store.prototype, 'pin', function (this: Store) {
    const state = pin.call(this);
    const release = state.release.bind(state);
    pins.add(state);
    state.release = () => {
      pins.delete(state);
      release();
    };
    return state;
  });
  return () => {
    rig.run(100);
    rig.expectNoFailure();
    expect(pins.size).toBe(0);
    for (const { node } of rig.machines) {
      const { clients, pieces } = node?.internals ?? expect.unreachable();
      expect([clients.memory.queries?.bytes, pieces.answers.size]).toEqual([0, 0]);
      for (const { stateMachine } of node?.groups.values() ?? [])
        expect(stateMachine.shard?.intents.size ?? 0).toBe(0);
    }
  };
}

function raiseAlarmIn(type: 'search' | 'get-many', trait: 'sources' | 'run'): void {
  const right = findOperation(type)?.[trait] as (...args: unknown[]) => unknown;
  plantInOperation(type, trait, (...args: unknown[]) => {
    raiseMemoryAlarm();
    return right(...args);
  });
}

/** Gives a task of pub/sub answers that it cannot read. */
function plantInPolls(): void {
  const { ask } = PubSub.prototype;
  plant(PubSub.prototype, 'ask', function (this: PubSub, ...[question, done]: Parameters<typeof ask>) {
    ask.call(this, question, () => done?.([null as never], []));
  });
}

function answering(result: Result): () => Work<Result> {
  return function* () {
    yield 1;
    return result;
  };
}

function* failLater(reading: Reading) {
  reading.hold(1000);
  yield;
  fail();
}

/** Each plants a defect, and has a command that meets it. */
const CASES: Record<string, readonly [plantIt: () => void, command: string | string[]]> = {
  parser: [() => plant(rowOf('HLEN'), 'parse'), 'HLEN h'],
  handler: [() => plant(PERSISTENCE.handlers, 'lastsave'), 'LASTSAVE'],
  task: [() => plant(MAINTENANCE.tasks, 'flush'), 'FLUSH'],
  'point read': [() => plantInOperation('hash-size', 'run'), 'HLEN h'],
  'scan of keys': [() => plantInOperation('count', 'start'), 'DBSIZE'],
  'later step of a search': [() => plantInOperation('search', 'scan', failLater), 'FT.SEARCH i *'],
  'command of a script': [
    () => plantInOperation('hash-set', 'run'),
    ['EVAL', "redis.call('del', KEYS[1]) redis.pcall('hset', KEYS[1], 'g', 1)", '1', 'h'],
  ],
  'command of a long script': [
    () => plantInOperation('hash-size', 'run'),
    ['EVAL_RO', `${LONG} return redis.call('hlen', KEYS[1])`, '1', 'h'],
  ],
  'command of a script over two shards': [
    () => plantInOperation('length', 'run'),
    ['EVAL', "redis.call('del', KEYS[1], KEYS[2]) return redis.call('strlen', KEYS[2])", '2', A, B],
  ],
  reply: [() => plantInReply('HLEN'), 'HLEN h'],
  interpreter: [() => plant(Sandbox.prototype, 'takeResult'), ['EVAL', 'return 1', '0']],
  compiler: [() => plant(Sandbox.prototype, 'compile'), ['SCRIPT', 'LOAD', 'return 2']],
  'list of channels at each node': [() => plant(Subscriptions.prototype, 'list'), 'PUBSUB CHANNELS'],
  'count of subscribers at each node': [() => plant(Subscriptions.prototype, 'count'), 'PUBSUB NUMSUB c'],
};

const ON_SHARDS: typeof CASES = {
  divide: [() => plantInOperation('get-many', 'divide'), `MGET ${A} ${B}`],
  'divide of a write': [() => plantInOperation('rename', 'divide'), `RENAME ${A} ${B}`],
  merge: [() => plantInOperation('count', 'merge'), 'DBSIZE'],
  combine: [() => plantInOperation('search', 'combine'), 'FT.SEARCH i *'],
  'pin of a search': [() => plantInOperation('search', 'sources'), 'FT.SEARCH i *'],
};

describe.each([1, 2])('with %i shards', (shards) => {
  let rig: ProxyRig;
  let ways: Record<string, ShardClient>;
  let driver: RawDriver;

  beforeAll(() => {
    rig = new ProxyRig(shards);
    const leader = rig.leader();
    const follower = (leader % 3) + 1;
    ways = { leader: rig.client(leader), follower: rig.client(follower), proxy: rig.application() };
    driver = new RawDriver(rig, follower);
    ways.leader.pipeline(...DATA);
    rig.run(500);
  });

  const cases = Object.entries(shards === 1 ? CASES : { ...CASES, ...ON_SHARDS });

  it.each(cases)('a defect in a %s fails only its request', (_name, [plantIt, faulty]) => {
    const [stages, expectAllFreed] = [expectDefects(), watchResources(rig)];
    plantIt();
    for (const [way, client] of Object.entries(ways)) {
      expect(client.pipeline(`GET ${A}`, faulty, `GET ${B}`, 'HGET h f'), way).toEqual([
        'a',
        FAILED,
        'b',
        'v',
      ]);
      expect(client.ask(`MSET ${A} a ${B} b`), way).toBe('OK');
      expect(stages.splice(0), way).not.toEqual([]);
    }
    const words = typeof faulty === 'string' ? faulty.split(' ') : faulty;
    const body = { case: 'command', value: { words: words.map(utf8) } } as const;
    const ids = [driver.send({ body }), driver.send(command(`GET ${A}`))];
    expect(ids.map((id) => driver.next(id))).toMatchObject([
      { error: { code: 'INTERNAL', retryable: false, mayHaveApplied: false } },
      { reply: expect.anything() },
    ]);
    expectAllFreed();
  });

  it('a read between two writes fails alone', () => {
    const stages = expectDefects();
    plantInOperation('hash-size', 'run');
    for (const client of Object.values(ways))
      expect(client.pipeline('SET {h}n 1', 'HLEN h', 'INCR {h}n', 'GET {h}n')).toEqual([
        'OK',
        FAILED,
        2,
        '2',
      ]);
    expect(new Set(stages)).toEqual(new Set(['read']));
  });

  it('a read fails alone in its transaction, whose writes take effect', () => {
    expectDefects();
    plantInOperation('hash-size', 'run');
    for (const client of Object.values(ways)) {
      const exec = (...lines: string[]) => client.pipeline('MULTI', ...lines, 'EXEC').at(-1);
      expect(exec('HGET h f', 'HLEN h')).toEqual(['v', FAILED]);
      expect(exec('SET {h}n 1', 'HLEN h', 'INCR {h}n')).toEqual(['OK', FAILED, 2]);
    }
    rig.expectNoFailure();
  });

  it("a driver's transaction with a failed read gives no made-up result", () => {
    expectDefects();
    plantInOperation('get-revision', 'run');
    const key = utf8('{h}driven');
    const put = { bucket: 'default', key, kind: { case: 'put', value: { value: key } } } as const;
    const get = { bucket: 'default', key, kind: { case: 'get', value: {} } } as const;
    expect(
      driver.call({ ...driver.open()(0, 1), body: { case: 'transaction', value: { success: [put, get] } } })
        .error,
    ).toMatchObject({
      code: 'UNKNOWN_OUTCOME',
      mayHaveApplied: true,
    });
    expect(ways.leader.ask('EXISTS {h}driven')).toBe(1);
  });

  if (shards > 1)
    it.each(['length', 'append'] as const)('%s aborts its transaction over shards', (type) => {
      const [, expectAllFreed] = [expectDefects(), watchResources(rig)];
      plantInOperation(type, 'run');
      for (const client of Object.values(ways)) {
        const replies = client.pipeline(
          'MULTI',
          `APPEND ${A} !`,
          `STRLEN ${B}`,
          `DEL ${B}`,
          'EXEC',
          `MGET ${A} ${B}`,
        );
        expect(replies.slice(-2)).toEqual([expect.stringMatching(/^-EXECABORT .*a defect/), ['a', 'b']]);
      }
      expectAllFreed();
    });

  it('a write that cannot be encoded fails alone', () => {
    expectDefects();
    plantInOperation('append', 'fields', { encode: fail });
    for (const client of [ways.leader, ways.follower]) {
      expect(client.pipeline('SET {h}n 1', 'APPEND {h}n 0', 'INCR {h}n')).toEqual(['OK', FAILED, 2]);
      expect(client.pipeline('GET {h}n', 'APPEND {h}n 0', 'INCR {h}n')).toEqual(['2', FAILED, 3]);
    }
  });

  it('a command that cannot be parsed fails its transaction', () => {
    expectDefects();
    plant(rowOf('HLEN'), 'parse');
    expect(ways.leader.pipeline('MULTI', `DEL ${A}`, 'HLEN h', 'EXEC', `GET ${A}`)).toEqual([
      'OK',
      'QUEUED',
      FAILED,
      expect.stringMatching(/^-EXECABORT/),
      'a',
    ]);
    expect(ways.leader.raw.ask('HLEN h\r\nPING\r\n', 10)).toMatch(/^-ERR a defect .*\r\n\+PONG\r\n$/);
  });

  it('a write whose reply cannot be made is not reported as not executed', () => {
    expectDefects();
    plantInReply('INCR');
    for (const client of Object.values(ways))
      expect(client.pipeline('SET {h}n 1', 'INCR {h}n', 'GET {h}n')).toEqual(['OK', UNKNOWN, '2']);
  });

  it("a driver's write whose response cannot be made is not reported as not executed", () => {
    expectDefects();
    const once = driver.open();
    plantInReply('INCR');
    expect(driver.call(command('INCR driven', once(0, 1))).error).toMatchObject({
      code: 'UNKNOWN_OUTCOME',
      retryable: false,
      mayHaveApplied: true,
    });
    expect([driver.isClosed, ways.leader.ask('GET driven')]).toEqual([false, '1']);
  });

  it('a task that may have had an effect has an unknown outcome', () => {
    expectDefects();
    plant(MAINTENANCE.tasks, 'shard|set');
    expect(ways.leader.ask('SHARD SET replicas 3')).toEqual(UNKNOWN);
  });

  it('a defect in the middle of a long answer closes only its connection', () => {
    const members = Array.from({ length: 3000 }, (_, at) => String(at).padEnd(100));
    ways.leader.ask(['SADD', 'long', ...members]);
    const [stages, expectAllFreed] = [expectDefects(), watchResources(rig)];
    const { list } = findOperation('set-members') ?? expect.unreachable();
    // Only a read that outlasts a slice is answered in pieces.
    plantInOperation('set-members', 'run', function* () {
      yield SLICE_COST;
    });
    let starts = 0;
    // The first run only measures the answer.
    plantInOperation('set-members', 'list', function* (...args: Parameters<NonNullable<typeof list>>) {
      return starts++ === 0 ? yield* (list ?? fail)(...args) : fail();
    });
    const { raw } = rig.client();
    expect([raw.ask('SMEMBERS long\r\n', 100), raw.isClosed]).toEqual(['*3000\r\n', true]);
    expect([stages, ways.leader.ask('SCARD long')]).toEqual([['read'], 3000]);
    expectAllFreed();
  });

  it.each<string[]>([
    ['HGETALL', 'h'],
    ['EVAL_RO', "return redis.call('hgetall', KEYS[1])", '1', 'h'],
    ['EVAL_RO', "return redis.call('hgetall', 'h')", '2', A, B],
  ])('a memory alarm fails a request that would never end: %s %s', (...words) => {
    const [stages, expectAllFreed] = [expectDefects(), watchResources(rig)];
    let slices = 0;
    const hoard = function* () {
      for (; ; yield SLICE_COST) if (++slices % 5 === 0) raiseMemoryAlarm();
    };
    for (const trait of ['run', 'list']) plantInOperation('hash-all', trait, hoard);
    expect(ways.follower.pipeline(words, 'HGET h f')).toEqual([FAILED, 'v']);
    expect(stages).not.toEqual([]);
    expectAllFreed();
  });

  if (shards > 1)
    it('a memory alarm while a search pins its shards leaves no pin', () => {
      const [, expectAllFreed] = [expectDefects(), watchResources(rig)];
      raiseAlarmIn('search', 'sources');
      expect(ways.follower.ask('FT.SEARCH i *')).toEqual(FAILED);
      expectAllFreed();
    });

  it('a memory alarm spares a read that has all its answers', () => {
    expectDefects();
    raiseAlarmIn('get-many', 'run');
    expect(ways.follower.ask(`MGET ${A} ${B}`)).toEqual(['a', 'b']);
  });

  it.each<[string, () => void]>([
    ['TRAFFIC BIGKEYS', () => plant(Rights.prototype, 'mayRead')],
    ['PUBSUB CHANNELS', plantInPolls],
    ['PUBSUB NUMSUB c', plantInPolls],
    [
      'INFO search',
      () =>
        plantInOperation('search', shards > 1 ? 'combine' : 'scan', answering({ type: 'list', items: [] })),
    ],
  ])('a defect in the reply to %s, which comes in a later turn, fails only that', (line, plantIt) => {
    expectDefects();
    plantIt();
    expect(ways.leader.pipeline(line, 'PING')).toEqual([FAILED, 'PONG']);
    rig.expectNoFailure();
  });

  it("a defect in a connection's own work closes only that connection", () => {
    const stages = expectDefects();
    const { raw } = rig.client();
    plantInOperation('hash-delete', 'answersValues');
    expect([raw.ask('HDEL h f\r\n', 100), raw.isClosed]).toEqual(['', true]);
    expect([stages, ways.leader.ask('HGET h f')]).toEqual([['connection'], 'v']);
  });
});

it("a defect fails only its request at a standby's view", () => {
  const { reader } = started(2, ...DATA);
  const stages = expectDefects();
  plantInOperation('hash-size', 'run');
  plantInOperation('count', 'merge');
  // More scripts than may run at once.
  const scripts = Array<string[]>(5).fill(['EVAL_RO', "return redis.call('hlen', KEYS[1])", '1', 'h']);
  expect(reader.pipeline('HLEN h', 'DBSIZE', ...scripts, 'HGET h f')).toEqual([
    ...Array(7).fill(FAILED),
    'v',
  ]);
  expect(stages).toEqual(['read', 'shards', ...Array(5).fill('script')]);
});

it('the proxy repeats a call through the loss of any nodes, but only until its timeout', () => {
  const rig = new ProxyRig(1);
  const client = rig.application();
  client.ask('PING');
  let attempts = 0;
  plant(Relay.prototype, 'start', function (this: Relay) {
    const { id } = this.conversation.parts.shards.options;
    attempts++;
    rig.scheduler.after(1000, () => rig.kill(id));
    rig.scheduler.after(500_000, () => rig.boot(id));
  });
  expect(client.ask('GET a')).toMatch(/^-ERR no answer within/);
  const made = attempts;
  rig.run(5000);
  expect([made > 3, attempts]).toEqual([true, made]);
});

describe('a node still ends', () => {
  function failureAt(faulty: string): string | undefined {
    const rig = new ShardRig(1);
    rig.client().raw.ask(`${faulty}\r\n`, 100);
    return rig.machine(1).failure?.message;
  }

  it('at a defect while it applies an entry', () => {
    const stages = expectDefects();
    plantInOperation('hash-set', 'run');
    expect([failureAt('HSET h f v'), stages]).toEqual(['a planted defect', []]);
  });

  it('at a defect in Raft, although a connection has called it', () => {
    const [rig, stages] = [new ShardRig(1), expectDefects()];
    const client = rig.client();
    client.ask('GET a');
    plant(Raft.prototype, 'propose');
    client.raw.ask('SET a 1\r\n', 100);
    expect([rig.machine(1).failure?.message, stages]).toEqual(['a planted defect', []]);
  });

  it('at any defect in a simulation that expects none', () => {
    plantInOperation('hash-size', 'run');
    expect(failureAt('HLEN h')).toBe('a planted defect');
  });
});

it('logs each place once a minute, with its stack and without values', () => {
  const lines: (LogFields | undefined)[] = [];
  let nowMs = 0;
  const report = defectLog(
    { log: (_level, _event, fields) => lines.push(fields) },
    { monotonicMs: () => nowMs },
  );
  const meet = (wrong: () => unknown): void => {
    try {
      wrong();
    } catch (error) {
      report(error as Error, 'read');
    }
  };
  const convert = () => BigInt('secret\n    at secret');
  for (nowMs of [0, 1, 59_000, 60_000]) meet(convert);
  meet(() => assert(false, 'a key is short', { key: 'secret' }));
  expect(lines).toEqual([
    { stage: 'read', error: 'SyntaxError', times: 1, stack: expect.stringContaining('convert') },
    { stage: 'read', error: 'SyntaxError', times: 3, stack: expect.stringContaining('convert') },
    {
      stage: 'read',
      error: 'does not hold: a key is short',
      times: 1,
      stack: expect.stringContaining('meet'),
    },
  ]);
  expect(JSON.stringify(lines)).not.toContain('secret');
});
