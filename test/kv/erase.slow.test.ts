/**
 * Erasing entries drop buckets at a cost that depends on the number of tables, not keys. Also tests the ticks that prune the
 * expiry index.
 */

import { describe, expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { vectorIndexes } from '../../src/kinds/search/define/vector_index.ts';
import { Collection } from '../../src/kinds/vector_set/collection.ts';
import { keysIn, loadCatalogue } from '../../src/kv/records/collections.ts';
import '../../src/migrate/index.ts';
import { ERASED_SETS_MAX } from '../../src/kv/expiry/erase.ts';
import { decodeWrite, encodeWrite } from '../../src/kv/operations/write_codec.ts';
import { expiryRange, Owner, sessionRange, systemKey, userRange } from '../../src/kv/records/key_space.ts';
import type { KeyRange } from '../../src/kv/records/key_value_store.ts';
import { type LongRead, SYSTEM_BUCKET, type Write } from '../../src/kv/requests/request.ts';
import type { Result } from '../../src/kv/requests/result.ts';
import { StateMachine } from '../../src/kv/state_machine.ts';
import { ExpiryPruner } from '../../src/replica/expiry_pruner.ts';
import { bytesOf } from '../../src/vector/floats.ts';
import { Rig } from '../lsm/rig.ts';

const EMPTY = new Uint8Array(0);
const DAY_MS = 86_400_000;
const VECTORS = { gte: systemKey(Owner.Members, 0), lt: systemKey(Owner.Members + 1, 0) };
const DROPS: Write[] = [{ type: 'drop-bucket', bucket: 'a' }, { type: 'drop-all' }];

class Bench {
  readonly rig = new Rig('erase');
  readonly store = this.rig.open({ memtableBytes: 1 << 22, blockBytes: 256, reclaimAfterMs: 0 });
  readonly machine = new StateMachine(this.store);
  /** False logs drops and ticks in their old form. */
  isErasing = true;
  timeMs = 1;

  apply(write: Write, machine = this.machine): Result | null {
    const payload = encodeWrite(write, this.timeMs);
    if (!this.isErasing && payload[0] === 5) payload[0] = 3;
    return machine.apply(machine.appliedIndex + 1, payload, 'wanted');
  }

  set(bucket: string, key: string, text = 'v', ttlMs = 0): void {
    const expiry = ttlMs === 0 ? ({ type: 'never' } as const) : ({ type: 'after', ms: ttlMs } as const);
    const condition = { type: 'always' } as const;
    this.apply({
      type: 'set-if',
      bucket,
      key: utf8(key),
      value: utf8(text),
      condition,
      expiry,
      answer: 'status',
    });
  }

  fill(bucket: string, keys: number, ttlMs = 0): this {
    for (let n = 0; n < keys; n++) this.set(bucket, `k${n}`, 'v', ttlMs);
    return this;
  }

  addVector(bucket: string, key: string): void {
    const elements = [{ name: utf8('e'), vector: bytesOf(Float32Array.of(1, 2)), attributes: null }];
    this.apply({ type: 'vector-add', bucket, key: utf8(key), elements });
  }

  flush(): void {
    this.store.flush(() => {});
    this.rig.settle();
  }

  /** Returns the number of ticks. */
  sweep(): number {
    let ticks = 0;
    for (; this.machine.isTickDue(this.timeMs); ticks++) this.apply({ type: 'tick' });
    return ticks;
  }

  records(range: KeyRange): number {
    return keysIn(this.store, range).length;
  }

  /** @param steps The most records that the read may visit. */
  read(read: Exclude<LongRead, { type: 'feed' }>, steps = 1e6, machine = this.machine): Result | null {
    return machine.walk(read).step(steps);
  }

  count(bucket: string): number | null {
    const result = this.read({ type: 'count', bucket });
    return result?.type === 'count' ? result.count : null;
  }
}

describe.each(DROPS)('a $type that erases its keys with range tombstones', (drop) => {
  it('writes few records, needs no later cleanup, and hides the erased keys from a count', () => {
    const bench = new Bench().fill('a', 3000, DAY_MS);
    bench.set(SYSTEM_BUCKET, 'users');
    bench.flush();
    const { entries } = bench.store.statistics();
    bench.apply(drop);
    bench.set('a', 'k7', 'later');
    expect(bench.sweep()).toBe(0);
    expect(bench.store.statistics().entries - entries).toBeLessThan(5);
    expect(bench.read({ type: 'count', bucket: 'a' }, 10)).toEqual({ type: 'count', count: 1 });
    expect([bench.count(SYSTEM_BUCKET), bench.records(expiryRange)]).toEqual([1, 0]);
  });

  it('only writes a marker outside an erasing entry', () => {
    const bench = new Bench().fill('a', 1000);
    bench.isErasing = false;
    bench.apply(drop);
    expect([bench.count('a'), bench.records(userRange)]).toEqual([0, 1000]);
    expect(bench.sweep()).toBe(4);
  });

  it('is executed once in a session, and the session still expires', () => {
    const bench = new Bench().fill('a', 10, DAY_MS);
    bench.apply({ type: 'session-open', idleMs: 100 });
    const once = {
      type: 'session-write',
      session: bench.store.appliedIndex,
      number: 1,
      write: drop,
    } as Write;
    bench.apply(once);
    expect(bench.records(userRange)).toBe(0);
    bench.set('a', 'later');
    bench.apply(once);
    bench.timeMs += 200;
    bench.sweep();
    expect([bench.count('a'), bench.records(sessionRange)]).toEqual([1, 0]);
  });

  it('appears in the feed, with the changes around it', () => {
    const bench = new Bench().fill('a', 1);
    bench.apply(drop);
    bench.set('a', 'later');
    const feed = bench.machine.readLong({ type: 'feed', bucket: 'a', since: 0, prefix: EMPTY, limit: 9 }, 0);
    const texts = JSON.stringify(feed, (_name, value) =>
      value instanceof Uint8Array ? fromUtf8(value) : value,
    );
    expect(texts.match(/delete|drop|set/g)).toEqual(['delete', 'drop', 'set']);
  });

  it.each([3, ERASED_SETS_MAX + 3])('frees %i vector sets, but not one created afterwards', (sets) => {
    const bench = new Bench().fill('a', 500);
    for (let n = 0; n < sets; n++) bench.addVector('a', `a${n}`);
    bench.apply(drop);
    expect(bench.count('a')).toBe(0);
    bench.addVector('a', 'a1');
    bench.sweep();
    expect([bench.records(userRange), loadCatalogue(bench.store).sets, bench.records(VECTORS)]).toEqual([
      1, 1, 2,
    ]);
  });

  it('empties a JSON vector index, which still indexes later writes', () => {
    const bench = new Bench();
    bench.set('a', 'unread', '[5,6]');
    bench.apply({ type: 'vindex-create', index: 'i', bucket: 'a', prefix: EMPTY, path: '$', dimensions: 2 });
    for (let n = 0; n < 600; n++) bench.set('a', `k${n}`, '[1,2]');
    bench.apply(drop);
    // Only the definition is left.
    expect([bench.records(VECTORS), bench.machine.isIndexing]).toEqual([1, false]);
    bench.set('a', 'k1', '[3,4]');
    expect(Collection.find(bench.store, vectorIndexes(loadCatalogue(bench.store))[0].id)?.size).toBe(1);
  });

  it.each(['ascending', 'descending'] as const)(
    'lets a fork of the state machine scan the bucket without visiting the erased keys (%s)',
    (order) => {
      const bench = new Bench().fill('a', 3000);
      const fork = bench.machine.fork();
      const set = (key: string): Write => ({ type: 'set', bucket: 'a', key: utf8(key), value: EMPTY });
      for (const write of [set('before'), drop, set('k5')]) bench.apply(write, fork);
      const range = { type: 'range', bucket: 'a', from: EMPTY, to: null, prefix: EMPTY, limit: 9 } as const;
      const read = fork.walk({ ...range, answer: 'keys', order });
      let page: Result | null = null;
      for (let steps = 0; page === null && steps < 10; steps++) page = read.step(10);
      expect(page).toMatchObject({ items: [{ value: null }, { items: [{ value: utf8('k5') }] }] });
      expect(fork.read({ type: 'get', bucket: 'a', key: utf8('k6') }, 0)).toEqual({
        type: 'value',
        value: null,
      });
      expect(bench.count('a')).toBe(3000);
    },
  );
});

it('leaves other buckets and their expiries alone', () => {
  const bench = new Bench().fill('a', 10, 100).fill('ab', 10, 100);
  bench.apply(DROPS[0]);
  expect([bench.count('a'), bench.count('ab')]).toEqual([0, 10]);
  bench.timeMs += 200;
  bench.sweep();
  expect(bench.records(userRange)).toBe(0);
});

it('refuses a log entry that is tagged as an erase but holds another request', () => {
  const payload = encodeWrite({ type: 'session-close', session: 1 }, 1);
  expect(payload[0]).toBe(7);
  expect(() => decodeWrite(payload.with(0, 5))).toThrow('erases nothing');
});

it.each([
  ['an old', 1],
  ['an erasing', 3],
])('in %s entry, deleting 12 expired values of 1 MiB takes %i ticks', (form, ticks) => {
  const bench = new Bench();
  bench.isErasing = form === 'an erasing';
  for (let n = 0; n < 12; n++) bench.set('a', `k${n}`, 'x'.repeat(1 << 20), 100);
  bench.timeMs += 200;
  expect(bench.sweep()).toBe(ticks);
});

describe('the expiry pruner', () => {
  /** Runs the pruner for a minute and returns the number of ticks that it proposed. */
  function prune(bench: Bench, eachSecond = (): void => {}): number {
    let ticks = 0;
    const pruner = new ExpiryPruner({
      stateMachine: bench.machine,
      propose: (write, done) => {
        ticks++;
        done(bench.apply(write) ?? { type: 'ok' });
      },
    });
    bench.flush();
    for (let nowMs = 0; nowMs < 60_000; nowMs += 1000) {
      eachSecond();
      pruner.review(nowMs);
    }
    return ticks;
  }

  function withStaleEntries(): Bench {
    const bench = new Bench()
      .fill('a', 2500, DAY_MS)
      .fill('b', 200, DAY_MS)
      .fill('b', 100, 2 * DAY_MS);
    bench.apply({ type: 'session-open', idleMs: DAY_MS });
    bench.apply(DROPS[0]);
    return bench;
  }

  it('removes the entries of dropped and rewritten keys in one pass, and the other keys still expire', () => {
    const bench = withStaleEntries();
    expect(prune(bench)).toBe(4);
    expect(bench.records(expiryRange)).toBe(201);
    bench.timeMs += 3 * DAY_MS;
    bench.sweep();
    expect([bench.records(userRange), bench.records(sessionRange)]).toEqual([0, 0]);
  });

  it('proposes nothing when no expiry entry is stale, or under load', () => {
    expect(prune(new Bench().fill('a', 2000, DAY_MS))).toBe(0);
    const busy = withStaleEntries();
    expect(prune(busy, () => busy.fill('c', 150))).toBe(0);
  });
});
