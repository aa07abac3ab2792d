/**
 * Concurrent readers must never jump over a key that they should see, whatever ranges other readers found empty. Iterators
 * of all kinds advance a little at a time, while keys are written, deleted, rolled back, expired, flushed and merged.
 */
import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../sim/env/random.ts';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { ReadSnapshot, Store } from '../../src/lsm/store.ts';
import type { StoreIterator } from '../../src/lsm/store_iterator.ts';
import { Rig, TINY } from './rig.ts';

const SEEDS = 8;
const STEPS = 600;
const KEYS = 40;
const NEVER = 1_000_000;

/** The keys at one moment, and their expiry times. */
interface Moment {
  readonly expiries: ReadonlyMap<number, number>;
  readonly time: number;
}

interface Reader extends Moment {
  readonly iterator: StoreIterator;
  readonly isLive: boolean;
  readonly reverse: boolean;
  /** Keys `[low, end)`. */
  readonly low: number;
  readonly end: number;
  /** The position from which it seeks its next key. */
  at: number;
}

const nameOf = (key: number): Uint8Array => Uint8Array.of(1, key);

class Run {
  readonly #random: SimRandom;
  readonly #rig: Rig;
  readonly #store: Store;
  #expiries = new Map<number, number>();
  #time = 1;
  #readers: Reader[] = [];
  readonly #snapshots: (Moment & { readonly snapshot: ReadSnapshot })[] = [];

  constructor(seed: string) {
    this.#random = new SimRandom(seed);
    this.#rig = new Rig(seed);
    const memtableBytes = this.#random.pick([512, 4096]);
    this.#store = this.#rig.open({ ...TINY, memtableBytes, deadRunKeys: this.#random.pick([1, 2, 5]) });
  }

  step(): void {
    const random = this.#random;
    const choice = random.below(100);
    if (choice < 8) this.#writeAndTakeBack();
    else if (choice < 45) this.#write();
    else if (choice < 52) this.#time++;
    else if (choice < 60) this.#rig.steps(random.between(1, 30));
    else if (choice < 62) this.#store.flush(() => {});
    else if (choice < 64) this.#store.merge(() => {});
    else if (choice < 67) this.#snapshots.push({ ...this.#now(), snapshot: this.#store.takeSnapshot() });
    else if (choice < 70) this.#snapshots.shift()?.snapshot.release();
    else if (choice < 81) this.#begin();
    this.#readers = this.#readers.filter((reader) => !random.chance(300) || this.#goOn(reader));
  }

  #now(): Moment {
    return { expiries: new Map(this.#expiries), time: this.#time };
  }

  #write(): void {
    const random = this.#random;
    this.#store.beginEntry(this.#store.appliedIndex + 1);
    const first = random.below(KEYS);
    const count = random.pick([1, 1, 3, 12]);
    for (let n = 0; n < count; n++) {
      const key = random.chance(500) ? random.below(KEYS) : (first + n) % KEYS;
      const choice = random.below(100);
      if (choice < 30) {
        const expiry = random.pick([this.#time + 1, this.#time + 2, NEVER]);
        this.#store.put(nameOf(key), utf8(String(expiry)));
        this.#expiries.set(key, expiry);
      } else if (choice < 95) {
        this.#store.delete(nameOf(key));
        this.#expiries.delete(key);
      } else {
        const end = key + random.between(1, 10);
        this.#store.deleteRange(nameOf(key), nameOf(end));
        for (let at = key; at < end; at++) this.#expiries.delete(at);
      }
    }
  }

  #writeAndTakeBack(): void {
    const before = new Map(this.#expiries);
    this.#write();
    this.#store.abandonEntry();
    this.#expiries = before;
  }

  #begin(): void {
    const random = this.#random;
    const reverse = random.chance(500);
    const isLive = random.chance(500);
    const low = random.pick([0, random.below(KEYS)]);
    const end = random.pick([KEYS, random.between(low, KEYS)]);
    const held = this.#snapshots.length > 0 && random.chance(400) ? random.pick(this.#snapshots) : null;
    const range = { gte: nameOf(low), lt: nameOf(end), reverse, values: isLive ? 'live' : 'all' } as const;
    const iterator = (held?.snapshot ?? this.#store).iterator(range);
    const { expiries, time } = held ?? this.#now();
    this.#readers.push({ expiries, time, iterator, isLive, reverse, low, end, at: reverse ? end - 1 : low });
  }

  /** @returns whether the reader has more to read. */
  #goOn(reader: Reader): boolean {
    const { iterator, reverse, low, end } = reader;
    const random = this.#random;
    if (random.chance(100)) {
      const key = random.below(KEYS);
      iterator.seek(nameOf(key));
      reader.at = reverse ? Math.min(key, end - 1) : Math.max(key, low);
    }
    for (let moves = random.pick([1, 3, KEYS]); moves > 0; moves--) {
      const found = this.#next(reader);
      if (found === 'more') continue;
      const expected = nextOf(reader);
      if (found !== expected) expect.fail(`${found} was found, and not ${expected}`);
      if (found !== 'end') reader.at = found + (reverse ? -1 : 1);
      if (found === 'end' || random.chance(20)) {
        iterator.close();
        return false;
      }
    }
    return true;
  }

  #next({ iterator, isLive, time }: Reader): number | 'end' | 'more' {
    for (;;) {
      const found = iterator.nextWithin(this.#random.pick([1, 4, 1000]));
      if (found !== 'key') return found;
      if (!isLive || Number(fromUtf8(iterator.value())) > time) return iterator.key()[1] ?? 'end';
      iterator.leaveOut();
    }
  }
}

/** The expected next key, according to the state when the reader began. */
function nextOf({ expiries, time, isLive, reverse, low, end, at }: Reader): number | 'end' {
  for (let key = at; key >= low && key < end; key += reverse ? -1 : 1) {
    const expiry = expiries.get(key);
    if (expiry !== undefined && (!isLive || expiry > time)) return key;
  }
  return 'end';
}

describe('readers interleaved with writes', () => {
  it.each(Array.from({ length: SEEDS }, (_none, seed) => seed))(
    'never skip a live key when they jump over empty ranges, seed %i',
    (seed) => {
      const run = new Run(`jumped ${seed}`);
      for (let step = 0; step < STEPS; step++) run.step();
    },
  );
});
