/** Makes invalid calls. Each must be refused as docs/embedding.md says, and must change nothing. */
import type { EnvelopeError } from '../../../../src/base/errors.ts';
import { fromUtf8, strictUtf8 } from '../../../../src/codec/bytes.ts';
import { encodingOf } from '../../../../src/codec/encoding.ts';
import { Batch } from '../../../../src/embedded/batch.ts';
import { Bucket } from '../../../../src/embedded/bucket.ts';
import type { Engine } from '../../../../src/embedded/engine.ts';
import { type Transaction, transact } from '../../../../src/embedded/transaction.ts';
import type { SimRandom } from '../../../env/random.ts';
import { bytesOf } from '../storage/ordered_model.ts';
import type { EngineClient } from './engine_client.ts';
import { refusalOf } from './promise_state.ts';
import type { Subject } from './subject.ts';

const KEY_BYTES_MAX = 64 * 1024;
const VALUE_BYTES_MAX = 16 * 1024 * 1024;
/** Oversized values are expensive, so few trials try one. */
const LONG_VALUE_PERMILLE = 20;

type AnyBucket = Bucket<unknown, unknown>;

/** Bypasses the type checker, as a JavaScript caller does. */
function any(value: unknown): never {
  return value as never;
}

/** @throws Error if a call is accepted, or refused with another code. */
function expectRefusals(code: string, calls: readonly (() => unknown)[]): void {
  for (const call of calls) {
    const refused = refusalOf(call);
    if (refused !== code) throw new Error(`${call} ends with ${refused}, expected ${code}`);
  }
}

export function checkWrongCalls(client: EngineClient, subject: Subject): void {
  const { engine } = client;
  const { random } = client.run;
  const { keys, values } = subject;
  const bucket = subject.bucket(engine);
  const [key, value] = [keys.draw(random, 1), values.draw(random, 1)];
  const limit = random.pick([-1, 1.5, Number.NaN, '5', null]);
  const ttlMs = random.pick([0, -1, 1.5, '5', Number.POSITIVE_INFINITY, Number.NaN, null]);
  const revision = random.pick([-1, 1.5, '1', undefined]);
  expectRefusals('INVALID', [
    () => bucket.cursor(any({ limit })),
    () => bucket.keys(any({ reverse: 1 })),
    () => bucket.entries(any({ from: key })),
    () => bucket.values(any(random.pick([null, 5]))),
    () => bucket.cursor(any({ signal: {} })),
    () => bucket.getMany(any(random.pick(['ab', undefined]))),
    () => bucket.approximateBytes(any({ limit: 1 })),
    () => bucket.put(key, value, any({ ttlMs })),
    () => bucket.put(key, value, any({ durability: random.pick(['never', true, null]) })),
    () => bucket.put(key, value, any({ ttl: 5 })),
    () => bucket.put(key, value, any(null)),
    () => bucket.putIf(key, value, any(random.pick([{ type: 'none' }, undefined, null]))),
    () => bucket.putIf(key, value, any({ type: 'revision', revision })),
    () => bucket.putIf(key, value, { type: 'absent' }, any({ ttlMs })),
    () => bucket.delete(key, any({ ttlMs: 5 })),
    () =>
      bucket.deleteRange(
        any(random.pick([{ limit: 1 }, { reverse: true }, { [random.pick(['gt', 'prefix'])]: undefined }])),
      ),
    () => bucket.clear(any(random.pick([{ limit }, { gte: undefined }]))),
    () =>
      bucket.clear(
        {},
        any(
          random.pick([
            { signal: 5 },
            { signal: null },
            { signal: { aborted: false } },
            { onProgress: 1 },
            { ttlMs: 5 },
          ]),
        ),
      ),
    () => new Batch(engine).put(any({}), key, value),
    () => new Batch(engine).put(bucket, key, value, any({ ttlMs })),
    () => new Batch(engine).check(bucket, key, any({ type: 'none' })),
    () => new Batch(engine).check(bucket, key, { type: 'absent' }).put(bucket, key, value).write(),
    () => new Batch(engine).put(bucket, key, value).write(any({ durability: 'never' })),
    () => new Batch(engine).put(bucket, key, value).writeIf(any({ ttlMs: 5 })),
    () => transact(engine, any(5), {}),
    () => transact(engine, () => null, any({ durability: 'never' })),
  ]);
  checkWrongTypes(random, bucket, subject);
  checkLimits(random, engine, subject);
  checkCursorPosition(bucket);
  checkTransaction(engine, bucket, key, value);
  checkOtherEncoding(client, subject);
}

