/**
 * Buckets of an embedded store as programs call them, with keys and values of every encoding: each read, scan and cursor is
 * compared with a map of bytes, what is handed in is written over at once, and what is handed out must stay. Between these come
 * calls that are wrong (`wrong_calls.ts`), which must be refused as documented and change nothing.
 */
import { Batch } from '../../../src/embedded/batch.ts';
import { Bucket, type If, type PutOptions } from '../../../src/embedded/bucket.ts';
import { bucketNames } from '../../../src/embedded/bucket_names.ts';
import { type Encoding, encodingOf } from '../../../src/embedded/encoding.ts';
import type { Engine } from '../../../src/embedded/engine.ts';
import { transact } from '../../../src/embedded/transaction.ts';
import type { SimRandom } from '../../env/random.ts';
import { StoreMachine } from '../storage/store_machine.ts';
import { KEY_KINDS, type Kind, VALUE_KINDS } from './bucket_kinds.ts';
import { BucketModel, nameOf } from './bucket_model.ts';
import { checkScans, drawBounds, drawKey, drawRange, expectPairs, type Subject } from './bucket_scans.ts';
import { openEngine } from './open_engine.ts';
import { refusalOf, stateOf } from './promise_state.ts';
import { checkClosed, checkWrongCalls } from './wrong_calls.ts';

const STEPS = 12;
const WRITES_MAX = 5;
/** Around those from which copies are made in another way. */
const VALUE_LENGTHS = [0, 1, 20, 63, 64, 65, 400, 2047, 2048, 2049];
const TTL_MS = 5;
const LONG_TTL_MS = 1_000_000;
/** What expires has done so by then. */
const SETTLED_US = (TTL_MS + 2) * 1000;
const DURABLE_US = 100_000;

/** What went wrong, or null. */
export function tryBuckets(random: SimRandom): string | null {
  return new BucketTrial(random).run();
}

class BucketTrial {
  readonly #random: SimRandom;
  readonly #machine: StoreMachine;
  readonly #promises: Promise<unknown>[] = [];
  /** Handed out earlier, with the bytes that they had. */
  readonly #kept: { readonly value: unknown; readonly kind: Kind; readonly name: string }[] = [];

  constructor(random: SimRandom) {
    this.#random = random;
    this.#machine = new StoreMachine(random, { poisonViews: random.chance(500) });
  }

