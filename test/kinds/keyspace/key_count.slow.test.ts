import { afterEach, describe, expect, it, vi } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { SLOTS } from '../../../src/codec/slots.ts';
import { expiryKey, storeKey } from '../../../src/kv/records/key_space.ts';
import { countOf, itemsOf } from '../../../src/kv/requests/division.ts';
import type { Write } from '../../../src/kv/requests/request.ts';
import type { Result } from '../../../src/kv/requests/result.ts';
import { isWork } from '../../../src/kv/slices.ts';
import { finish, type Work } from '../../../src/kv/work.ts';
import { runs } from '../../long.ts';
import { CONTEXT } from '../../protocol/readable.ts';
import { loneMachine } from '../lone_machine.ts';

afterEach(() => void setTinySizes([]));

function opened() {
  const { store, machine, requestOf } = loneMachine();
  let timeMs = 1000;
  const begin = (line: string | object, passedMs = 0) => {
    timeMs += passedMs;
    const write = (
      line === 'tick' ? { type: 'tick' } : typeof line === 'string' ? requestOf(line) : line
    ) as Write;
    return machine.begin(store.appliedIndex + 1, { timeMs, write }, 'wanted');
  };
  const apply = (line: string | object, passedMs = 0) => {
    const started = begin(line, passedMs);
    if (isWork(started)) finish(started);
  };
  const read = (line: string) =>
    machine.walk(requestOf(line) as never).step(Number.MAX_SAFE_INTEGER) as Result;
  const count = () => countOf(read('DBSIZE'));
  /** INFO's rows for all databases, from the kept counts or from a scan alone. */
  const census = (how: 'kept' | 'scanned') => {
    const request = { type: 'census', ...(how === 'scanned' && { visible: [utf8('k*')] }) } as const;
    return machine.walk(request).step(Number.MAX_SAFE_INTEGER);
  };
  return { census, store, machine, begin, apply, count, listed: () => itemsOf(read('KEYS *')).length };
}

describe('DBSIZE', () => {
  it('scans a bucket only once, and only then do writes look their keys up', () => {
    const { store, apply, count } = opened();
    const [scans, lookups] = [vi.spyOn(store, 'iterator'), vi.spyOn(store, 'peek')];
    for (let at = 0; at < 100; at++) apply(`SET k${at} v`);
    expect([lookups.mock.calls.length, count(), scans.mock.calls.length]).toEqual([0, 100, 1]);
    for (const line of ['SET k1 w', 'SET new v', 'DEL k2 k3 missing', 'HSET h f v']) apply(line);
    scans.mockClear();
    expect([count(), scans.mock.calls.length]).toEqual([100, 0]);
  });

  it('stops costing writes a lookup when nobody counts any more', () => {
    setTinySizes(['counted-writes']);
    const { store, apply, count } = opened();
    apply('SET k v');
    count();
    const lookups = vi.spyOn(store, 'peek');
    for (let at = 0; at < 100; at++) apply(`SET k${at} v`);
    expect([lookups.mock.calls.length, count()]).toEqual([8, 101]);
  });

  it('agrees with KEYS, and INFO with a scan, amid expiries, sweeps and flushes', () => {
    setTinySizes(['kept-census-keys']);
    for (let seed = 0; seed < runs(3); seed++) {
      const random = new SimRandom(`count ${seed}`);
      const { apply, count, listed, census } = opened();
      const lines = [
        'SET # v',
        'SET # v PX 9',
        'DEL # #',
        'HSETEX # PX 5 FIELDS 1 f v',
        'RENAME # #',
        'PERSIST #',
        'PEXPIRE # 20',
        'tick',
      ];
      for (let step = 0; step < 400; step++) {
        const line = random.chance(5) ? 'FLUSHDB' : random.pick(lines);
        apply(
          line.replace(/#/g, () => `k${random.below(12)}`),
          random.below(3),
        );
        expect(census('kept'), `seed ${seed}, step ${step}: ${line}`).toEqual(census('scanned'));
        expect(count(), `seed ${seed}, step ${step}: ${line}`).toBe(listed());
      }
    }
  });

  it('does not see the writes of a suspended entry, whether or not it has counted before', () => {
    for (const hasCounted of [false, true]) {
      const { store, machine, begin, apply, count } = opened();
      apply('SET k v');
      if (hasCounted) count();
      const work = begin(
        `MSET ${Array.from({ length: 5000 }, (_none, at) => `k${at} v`).join(' ')}`,
      ) as Work<unknown>;
      while (!store.has(storeKey(CONTEXT.bucket, utf8('k0')))) work.next();
      machine.suspend();
      store.suspendEntry(() => {});
      expect(count()).toBe(1);
      store.resumeEntry();
      machine.resume();
      finish(work);
      expect(count()).toBe(5001);
    }
  });

  it.each([
    ['a key whose entry is pruned afterwards', ['SET k v PXAT 1100'], true],
    [
      'a hash whose last field expires afterwards',
      ['HSETEX k PXAT 1100 FIELDS 1 f v', 'HSETEX k PXAT 1600 FIELDS 1 g v'],
      false,
    ],
  ])('leaves out what the sweep has found locked: %s', (_name, lines, hasCounted) => {
    const { apply, count } = opened();
    const locks = [{ bucket: CONTEXT.bucket, key: utf8('k') }];
    const prepare = {
      type: 'txn-prepare',
      txn: 't',
      home: 0,
      epoch: 0,
      patienceMs: 9999,
      waits: false,
      locks,
      end: SLOTS,
      guards: [],
      points: [],
    };
    for (const write of [{ type: 'shard-adopt', first: 0 }, 'SET other v', ...lines]) apply(write);
    if (hasCounted) count();
    apply(prepare);
    apply('tick', 100);
    apply({ type: 'txn-commit', txn: 't', others: null });
    count();
    apply({ type: 'tick', pruneFrom: new Uint8Array(0) }, 600);
    expect(count()).toBe(1);
  });

  it("counts a key that replaces an expired one, whose entry an embedded store's compaction has dropped", () => {
    const { store, apply, count } = opened();
    apply('SET k v');
    apply('SET expired v PXAT 1005');
    store.delete(expiryKey(1005, storeKey(CONTEXT.bucket, utf8('expired'))));
    apply('tick', 10);
    expect(count()).toBe(1);
    apply('SET expired v');
    expect(count()).toBe(2);
  });
});
