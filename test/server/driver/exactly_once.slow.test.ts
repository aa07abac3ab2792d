import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../src/codec/bytes.ts';
import { Owner, rangeOf } from '../../../src/kv/records/key_space.ts';
import { keyIn, ShardRig } from '../../shards/rig.ts';
import { ask, command, get, increment, operationOn, put, RawDriver } from './raw_driver.ts';

const [A, B] = [keyIn(0, 2), keyIn(1, 2)];
const both = (more: object) =>
  ask('transaction', { success: [A, B].map((key) => operationOn(key, 'increment', { by: 1n })) }, more);

function laneRecords(rig: ShardRig): number {
  const { first, map } = rig.shardsOf(1);
  let count = 0;
  for (const group of [first, ...map.all.map(({ hosted }) => hosted)]) {
    const records = group?.store.iterator(rangeOf(Owner.Lane));
    while (records?.next()) count++;
    records?.close();
  }
  return count;
}

describe.each([1, 2])("a driver's write in a cluster of %i shards", (shards) => {
  const prepare = () => {
    const rig = new ShardRig(3);
    if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
    return { rig, driver: new RawDriver(rig, 1) };
  };

  it('gets its first answer again at any node, also after all nodes crashed', () => {
    const { rig, driver } = prepare();
    const once = driver.open();
    const requests = (repeated: boolean) => [
      increment(A, once(0, 1, repeated)),
      put('p', 'first', once(1, 2, repeated)),
      both(once(2, 3, repeated)),
      command(`APPEND ${B}x y`, once(3, 4, repeated)),
      increment('p', once(4, 5, repeated)),
    ];
    const answers = requests(false).map((request) => driver.call(request));
    expect(answers[4].error).toMatchObject({ code: 'INVALID', mayHaveApplied: false });
    rig.client().ask('SET p 7');
    for (const id of [1, 2, 3]) rig.crash(id);
    for (const id of [1, 2, 3]) rig.boot(id);
    rig.run(3000);
    const other = new RawDriver(rig, 3);
    expect(requests(true).map((request) => other.call(request))).toEqual(answers);
    expect(rig.client().ask(`MGET ${A} ${B} ${B}x p`)).toEqual(['2', '1', 'y', '7']);
  });

  it('is refused once its lane has gone on', () => {
    const { driver } = prepare();
    const once = driver.open();
    driver.call(increment(A, once(0, 5)));
    expect(driver.call(increment(A, once(0, 4))).error.message).toMatch(/was given up/);
    expect(driver.call(get(A)).result.value).toBe('1');
  });

  it.each([3, 200])('leaves none of its %i lanes behind, and is not executed again after that', (lanes) => {
    const { rig, driver } = prepare();
    const once = driver.open();
    for (let lane = 0; lane < lanes; lane++) driver.call(increment(lane % 2 ? A : B, once(lane, 1)));
    rig.run(200);
    expect(laneRecords(rig)).toBeGreaterThan(lanes);
    driver.call(ask('closeSession', { session: once.session }));
    for (let waits = 0; waits < 120 && laneRecords(rig) > 0; waits++) rig.run(1000);
    expect(laneRecords(rig)).toBe(0);
    expect(new RawDriver(rig, 2).call(increment(B, once(0, 1, true))).error).toMatchObject({
      code: 'NO_SESSION',
      mayHaveApplied: true,
      retryable: false,
    });
  });

  it('keeps its session alive, which expires when it is idle', () => {
    const { rig, driver } = prepare();
    const once = driver.open(1000);
    for (let number = 1; number <= 8; number++) {
      expect(driver.call(increment(A, once(0, number))).result.number).toBe(number);
      rig.run(700);
    }
    rig.run(3000);
    expect(driver.call(increment(A, once(0, 9))).error).toMatchObject({
      code: 'NO_SESSION',
      mayHaveApplied: false,
    });
  });
});

