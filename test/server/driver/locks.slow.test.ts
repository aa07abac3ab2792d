/** The order of a lock's waiters: the TypeScript driver against simulated nodes, in virtual time. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { SimClock } from '../../../sim/env/clock.ts';
import { SimProcess } from '../../../sim/env/process.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { type Cluster, connect, type Lock } from '../../../src/client/index.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { ShardRig } from '../../shards/rig.ts';
import { ask, operationOn, RawDriver } from './raw_driver.ts';

const LONG = { ttlMs: 600_000 };

class LockRig extends ShardRig {
  /** The names of the waiters that got the lock, and their tokens. */
  readonly turns: string[] = [];
  readonly tokens: number[] = [];

  constructor(shards: number) {
    super(3);
    if (shards > 1) this.operate(`SHARD SPLIT INTO ${shards}`);
  }

  async driver(name: string): Promise<{ db: Cluster; process: SimProcess }> {
    const process = new SimProcess(name, this.scheduler);
    const seams = {
      network: this.network.attach(process, name),
      clock: new SimClock(this.scheduler, process, { offsetMs: 0, driftPpm: 0 }),
      random: new SimRandom(name),
    };
    const db = await this.until(connect('envelopedb://node1:9000,node2:9000,node3:9000', { seams }));
    return { db, process };
  }

  async hold(): Promise<Lock> {
    return this.until((await this.driver('holder')).db.lock('l', LONG));
  }

  /** Starts a waiter that releases the lock as soon as it has it, and lets it reach the queue. */
  async queue(name: string, options = {}) {
    const { db, process } = await this.driver(name);
    const done = this.takeTurn(db, name, options).catch((error) => error.code);
    await this.pass(30);
    return { done, process };
  }

  async takeTurn(db: Cluster, name: string, options = {}): Promise<void> {
    const lock = await db.lock('l', options);
    this.turns.push(name);
    this.tokens.push(lock.token);
    await lock.release();
  }

  async until<T>(promise: Promise<T>, msMax = 30_000): Promise<T> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    promise.then(settle, settle);
    for (let ms = 0; ms < msMax && !isSettled; ms += 2) await this.pass(2);
    if (!isSettled) throw new Error(`the promise has not settled within ${msMax} ms`);
    this.expectNoFailure();
    return promise;
  }

  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 2) {
      this.run(2);
      await new Promise(setImmediate);
    }
  }

  leaderOfLock(): number {
    const { map } = this.shardsOf(this.leader());
    return (map.isSplit ? map.ofKey(utf8('l')).leader : this.leader()) ?? 0;
  }
}

const acquire = (ticket?: string, more = {}) =>
  ask('operation', {
    ...operationOn('l', 'put', {
      value: utf8('mine'),
      condition: { case: 'ifExists', value: false },
      ticket: ticket === undefined ? undefined : utf8(ticket),
    }),
    ...more,
  });
const awaitTurn = (ticket: string, more = {}) =>
  ask('awaitChange', { key: utf8('l'), ticket: utf8(ticket), ...more });

afterEach(() => vi.restoreAllMocks());

describe.each([1, 4])("a lock's waiters in a cluster of %i shards", (shards) => {
  it('take turns when each wants the lock again at once, with rising tokens, and leave nothing', async () => {
    const rig = new LockRig(shards);
    const names = ['a', 'b', 'c', 'd'];
    const drivers: Cluster[] = [];
    for (const name of names) drivers.push((await rig.driver(name)).db);
    const work = async (name: string, at: number): Promise<void> => {
      while (rig.turns.length < 13) await rig.takeTurn(drivers[at], name);
    };
    // All stand in the queue before the first turn. Otherwise a driver that is slow to open its session would miss one.
    const holder = await rig.hold();
    const working = Promise.all(names.map(work));
    await rig.pass(100);
    await rig.until(Promise.all([holder.release(), working]), 500);
    expect(rig.turns.slice(0, 4).toSorted()).toEqual(names);
    expect(rig.turns).toEqual(Array.from({ length: 16 }, (_none, at) => rig.turns[at % 4]));
    expect(rig.tokens).toEqual([...new Set(rig.tokens)].sort((one, other) => one - other));
    expect(rig.client().ask('LIST BUCKETS')).toEqual(['default']);
  });

  it.each(['killed', 'frozen'])('keep their order when the leader is %s', async (fault) => {
    const rig = new LockRig(shards);
    const held = await rig.hold();
    const waiters = [];
    for (const name of 'abcde') waiters.push((await rig.queue(name)).done);
    const leader = rig.leaderOfLock();
    if (fault === 'killed') rig.kill(leader);
    else rig.machine(leader).process.pause();
    await rig.until(held.release());
    await rig.until(Promise.all(waiters));
    expect(rig.turns.join('')).toBe('abcde');
  });
});

