import { describe, expect, it } from 'vitest';
import { keyIn, type ShardClient, ShardRig } from '../shards/rig.ts';

type Command = string | string[];

const [K, FAR] = [keyIn(0, 2), keyIn(1, 2, 'far')];
const NEAR = `{${K}}near`;
const CREATE_AND_DELETE = [`SET ${K} 1`, `DEL ${K}`];

/** Each leaves the key missing, as it was. */
const CHANGES: readonly (readonly Command[])[] = [
  CREATE_AND_DELETE,
  [`RPUSH ${K} x`, `LPOP ${K}`],
  [`HSET ${K} f v`, `HDEL ${K} f`],
  [`SET ${K} 1 PX 1`],
  [`SET ${K} 1`, 'FLUSHDB'],
  [`SET ${FAR} 1`, `RENAME ${FAR} ${K}`, `RENAME ${K} ${FAR}`],
  ['MULTI', ...CREATE_AND_DELETE, `DEL ${K}`, 'EXEC'],
  ['MULTI', ...CREATE_AND_DELETE, `SET ${FAR} 1`, 'EXEC'],
  [['EVAL', "redis.call('SADD', KEYS[1], 1) redis.call('SPOP', KEYS[1])", '1', K]],
];
const NO_CHANGES: readonly (readonly Command[])[] = [
  [`DEL ${K}`, `LPOP ${K}`, `EXPIRE ${K} 1`, `SET ${K} 1 XX`],
  ['FLUSHDB', `SET ${NEAR} 1`, `DEL ${NEAR} ${FAR} ${K}`],
  ['SELECT 1', ...CREATE_AND_DELETE, 'SELECT 0'],
  ['MULTI', `SET ${K} 1`, `LPOP ${K}`, 'EXEC'],
];
/** A plain transaction, one over two shards, and one that the leader evaluates. */
const BODIES: readonly Command[] = [`SET ${NEAR} 1`, `SET ${FAR} 1`, ['EVAL', 'return 1', '1', NEAR]];

function commits(client: ShardClient, body: Command = BODIES[0]): boolean {
  const reply = client.pipeline('MULTI', body, 'EXEC')[2];
  expect(reply === null || Array.isArray(reply), String(reply)).toBe(true);
  return reply !== null;
}

function watching(rig: ShardRig, node: number): ShardClient {
  const client = rig.client(node);
  expect(client.ask(`WATCH ${K}`)).toBe('OK');
  return client;
}

function failOver(rig: ShardRig): void {
  rig.crash(rig.leader());
  rig.leader();
  rig.run(10);
}

describe('WATCH of a missing key', () => {
  it.each([1, 2])('notices exactly the writes that create it, at any node, with %i shards', (shards) => {
    const rig = new ShardRig(3);
    if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
    const writer = rig.client();
    for (const [at, commands] of [...CHANGES, ...NO_CHANGES].entries()) {
      const watchers = [0, 1, 2].map((offset) => watching(rig, ((at + offset) % 3) + 1));
      writer.pipeline(...commands);
      rig.run(5);
      const outcomes = watchers.map((watcher, body) => commits(watcher, BODIES[body]));
      expect(outcomes, commands.join()).toEqual(Array(3).fill(at >= CHANGES.length));
    }
    rig.expectNoFailure();
  });

  it('notices writes that are not applied yet, and ignores those that create nothing', () => {
    const rig = new ShardRig(3);
    const leader = rig.leader();
    for (const body of BODIES) {
      const client = watching(rig, leader);
      expect(client.pipeline(...CREATE_AND_DELETE, 'MULTI', body, 'EXEC')[4]).toBeNull();
      client.ask(`WATCH ${K}`);
      expect(client.pipeline(`DEL ${K}`, `LPOP ${K}`, 'MULTI', body, 'EXEC')[4]).toHaveLength(1);
    }
  });

  it('holds in a session, and with more keys than one slice reads', () => {
    const client = new ShardRig(1).client();
    const session = client.ask('SESSION OPEN');
    const watch = ['WATCH', ...Array.from({ length: 4000 }, (_key, at) => `w${at}`), K];
    const exec = (number: number) => ['MULTI', `SET ${NEAR} 1`, `SESSION DO ${session} ${number} EXEC`];
    expect(client.pipeline(watch, ...CREATE_AND_DELETE, ...exec(1)).at(-1)).toBeNull();
    expect(client.pipeline(watch, ...exec(2)).at(-1)).toEqual(['OK']);
  });

  it.each([
    ['a failover', failOver],
    ['a split', (rig: ShardRig) => rig.operate('SHARD SPLIT INTO 2')],
  ])('is right after %s', (_name, disturb) => {
    const rig = new ShardRig(3);
    const node = (rig.leader() % 3) + 1;
    const before = watching(rig, node);
    rig.client().pipeline(...CREATE_AND_DELETE);
    const after = watching(rig, node);
    disturb(rig);
    expect([commits(after), commits(before)]).toEqual([true, false]);
  });

  it('outlasts more writes than the journal holds', () => {
    const rig = new ShardRig(1);
    const writer = rig.client();
    const before = watching(rig, 1);
    writer.pipeline(...CREATE_AND_DELETE);
    const after = watching(rig, 1);
    const position = writer.ask('FEED $')[0];
    for (let round = 0; round < 5; round++) {
      writer.ask(['DEL', ...Array.from({ length: 500 }, (_key, at) => String(at).padEnd(4000))]);
      rig.run(300);
    }
    expect(writer.ask(`FEED ${position}`)).toMatch(/not kept any more/);
    expect([commits(after), commits(before)]).toEqual([true, false]);
  });
});