/** Reading a value that is not JSON as JSON must fail with an error that names its key and bucket. */
function checkOtherEncoding({ engine, run }: EngineClient, subject: Subject): void {
  const bucket = subject.bucket(engine);
  const asJson = new Bucket(engine, bucket.name, Bucket.encodingsOf(bucket).keys, encodingOf('json'), null);
  for (const [key, value] of run.history.current.scan(subject.modelRange(), engine.timeMs)) {
    if (isJson(bytesOf(value))) continue;
    const keyBytes = subject.keyBytes(key);
    const name = strictUtf8(keyBytes) ?? `0x${Buffer.from(keyBytes).toString('hex')}`;
    const place = `the value of ${name.startsWith('0x') ? name : `'${name}'`} in bucket '${bucket.name}': `;
    try {
      asJson.get(Bucket.encodingsOf(bucket).keys.decode(keyBytes));
    } catch (error) {
      const { code, message } = error as EnvelopeError;
      if (code === 'ENCODING' && message.startsWith(place)) return;
      throw error;
    }
    throw new Error(`${place}invalid JSON was accepted`);
  }
}

function isJson(bytes: Uint8Array): boolean {
  try {
    JSON.parse(fromUtf8(bytes));
    return true;
  } catch {
    return false;
  }
}

function checkWrongTypes(random: SimRandom, bucket: AnyBucket, { keys, values }: Subject): void {
  const good = keys.draw(random, 1);
  for (const wrong of keys.wrong) {
    expectRefusals('TypeError', [
      () => bucket.get(wrong),
      () => bucket.has(wrong),
      () => bucket.put(wrong, values.draw(random, 1)),
      () => bucket.delete(wrong),
    ]);
    if (wrong !== undefined) expectRefusals('TypeError', [() => bucket.cursor({ gte: wrong })]);
  }
  for (const wrong of values.wrong) expectRefusals('TypeError', [() => bucket.put(good, wrong)]);
  const short = { encode: () => 'text', decode: () => null };
  expectRefusals('TypeError', [
    () => encodingOf(any(random.pick(['hex', 'toString', null, {}, { encode: () => null }]))),
    () => encodingOf(any(short)).encode(any(1)),
  ]);
}

function checkLimits(random: SimRandom, engine: Engine, subject: Subject): void {
  const { keys, values } = subject;
  const bucket = subject.bucket(engine);
  if (keys.encoding === 'view') {
    const [longest, tooLong] = [KEY_BYTES_MAX, KEY_BYTES_MAX + 1].map((length) => new Uint8Array(length));
    if (bucket.has(longest)) throw new Error('a key exists that was never written');
    expectRefusals('LIMIT', [() => bucket.get(tooLong), () => bucket.delete(tooLong)]);
  }
  if (values.encoding !== 'view' || !random.chance(LONG_VALUE_PERMILLE)) return;
  const key = keys.draw(random, 1);
  expectRefusals('LIMIT', [
    () => bucket.put(key, new Uint8Array(VALUE_BYTES_MAX + 1)),
    () => new Batch(engine).put(bucket, key, new Uint8Array(VALUE_BYTES_MAX)),
  ]);
}

/** A cursor can only be read while it is positioned on an entry. */
function checkCursorPosition(bucket: AnyBucket): void {
  const cursor = bucket.cursor();
  const expectNowhere = (): void =>
    expectRefusals('INVALID', [
      () => cursor.key,
      () => cursor.value,
      () => cursor.keyView,
      () => cursor.valueView,
    ]);
  expectNowhere();
  if (cursor.next()) {
    const first = cursor.key;
    cursor.seek(first);
    expectNowhere();
    if (!cursor.next()) throw new Error('a cursor cannot seek to its own key');
    while (cursor.next()) {
      // Move to the end.
    }
    expectNowhere();
    cursor.seek(first);
    if (!cursor.next()) throw new Error('a cursor cannot seek back from its end');
  }
  cursor.close();
  expectNowhere();
  if (cursor.next()) throw new Error('a closed cursor returns an entry');
}

/** An asynchronous transaction is refused, and its handle cannot be used afterwards. */
function checkTransaction(engine: Engine, bucket: AnyBucket, key: unknown, value: unknown): void {
  const kept: Transaction[] = [];
  const work = (txn: Transaction): Promise<void> => {
    kept.push(txn);
    txn.put(bucket, key, value);
    return Promise.resolve();
  };
  transact(engine, work as () => never, {}).catch(() => {});
  for (const txn of kept) {
    expectRefusals('RELEASED', [
      () => txn.get(bucket, key),
      () => txn.has(bucket, key),
      () => txn.entries(bucket),
      () => txn.put(bucket, key, value),
      () => txn.delete(bucket, key),
    ]);
  }
}

/** Closes the store, and checks that it refuses reads afterwards. */
export function checkClosed(client: EngineClient, subjects: readonly Subject[]): void {
  const { engine } = client;
  const subject = client.run.random.pick(subjects);
  const [bucket, key] = [subject.bucket(engine), subject.drawKey()];
  const [cursor, scan] = [bucket.cursor(), bucket.entries()];
  scan.close();
  client.close();
  expectRefusals('CLOSED', [
    () => cursor.next(),
    () => bucket.cursor(),
    () => bucket.approximateBytes(),
    () => bucket.get(key),
    () => bucket.has(key),
    () => engine.moment(),
  ]);
  if (scan.next().done !== true) throw new Error('a closed scan of a closed store returns an item');
  cursor.close();
}