  run(): string | null {
    const random = this.#random;
    const machine = this.#machine;
    const memtableBytes = 1 << random.between(12, 15);
    const engine = openEngine(machine, { bufferedMs: 1, segmentBytes: 1 << 15, store: { memtableBytes } });
    if (engine === null) return machine.failure;
    // The name of one begins with that of the other.
    const subjects = ['b', 'b1'].map((name) => this.#makeSubject(engine, name));
    // It is gone when buckets are listed.
    const utf8 = encodingOf('utf8');
    machine.guarded(() => void new Bucket(engine, 'a', utf8, utf8, null).put('k', 'v', { ttlMs: TTL_MS }));
    for (let step = 0; step < STEPS && machine.failure === null; step++) {
      const subject = random.pick(subjects);
      machine.guarded(() => this.#step(engine, subject));
      this.#settle(engine);
      machine.guarded(() => {
        this.#checkReads(subject);
        for (const value of checkScans(random, subject)) this.#keep(subject, value);
        if (random.chance(300)) checkWrongCalls(random, engine, subject);
      });
    }
    this.#pass(DURABLE_US);
    machine.guarded(() => this.#checkEnd(engine, subjects));
    this.#pass(DURABLE_US);
    const { files } = machine.process.holdings;
    if (files > 0) machine.fail(`${files} files are held by reads that are over`);
    return machine.failure;
  }

  #makeSubject(engine: Engine, name: string): Subject {
    const [keys, values] = [this.#random.pick(KEY_KINDS), this.#random.pick(VALUE_KINDS)];
    const encodings = [keys, values].map(({ encoding }) => encodingOf(encoding) as Encoding<unknown>);
    const bucket = new Bucket(engine, name, encodings[0], encodings[1], null);
    return { bucket, keys, values, model: new BucketModel() };
  }

  #pass(us: number): void {
    const { scheduler } = this.#machine;
    scheduler.runUntil(scheduler.nowUs + us);
  }

  /** All that waited for its turn has had it, and what was to expire is gone. */
  #settle(engine: Engine): void {
    const wouldWait = (): boolean => {
      const { waitingWrites, pressure } = engine.statistics();
      return waitingWrites > 0 || pressure === 'stop';
    };
    do this.#pass(SETTLED_US);
    while (this.#machine.failure === null && wouldWait());
  }

  #step(engine: Engine, subject: Subject): void {
    const random = this.#random;
    const draw = random.below(1000);
    if (draw < 100) engine.flush(() => {});
    else if (draw < 150) engine.compact(() => {});
    else if (draw < 250) this.#tryExpiry(engine, subject);
    else if (draw < 350) this.#trySnapshot(engine, subject);
    else for (let count = random.between(1, WRITES_MAX); count > 0; count--) this.#write(engine, subject);
  }

  #drawValue({ values }: Subject): unknown {
    return values.draw(this.#random, this.#random.pick(VALUE_LENGTHS));
  }

  #write(engine: Engine, subject: Subject): void {
    const random = this.#random;
    const { bucket, keys, values, model } = subject;
    const [key, value] = [drawKey(this.#random, subject), this.#drawValue(subject)];
    const [keyBytes, valueBytes] = [keys.bytesOf(key), values.bytesOf(value)].map(
      (bytes) => new Uint8Array(bytes),
    );
    const options: PutOptions = random.pick([{}, { durability: 'sync' }, { durability: 'buffered' }]);
    const isThere = model.get(keyBytes) !== undefined;
    const put = (): void => model.put(keyBytes, valueBytes);
    const ways: readonly (() => Promise<unknown>)[] = [
      () => {
        put();
        const promise = bucket.put(
          key,
          value,
          random.chance(300) ? { ...options, ttlMs: LONG_TTL_MS } : options,
        );
        this.#promises.push(promise);
        return promise;
      },
      () => {
        const condition = this.#drawCondition(engine, subject, keyBytes);
        if (condition.holds) put();
        return bucket.putIf(key, value, condition.condition, options);
      },
      () => {
        model.delete(keyBytes);
        return bucket.delete(key, options);
      },
      () => {
        const range = drawBounds(this.#random, subject);
        for (const [found] of model.within(range, keys.bytesOf)) model.delete(found);
        return bucket.deleteRange(range, options);
      },
      () => {
        const other = drawKey(this.#random, subject);
        const batch = new Batch(engine).put(bucket, other, value).clear();
        const condition: If<unknown> = { type: random.pick(['absent', 'present']) };
        const isChecked = random.chance(500);
        if (isChecked) batch.check(bucket, key, condition);
        batch.put(bucket, key, value, random.pick([undefined, { ttlMs: LONG_TTL_MS }])).delete(bucket, other);
        if (batch.size !== 2) throw new Error(`a batch of 2 has ${batch.size}`);
        if (!isChecked || (condition.type === 'present') === isThere) {
          put();
          model.delete(keys.bytesOf(other));
        }
        return isChecked ? batch.writeIf(options) : batch.write(options);
      },
      () => this.#transact(engine, subject, key, value),
    ];
    const promise = random.pick(ways)();
    promise.catch((error) => this.#machine.fail(String(error)));
    const state = stateOf(promise);
    if (state !== 'pending' && state !== 'fulfilled') throw new Error(`a write is refused: ${state}`);
    // They have been copied.
    for (const bytes of [key, value]) if (bytes instanceof Uint8Array) bytes.fill(0x55);
  }

  #drawCondition(
    engine: Engine,
    { bucket, values, model }: Subject,
    key: Uint8Array,
  ): { readonly condition: If<unknown>; readonly holds: boolean } {
    const random = this.#random;
    const found = model.get(key);
    const { keys, values: decoding } = Bucket.encodingsOf(bucket);
    // What still waits may change it.
    const isKnown = engine.statistics().waitingWrites === 0;
    const type = random.pick([
      'absent',
      'present',
      'value',
      ...(isKnown ? (['revision'] as const) : []),
    ] as const);
    if (type === 'revision') {
      const holds = random.chance(500);
      const revision = bucket.entry(keys.decode(key))?.revision ?? 0;
      return { condition: { type, revision: holds ? revision : revision + 1 }, holds };
    }
    if (type !== 'value')
      return { condition: { type }, holds: (type === 'present') === (found !== undefined) };
    const value = found === undefined || random.chance(500) ? values.draw(random, 3) : decoding.decode(found);
    const holds = found !== undefined && nameOf(found) === nameOf(values.bytesOf(value));
    return { condition: { type, value }, holds };
  }

  /** It reads what it has written. */
  #transact(engine: Engine, subject: Subject, key: unknown, value: unknown): Promise<unknown> {
    const { bucket, keys, values, model } = subject;
    const random = this.#random;
    const other = drawKey(this.#random, subject);
    const range = drawRange(this.#random, subject);
    const [keyBytes, valueBytes] = [keys.bytesOf(key), values.bytesOf(value)].map(
      (bytes) => new Uint8Array(bytes),
    );
    const fails = random.chance(200);
    // Those that wait see what those before them have done, and the caller's bytes are another's by then.
    const [ownKey, ownValue] = [
      Bucket.encodingsOf(bucket).keys.decode(keyBytes),
      Bucket.encodingsOf(bucket).values.decode(valueBytes),
    ];
    const copy = new BucketModel();
    for (const [name, found] of model.within({}, keys.bytesOf)) copy.put(name, found);
    copy.delete(keys.bytesOf(other));
    copy.put(keyBytes, valueBytes);
    const expected = copy.within(range, keys.bytesOf);
    if (!fails) {
      model.delete(keys.bytesOf(other));
      model.put(keyBytes, valueBytes);
    }
    const promise = transact(
      engine,
      (txn) => {
        // What is thrown in here is for the caller, who gets it too late.
        this.#machine.guarded(() => {
          txn.delete(bucket, other);
          if (txn.has(bucket, other)) this.#machine.fail('a transaction has what it has deleted');
          txn.put(bucket, ownKey, ownValue, random.pick([{}, { ttlMs: LONG_TTL_MS }]));
          const found = txn.get(bucket, ownKey);
          if (found === undefined || nameOf(values.bytesOf(found)) !== nameOf(valueBytes))
            this.#machine.fail('a transaction does not read what it has written');
          const entries = txn.entries(bucket, range);
          expectPairs('entries of a transaction', subject, entries, expected);
        });
        if (fails) throw new Error('nothing is written');
        return null;
      },
      {},
    );
    if (fails) promise.catch(() => {});
    return fails ? Promise.resolve() : promise;
  }

  /** For a moment it is there. */
  #tryExpiry(engine: Engine, subject: Subject): void {
    const { bucket, keys, values, model } = subject;
    const [key, value] = [drawKey(this.#random, subject), this.#drawValue(subject)];
    const options = { ttlMs: TTL_MS };
    this.#random.pick([
      () => void bucket.put(key, value, options),
      () => void new Batch(engine).put(bucket, key, value, options).write(),
      () =>
        void bucket.putIf(key, value, { type: this.#isThere(subject, key) ? 'present' : 'absent' }, options),
    ])();
    model.delete(keys.bytesOf(key));
    const entry = bucket.entry(key);
    const leftMs = (entry?.expiresAtMs ?? 0) - engine.timeMs;
    if (
      entry === undefined ||
      leftMs !== TTL_MS ||
      nameOf(values.bytesOf(entry.value)) !== nameOf(values.bytesOf(value))
    )
      throw new Error(`what is written for ${TTL_MS} ms has ${leftMs} left`);
    this.#machine.clock.after(TTL_MS + 1, () => {
      if (bucket.has(key)) this.#machine.fail(`what is written for ${TTL_MS} ms is there after them`);
    });
  }

  #isThere({ keys, model }: Subject, key: unknown): boolean {
    return model.get(keys.bytesOf(key)) !== undefined;
  }

  #trySnapshot(engine: Engine, subject: Subject): void {
    const { bucket, keys, model } = subject;
    const moment = engine.moment();
    const encodings = Bucket.encodingsOf(bucket);
    const past = new Bucket(engine, bucket.name, encodings.keys, encodings.values, moment);
    const expected = model.within({}, keys.bytesOf);
    this.#write(engine, subject);
    this.#machine.clock.after(this.#random.pick([0, 1]), () => {
      expectPairs('a snapshot', subject, [...past.entries()], expected);
      const refused = refusalOf(() => past.put(drawKey(this.#random, subject), this.#drawValue(subject)));
      if (refused !== 'INVALID') throw new Error(`a write to a snapshot is refused by ${refused}`);
      moment.view.release();
      const released = refusalOf(() => past.get(drawKey(this.#random, subject)));
      if (released !== 'RELEASED') throw new Error(`a snapshot that was released is refused by ${released}`);
    });
  }

  #checkReads(subject: Subject): void {
    const { bucket, keys, values, model } = subject;
    const wanted = Array.from({ length: 3 }, () => drawKey(this.#random, subject));
    for (const [at, found] of bucket.getMany(wanted).entries()) {
      const key = wanted[at];
      const expected = model.get(keys.bytesOf(key));
      const name = expected === undefined ? 'nothing' : nameOf(expected);
      const entry = bucket.entry(key);
      const view = bucket.view(key);
      const answers = [found, bucket.get(key), entry?.value].map((value) =>
        value === undefined ? 'nothing' : nameOf(values.bytesOf(value)),
      );
      answers.push(view === undefined ? 'nothing' : nameOf(view));
      if (answers.some((answer) => answer !== name) || bucket.has(key) !== (expected !== undefined))
        throw new Error(`${nameOf(keys.bytesOf(key))} has ${name}; read: ${answers.join(', ')}`);
      if (found === undefined || entry === undefined) continue;
      if (!values.isRight(found)) throw new Error('a value is handed out as another type');
      // It is the caller's.
      if (found instanceof Uint8Array) found.fill(0x77);
      this.#keep(subject, entry.value);
    }
  }

  /** It must not change any more. */
  #keep({ values }: Subject, value: unknown): void {
    this.#kept.push({ value, kind: values, name: nameOf(values.bytesOf(value)) });
  }

  #checkEnd(engine: Engine, subjects: readonly Subject[]): void {
    for (const { value, kind, name } of this.#kept)
      if (nameOf(kind.bytesOf(value)) !== name) throw new Error('what was handed out has changed');
    const late = this.#promises.map(stateOf).find((state) => state !== 'fulfilled');
    if (late !== undefined) throw new Error(`a put is ${late} long after it was called`);
    const moment = engine.moment();
    const expected = subjects.filter(({ model, keys }) => model.within({}, keys.bytesOf).length > 0);
    const names = bucketNames(engine, moment).join(' ');
    if (names !== expected.map(({ bucket }) => bucket.name).join(' '))
      throw new Error(`there are the buckets ${names}`);
    moment.view.release();
    checkClosed(engine, subjects);
  }
}
