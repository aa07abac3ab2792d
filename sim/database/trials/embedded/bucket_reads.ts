/** Reads buckets in every way that the API offers, and compares the answers with the model. */

import type { Range } from '../../../../src/codec/range.ts';
import type { Cursor } from '../../../../src/embedded/cursor.ts';
import type { Moment } from '../../../../src/embedded/moment.ts';
import { expectEqual, type Pair, textOf } from '../storage/ordered_model.ts';
import type { EngineClient } from './engine_client.ts';
import { refusalOf } from './promise_state.ts';
import type { Subject } from './subject.ts';

const HELD_MAX = 4;

/** Predicts the steps of a cursor. Its limit keeps counting across seeks. */
class ExpectedWalk {
  readonly #pairs: readonly Pair[];
  readonly #isReverse: boolean;
  #left: number;
  #at = 0;

  constructor(pairs: readonly Pair[], { limit = Number.POSITIVE_INFINITY, reverse }: Range<unknown>) {
    this.#pairs = pairs;
    this.#isReverse = reverse === true;
    this.#left = limit;
  }

  next(): Pair | undefined {
    return this.#at < this.#pairs.length && this.#left-- > 0 ? this.#pairs[this.#at++] : undefined;
  }

  seek(target: string): void {
    const at = this.#pairs.findIndex(([key]) => (this.#isReverse ? key <= target : key >= target));
    this.#at = at < 0 ? this.#pairs.length : at;
  }
}

