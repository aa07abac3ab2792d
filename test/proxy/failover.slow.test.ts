/** A client of the proxy keeps its connection and its state whichever node fails, and each command takes effect once. */
import { describe, expect, it } from 'vitest';
import { IS_LONG } from '../long.ts';
import { CASES, failOver, kill, leaderOf } from '../server/failover_cases.ts';
import { keyIn, type ShardClient } from '../shards/rig.ts';
import { ProxyRig } from './rig.ts';

describe.each(Object.keys(CASES))('%s', (name) => {
  it.each(IS_LONG ? [1, 2] : [2])('survives the death of the leader, with %i shards', (shards) => {
    const rig = new ProxyRig(shards);
    const client = rig.application();
    failOver(
      rig,
      name,
      () => client,
      () => kill(rig, leaderOf(rig)),
    );
  });

  it('survives the loss of its answers', () => {
    const rig = new ProxyRig(2);
    const client = rig.application();
    const loseAnswers = () => {
      for (const id of [1, 2, 3]) rig.network.block(`node${id}`, 'proxy');
      rig.run(100);
      for (const id of [1, 2, 3]) {
        rig.network.resetConnections('proxy', `node${id}`);
        rig.network.unblock(`node${id}`, 'proxy');
      }
      return () => {};
    };
    failOver(rig, name, () => client, loseAnswers);
  });
});

it('does not wait for a frozen leader', () => {
  const rig = new ProxyRig();
  const client = rig.application();
  expect(client.ask('INCR n')).toBe(1);
  rig.run(1000);
  const { process } = rig.machine(rig.leader());
  const startUs = rig.scheduler.nowUs;
  process.pause();
  expect(client.ask('INCR n')).toBe(2);
  expect(rig.scheduler.nowUs - startUs).toBeLessThan(1_000_000);
  process.resume();
  rig.run(2000);
  expect(client.ask('INCR n')).toBe(3);
});

it('keeps the login, the bucket, the protocol and the scripts through the restart of every node', () => {
  const rig = new ProxyRig();
  const client = rig.application();
  expect(rig.client().ask('ACL SETUSER app on >secret ~app:* +@all')).toBe('OK');
  expect(client.ask('AUTH app wrong')).toMatch(/^-WRONGPASS/);
  expect(client.pipeline('AUTH app secret', 'SELECT 3', 'SET app:k v')).toEqual(['OK', 'OK', 'OK']);
  const digest = client.ask(['SCRIPT', 'LOAD', "return redis.call('GET', KEYS[1])"]);
  client.ask('HELLO 3');
  rig.restartAll();
  expect(client.ask(`EVALSHA ${digest} 1 app:k`)).toBe('v');
  expect(client.ask('GET other')).toMatch(/^-NOPERM/);
  expect(client.raw.askUntilAnswered('*2\r\n$3\r\nGET\r\n$5\r\napp:x\r\n')).toBe('_\r\n');
  expect(rig.client().pipeline('GET app:k', 'SELECT 3', 'GET app:k')).toEqual([null, 'OK', 'v']);
});

it.each(IS_LONG ? [1, 2] : [2])('keeps WATCH through the restart of every node, with %i shards', (shards) => {
  const rig = new ProxyRig(shards);
  const [calm, disturbed] = [rig.application(), rig.application()];
  const [a, b] = [keyIn(0, 2), keyIn(1, 2)];
  calm.ask(`WATCH ${a} quiet`);
  disturbed.ask(`WATCH ${a} ${b}`);
  rig.restartAll();
  rig.client().pipeline(`SET ${b} 1`, `DEL ${b}`);
  expect(disturbed.pipeline('MULTI', 'INCR n', 'EXEC')).toEqual(['OK', 'QUEUED', null]);
  expect(calm.pipeline('MULTI', 'INCR n', 'EXEC')).toEqual(['OK', 'QUEUED', [1]]);
});

