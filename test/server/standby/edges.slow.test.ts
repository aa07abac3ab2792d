/** What a standby answers between moments, with open transactions, and after a failed read. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { setRareProbe } from '../../../src/base/rare.ts';
import { fromUtf8 } from '../../../src/codec/bytes.ts';
import type { SteppedRead } from '../../../src/kv/records/reading.ts';
import { errorResult } from '../../../src/kv/requests/result.ts';
import { StateMachine } from '../../../src/kv/state_machine.ts';
import { keyIn, type ShardClient } from '../../shards/rig.ts';
import { hasHalfApplied, StandbyRig, started } from './rig.ts';

const [A, B] = [keyIn(0, 2), keyIn(1, 2)];

/** Repeats the commands at the primary until the shown moment has committed a transaction that one shard has not finished. */
function showHalf(
  rig: StandbyRig,
  primary: ShardClient,
  commands: () => string[],
  isWanted = () => true,
): void {
  let sent = 0;
  const write = () => {
    while (primary.poll() !== undefined) sent--;
    if (sent > 0) return;
    const next = commands();
    primary.send(...next);
    sent = next.length;
  };
  rig.following.follower.useSource(rig.source({ intervalMs: 10 }));
  for (let moments = 0; !(hasHalfApplied(rig) && isWanted()); moments++) {
    expect(moments).toBeLessThan(500);
    rig.advance(write);
  }
}

type Search = Parameters<StateMachine['walk']>[0];

function namesFound(rig: StandbyRig, read: SteppedRead, pattern: RegExp): string[] {
  let result = null;
  for (; result === null; rig.run(1)) result = read.step(10_000);
  return (
    JSON.stringify(result, (_key, one) => (one instanceof Uint8Array ? fromUtf8(one) : one)).match(pattern) ??
    []
  );
}

describe('feeds', () => {
  it.each([
    [1, 2],
    [1, 1],
    [2, 4],
  ])('wait for a position that is ahead, from %i to %i shards', (before, after) => {
    const { rig, primary, reader } = started(before);
    if (after > before) rig.operate(`SHARD SPLIT INTO ${after}`);
    const [since] = primary.pipeline(`SET ${A} 1`, 'FEED $')[1];
    expect(reader.pipeline(`GET ${A}`, `FEED ${since}`)).toEqual([
      null,
      expect.stringContaining('too stale'),
    ]);
    expect(reader.fields('INFO replication').role).toBe('slave');
    reader.send(`FEED ${since}`);
    primary.ask(`SET ${B} 2`);
    rig.catchUp();
    expect(reader.next()[1]).toEqual([[expect.any(Number), 'set', B, '2']]);
  });

  it.each([1, 100])('show all of a transaction that a shard has not finished, in pages of %i', (limit) => {
    const { rig, primary, reader } = started(2);
    let [[since], count] = [reader.ask('FEED $'), 0];
    showHalf(rig, primary, () => [`MSET {${A}}${++count} 1 {${B}}${count} 1`]);
    const keys = new Set<string>();
    for (let pages = 0, changes = [[]]; changes.length > 0; pages++) {
      expect(pages).toBeLessThanOrEqual(2 * count + 1);
      [since, changes] = reader.ask(`FEED ${since} LIMIT ${limit}`);
      for (const [, , key] of changes) keys.add(key);
    }
    expect(keys).toEqual(new Set(reader.ask('KEYS *')));
  });
});

describe('keyspace events', () => {
  it('cover all of a transaction that a shard has not finished, once, and none of it for a later subscriber', () => {
    const { rig, primary, reader } = started(2, 'CONFIG SET notify-keyspace-events E$');
    const listen = () => {
      const [listener, keys] = [rig.reader(), [] as string[]];
      listener.ask('SUBSCRIBE __keyevent@0__:set');
      return {
        listener,
        heard() {
          rig.run(100);
          for (let message = listener.poll(); message !== undefined; message = listener.poll())
            keys.push(message[2]);
          return keys.toSorted();
        },
      };
    };
    let count = 0;
    const write = () => [`MSET {${A}}${++count} 1 {${B}}${count} 1`];
    const first = listen();
    showHalf(rig, primary, write);
    expect(first.heard()).toEqual(reader.ask('KEYS *').sort());
    rig.catchUp();
    expect(first.heard()).toEqual(reader.ask('KEYS *').sort());

    first.listener.ask('UNSUBSCRIBE');
    showHalf(rig, rig.client(), write);
    rig.run(100);
    const [before, later] = [new Set(reader.ask('KEYS *')), listen()];
    rig.catchUp();
    expect(later.heard()).toEqual(
      reader
        .ask('KEYS *')
        .filter((key: string) => !before.has(key))
        .sort(),
    );
  });
});

