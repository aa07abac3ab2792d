import { describe, expect, it, onTestFinished } from 'vitest';
import { setTinySizes } from '../../src/base/sizes.ts';
import { keyIn, type ShardClient, ShardRig } from '../shards/rig.ts';

type Command = string | string[];

function block(rig: ShardRig, node: number, command: string): ShardClient {
  const client = rig.client(node);
  client.send(command);
  rig.run(30);
  expect(client.poll()).toBeUndefined();
  return client;
}

function script(...calls: string[]): string[] {
  const source = calls.map((call) => `redis.call('${call.split(' ').join("', '")}')`).join(' return ');
  return ['EVAL', calls.length === 1 ? `return ${source}` : source, '1', calls[0].split(' ')[1]];
}

function splitRig(): ShardRig {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 2');
  rig.run(3000);
  return rig;
}

const [Q, FAR] = [keyIn(0, 2, 'q'), keyIn(1, 2, 'far')];
const [PUSH, POP, BLPOP] = [`RPUSH ${Q} x`, `LPOP ${Q}`, `BLPOP ${Q} 0`];
const GROUP = `XGROUP CREATE ${Q} g $ MKSTREAM`;

/** A waiter's command, then the commands that add `x` and try to take it. */
const RACES: readonly (readonly [string, ...Command[]])[] = [
  [BLPOP, PUSH, POP],
  [BLPOP, PUSH, `BLPOP ${Q} 0.01`],
  [BLPOP, PUSH, `DEL ${Q}`],
  [BLPOP, PUSH, `SET ${Q} other`],
  [BLPOP, PUSH, 'FLUSHDB'],
  [BLPOP, PUSH, `LMOVE ${Q} ${FAR} LEFT LEFT`],
  [BLPOP, PUSH, 'MULTI', POP, 'EXEC'],
  [BLPOP, PUSH, script(POP)],
  [BLPOP, 'MULTI', PUSH, `SADD ${FAR} member`, 'EXEC', POP],
  [BLPOP, script(PUSH), script(POP)],
  [BLPOP, ['EVAL', `redis.call('RPUSH', '${Q}', 'x')`, '1', `{${Q}}other`], POP],
  [BLPOP, `RPUSH ${FAR} x`, `RENAME ${FAR} ${Q}`, POP],
  [`BRPOP ${FAR} ${Q} 0`, PUSH, POP],
  [`BRPOP ${FAR} ${Q} 0`, PUSH, `LMPOP 2 ${FAR} ${Q} LEFT`],
  [`BRPOP a b c d e f g h ${FAR} ${Q} 0`, PUSH, POP],
  [`BLMOVE ${Q} ${FAR} LEFT LEFT 0`, PUSH, POP],
  [`BLMPOP 0 1 ${Q} LEFT COUNT 5`, PUSH, POP],
  [`BZPOPMIN ${Q} 0`, `ZADD ${Q} 1 x`, `ZPOPMIN ${Q}`],
  [`XREADGROUP GROUP g a BLOCK 0 STREAMS ${Q} >`, `XADD ${Q} * f x`, `XREADGROUP GROUP g b STREAMS ${Q} >`],
];

describe.each([
  ['one group', () => new ShardRig(3)],
  ['shards', splitRig],
])('in a cluster with %s', (_name, makeRig) => {
  it('a waiter is served before a later command, whichever nodes the two clients use', () => {
    const rig = makeRig();
    const others = [1, 2, 3].map((node) => rig.client(node));
    const lost: string[] = [];
    for (const [wait, ...commands] of RACES) {
      for (const [node, other, isPipelined] of [
        [1, 0, true],
        [2, 1, true],
        [3, 2, false],
        [1, 1, false],
        [2, 0, true],
        [3, 0, true],
      ] as const) {
        others[other].pipeline(`DEL ${Q}`, `DEL ${FAR}`, wait.startsWith('X') ? GROUP : 'PING');
        const waiter = block(rig, node, wait);
        const replies = isPipelined
          ? others[other].pipeline(...commands)
          : commands.map((command) => others[other].ask(command));
        expect(replies.filter((reply) => String(reply).startsWith('-'))).toEqual([]);
        rig.run(30);
        if (![waiter.poll()].flat(9).includes('x'))
          lost.push(`${wait} at ${node}; ${commands.join(', ')} at ${other + 1}`);
        waiter.raw.end();
      }
    }
    expect(lost).toEqual([]);
    rig.expectNoFailure();
  });

  it('the elements of one push go to the waiters of all nodes in their order', () => {
    const rig = makeRig();
    const waiters = [3, 1, 2, 2, 1, 3].map((node) => block(rig, node, BLPOP));
    expect(rig.client().pipeline(`RPUSH ${Q} a b c d e f g`, POP)).toEqual([7, 'g']);
    expect(waiters.map((waiter) => waiter.next()[1])).toEqual([...'abcdef']);
  });

  it.each([
    [BLPOP, PUSH],
    [`BRPOP ${FAR} ${Q} 0`, PUSH],
    [`BZPOPMIN ${Q} 0`, `ZADD ${Q} 1 x`],
    [`XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS ${Q} >`, `XADD ${Q} * f x`],
  ])('idle workers in %s take turns', (wait, add) => {
    const rig = makeRig();
    const producer = rig.client();
    if (wait.startsWith('X')) producer.ask(GROUP);
    const workers = [1, 2, 3, 1].map((node) => block(rig, node, wait));
    const turns: number[] = [];
    for (let job = 0; job < 12; job++) {
      producer.ask(add);
      rig.run(40);
      turns.push(workers.findIndex((worker) => worker.poll() !== undefined));
      workers[turns[job]].send(wait);
    }
    expect(turns).toEqual([0, 1, 2, 3, 0, 1, 2, 3, 0, 1, 2, 3]);
  });
});