it.each([
  ['BLPOP jobs 0', 'RPUSH jobs new', ['jobs', 'new']],
  ['BLMOVE jobs active LEFT LEFT 0', 'RPUSH jobs new', 'new'],
  ['XREAD BLOCK 0 STREAMS s $', 'XADD s 2-0 f new', [['s', [['2-0', ['f', 'new']]]]]],
])('%s waits through the restart of every node', (block, add, answer) => {
  const rig = new ProxyRig(2);
  const [client, other] = [rig.application(), rig.application()];
  other.ask('XADD s 1-0 f old');
  client.send(block);
  rig.run(200);
  rig.restartAll((id) => id === 3 && other.ask(add));
  expect(client.next()).toEqual(answer);
});

it('ends a wait at its time, and takes nothing afterwards', () => {
  const rig = new ProxyRig();
  const client = rig.application();
  client.ask('SET warm up');
  const startUs = rig.scheduler.nowUs;
  client.send('BLPOP jobs 2');
  rig.run(500);
  rig.kill(rig.leader());
  expect(client.next()).toBe(null);
  expect(Math.round((rig.scheduler.nowUs - startUs) / 1e5)).toBe(20);
  expect(client.pipeline('RPUSH jobs a', 'LLEN jobs')).toEqual([1, 1]);
});

it('takes no element for a client that has left', () => {
  const rig = new ProxyRig();
  const client = rig.application();
  client.send('BLPOP jobs 0');
  rig.run(500);
  client.raw.end();
  rig.run(100);
  rig.client().ask('RPUSH jobs a');
  rig.run(500);
  expect(rig.client().ask('LLEN jobs')).toBe(1);
});

it('gives a subscriber every message once and in order, while each node restarts', () => {
  const rig = new ProxyRig();
  const [subscriber, publisher] = [rig.application(), rig.application()];
  expect(subscriber.ask('SUBSCRIBE news')).toEqual(['subscribe', 'news', 1]);
  let sent = 0;
  const publish = (count: number) => {
    for (let left = count; left > 0; left--) {
      expect(publisher.ask(`PUBLISH news ${sent++}`)).toBeTypeOf('number');
      rig.run(10);
    }
  };
  expect(publisher.ask('PUBLISH news first')).toBe(1);
  expect(subscriber.next()).toEqual(['message', 'news', 'first']);
  for (const id of [1, 2, 3, 1, 2, 3]) {
    publisher.send(`PUBLISH news ${sent++}`);
    rig.run(0.4 * id);
    rig.kill(id);
    expect(publisher.next()).toBeTypeOf('number');
    publish(50);
    rig.boot(id);
    publish(200);
  }
  rig.run(1000);
  const got = [];
  for (let reply = subscriber.poll(); reply !== undefined; reply = subscriber.poll())
    got.push(Number(reply[2]));
  expect(got).toEqual(Array.from({ length: sent }, (_none, at) => at));
  expect(subscriber.raw.isClosed).toBe(false);
});

it.each([
  [1, 2, 3],
  [2, 3, 1],
  [3, 1, 2],
])(
  'delivers a message of node %i once, although node %i gets it late and replaces node %i (seed 106)',
  (from, late, lost) => {
    const rig = new ProxyRig();
    const [subscriber, publisher] = [rig.application(), rig.client(from)];
    subscriber.ask('SUBSCRIBE news');
    publisher.ask('PUBLISH news first');
    rig.network.block(`node${from}`, `node${late}`);
    publisher.send('PUBLISH news second');
    rig.run(20);
    rig.network.resetConnections('proxy', `node${lost}`);
    rig.run(200);
    rig.network.unblock(`node${from}`, `node${late}`);
    rig.run(2000);
    expect([subscriber.poll()[2], subscriber.poll()[2], subscriber.poll()]).toEqual([
      'first',
      'second',
      undefined,
    ]);
  },
);