describe('a flush that a shard has not finished', () => {
  it('leaves no keys to count, though the copy counts them', () => {
    const { rig, primary, reader } = started(2);
    const isFlush = () =>
      [...(rig.following.follower.replay?.groups.values() ?? [])].some(({ machine }) =>
        [...(machine.shard?.intents.values() ?? [])].some(({ names }) => names === null),
      );
    showHalf(rig, primary, () => [`SET ${A} 1`, `SET ${B} 1`, 'FLUSHDB'], isFlush);
    const locked = [...(rig.following.follower.replay?.groups.values() ?? [])].find(
      ({ machine }) => machine.shard?.intents.size,
    );
    // A read that still runs on the moment before the commit begins the same count.
    expect(locked?.machine.walk({ type: 'count', bucket: 'default' }).step(100)).toMatchObject({ count: 1 });
    expect(reader.ask('DBSIZE')).toBe(0);
  });
});

describe('a view that is no longer the latest', () => {
  it('finds its own vectors after the index has dropped them', () => {
    const add = (at: number) => `VADD v VALUES 2 ${Math.cos(at / 1000)} ${Math.sin(at / 1000)} e${at}`;
    const { rig, primary, reader } = started(1, ...Array.from({ length: 600 }, (_none, at) => add(at)));
    rig.run(1000);
    const route = vi.spyOn(rig.standby, 'route');
    const nearest = reader.ask('VSIM v VALUES 2 1 0 COUNT 3 EF 20');
    const [search] = route.mock.lastCall?.[0] ?? [];
    const [old] = rig.standby.machines;
    const held = old.reading();
    primary.pipeline('VREM v e0', 'VREM v e1', ...Array.from({ length: 150 }, (_none, at) => add(600 + at)));
    rig.catchUp();
    rig.run(1000);
    for (const machine of [old, old.fork()]) {
      expect(machine.reading().isOutdated).toBe(true);
      expect(namesFound(rig, machine.walk(search as Search), /\be\d+/g)).toEqual(nearest);
    }
    held.release();
  });

  it('finds the vectors of an unfinished transaction after the log has given their numbers to others', () => {
    const document = (tag: string, name: string, angle: number) =>
      `{${tag}}${name} {"e":[${Math.cos(angle)},${Math.sin(angle)}]}`;
    const inBoth = (name: string, angle: number) =>
      `MSET ${document(A, name, angle)} ${document(B, name, angle)}`;
    const filling = Array.from({ length: 600 }, (_none, at) => inBoth(`old${at}`, 1 + at / 1000));
    const { rig, primary, reader } = started(2, 'VINDEX CREATE i PREFIX { PATH e DIM 2', ...filling);
    rig.run(1000);
    rig.following.follower.useSource(rig.source({ intervalMs: 10 }));
    setRareProbe({ sometimes() {}, maybe: (name) => name === 'late-finish' });
    onTestFinished(() => setRareProbe(null));
    primary.send(inBoth('new', 0));
    while (!hasHalfApplied(rig)) rig.advance();
    rig.client().ask(`SET ${document(A, 'far', 3)}`);
    const walk = vi.spyOn(StateMachine.prototype, 'walk');
    reader.ask('VSEARCH i K 3 VECTOR [1,0] NOCONTENT');
    const searches = walk.mock.calls.map(
      ([search], at) => [walk.mock.contexts[at] as StateMachine, search] as const,
    );
    walk.mockRestore();
    const begin = () => searches.map(([machine, search]) => machine.walk(search));
    const found = (reads: SteppedRead[]) => reads.map((read) => namesFound(rig, read, /new/g));
    const [expected, running] = [found(begin()), begin()];
    expect(expected.flat()).toHaveLength(2);
    rig.catchUp();
    rig.run(1000);
    expect(found(running)).toEqual(expected);
  });
});

describe('users that could not be read', () => {
  const failOnce = () =>
    vi.spyOn(StateMachine.prototype, 'read').mockReturnValueOnce(errorResult('internal', 'EIO'));

  it('are read again without another moment', () => {
    const { rig, primary, reader } = started(1);
    primary.ask('SET k 1');
    rig.following.catchUp();
    const read = failOnce();
    rig.following.run(rig.show());
    expect(read).toHaveBeenCalled();
    read.mockRestore();
    expect(reader.ask('GET k')).toBe('1');
  });

  it.each(['request', 'time'])('still bring protected mode to the clients that have waited, by %s', (by) => {
    const rig = new StandbyRig();
    const early = rig.reader();
    early.ask('PING');
    for (const { connection } of rig.front.internals.clients.sessions.keys())
      Object.assign(connection, { isForeign: true });
    rig.following.run(rig.following.follower.takeBase());
    const read = failOnce();
    rig.following.run(rig.show());
    expect(read.mock.results[0].value).toMatchObject({ message: 'EIO' });
    read.mockRestore();
    if (by === 'request') early.send('GET k');
    rig.run(by === 'request' ? 50 : 1100);
    expect([early.raw.isClosed, early.raw.take()]).toEqual([true, expect.not.stringContaining('$-1')]);
  });
});
