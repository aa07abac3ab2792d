import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../src/codec/bytes.ts';
import { ShardRig } from '../../shards/rig.ts';
import { ask, command, operationOn, RawDriver } from './raw_driver.ts';

const wordsOf = (text: string) => text.split(' ').map(utf8);
const wait = (text: string, waitMs: number, more = {}) =>
  ask('command', { words: wordsOf(text), waitMs }, more);
const popped = (value: string) => ({ reply: { list: { items: [{ data: 'q' }, { data: value }] } } });
const NOTHING = { reply: null };

describe("a driver's blocking pop", () => {
  it('takes one element in all, whenever its node and leader crashes', () => {
    const rig = new ShardRig(3);
    const lengths = new Set<unknown>();
    for (const delayMs of [0, 1, 2, 3, 4, 6, 50]) {
      const leader = rig.leader();
      const other = (leader % 3) + 1;
      const [first, second] = [new RawDriver(rig, leader), new RawDriver(rig, other)];
      const once = first.open();
      first.send(wait('BLPOP q 0', 5000, once(0, 1)));
      rig.run(50);
      const push = (isRepeated: boolean) => command('RPUSH q a b', once(1, 2, isRepeated));
      first.send(push(false));
      rig.run(delayMs);
      rig.crash(leader);
      rig.run(3000);
      lengths.add(second.call(command('LLEN q')).reply.integer);
      second.call(push(true));
      expect(second.call(wait('BLPOP q 0', 5000, once(0, 1, true))), `${delayMs} ms`).toEqual(popped('a'));
      expect(second.call(command('LPOP q 9')).reply.list.items).toEqual([{ data: 'b' }]);
      rig.boot(leader);
      rig.run(1000);
    }
    // The crashes came before the push, and after the pop.
    expect([...lengths]).toEqual(expect.arrayContaining([0, 1]));
  });

  it('takes nothing once its repeat has timed out, it is cancelled, or its client has left', () => {
    const rig = new ShardRig(3);
    const [first, second, third] = [1, 2, 3].map((id) => new RawDriver(rig, id));
    const once = first.open();
    const stale = first.send(wait('BLPOP q 0', 400, once(0, 1)));
    const id = second.send(wait('BLPOP q 0', 5000, once(1, 2)));
    third.send(wait('BLPOP q 0', 5000, once(2, 3)));
    expect(second.call(wait('BLPOP q 0', 100, once(0, 1, true)))).toEqual(NOTHING);
    second.send(ask('cancel', {}, { id }));
    third.connection.close();
    rig.run(100);
    second.call(command('RPUSH q a'));
    expect(first.next(stale)).toEqual(NOTHING);
    rig.run(1200);
    expect(second.call(command('LLEN q')).reply.integer).toBe(1);
  });

  it('does not hold up the next waiter once its repeat has timed out', () => {
    const rig = new ShardRig(3);
    const [first, second] = [1, 2].map((id) => new RawDriver(rig, id));
    const once = first.open();
    const stale = first.send(wait('BLPOP q 0', 5000, once(0, 1)));
    expect(second.call(wait('BLPOP q 0', 100, once(0, 1, true)))).toEqual(NOTHING);
    const next = second.send(wait('BLPOP q 0', 5000, once(1, 2)));
    rig.run(100);
    second.call(command('RPUSH q a'));
    rig.run(200);
    expect([first.poll(stale), second.poll(next)]).toEqual([NOTHING, popped('a')]);
  });

  it.each([
    { attempt: 'first', cause: 'timeout' },
    { attempt: 'repeated', cause: 'timeout' },
    { attempt: 'first', cause: 'closed connection' },
    { attempt: 'repeated', cause: 'closed connection' },
  ])('stops waiting for a leader in its $attempt attempt after a $cause', ({ attempt, cause }) => {
    const rig = new ShardRig(3);
    const leader = rig.leader();
    const [own, other] = [1, 2, 3].filter((id) => id !== leader);
    const driver = new RawDriver(rig, own);
    const once = driver.open();
    driver.call(command('RPUSH q a', once(0, 1)));
    for (const id of [leader, other]) rig.kill(id);
    rig.run(100);
    const timeoutMs = cause === 'timeout' ? 100 : 0;
    driver.send(wait('BLPOP q 0', 5000, { ...once(0, 2, attempt === 'repeated'), timeoutMs }));
    rig.run(150);
    if (cause !== 'timeout') driver.connection.close();
    rig.boot(other);
    rig.leader();
    rig.run(500);
    expect(new RawDriver(rig, other).call(command('LLEN q')).reply.integer).toBe(1);
  });

  it('needs wait_ms, ends well before its timeout, and keeps its session open', () => {
    const rig = new ShardRig(3);
    const driver = new RawDriver(rig, 1, { features: ['collections'] });
    expect(driver.welcome.welcome.features).toEqual(['collections']);
    expect(driver.call(command('BLPOP q 0')).error.code).toBe('INVALID');
    const id = driver.send(wait('BLPOP q 0', 5000, { timeoutMs: 1000 }));
    rig.run(700);
    expect(driver.poll(id)).toEqual(NOTHING);
    const once = driver.open(3000);
    for (let number = 1; number < 12; number++)
      expect(driver.call(wait('BLPOP q 0', 1000, once(0, number)))).toEqual(NOTHING);
  });
});

it("changes a collection's revision with each write that a transaction's reads can see", () => {
  const driver = new RawDriver(new ShardRig(3), 1);
  const writes = `HSET h a 1,HSET h a 2,HINCRBY h a 1,RPUSH l a b,LSET l 0 c,SADD s a b,SREM s a,ZADD z 1 a,ZADD z 2 a
XADD x 1-1 a b,XADD x 1-2 a b,XADD x 1-3 a b,XDEL x 1-2,XTRIM x MAXLEN 1`;
  for (const text of writes.split(/[,\n]/)) {
    const revision = () =>
      driver.call(ask('operation', operationOn(text.split(' ')[1], 'revision'))).result.revision;
    const before = revision();
    driver.call(command(text));
    expect(revision(), text).toBeGreaterThan(before);
  }
});
