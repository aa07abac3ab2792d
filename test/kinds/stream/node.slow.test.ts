/** What a comparison with Redis cannot check: time, blocking, limits, shards and a change of leader. */
import { beforeAll, describe, expect, it } from 'vitest';
import { keyIn, type ShardClient, ShardRig } from '../../shards/rig.ts';

const [a, b, c] = [keyIn(0, 2, 'a'), keyIn(1, 2, 'b'), keyIn(0, 2, 'c')];
let rig: ShardRig;
let client: ShardClient;

const fill = (...commands: string[]) => client.pipeline(`DEL ${a} ${b} ${c}`, ...commands);
const withGroup = (...keys: string[]) => keys.map((key) => `XGROUP CREATE ${key} g 0 MKSTREAM`);
const added = (key: string, count: number) =>
  Array.from({ length: count }, (_none, at) => `XADD ${key} ${at + 1} f v`);
/** A stream's part of an answer to XREAD. */
const part = (key: string, ...ids: number[]) => [key, ids.map((ms) => [`${ms}-0`, ['f', 'v']])];

function blocked(command: string, node: number): ShardClient {
  const waiter = rig.client(node);
  waiter.send(command);
  rig.run(100);
  expect(waiter.poll()).toBeUndefined();
  return waiter;
}

beforeAll(() => {
  rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 2');
  client = rig.client();
});

describe('a stream', () => {
  it('generates ids from the time, also in transactions and scripts', () => {
    const [seconds] = client.ask('TIME');
    const script = ['EVAL', "return redis.call('XADD', KEYS[1], '*', 'f', 'v')", '1', a];
    const first = fill(`XADD ${a} * f v`)[1];
    rig.run(50);
    const [second, third] = client.pipeline('MULTI', `XADD ${a} * f v`, `XADD ${a} * f v`, 'EXEC').at(-1);
    const ids = [first, second, third, client.ask(script)];
    expect(Math.abs(Number.parseInt(first, 10) - seconds * 1000)).toBeLessThan(2000);
    expect(Number.parseInt(second, 10) - Number.parseInt(first, 10)).toBeGreaterThanOrEqual(50);
    expect(third).toBe(second.replace(/-0$/, '-1'));
    expect(client.ask(`XRANGE ${a} - +`).map(([id]: string[]) => id)).toEqual(ids);
  });

  it('is trimmed approximately by hundreds of short entries', () => {
    fill(...added(a, 250));
    const trims = ['MAXLEN ~ 151', 'MAXLEN ~ 0 LIMIT 99', 'MINID ~ 250 LIMIT 199', 'MAXLEN ~ 1', 'MAXLEN 0'];
    expect(client.pipeline(...trims.map((trim) => `XTRIM ${a} ${trim}`))).toEqual([0, 0, 100, 100, 50]);
    expect(client.ask(`TYPE ${a}`)).toBe('stream');
  });

  it('is not written by a command that changes nothing', () => {
    fill(...added(a, 2), ...withGroup(a), `XREADGROUP GROUP g ann STREAMS ${a} >`);
    client.pipeline(`XGROUP CREATECONSUMER ${a} g bob`, `WATCH ${a}`);
    rig
      .client()
      .pipeline(
        ...[
          `XREADGROUP GROUP g ann STREAMS ${a} >`,
          `XREADGROUP GROUP g bob STREAMS ${a} >`,
          `XACK ${a} g 9`,
        ],
        ...[`XDEL ${a} 9`, `XTRIM ${a} MAXLEN 5`, `XADD ${a} 1 f v`, `XSETID ${a} 2`],
        ...[`XCLAIM ${a} g bob 99999 1`, `XAUTOCLAIM ${a} g bob 99999 0`, `XGROUP CREATECONSUMER ${a} g ann`],
        `XGROUP SETID ${a} g $ ENTRIESREAD 2`,
      );
    expect(client.pipeline('MULTI', `XLEN ${a}`, 'EXEC').at(-1)).toEqual([2]);
  });

  it('is restored by the commands that Redis rewrites its log with', () => {
    const fullInfo = () => client.ask(`XINFO STREAM ${a} FULL`);
    const withoutSeenTimes = (info: unknown) => JSON.stringify(info).replace(/"(seen|active)-time",\d+/g, '');
    fill(...added(a, 4), ...withGroup(a), `XDEL ${a} 4`, `XREADGROUP GROUP g ann COUNT 1 STREAMS ${a} >`);
    client.ask(`XGROUP SETID ${a} g 1 ENTRIESREAD 1`);
    const original = fullInfo();
    const [, , deliveredAtMs] = original[17][0][11][0];
    fill(
      ...added(a, 3),
      `XSETID ${a} 4 ENTRIESADDED 4 MAXDELETEDID 4`,
      `XGROUP CREATE ${a} g 1 ENTRIESREAD 1`,
      `XCLAIM ${a} g ann 0 1 TIME ${deliveredAtMs} RETRYCOUNT 1 JUSTID FORCE`,
    );
    expect(withoutSeenTimes(fullInfo())).toBe(withoutSeenTimes(original));
  });

  it('names the limit that a command passes', () => {
    const many = Array<string>(10_001).fill('0');
    expect(client.ask(`XGROUP CREATE ${a} ${'g'.repeat(1025)} 0`)).toMatch(/max consumer name bytes/);
    expect(client.ask(['XREAD', 'STREAMS', ...many, ...many])).toMatch(/max read streams/);
  });

  it('lists the subcommands of XGROUP and XINFO', () => {
    expect(client.pipeline('XGROUP HELP', 'XINFO HELP').map((lines) => lines.length)).toEqual([6, 3]);
  });
});