it.each([
  ['is closed', (session: unknown) => [`SESSION CLOSE ${session}`]],
  ['has forgotten the answer', (session: unknown) => [`SESSION DO ${session} 100 SET other 1`]],
])(
  "reports an unknown outcome if the client's own session %s before the retry (seed 186)",
  (_what, commandsOf) => {
    const rig = new ProxyRig();
    const client = rig.application();
    const session = client.ask('SESSION OPEN');
    for (const id of [1, 2, 3]) rig.network.block(`node${id}`, 'proxy');
    client.send(`SESSION DO ${session} 1 INCR n`);
    rig.run(50);
    expect(rig.client().pipeline('GET n', ...commandsOf(session))).toEqual(['1', 'OK']);
    for (const id of [1, 2, 3]) {
      rig.network.resetConnections('proxy', `node${id}`);
      rig.network.unblock(`node${id}`, 'proxy');
    }
    expect(client.next()).toMatch(/^-ERR unknown outcome/);
  },
);

it('follows the cluster when the only node that it was given is removed', () => {
  const rig = new ProxyRig();
  const client = rig.application();
  expect(client.ask('INCR n')).toBe(1);
  rig.addNode();
  expect(rig.client(2).ask('MEMBER REMOVE 1')).toBe(1);
  rig.run(2000);
  rig.kill(1);
  expect(client.ask('INCR n')).toBe(2);
  rig.client(2).ask('ACL SETUSER app on >secret ~* +@all');
  expect(rig.application().pipeline('AUTH app secret', 'INCR n')).toEqual(['OK', 3]);
});

it('lets a client wait for a cluster that is still starting, but not for a wrong password', () => {
  const rig = new ProxyRig();
  rig.client().ask('ACL SETUSER app on >secret ~* +@all');
  for (const id of [1, 2, 3]) rig.kill(id);
  const client = rig.application();
  client.send('INCR n');
  rig.run(3000);
  for (const id of [1, 2]) rig.boot(id);
  expect(client.next()).toBe(1);
  const startUs = rig.scheduler.nowUs;
  expect(client.ask('AUTH app wrong')).toMatch(/^-WRONGPASS/);
  expect(rig.scheduler.nowUs - startUs).toBeLessThan(1_000_000);
});

it.each(['SELECT 1', 'AUTH app secret'])('executes nothing after a %s that has got no answer', (command) => {
  const rig = new ProxyRig(1, { timeoutMs: 1000 });
  const client = rig.application();
  client.ask('SET warm up');
  for (const { process } of rig.machines) process.pause();
  client.send(command, 'SET k v');
  expect(client.next()).toMatch(/^-ERR no answer/);
  for (const { process } of rig.machines) process.resume();
  rig.run(3000);
  expect([client.poll(), client.raw.isClosed, rig.client().ask('GET k')]).toEqual([undefined, true, null]);
});

it('reports an unknown outcome when no majority returns in time, and then closes the connection', () => {
  const rig = new ProxyRig(1, { timeoutMs: 2000 });
  const client = rig.application();
  client.ask('INCR n');
  const leader = rig.leader();
  for (const id of [1, 2, 3]) if (id !== leader) rig.kill(id);
  expect(client.ask('INCR n')).toMatch(/^-ERR unknown outcome/);
  rig.run(100);
  expect(client.raw.isClosed).toBe(true);
  expect(rig.application().ask('GET n')).toMatch(/^-ERR no answer within 2000 ms/);
});

it('never lets a subscriber miss a message unawares when one of its nodes is lost and the other is silent', () => {
  const outcomes = [
    [1, 2, 3],
    [2, 3, 1],
    [3, 1, 2],
  ].map(([lost, silent, from]) => {
    const rig = new ProxyRig();
    const subscriber = rig.application();
    subscriber.ask('SUBSCRIBE news');
    rig.run(100);
    for (const id of [lost, silent]) rig.network.block(`node${id}`, 'proxy');
    rig.client(from).ask('PUBLISH news hello');
    rig.network.resetConnections('proxy', `node${lost}`);
    rig.network.unblock(`node${lost}`, 'proxy');
    rig.run(10_000);
    return subscriber.raw.isClosed ? 'closed' : subscriber.poll()?.[2];
  });
  // The subscriber is at just one of these pairs of nodes.
  expect(outcomes.sort()).toEqual(['closed', 'hello', 'hello']);
});

