/** The proxy in a planned switch, and after the loss of the primary. */
import { describe, expect, it } from 'vitest';
import { LOST } from '../backup/standby_load.ts';
import { StandbyRig } from '../backup/standby_rig.ts';
import { command, get, increment, RawDriver } from '../server/driver/raw_driver.ts';
import type { ShardClient } from '../shards/rig.ts';
import { ProxyRig } from './rig.ts';

const NODES = ['node1', 'node2', 'node3'];

/** Keeps one command in flight. */
class Loop {
  readonly replies: unknown[] = [];
  readonly #client: ShardClient;
  readonly #commandOf: (number: number) => string;
  #isWaiting = false;

  constructor(client: ShardClient, commandOf: (number: number) => string) {
    this.#client = client;
    this.#commandOf = commandOf;
  }

  step(): void {
    const reply = this.#client.poll();
    if (reply !== undefined) this.replies.push(reply);
    if (reply !== undefined || !this.#isWaiting) this.#client.send(this.#commandOf(this.replies.length));
    this.#isWaiting = true;
  }

  finish(): void {
    this.replies.push(this.#client.next());
    this.#isWaiting = false;
  }
}

function received(client: ShardClient): string[][] {
  const pushes: string[][] = [];
  for (let push = client.poll(); push !== undefined; push = client.poll()) pushes.push(push);
  return pushes;
}

describe('in a planned switch', () => {
  it('and back, subscribers get each message and event of both proxies once, and nobody gets an error', () => {
    const rig = new ProxyRig(2);
    rig.addProxy('far');
    rig.client().ask('CONFIG SET notify-keyspace-events E$');
    // Each message then names the one before it, which this node has not confirmed and the successor never gets.
    rig.kill(3);
    rig.run(2000);
    const standby = new StandbyRig(rig, 2).startAll().catchUp();
    // Its subscriber takes far longer to reach the successor than the other proxy's publisher.
    for (const { host } of standby.machines) rig.network.delay('far', host, 100_000);
    const subscribers = [rig.application(), rig.application('far')];
    for (const one of subscribers)
      one.pipeline('SUBSCRIBE near', 'PSUBSCRIBE f*', 'SUBSCRIBE __keyevent@0__:set');
    const restless = rig.application();
    restless.ask('SUBSCRIBE kept');
    const loops = [
      new Loop(rig.application(), (number) => `PUBLISH near ${number}`),
      new Loop(rig.application('far'), (number) => `PUBLISH far ${number}`),
      new Loop(rig.application(), (number) => `SET ${number} v`),
      new Loop(restless, (number) => `${number % 2 === 0 ? '' : 'UN'}SUBSCRIBE other`),
    ];
    let dueUs = 0;
    const step = (): void => {
      if (rig.scheduler.nowUs < dueUs) return;
      dueUs = rig.scheduler.nowUs + 30_000;
      for (const loop of loops) loop.step();
    };
    const switchTo = (successor: StandbyRig): void => {
      successor.promote({}, step);
      for (let ms = 0; ms < 1500; ms += 30, rig.run(30)) step();
      for (const loop of loops) loop.finish();
    };
    switchTo(standby);
    for (const { id } of rig.machines) rig.crash(id);
    const old = new StandbyRig(rig, rig.machines, 'standby1');
    old.setAside = 'today';
    switchTo(old.startAll().catchUp());
    rig.run(500);

    const [near, far, sets, changes] = loops.map(({ replies }) => replies);
    expect([...new Set([...near, ...far, ...sets])]).toEqual([2, 'OK']);
    expect(changes.filter((reply) => !Array.isArray(reply))).toEqual([]);
    for (const one of subscribers) {
      const pushes = received(one);
      const on = (channel: string) =>
        pushes.filter((push) => push.at(-2) === channel).map((push) => Number(push.at(-1)));
      expect(on('near')).toEqual([...near.keys()]);
      expect(on('far')).toEqual([...far.keys()]);
      expect(on('__keyevent@0__:set').sort((a, b) => a - b)).toEqual([...sets.keys()]);
    }
    expect([...subscribers, restless].map(({ raw }) => raw.isClosed)).toEqual([false, false, false]);
  });

  it('publishers wait for the subscriber at a node that answers a second late', () => {
    const rig = new ProxyRig();
    const [slow, ...others] = NODES.toSorted(
      (a, b) => Number(a === `node${rig.leader()}`) - Number(b === `node${rig.leader()}`),
    );
    rig.addProxy('far', { nodes: [{ host: slow, port: 9000 }] });
    for (const other of others) rig.network.block('far', other);
    const standby = new StandbyRig(rig, 'server', others[0]).startAll().catchUp();
    const [subscriber, publisher] = [rig.application('far'), rig.application()];
    subscriber.ask('SUBSCRIBE news');
    expect(publisher.ask('PUBLISH news before')).toBe(1);
    for (const other of others) rig.network.delay(slow, other, 1_000_000);
    rig.network.delay('far', 'standby1', 200_000);
    standby.promote();
    expect(publisher.ask('PUBLISH news after')).toBe(1);
    rig.run(300);
    expect(received(subscriber).map((push) => push[2])).toEqual(['before', 'after']);
  });

  it('a cache is flushed before the successor takes a write, and tracked there', () => {
    const rig = new ProxyRig(1, {}, 1);
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    const client = rig.application();
    client.pipeline('HELLO 3', 'CLIENT TRACKING ON', 'GET k');
    standby.promote();
    expect(client.poll()).toEqual(['invalidate', null]);
    rig.run(1000);
    received(client);
    expect(client.ask('GET k')).toBeNull();
    standby.client().ask('SET k 1');
    expect(client.next()).toEqual(['invalidate', ['k']]);
  });

  it('a subscriber whose proxy does not reach the successor is closed before the others go on', () => {
    const rig = new ProxyRig(1, {}, 1);
    rig.addProxy('far');
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    rig.network.block('far', 'standby1');
    const [subscriber, publisher] = [rig.application('far'), rig.application()];
    subscriber.ask('SUBSCRIBE news');
    expect(publisher.ask('PUBLISH news 1')).toBe(1);
    const driver = new RawDriver(rig, 1);
    const once = driver.open();
    standby.promote();
    for (const request of [get('k'), increment('k', once(0, 1)), command('PUBLISH news 2', once(1, 2))])
      expect(driver.call(request).error).toMatchObject({
        code: 'UNAVAILABLE',
        retryable: true,
        mayHaveApplied: false,
      });
    expect(publisher.ask('PUBLISH news 3')).toBe(0);
    expect(subscriber.raw.isClosed).toBe(true);
  });
});

describe('after the loss of the primary', () => {
  function partition(rig: ProxyRig, these: readonly string[], those: readonly string[]): void {
    for (const one of these)
      for (const other of those) {
        rig.network.block(one, other);
        rig.network.block(other, one);
      }
  }

  function withStandby(shards = 1, nodes = 1): [ProxyRig, StandbyRig] {
    const rig = new ProxyRig(shards, { timeoutMs: 60_000 }, nodes);
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    while (rig.machines.some(({ id }) => rig.shardsOf(id).standbys.length === 0)) rig.run(100);
    return [rig, standby];
  }

  it('the proxy waits for the promotion, repeats each write at most once, and does not go back', () => {
    const [rig, standby] = withStandby(2, 3);
    rig.client().ask('ACL SETUSER late on >secret ~* +@all');
    const [copied, uncopied, reader, subscriber] = [0, 1, 2, 3].map(() => rig.application());
    subscriber.ask('SUBSCRIBE news');
    expect([copied.ask('INCR a'), uncopied.ask('INCR b'), reader.ask('GET a')]).toEqual([1, 1, '1']);
    rig.run(500);
    for (const node of NODES) rig.network.block(node, 'proxy');
    copied.send('INCR a');
    standby.catchUp().catchUp();
    partition(rig, NODES, ['standby1', 'tool']);
    uncopied.send('INCR b');
    rig.run(100);
    expect([rig.client().ask('MGET a b'), standby.client().ask('MGET a b')]).toEqual([
      ['2', '2'],
      ['2', '1'],
    ]);
    partition(rig, NODES, ['proxy']);
    reader.send('GET a');
    rig.run(6000);
    expect([reader.poll(), subscriber.raw.isClosed]).toEqual([undefined, true]);

    standby.promote(LOST);
    expect([copied.next(), uncopied.next(), reader.next()]).toEqual([2, 2, '2']);
    // The lost primary still runs, and does not hear of its successor.
    for (const node of NODES) {
      rig.network.unblock(node, 'proxy');
      rig.network.unblock('proxy', node);
    }
    expect(rig.application().pipeline('AUTH late secret', 'INCR a')).toEqual(['OK', 3]);
    standby.crash(standby.machines[0]);
    reader.send('GET a');
    rig.run(3000);
    expect(reader.poll()).toBeUndefined();
    standby.startAll();
    expect(reader.next()).toBe('3');

    for (const { id } of rig.machines) rig.crash(id);
    rig.network.healAll();
    const old = new StandbyRig(rig, rig.machines, 'standby1');
    old.setAside = 'today';
    old.startAll().catchUp().promote();
    expect([copied.ask('INCR a'), old.client().ask('GET a')]).toEqual([4, '4']);
  });

  it('a write in a session that the successor lacks has an unknown outcome, and the next one works', () => {
    const [rig, standby] = withStandby();
    partition(rig, NODES, ['standby1', 'tool']);
    const client = rig.application();
    expect(client.ask('INCR a')).toBe(1);
    partition(rig, NODES, ['proxy']);
    client.send('INCR a');
    standby.promote(LOST);
    expect(client.next()).toMatch(/unknown outcome/);
    expect(rig.application().ask('INCR a')).toBe(1);
  });

  it('a proxy whose clients had all left finds the successor', () => {
    const [rig, standby] = withStandby();
    rig.client().ask('ACL SETUSER late on >secret ~* +@all');
    const client = rig.application();
    client.ask('GET a');
    client.raw.end();
    rig.run(61_000);
    expect(rig.proxy.logins.size).toBe(0);
    partition(rig, NODES, ['standby1', 'tool', 'proxy']);
    standby.promote(LOST);
    expect(rig.application().pipeline('AUTH late secret', 'INCR a')).toEqual(['OK', 1]);
  });
});