describe('a pending entry', () => {
  it('grows idle without any write, at every node, and can then be claimed', () => {
    fill(...added(a, 1), ...withGroup(a), `XREADGROUP GROUP g ann STREAMS ${a} >`);
    expect(client.ask(`XCLAIM ${a} g bob 500 1 JUSTID`)).toEqual([]);
    rig.run(600);
    for (const node of [1, 2, 3]) {
      const reader = rig.client(node);
      expect(reader.ask(`XPENDING ${a} g IDLE 500 - + 9`)).toEqual([['1-0', 'ann', expect.any(Number), 1]]);
      expect(reader.ask(`XINFO CONSUMERS ${a} g`)[0][5]).toBeGreaterThanOrEqual(500);
    }
    expect(client.ask(`XAUTOCLAIM ${a} g bob 500 0 JUSTID`)).toEqual(['0-0', ['1-0'], []]);
  });
});

describe('a read of streams in several shards', () => {
  it('answers in the order of its keys', () => {
    fill(...added(a, 2), ...added(b, 1), ...added(c, 1));
    expect(client.ask(`XREAD STREAMS ${a} ${b} ${c} ${a} 1 0 $ 0`)).toEqual([
      part(a, 2),
      part(b, 1),
      part(a, 1, 2),
    ]);
    expect(client.ask(`XREAD STREAMS ${a} ${b} $ 1`)).toBeNull();
  });

  it('delivers from all of them or from none', () => {
    fill(...added(a, 2), ...added(b, 1), ...withGroup(a));
    const read = `XREADGROUP GROUP g ann COUNT 1 STREAMS ${a} ${b} ${a} > > >`;
    expect(client.ask(read)).toMatch(`-NOGROUP No such key '${b}'`);
    expect(client.pipeline(...withGroup(b), read, read)).toEqual([
      'OK',
      [part(a, 1), part(b, 1), part(a, 2)],
      null,
    ]);
  });
});

describe('a blocked reader', () => {
  it('keeps the position that `$` had when it began', () => {
    fill(...added(a, 1));
    const waiters = [
      blocked(`XREAD BLOCK 0 STREAMS ${a} ${b} $ $`, 2),
      blocked(`XREAD BLOCK 0 STREAMS ${b} $`, 3),
    ];
    client.pipeline('MULTI', ...added(b, 2), 'EXEC');
    for (const waiter of waiters) expect(waiter.next()).toEqual([part(b, 1, 2)]);
    expect(client.ask(`XREAD BLOCK 50 STREAMS ${b} $`)).toBeNull();
  });

  it('of a group gets entries that no other gets, and an error once the group is gone', () => {
    fill(...withGroup(a, b));
    const ann = blocked(`XREADGROUP GROUP g ann BLOCK 0 STREAMS ${a} ${b} > >`, 2);
    const bob = blocked(`XREADGROUP GROUP g bob BLOCK 0 STREAMS ${b} >`, 2);
    client.ask(`XADD ${b} 1 f v`);
    expect(ann.next()).toEqual([part(b, 1)]);
    client.ask(`XGROUP DESTROY ${b} g`);
    expect(bob.next()).toMatch(/^-NOGROUP/);
  });
});

describe('a new leader', () => {
  it('has the same entries, groups and times', () => {
    fill(`XADD ${a} * f v`, ...withGroup(a), `XREADGROUP GROUP g ann STREAMS ${a} >`);
    const before = client.ask(`XINFO STREAM ${a} FULL`);
    rig.crash(client.shards()[0].leader);
    rig.run(3000);
    expect(rig.client().ask(`XINFO STREAM ${a} FULL`)).toEqual(before);
  });
});

describe('an idempotency id', () => {
  const add = (producer: string) => `XADD ${a} IDMP ${producer} order-1 * f v`;
  const tracked = () => client.ask(`XINFO STREAM ${a}`).slice(18, 22);

  it('holds on another shard and after a failover, until its time is over', () => {
    client = rig.client();
    fill(`XADD ${b} 1 f v`, `XCFGSET ${b} IDMP-DURATION 5`);
    const id = client.ask(add('shop').replace(a, b));
    expect(client.ask(`RENAME ${b} ${a}`)).toBe('OK');
    const { leader } = client.shards()[0];
    rig.kill(leader);
    rig.boot(leader);
    rig.run(2000);
    client = rig.client();
    expect(client.pipeline(add('shop'), `XLEN ${a}`)).toEqual([id, 2]);
    expect(tracked()).toEqual(['pids-tracked', 1, 'iids-tracked', 1]);
    rig.run(3000);
    expect(tracked()).toEqual(['pids-tracked', 0, 'iids-tracked', 0]);
    expect(client.pipeline(add('shop'), `XLEN ${a}`)).toEqual([expect.not.stringMatching(id), 3]);
  });

  it('of a producer that never returns gives its space back', () => {
    const addMany = (from: number) =>
      client.pipeline(
        ...Array.from({ length: 200 }, (_none, at) => add(`p${from + at}`).replace('*', 'MAXLEN 1 *')),
      );
    fill(`XADD ${a} 1 f v`, `XCFGSET ${a} IDMP-DURATION 1`);
    const bytes = [1000, 2000, 3000].map((from) => {
      addMany(from);
      rig.run(1100);
      return client.ask(`MEMORY USAGE ${a}`);
    });
    expect(bytes[0]).toBeGreaterThan(10_000);
    expect(bytes[2]).toBeLessThan(1.2 * bytes[0]);
  });
});