describe("a lock's queue", () => {
  it('keeps its order through a split, and for longer than a place lasts', async () => {
    const rig = new LockRig(1);
    const held = await rig.hold();
    const waiters = [];
    for (const name of 'abc') waiters.push((await rig.queue(name)).done);
    expect(rig.client().ask('SHARD SPLIT INTO 2')).toBe('OK');
    await rig.pass(6000);
    waiters.push((await rig.queue('d')).done);
    await rig.until(Promise.all([held.release(), ...waiters]), 500);
    expect(rig.turns.join('')).toBe('abcd');
  });

  it('serves a burst from one client in order, and a long queue that stands still reads seldom', async () => {
    const rig = new LockRig(1);
    const held = await rig.hold();
    const { db } = await rig.driver('burst');
    await rig.until(db.bucket().put('opens', 'the session'));
    const names = Array.from({ length: 30 }, (_none, at) => `w${at}`);
    const waiters: Promise<void>[] = [];
    for (const name of names.slice(0, 15)) waiters.push(rig.takeTurn(db, name));
    // These renew their places at other times.
    for (const name of names.slice(15)) {
      await rig.pass(100);
      waiters.push(rig.takeTurn(db, name));
    }
    const reads = () =>
      Number(/calls=(\d+)/.exec(rig.client(rig.leader()).fields('INFO commandstats').cmdstat_get)?.[1]);
    const before = reads();
    await rig.pass(2000);
    expect(reads() - before).toBeLessThan(15 * names.length);
    await rig.until(Promise.all([held.release(), ...waiters]), 2000);
    expect(rig.turns).toEqual(names);
  });

  it('passes at once over waiters that timed out, were cancelled or were killed', async () => {
    const rig = new LockRig(1);
    const held = await rig.hold();
    const cancel = new AbortController();
    const late = await rig.queue('late', { timeoutMs: 300 });
    const cancelled = await rig.queue('cancelled', { signal: cancel.signal });
    const killed = await rig.queue('killed');
    const last = await rig.queue('last');
    cancel.abort({ code: 'CANCELLED' });
    killed.process.crash();
    expect(await rig.until(Promise.all([late.done, cancelled.done]))).toEqual(['TIMEOUT', 'CANCELLED']);
    await rig.until(Promise.all([held.release(), last.done]), 100);
    expect(rig.turns).toEqual(['last']);
  });

  it('passes over frozen waiters all at once, also if their node dies with them', async () => {
    const rig = new LockRig(1);
    const held = await rig.hold();
    const frozen = [await rig.queue('a'), await rig.queue('b'), await rig.queue('c')];
    const last = await rig.queue('last');
    for (const { process } of frozen) process.pause();
    rig.kill(rig.leaderOfLock());
    await rig.until(Promise.all([held.release(), last.done]), 6500);
    expect(rig.turns).toEqual(['last']);
  });

  it('waits a second for a waiter that does not take its turn', async () => {
    const rig = new LockRig(1);
    const held = await rig.hold();
    const frozen = await rig.queue('frozen');
    const last = await rig.queue('last');
    frozen.process.pause();
    await rig.until(Promise.all([held.release(), last.done]), 1200);
    frozen.process.resume();
    await rig.until(frozen.done);
    expect(rig.turns).toEqual(['last', 'frozen']);
  });

  it('excludes a driver without tickets from the lock, and is excluded by it', async () => {
    const rig = new LockRig(1);
    const earlier = new RawDriver(rig, 2);
    const held = await rig.hold();
    expect(earlier.call(acquire()).result).toMatchObject({ ok: false, value: '' });
    const first = await rig.queue('first');
    await rig.queue('second');
    first.process.pause();
    await rig.until(held.release());
    const { ok, revision } = earlier.call(acquire()).result;
    first.process.resume();
    await rig.pass(200);
    expect([ok, rig.turns]).toEqual([true, []]);
    rig.client().ask('DEL l');
    await rig.pass(200);
    expect(rig.turns).toEqual(['first', 'second']);
    expect(rig.tokens[0]).toBeGreaterThan(revision);
  });

  it("needs only the rights to the lock's own key and bucket, and takes no reader", () => {
    const rig = new LockRig(1);
    const bucket = 'b'.repeat(255);
    const [writer, reader] = ['~l', '%R~l'].map((keys, at) => {
      const rules = `on >secret ${keys} bucket:${bucket} +get +set`;
      expect(rig.client().ask(`ACL SETUSER user${at} ${rules}`)).toBe('OK');
      return new RawDriver(rig, 1, { user: `user${at}`, password: utf8('secret') });
    });
    expect(writer.call(acquire('', { bucket })).result.ok).toBe(true);
    const ticket = writer.call(acquire('', { bucket })).result.value;
    expect(writer.call(awaitTurn(ticket, { bucket })).result.ok).toBe(true);
    expect(reader.call(awaitTurn(ticket, { bucket })).error.code).toBe('DENIED');
    expect(writer.call(awaitTurn(ticket)).error.code).toBe('DENIED');
  });

  it('refuses a malformed ticket, and a ticket on another put', () => {
    const driver = new RawDriver(new LockRig(1), 2);
    const unconditional = ask('operation', operationOn('l', 'put', { ticket: utf8('') }));
    for (const request of [acquire('x'), awaitTurn('x'), unconditional])
      expect(driver.call(request).error.code).toBe('INVALID');
  });
});
