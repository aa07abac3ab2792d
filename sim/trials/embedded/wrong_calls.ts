/** Calls as people get them wrong, and how docs/embedding.md says that they are refused. None of them may change anything. */
import type { EnvelopeError } from '../../../src/base/errors.ts';
import { fromUtf8, strictUtf8 } from '../../../src/codec/bytes.ts';
import { Batch } from '../../../src/embedded/batch.ts';
import { Bucket } from '../../../src/embedded/bucket.ts';
import { encodingOf } from '../../../src/embedded/encoding.ts';
import type { Engine } from '../../../src/embedded/engine.ts';
import { type Transaction, transact } from '../../../src/embedded/transaction.ts';
import type { SimRandom } from '../../env/random.ts';
import type { Subject } from './bucket_scans.ts';
import { refusalOf } from './promise_state.ts';

const KEY_BYTES_MAX = 64 * 1024;
const VALUE_BYTES_MAX = 16 * 1024 * 1024;
/** Values are long: few trials make one. */
const LONG_VALUE_PERMILLE = 20;

/** What a caller that nothing checks may hand in. */
function any(value: unknown): never {
  return value as never;
}

/** @throws Error when one is taken, or refused in another way */
function expectRefusals(code: string, calls: readonly (() => unknown)[]): void {
  for (const call of calls) {
    const refused = refusalOf(call);
    if (refused !== code) throw new Error(`${call} is refused by ${refused}, and not by ${code}`);
  }
}

export function checkWrongCalls(random: SimRandom, engine: Engine, subject: Subject): void {
  const { bucket, keys, values } = subject;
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
    () => bucket.clear({}, any(random.pick([{ signal: 5 }, { onProgress: 1 }, { ttlMs: 5 }]))),
    () => new Batch(engine).put(any({}), key, value),
    () => new Batch(engine).put(bucket, key, value, any({ ttlMs })),
    () => new Batch(engine).check(bucket, key, any({ type: 'none' })),
    () => new Batch(engine).check(bucket, key, { type: 'absent' }).put(bucket, key, value).write(),
    () => new Batch(engine).put(bucket, key, value).write(any({ durability: 'never' })),
    () => new Batch(engine).put(bucket, key, value).writeIf(any({ ttlMs: 5 })),
    () => transact(engine, any(5), {}),
    () => transact(engine, () => null, any({ durability: 'never' })),
  ]);
  checkWrongTypes(random, subject);
  checkLimits(random, engine, subject);
  checkStanding(subject);
  checkTransaction(engine, subject, key, value);
  checkOtherEncoding(engine, subject);
}

/** What is no JSON is named by its place. */
function checkOtherEncoding(engine: Engine, { bucket, keys, model }: Subject): void {
  const asJson = new Bucket(engine, bucket.name, Bucket.encodingsOf(bucket).keys, encodingOf('json'), null);
  for (const [keyBytes, value] of model.within({}, keys.bytesOf)) {
    if (isJson(value)) continue;
    const name = strictUtf8(keyBytes) ?? `0x${Buffer.from(keyBytes).toString('hex')}`;
    const place = `the value of ${name.startsWith('0x') ? name : `'${name}'`} in bucket '${bucket.name}': `;
    try {
      asJson.get(Bucket.encodingsOf(bucket).keys.decode(keyBytes));
    } catch (error) {
      const { code, message } = error as EnvelopeError;
      if (code === 'ENCODING' && message.startsWith(place)) return;
      throw error;
    }
    throw new Error(`${place}it is no JSON, and is read as such`);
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

function checkWrongTypes(random: SimRandom, { bucket, keys, values }: Subject): void {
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

function checkLimits(random: SimRandom, engine: Engine, { bucket, keys, values }: Subject): void {
  if (keys.encoding === 'view') {
    const [longest, tooLong] = [KEY_BYTES_MAX, KEY_BYTES_MAX + 1].map((length) => new Uint8Array(length));
    if (bucket.has(longest)) throw new Error('a key is there that was never written');
    expectRefusals('LIMIT', [() => bucket.get(tooLong), () => bucket.delete(tooLong)]);
  }
  if (values.encoding !== 'view' || !random.chance(LONG_VALUE_PERMILLE)) return;
  const key = keys.draw(random, 1);
  expectRefusals('LIMIT', [
    () => bucket.put(key, new Uint8Array(VALUE_BYTES_MAX + 1)),
    () => new Batch(engine).put(bucket, key, new Uint8Array(VALUE_BYTES_MAX)),
  ]);
}

/** A cursor is read where it stands, and nowhere else. */
function checkStanding({ bucket }: Subject): void {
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
    if (!cursor.next()) throw new Error('a cursor does not find again where it stood');
    while (cursor.next()) {
      // To the end.
    }
    expectNowhere();
    cursor.seek(first);
    if (!cursor.next()) throw new Error('a cursor is not led back from its end');
  }
  cursor.close();
  expectNowhere();
  if (cursor.next()) throw new Error('a closed cursor goes on');
}

/** Nobody uses it when it is over, and one that has to wait for something is refused. */
function checkTransaction(engine: Engine, { bucket }: Subject, key: unknown, value: unknown): void {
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

/** Closes the store. */
export function checkClosed(engine: Engine, subjects: readonly Subject[]): void {
  const cursors = subjects.map(({ bucket }) => bucket.cursor());
  const scans = subjects.map(({ bucket }) => bucket.entries());
  for (const scan of scans) scan.close();
  engine.close(() => {});
  for (const [at, { bucket, model, keys }] of subjects.entries()) {
    const [pair] = model.within({}, keys.bytesOf);
    expectRefusals('CLOSED', [
      () => cursors[at].next(),
      () => bucket.cursor(),
      () => bucket.approximateBytes(),
      () => engine.moment(),
    ]);
    if (scans[at].next().done !== true) throw new Error('a closed scan of a closed store goes on');
    cursors[at].close();
    if (pair === undefined || keys.encoding !== 'view') continue;
    expectRefusals('CLOSED', [() => bucket.get(pair[0]), () => bucket.has(pair[0])]);
  }
}
