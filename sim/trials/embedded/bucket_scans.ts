/** Scans and cursors over a bucket, compared with what it must hold. */
import type { Bucket } from '../../../src/embedded/bucket.ts';
import type { Range } from '../../../src/embedded/range.ts';
import type { SimRandom } from '../../env/random.ts';
import type { Kind } from './bucket_kinds.ts';
import { type BucketModel, nameOf, type Pair } from './bucket_model.ts';
import { refusalOf } from './promise_state.ts';

/** A bucket, and what it must hold. */
export interface Subject {
  readonly bucket: Bucket<unknown, unknown>;
  readonly keys: Kind;
  readonly values: Kind;
  readonly model: BucketModel;
}

export function drawKey(random: SimRandom, { keys }: Subject): unknown {
  return keys.draw(random, random.below(3));
}

export function drawBounds(random: SimRandom, subject: Subject): Range<unknown> {
  const bounds = (['gt', 'gte', 'lt', 'lte', 'prefix'] as const).filter(() => random.chance(250));
  return Object.fromEntries(bounds.map((name) => [name, drawKey(random, subject)]));
}

export function drawRange(random: SimRandom, subject: Subject): Range<unknown> {
  return {
    ...drawBounds(random, subject),
    ...(random.chance(300) ? { limit: random.pick([0, 1, 3, Number.POSITIVE_INFINITY]) } : {}),
    ...(random.chance(500) ? { reverse: random.chance(700) } : {}),
  };
}

/** @throws Error when it is not what was found. */
export function expectPairs(
  what: string,
  { keys, values }: Subject,
  found: readonly (readonly unknown[])[],
  expected: readonly Pair[],
): void {
  const [left, right] = [
    found.map(([key, value]) => `${nameOf(keys.bytesOf(key))}=${nameOf(values.bytesOf(value))}`),
    expected.map((pair) => pair.map(nameOf).join('=')),
  ].map((list) => list.join(' '));
  if (left !== right) throw new Error(`${what}: ${left.slice(0, 200)}, and not ${right.slice(0, 200)}`);
}

/** In every way in which a range is walked. @returns the values that were handed out. */
export function checkScans(random: SimRandom, subject: Subject): unknown[] {
  const { bucket, keys, values, model } = subject;
  const range = drawRange(random, subject);
  const expected = model.within(range, keys.bytesOf);
  const check = (what: string, found: readonly (readonly unknown[])[]): void =>
    expectPairs(what, subject, found, expected);
  check('entries', [...bucket.entries(range)]);
  const onlyKeys = [...bucket.keys(range)];
  const onlyValues = [...bucket.values(range)];
  check(
    'keys and values',
    onlyKeys.map((key, at) => [key, onlyValues[at]]),
  );
  if (!onlyKeys.every(keys.isRight) || !onlyValues.every(values.isRight))
    throw new Error('a scan hands out another type');
  const cursor = bucket.cursor(range);
  const found: unknown[][] = [];
  while (cursor.next()) {
    const views = [cursor.keyView, cursor.valueView].map(nameOf).join('=');
    if (views !== expected[found.length]?.map(nameOf).join('=')) throw new Error(`a cursor shows ${views}`);
    found.push([cursor.key, cursor.value]);
  }
  cursor.close();
  check('a cursor', found);
  checkSeeking(random, subject, range);
  if (random.chance(300)) checkAbort(subject);
  return onlyValues;
}

/** Some items, then a jump, then the rest: the limit goes on counting. */
function checkSeeking(random: SimRandom, subject: Subject, range: Range<unknown>): void {
  const { bucket, keys, model } = subject;
  const { limit = Number.POSITIVE_INFINITY, reverse = false, ...bounds } = range;
  const all = model.within({ ...bounds, reverse }, keys.bytesOf);
  const taken = random.below(3);
  const target = drawKey(random, subject);
  const scan = bucket.entries(range);
  const found: unknown[][] = [];
  for (let count = 0; count < taken; count++) {
    const next = scan.next();
    if (next.done !== true) found.push(next.value);
  }
  const first = all.slice(0, Math.min(taken, limit));
  const hasEnded = first.length < taken;
  scan.seek(target);
  found.push(...scan);
  const beyond: Range<unknown> = reverse ? { lte: target } : { gte: target };
  const names = new Set(model.within(beyond, keys.bytesOf).map(([key]) => nameOf(key)));
  const rest = hasEnded ? [] : all.filter(([key]) => names.has(nameOf(key))).slice(0, limit - taken);
  expectPairs('a scan that jumps', subject, found, [...first, ...rest]);
  scan.close();
  if (scan.next().done !== true) throw new Error('a closed scan goes on');
}

function checkAbort({ bucket }: Subject): void {
  const controller = new AbortController();
  const scan = bucket.keys({ signal: controller.signal });
  const reason = { code: 'GIVEN_UP' };
  controller.abort(reason);
  const refused = refusalOf(() => scan.next());
  if (refused !== reason.code) throw new Error(`a scan that is given up ends with ${refused}`);
  if (scan.next().done !== true) throw new Error('a scan that is given up goes on');
}
