/** An embedded store that has filled its disk: deletions pass, their space comes back, and writes resume. */
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import type { Engine } from '../../src/embedded/engine.ts';
import type { EngineOptions } from '../../src/embedded/engine_options.ts';
import type { Write } from '../../src/kv/requests/request.ts';
import { BatchWriter } from '../../src/kv/requests/write_batch.ts';
import { EngineRig } from './rig.ts';

const DISK_BYTES = 2 << 20;
const VALUE = new Uint8Array(4000).fill(0x76);
const SECOND_US = 1_000_000;
const bucket = 'b';

/** Consecutive keys lie far apart, so that compactions rewrite tables. */
const keyOf = (at: number) => utf8(`key${(at * 7919) % 10_007}`);
const set = (at: number): Write => ({ type: 'set', bucket, key: keyOf(at), value: VALUE });

class SmallDisk {
  readonly rig = new EngineRig('small disk');
  readonly #options: Partial<EngineOptions>;
  engine: Engine;

  constructor(options: Partial<EngineOptions> = {}, diskBytes = DISK_BYTES) {
    this.rig.disk.setCapacity(diskBytes);
    this.#options = { diskSpace: () => this.rig.disk.space(), ...options };
    this.engine = this.rig.open(this.#options) as Engine;
  }

  /** Starts a write. The function that it returns tells how the write has ended. */
  start(write: Write | (() => Write)): () => string {
    let state = 'waits';
    const done: Parameters<Engine['write']>[2] = (outcome) => {
      state = outcome.ok ? 'done' : (outcome.error as Error & { code: string }).code;
    };
    if (typeof write === 'function') this.engine.writeDecided(write, 'sync', done);
    else this.engine.write(write, 'sync', done);
    return () => state;
  }

  write(write: Write | (() => Write), limitUs = 10 * SECOND_US): string {
    const state = this.start(write);
    for (let us = 0; us < limitUs && state() === 'waits'; us += 5000) this.rig.pass(5000);
    return state();
  }

  /** Writes until a write is not done, after a pause too. Returns how many were. */
  fill(writeOf = set): number {
    for (let [count, refusals] = [0, 0]; ;) {
      const state = this.write(writeOf(count));
      if (state === 'done') [count, refusals] = [count + 1, 0];
      else if (state === 'waits' || ++refusals === 3) return count;
      else this.rig.pass(2 * SECOND_US);
    }
  }

  reopen(): void {
    this.engine.close(() => {});
    this.rig.pass(SECOND_US);
    this.engine = this.rig.open(this.#options) as Engine;
  }

  expectWritesToResume(): void {
    this.rig.pass(20 * SECOND_US);
    expect(this.engine.outOfSpace).toBeNull();
    for (let at = 0; at < 10; at++) expect(this.write(set(5000 + at))).toBe('done');
  }
}

function deletionOf(count: number): Write {
  const writer = new BatchWriter();
  for (let at = 0; at < count; at += 4) writer.delete(bucket, keyOf(at));
  return { type: 'batch', edits: writer.take() };
}

describe("with whenFull: 'fail'", () => {
  it.each<[string, (count: number) => Write | (() => Write)]>([
    ['a batch', deletionOf],
    ['a transaction', (count) => () => deletionOf(count)],
    ['a range', () => ({ type: 'delete-range', bucket, from: utf8('key1'), to: utf8('key4') })],
  ])('writes are refused until %s has deleted some keys', (_name, deletion) => {
    const store = new SmallDisk({ whenFull: 'fail' });
    const count = store.fill();
    expect(count * VALUE.length).toBeGreaterThan(0.7 * DISK_BYTES);
    expect(store.engine.outOfSpace?.message).toContain('kept for deletions');
    expect([store.write(set(count)), store.write(() => set(count))]).toEqual(['NO_SPACE', 'NO_SPACE']);
    expect(store.write(deletion(count))).toBe('done');
    store.expectWritesToResume();
  });
});

describe('by default', () => {
  it('a deletion does not pass a waiting write, and both are done once there is space', () => {
    const store = new SmallDisk();
    const count = store.fill();
    const deletion = store.start({ type: 'delete', bucket, keys: [keyOf(count)] });
    store.rig.pass(5 * SECOND_US);
    expect(deletion()).toBe('waits');
    store.rig.disk.setCapacity(2 * DISK_BYTES);
    store.expectWritesToResume();
    expect(deletion()).toBe('done');
    expect(store.engine.reading().keys.find(bucket, keyOf(count))).toBeNull();
  });

  it('a reopened store deletes, and a write after the deletion waits only for its space', () => {
    const store = new SmallDisk();
    const count = store.fill();
    store.reopen();
    const states = [
      store.start(deletionOf(count)),
      store.start(set(count)),
      store.start(() => set(count + 1)),
    ];
    store.expectWritesToResume();
    expect(states.map((state) => state())).toEqual(['done', 'done', 'done']);
  });

  it('expired keys make room for a waiting write', () => {
    const store = new SmallDisk();
    store.fill((at) => {
      const writer = new BatchWriter();
      writer.put(bucket, keyOf(at), VALUE, 600_000);
      return { type: 'batch', edits: writer.take() };
    });
    expect(store.engine.outOfSpace).not.toBeNull();
    store.rig.pass(600 * SECOND_US);
    store.expectWritesToResume();
  });

  it('a small store works on a large disk that is nearly full', () => {
    const store = new SmallDisk({ segmentBytes: 65_536 }, 2 ** 40);
    store.rig.disk.fill(DISK_BYTES);
    store.reopen();
    store.expectWritesToResume();
  });
});

describe('on a large disk that another program fills', () => {
  const MIB = 1 << 20;
  const large = (at: number, bytes: number): Write => ({ ...set(at), value: new Uint8Array(bytes) }) as Write;

  it('a new store takes writes while its log has room', () => {
    const store = new SmallDisk({ segmentBytes: 16 * MIB }, 2 ** 40);
    store.rig.disk.fill(20 * MIB);
    store.reopen();
    for (let at = 0; at < 40; at++) expect(store.write(large(1, 100_000))).toBe('done');
  });

  it('the store notices before it has spent its reserve', () => {
    const store = new SmallDisk({ whenFull: 'fail', diskReserveBytes: MIB }, 2 ** 40);
    expect(store.write(set(0))).toBe('done');
    store.rig.disk.fill(2 * MIB);
    const count = store.fill();
    expect([store.write(set(count)), store.write(deletionOf(count))]).toEqual(['NO_SPACE', 'done']);
  });

  it('a transaction that would spend the reserve is refused', () => {
    const store = new SmallDisk({ diskReserveBytes: MIB }, 2 ** 40);
    store.rig.disk.fill(2 * MIB);
    expect([store.write(() => large(1, 1.5 * MIB)), store.write(set(2))]).toEqual(['NO_SPACE', 'done']);
  });

  it('a caller that retries a refused write at once has to wait for the next turn', () => {
    const store = new SmallDisk(
      { whenFull: 'fail', diskReserveBytes: 4 * MIB, segmentBytes: 65_536 },
      2 ** 40,
    );
    store.rig.disk.fill(2 * MIB);
    store.reopen();
    const states = Array.from({ length: 10 }, () => store.start(set(1))());
    expect([states[0], states[9]]).toEqual(['NO_SPACE', 'waits']);
  });
});
