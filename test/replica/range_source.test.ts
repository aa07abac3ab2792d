/** Serving a replica's state, including to nodes that use the older fetch messages. */
import { describe, expect, it } from 'vitest';
import { SimClock } from '../../sim/env/clock.ts';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Store } from '../../src/lsm/store.ts';
import { RecordUnpacker } from '../../src/replica/transfer/codec.ts';
import { RangeSource } from '../../src/replica/transfer/range_source.ts';
import { put, Rig } from '../lsm/rig.ts';

const PEER = 2;
const IDLE_MS = 1000;
const EMPTY = new Uint8Array(0);
const WHOLE = { type: 'range-fetch', request: 1, low: EMPTY, end: null, atLeast: 0 } as const;

class Bench {
  readonly rig = new Rig('ranges');
  readonly store: Store = this.rig.open();
  readonly source: RangeSource;

  constructor(keys: number) {
    const { scheduler, process } = this.rig;
    for (let n = 0; n < keys; n++) this.put(`key${n}`);
    this.source = new RangeSource({
      store: this.store,
      clock: new SimClock(scheduler, process, { offsetMs: 0, driftPpm: 0 }),
      termAt: () => 7,
      isSound: () => true,
      isPeer: () => true,
      chunkBytes: 30,
      idleMs: IDLE_MS,
    });
  }

  put(key: string): void {
    this.store.beginEntry(this.store.appliedIndex + 1);
    put(this.store, key, 'value');
  }

  /** Fetches all chunks. Calls `between` once, after the first chunk. */
  fetchAll(between = (): void => {}): { index: number; keys: string[] } {
    const keys: string[] = [];
    let after: Uint8Array = EMPTY;
    for (let number = 0; ; number++) {
      const chunk = this.source.answer(PEER, { ...WHOLE, number, after });
      expect(chunk).toMatchObject({ term: 7, number });
      const records = new RecordUnpacker(chunk.records);
      while (records.next()) keys.push(fromUtf8(records.key));
      after = utf8(keys[keys.length - 1]);
      if (chunk.isLast) return { index: chunk.index, keys };
      if (number === 0) between();
    }
  }
}

describe('a served snapshot', () => {
  it('is complete and consistent', () => {
    const bench = new Bench(9);
    const expected = Array.from({ length: 9 }, (_none, n) => `key${n}`);
    expect(bench.fetchAll(() => bench.put('key5x'))).toEqual({ index: 9, keys: expected });
  });

  it('must be fetched again once it was replaced or released', () => {
    const bench = new Bench(9);
    const ask = { ...WHOLE, number: 1, after: utf8('key2') };
    expect(bench.source.answer(PEER, ask)).toMatchObject({ number: -1 });
    bench.source.answer(PEER, { ...ask, number: 0, after: EMPTY });
    expect(bench.source.answer(PEER, ask)).toMatchObject({ number: 1, index: 9 });
    expect(bench.source.answer(PEER, { ...ask, request: 2 })).toMatchObject({ number: -1 });
  });

  it('keeps the log entries after its index while a peer fetches the whole state', () => {
    const bench = new Bench(9);
    const { source, rig } = bench;
    const fetch = {
      type: 'range-fetch',
      request: 1,
      end: null,
      atLeast: 0,
      number: 0,
      after: EMPTY,
    } as const;
    source.answer(PEER, { ...fetch, low: utf8('key3') });
    expect(source.heldIndex).toBe(null);
    source.answer(PEER, { ...fetch, request: 2, low: EMPTY });
    bench.put('key9');
    source.answer(PEER + 1, { ...fetch, low: EMPTY });
    expect(source.heldIndex).toBe(9);
    rig.scheduler.runUntil(rig.scheduler.nowUs + (IDLE_MS - 1) * 1000);
    expect(source.heldIndex).toBe(9);
    rig.scheduler.runUntil(rig.scheduler.nowUs + 2000);
    expect(source.heldIndex).toBe(null);
  });
});