describe('the order of waiters', () => {
  it('outlasts the leader', () => {
    const rig = new ShardRig(3);
    const leader = rig.leader();
    const [one, other] = [1, 2, 3].filter((node) => node !== leader);
    const waiters = [one, other, other, one].map((node) => block(rig, node, BLPOP));
    rig.crash(leader);
    rig.leader();
    rig.run(200);
    expect(rig.client(one).pipeline(`RPUSH ${Q} a b c d`, POP)).toEqual([4, null]);
    expect(waiters.map((waiter) => waiter.next()[1])).toEqual([...'abcd']);
  });

  it('passes over a dead node, which takes nothing and delays only once', () => {
    const rig = new ShardRig(3);
    const leader = rig.leader();
    const dead = (leader % 3) + 1;
    const [, , next] = [dead, dead, leader].map((node) => block(rig, node, BLPOP));
    rig.crash(dead);
    const client = rig.client(leader);
    client.send(`RPUSH ${Q} a`, POP);
    rig.run(350);
    expect([next.poll(), client.poll(), client.poll()]).toEqual([[Q, 'a'], 1, null]);
    client.send(`RPUSH ${Q} b`, POP);
    rig.run(30);
    expect([client.poll(), client.poll()]).toEqual([1, 'b']);
  });

  it('does not delay producers, and starves no other command, while idle workers get a stream of jobs', () => {
    const rig = new ShardRig(3);
    const workers = Array.from({ length: 30 }, (_worker, at) => block(rig, (at % 3) + 1, BLPOP));
    const producers = Array.from({ length: 200 }, () => rig.client(1));
    const others = [POP, script(POP)].map((command) => ({ command, client: rig.client(2), answeredAt: 0 }));
    const shares = [0, 0, 0];
    for (const [ms, producer] of producers.entries()) {
      producer.send(PUSH);
      rig.run(1);
      if (ms >= 20) expect(producers[ms - 20].poll()).toBeGreaterThan(0);
      for (const other of others) {
        if (ms === 50) other.client.send(other.command);
        if (other.client.poll() !== undefined) other.answeredAt = ms;
      }
      for (const [at, worker] of workers.entries()) {
        if (worker.poll() === undefined) continue;
        shares[at % 3]++;
        worker.send(BLPOP);
      }
    }
    for (const { answeredAt } of others) expect(Math.abs(answeredAt - 75)).toBeLessThanOrEqual(25);
    expect(Math.min(...shares)).toBeGreaterThan(55);
  });

  it('reaches the consumers of one group behind many of another', () => {
    const rig = new ShardRig(1);
    const producer = rig.client();
    producer.pipeline(GROUP, `XGROUP CREATE ${Q} last $`);
    const many = Array.from({ length: 150 }, () => rig.client());
    for (const client of many) client.send(`XREADGROUP GROUP g c BLOCK 0 STREAMS ${Q} >`);
    rig.run(50);
    const last = block(rig, 1, `XREADGROUP GROUP last c BLOCK 0 STREAMS ${Q} >`);
    const replies = producer.pipeline(`XADD ${Q} 1-1 f x`, `XREADGROUP GROUP last b STREAMS ${Q} >`);
    expect([replies[1], last.next()]).toEqual([null, [[Q, [['1-1', ['f', 'x']]]]]]);
    expect(many.filter((client) => client.poll() !== undefined)).toHaveLength(1);
  });
});

it('a move to another shard is served before a pop that has waited for the same lock', () => {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 2');
  const [queue, far] = [keyIn(0, 2, 'q'), keyIn(1, 2, 'far')];
  const [pusher, mover, popper] = [1, 2, 3].map((id) => rig.client(id));
  for (const delayMs of [1, 2, 3]) {
    mover.send(`BLMOVE ${queue} to{${far}} LEFT LEFT 0`);
    rig.run(100);
    pusher.send('MULTI', `RPUSH ${queue} x`, `SADD ${far} m`, 'EXEC');
    rig.run(delayMs);
    expect([popper.ask(`LPOP ${queue}`), mover.next()]).toEqual([null, 'x']);
  }
});

it.each([1, 2, 3])(
  'waiters at node %i keep their order when their requests are large, and so start a turn late',
  (node) => {
    setTinySizes(['large-write-bytes']);
    onTestFinished(() => void setTinySizes([]));
    const rig = new ShardRig(3);
    const waiters = [1, 2].map(() => block(rig, node, `BLPOP ${'k'.repeat(100)} q 0`));
    rig.client(1).pipeline('RPUSH q first second');
    rig.run(100);
    expect(waiters.map((waiter) => waiter.poll())).toEqual([
      ['q', 'first'],
      ['q', 'second'],
    ]);
  },
);