export class BucketReads {
  readonly #client: EngineClient;
  readonly #cursors: {
    readonly subject: Subject;
    readonly cursor: Cursor<unknown, unknown>;
    readonly walk: ExpectedWalk;
  }[] = [];
  readonly #snapshots: {
    readonly subject: Subject;
    readonly moment: Moment;
    readonly pairs: readonly Pair[];
  }[] = [];
  /** Values that reads returned, and their bytes at that time. They belong to the caller and must never change. */
  readonly #returned: { readonly subject: Subject; readonly value: unknown; readonly text: string }[] = [];

  constructor(client: EngineClient) {
    this.#client = client;
  }

  checkGets(subject: Subject): void {
    const { engine, run } = this.#client;
    const bucket = subject.bucket(engine);
    const keys = Array.from({ length: 3 }, subject.drawKey);
    for (const [at, found] of bucket.getMany(keys).entries()) {
      const key = keys[at];
      const name = subject.modelKey(key);
      const expected = run.history.current.find(name, engine.timeMs)?.value;
      const [entry, view] = [bucket.entry(key), bucket.view(key)];
      expectEqual(`the view of ${name}`, view && textOf(view), expected);
      expectEqual(`the presence of ${name}`, bucket.has(key), expected !== undefined);
      for (const value of [found, bucket.get(key), entry?.value])
        expectEqual(name, value === undefined ? undefined : subject.modelValue(value), expected);
      if (entry === undefined) continue;
      this.#keep(subject, entry.value);
      // The caller owns the bytes, so overwriting them must not affect the store.
      if (found instanceof Uint8Array) found.fill(0x77);
    }
  }

  checkScans(subject: Subject): void {
    const { engine, run } = this.#client;
    const bucket = subject.bucket(engine);
    const range = subject.drawRange(run.random);
    const expected = this.#scan(subject, range);
    expectEqual('entries', subject.modelPairs(bucket.entries(range)), expected);
    const [keys, values] = [[...bucket.keys(range)], [...bucket.values(range)]];
    expectEqual('keys and values', subject.modelPairs(keys.map((key, at) => [key, values[at]])), expected);
    expectEqual('the types of scanned keys', keys.every(subject.keys.isRight), true);
    for (const value of values.slice(0, 8)) this.#keep(subject, value);
    this.#checkSeek(subject, range);
    const controller = new AbortController();
    const aborted = bucket.keys({ signal: controller.signal });
    controller.abort({ code: 'REASON' });
    expectEqual('an aborted scan', [refusalOf(() => aborted.next()), aborted.next().done], ['REASON', true]);
  }

  /** Reads the first or last few keys. Expired keys must not count towards the limit. */
  checkPage(subject: Subject): void {
    const { engine, run } = this.#client;
    const range = { limit: run.random.between(1, 8), reverse: run.random.chance(500) };
    const found = subject.modelPairs(subject.bucket(engine).entries(range));
    expectEqual('a page', found, this.#scan(subject, range));
  }

  holdCursor(subject: Subject): void {
    const { engine, run } = this.#client;
    if (this.#cursors.length === HELD_MAX) this.#cursors.shift()?.cursor.close();
    const range = subject.drawRange(run.random);
    this.#cursors.push({
      subject,
      cursor: subject.bucket(engine).cursor(range),
      walk: this.#walk(subject, range),
    });
  }

  /** Moves each held cursor by up to `stepsMax` steps, some of them after a seek. */
  moveCursors(stepsMax: number): void {
    const { random } = this.#client.run;
    for (const { subject, cursor, walk } of this.#cursors) {
      for (let steps = random.between(0, stepsMax); steps > 0; steps--) {
        if (random.chance(150)) {
          const key = subject.drawKey();
          cursor.seek(key);
          walk.seek(subject.modelKey(key));
        }
        const expected = walk.next();
        const [found] = subject.modelPairs(cursor.next() ? [[cursor.key, cursor.value]] : []);
        expectEqual('a step of a cursor', found, expected);
        if (expected === undefined) continue;
        expectEqual(
          'the views of a cursor',
          [`${subject.name}/${textOf(cursor.keyView)}`, textOf(cursor.valueView)],
          expected,
        );
      }
    }
  }

  holdSnapshot(subject: Subject): void {
    if (this.#snapshots.length === HELD_MAX) this.releaseSnapshot();
    this.#snapshots.push({ subject, moment: this.#client.engine.moment(), pairs: this.#scan(subject, {}) });
  }

  /** Checks the oldest snapshot and releases it. */
  releaseSnapshot(): void {
    const held = this.#snapshots.shift();
    if (held === undefined) return;
    const { subject, moment, pairs } = held;
    if (!this.#client.isUsable) {
      moment.view.release();
      return;
    }
    const bucket = subject.bucket(this.#client.engine, moment);
    const [key, value] = [subject.drawKey(), subject.values.draw(this.#client.run.random, 1)];
    expectEqual('a snapshot', subject.modelPairs(bucket.entries()), pairs);
    expectEqual(
      'a key in a snapshot',
      bucket.has(key),
      pairs.some(([name]) => name === subject.modelKey(key)),
    );
    expectEqual(
      'a write to a snapshot',
      refusalOf(() => bucket.put(key, value)),
      'INVALID',
    );
    moment.view.release();
    expectEqual(
      'a read of a released snapshot',
      refusalOf(() => bucket.get(key)),
      'RELEASED',
    );
  }

  releaseAll(): void {
    for (const { cursor } of this.#cursors.splice(0)) cursor.close();
    while (this.#snapshots.length > 0) this.releaseSnapshot();
    for (const { subject, value, text } of this.#returned.splice(0))
      expectEqual('a value that was returned earlier', subject.modelValue(value), text);
  }

  /** Takes a few items of a scan, seeks, and takes the rest. */
  #checkSeek(subject: Subject, range: Range<unknown>): void {
    const { engine, run } = this.#client;
    const scan = subject.bucket(engine).entries(range);
    const walk = this.#walk(subject, range);
    const seekAt = run.random.below(3);
    for (let step = 0; ; step++) {
      if (step === seekAt) {
        const target = subject.drawKey();
        scan.seek(target);
        walk.seek(subject.modelKey(target));
      }
      const next = scan.next();
      expectEqual(
        'a scan that seeks',
        subject.modelPairs(next.done === true ? [] : [next.value])[0],
        walk.next(),
      );
      if (next.done === true) break;
    }
    scan.seek(subject.drawKey());
    expectEqual('a finished scan stays finished', scan.next().done, true);
    scan.close();
  }

  #scan(subject: Subject, range: Range<unknown>): Pair[] {
    const { engine, run } = this.#client;
    return run.history.current.scan(subject.modelRange(range), engine.timeMs);
  }

  #walk(subject: Subject, range: Range<unknown>): ExpectedWalk {
    return new ExpectedWalk(this.#scan(subject, { ...range, limit: Number.POSITIVE_INFINITY }), range);
  }

  #keep(subject: Subject, value: unknown): void {
    expectEqual('the type of a returned value is right', subject.values.isRight(value), true);
    this.#returned.push({ subject, value, text: subject.modelValue(value) });
  }
}