it.each([1, 2])(
  'ABSENT SINCE also sees a deletion that finds no key, applied or not, with %i shards',
  (shards) => {
    const rig = new ShardRig(3);
    if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
    const client = rig.client(rig.leader());
    const changes = [...CHANGES, [`DEL ${K}`], ['FLUSHDB'], ['FLUSHALL']];
    const others = [[`DEL ${NEAR}`, `LPOP ${K}`], ['DROP BUCKET other']];
    for (const [at, commands] of [...changes, ...others].entries())
      for (const how of ['applied', 'pending']) {
        const since = /\d+/.exec(String(client.ask('FEED $')[0]).replace(/^.*?@/, ''));
        const guarded = `TXN IF ABSENT ${K} SINCE ${since} THEN 3 SET ${FAR} 1`;
        if (how === 'applied') client.pipeline(...commands);
        const [branch] = client.pipeline(...(how === 'applied' ? [] : commands), guarded).at(-1);
        expect(branch, `${commands.join()} ${how}`).toBe(at < changes.length ? 0 : 1);
        rig.run(5);
      }
  },
);

it('WATCH sees a missing key come and go at a node that restarted while a member is down', () => {
  const rig = new ShardRig(3);
  const restarted = (rig.leader() % 3) + 1;
  const down = (restarted % 3) + 1;
  rig.crash(down);
  rig.crash(restarted);
  rig.run(50);
  rig.boot(restarted);
  rig.run(3000);
  const client = watching(rig, restarted);
  rig.client(rig.leader()).pipeline(...CREATE_AND_DELETE);
  expect(commits(client)).toBe(false);
});

describe('WATCH sees a missing key come and go though a member has not been heard', () => {
  function expectChangeSeen(rig: ShardRig, node: number): void {
    const client = watching(rig, node);
    rig.client(rig.leader()).pipeline(...CREATE_AND_DELETE);
    expect(commits(client)).toBe(false);
  }

  function restartWithoutNode3(rig: ShardRig): void {
    for (const id of [1, 2, 3]) rig.crash(id);
    for (const id of [1, 2]) rig.boot(id);
    rig.run(3000);
  }

  it('after all others have restarted', () => {
    const rig = new ShardRig(3);
    restartWithoutNode3(rig);
    for (const id of [1, 2]) expectChangeSeen(rig, id);
  });

  it('after a member was added that has not started', () => {
    const rig = new ShardRig(3);
    rig.client(rig.leader()).ask('MEMBER ADD node4:9000 4');
    expect(rig.machine(rig.leader()).node?.replica.raft.configuration.members).toHaveLength(4);
    expectChangeSeen(rig, rig.leader());
  });

  it('at a node that joins then', () => {
    const rig = new ShardRig(3);
    restartWithoutNode3(rig);
    expectChangeSeen(rig, rig.addNode());
  });
});

it('a node that stops just after a WATCH leaves no timer', () => {
  const rig = new ShardRig(1);
  const { node, process } = rig.machine(1);
  watching(rig, 1).raw.end();
  let timers: number | null = null;
  node?.stop(() => {
    timers = process.holdings.timers;
  });
  rig.run(200);
  expect(timers).toBe(0);
});