describe('a subscriber loses one node while its other node is cut off from a publisher', () => {
  /** The subscriber's nodes are unknown, so each pair is tried. `end` takes the node that is cut off. */
  const outcomesOf = (end: (rig: ProxyRig, cut: number) => void) =>
    [
      [1, 2, 3],
      [2, 3, 1],
      [3, 1, 2],
    ]
      .map(([lost, cut, from]) => {
        const rig = new ProxyRig();
        const [subscriber, publisher] = [rig.application(), rig.client(from)];
        subscriber.ask('SUBSCRIBE news');
        // A link pings each second, and ends if one ping stays unanswered until the next. So the cut begins after a ping.
        rig.run(1200 - ((rig.scheduler.nowUs / 1000) % 1000));
        rig.network.block(`node${from}`, `node${cut}`);
        rig.network.resetConnections('proxy', `node${lost}`);
        for (const message of ['first', 'second']) publisher.ask(`PUBLISH news ${message}`);
        rig.run(500);
        end(rig, cut);
        rig.run(10_000);
        const heard = [subscriber.poll(), subscriber.poll()].flatMap((push) => push?.[2] ?? []);
        return [...heard, ...(subscriber.raw.isClosed ? ['closed'] : [])].join(' ');
      })
      .sort();

  it('gets the messages in order if the link returns', () => {
    expect(outcomesOf((rig) => rig.network.healAll())).toEqual(Array(3).fill('first second'));
  });

  it.each([
    ['the link stays down', () => {}],
    ['the other node dies', (rig: ProxyRig, cut: number) => rig.kill(cut)],
  ])('is closed if %s', (_what, end) => {
    expect(outcomesOf(end)).toEqual(['closed', 'first second', 'first second']);
  });
});

it.each([
  [1, 2],
  [1, 3],
  [2, 1],
  [2, 3],
  [3, 1],
  [3, 2],
])('keeps a subscriber when node %i dies before its last message has reached node %i', (from, cut) => {
  const rig = new ProxyRig();
  const [subscriber, publisher] = [rig.application(), rig.client(from)];
  subscriber.ask('SUBSCRIBE news');
  rig.run(100);
  rig.network.block(`node${from}`, `node${cut}`);
  publisher.send('PUBLISH other unacknowledged');
  rig.run(20);
  rig.network.resetConnections(`node${from}`, `node${cut}`);
  rig.kill(from);
  rig.network.healAll();
  rig.run(10_000);
  rig.client(cut).ask('PUBLISH news hello');
  expect(subscriber.next()).toEqual(['message', 'news', 'hello']);
});