describe("a driver's write", () => {
  it('is not executed again after a split', () => {
    const rig = new ShardRig(3);
    const driver = new RawDriver(rig, 1);
    const once = driver.open();
    const requests = [increment(A, once(0, 1)), increment(B, once(1, 2)), both(once(2, 3))];
    const answers = requests.map((request) => driver.call(request));
    rig.operate('SHARD SPLIT INTO 4');
    expect(requests.map((request) => driver.call(request))).toEqual(answers);
    expect(rig.client().ask(`MGET ${A} ${B}`)).toEqual(['2', '2']);
  });

  it("survives a client that reuses a lane's number for another request", () => {
    const rig = new ShardRig(1);
    const driver = new RawDriver(rig, 1);
    const once = driver.open();
    const kinds = ['timeToLive', 'put', 'get', 'increment', 'delete', 'jsonGet'];
    const requests = (more: object) => [
      ...kinds.map((kind) => ask('transaction', { success: [operationOn('missing', kind)] }, more)),
      put('p', 'v', more),
      command('DECRBY n 5', more),
    ];
    for (const lane of requests({}).keys()) {
      driver.call(requests(once(lane, 1))[lane]);
      for (const request of requests(once(lane, 1))) driver.call(request);
    }
    rig.expectNoFailure();
  });

  it.each([[[A]], [[A, B]], [[]]])(
    'is executed once if it is a script that declares %j and leaves its shard',
    (keys) => {
      const rig = new ShardRig(1);
      rig.operate('SHARD SPLIT INTO 2');
      const driver = new RawDriver(rig, 1);
      const once = driver.open();
      const words = ['EVAL', `return redis.call('INCR', '${B}')`, `${keys.length}`, ...keys].map(utf8);
      const send = (number: number, repeated: boolean) =>
        driver.call(ask('command', { words }, once(0, number, repeated)));
      expect([send(1, false), send(1, true), send(2, false)].map(({ reply }) => reply.integer)).toEqual([
        1, 1, 2,
      ]);
    },
  );

  it('is not executed late if it is a script whose retry has found nothing to do', () => {
    const driver = new RawDriver(new ShardRig(1), 1);
    const once = driver.open();
    const words = ['EVAL', "return redis.call('EXISTS', 'q') == 1 and redis.call('LPOP', 'q') or 0", '0'].map(
      utf8,
    );
    const send = (repeated: boolean) => driver.call(ask('command', { words }, once(0, 1, repeated)));
    expect(send(true)).toEqual({ reply: { integer: 0 } });
    driver.call(command('RPUSH q job'));
    expect(send(false)).toEqual({ reply: { integer: 0 } });
    expect(driver.call(command('LLEN q'))).toEqual({ reply: { integer: 1 } });
  });

  it('needs a session, unlike a read', () => {
    const driver = new RawDriver(new ShardRig(1), 1);
    const none = { once: { number: 1n, repeated: true } };
    expect(driver.call(command('SET k v', none)).error).toMatchObject({
      code: 'NO_SESSION',
      mayHaveApplied: false,
    });
    expect(driver.call(command('GET k', none))).toEqual({ reply: null });
  });

  it('cannot use the session that a wiped cluster gave to another client under the same id', () => {
    const driver = new RawDriver(new ShardRig(1), 1);
    const { session } = driver.open();
    const once = { session: session ^ 1n, number: 1n };
    expect(driver.call(increment(A, { once })).error.code).toBe('NO_SESSION');
  });

  it('is executed once if it is a script, and not repeated if it changes the users', () => {
    const driver = new RawDriver(new ShardRig(1), 1);
    const once = driver.open();
    const script = (verb: string, source: string, repeated: boolean, lane = 0) =>
      driver.call(ask('command', { words: [verb, source, '0'].map(utf8) }, once(lane, 1, repeated)));
    const inDoubt = { code: 'UNKNOWN_OUTCOME', mayHaveApplied: true, retryable: false };
    expect(script('EVAL', "return redis.call('INCR', 'n')", false)).toEqual({ reply: { integer: 1 } });
    expect(script('EVAL', "return redis.call('INCR', 'n')", true)).toEqual({ reply: { integer: 1 } });
    expect(script('EVAL_RO', "return redis.call('GET', 'n')", true)).toEqual({ reply: { data: '1' } });
    expect(script('EVAL', "error('no')", false, 1).error).toMatchObject({
      code: 'SCRIPT',
      mayHaveApplied: true,
    });
    expect(driver.call(command('ACL SETUSER x', once(0, 2, true))).error).toMatchObject(inDoubt);
  });

  it('gets the first answer of its script at a node that has just joined', () => {
    const rig = new ShardRig(3);
    const once = new RawDriver(rig, 1).open();
    const words = ['EVAL', "return redis.call('INCR', 'n')", '0'].map(utf8);
    const at = (id: number, repeated: boolean) =>
      new RawDriver(rig, id).call(ask('command', { words }, once(0, 1, repeated)));
    expect([at(1, false), at(rig.addNode(), true)]).toEqual(Array(2).fill({ reply: { integer: 1 } }));
  });

  it('may be retried after an unknown outcome only if it has a lane', () => {
    const rig = new ShardRig(3);
    const leader = rig.leader();
    const driver = new RawDriver(rig, leader);
    const once = driver.open();
    driver.call(increment(A, once(0, 1)));
    for (const id of [1, 2, 3]) if (id !== leader) rig.network.block(`node${leader}`, `node${id}`);
    const ids = [driver.send(increment(A, once(0, 2))), driver.send(increment(A))];
    expect(ids.map((id) => driver.next(id).error)).toMatchObject([
      { code: 'UNKNOWN_OUTCOME', mayHaveApplied: true, retryable: true },
      { code: 'UNKNOWN_OUTCOME', mayHaveApplied: true, retryable: false },
    ]);
  });
});