describe('keyspace events reach a subscriber in order', () => {
  interface Scene {
    rig: ProxyRig;
    writer: ShardClient;
    subscriber: ShardClient;
    lagging: number;
    lagWhile(work: () => void): void;
  }
  const CHANNEL = '__keyspace@0__:k';
  const heardBy = (subscriber: ShardClient) => {
    const heard = [];
    for (let push = subscriber.poll(); push !== undefined; push = subscriber.poll())
      if (push[0] === 'message') heard.push(push[2]);
    return heard;
  };
  /** The subscriber's nodes are unknown, so each node lags in turn. */
  const withEachLagging = (play: (scene: Scene) => string[]) => {
    for (const [lagging, other] of [
      [1, 2],
      [2, 3],
      [3, 1],
    ]) {
      const rig = new ProxyRig();
      if (rig.leader() !== other) expect(rig.client().ask(`MEMBER TRANSFER ${other}`)).toBe('OK');
      rig.run(500);
      const writer = rig.client(other);
      writer.ask('CONFIG SET notify-keyspace-events KA');
      const subscriber = rig.application();
      const lagWhile = (work: () => void) => {
        rig.network.block(`node${other}`, `node${lagging}`);
        work();
        rig.network.healAll();
        rig.run(3000);
      };
      const expected = play({ rig, writer, subscriber, lagging, lagWhile });
      expect([heardBy(subscriber), subscriber.raw.isClosed], `node ${lagging} lags`).toEqual([
        expected,
        false,
      ]);
    }
  };

  it('when one of its nodes is replaced while the other lags', () =>
    withEachLagging(({ rig, writer, subscriber, lagging, lagWhile }) => {
      subscriber.ask(`SUBSCRIBE ${CHANNEL}`);
      lagWhile(() => {
        rig.network.resetConnections('proxy', `node${(lagging % 3) + 1}`);
        writer.ask('SET k v');
        rig.run(400);
        writer.ask('DEL k');
        rig.run(800);
      });
      return ['set', 'del'];
    }));

  it('when it subscribes to a key that changes all the time', () => {
    const rig = new ProxyRig();
    const writer = rig.client(rig.leader());
    writer.ask('CONFIG SET notify-keyspace-events KA');
    const subscribers = Array.from({ length: 30 }, () => rig.application());
    const writes = {
      set: 'SET k 1',
      incrby: 'INCR k',
      append: 'APPEND k 1',
      expire: 'EXPIRE k 99',
      del: 'DEL k',
    };
    for (const subscriber of subscribers) {
      subscriber.send(`SUBSCRIBE ${CHANNEL}`);
      for (const write of Object.values(writes)) writer.ask(write);
    }
    rig.run(1000);
    const all = subscribers.flatMap(() => Object.keys(writes));
    const heard = subscribers.map(heardBy);
    expect(heard[0].length).toBeGreaterThan(100);
    expect(heard).toEqual(heard.map(({ length }) => all.slice(all.length - length)));
  });

  it('when it subscribes to more during a long election', () => {
    const rig = new ProxyRig();
    const subscriber = rig.application();
    subscriber.pipeline('CONFIG SET notify-keyspace-events KA', 'SUBSCRIBE __keyspace@0__:other');
    for (const from of [1, 2, 3]) for (const to of [1, 2, 3]) rig.network.block(`node${from}`, `node${to}`);
    subscriber.send(`SUBSCRIBE ${CHANNEL}`);
    rig.run(2200);
    rig.network.healAll();
    expect(subscriber.next()).toEqual(['subscribe', CHANNEL, 2]);
    rig.client().ask('SET k v');
    expect(subscriber.next()).toEqual(['message', CHANNEL, 'set']);
  });

  it('when it subscribes at a node that still lacks an earlier one', () =>
    withEachLagging(({ rig, writer, subscriber, lagWhile }) => {
      for (const id of [1, 2, 3]) rig.client(id).ask(`SUBSCRIBE ${CHANNEL}`);
      subscriber.ask('SUBSCRIBE news');
      lagWhile(() => {
        writer.ask('SET k v');
        rig.run(100);
        subscriber.send(`SUBSCRIBE ${CHANNEL}`);
        rig.run(100);
      });
      writer.ask('DEL k');
      rig.run(100);
      return ['del'];
    }));
});

it('stops logging in as a user that was deleted, until a client asks for it again', () => {
  const rig = new ProxyRig();
  const [admin, client] = [rig.client(), rig.application()];
  admin.ask('ACL SETUSER app on >secret ~* +@all');
  expect(client.pipeline('AUTH app secret', 'QUIT')).toEqual(['OK', 'OK']);
  admin.ask('ACL DELUSER app');
  rig.run(2000);
  admin.ask('ACL LOG RESET');
  rig.run(5000);
  expect(admin.ask('ACL LOG')).toEqual([]);
  admin.ask('ACL SETUSER app on >secret ~* +@all');
  rig.run(100);
  expect(rig.application().pipeline('AUTH app secret', 'INCR n')).toEqual(['OK', 1]);
});
