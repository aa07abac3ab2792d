/** A bucket under test, and the mapping of its keys and values to those of the model. */

import { type Encoding, encodingOf } from '../../../../src/codec/encoding.ts';
import type { Range } from '../../../../src/codec/range.ts';
import { Bucket } from '../../../../src/embedded/bucket.ts';
import type { Engine } from '../../../../src/embedded/engine.ts';
import type { Moment } from '../../../../src/embedded/moment.ts';
import type { SimRandom } from '../../../env/random.ts';
import { bytesOf, type KeyRange, NEVER, type Pair, type Stored, textOf } from '../storage/ordered_model.ts';
import type { Kind } from './bucket_kinds.ts';

/** No trial lasts this long, so the model treats such a value as permanent. */
export const LONG_TTL_MS = 1_000_000_000;
const BOUNDS = ['gt', 'gte', 'lt', 'lte', 'prefix'] as const;

export class Subject {
  readonly name: string;
  readonly keys: Kind;
  readonly values: Kind;
  readonly drawKey: () => unknown;

  constructor(name: string, keys: Kind, values: Kind, drawKey: () => unknown) {
    this.name = name;
    this.keys = keys;
    this.values = values;
    this.drawKey = drawKey;
  }

  /** @param moment A snapshot to read from, or null for the current state. */
  bucket(engine: Engine, moment: Moment | null = null): Bucket<unknown, unknown> {
    const [keys, values] = [this.keys, this.values].map(
      ({ encoding }) => encodingOf(encoding) as Encoding<unknown>,
    );
    return new Bucket(engine, this.name, keys, values, moment);
  }

  /** All buckets share one model, so its keys start with the bucket's name. */
  modelKey(key: unknown): string {
    return `${this.name}/${textOf(this.keys.bytesOf(key))}`;
  }

  keyBytes(modelKey: string): Uint8Array {
    return bytesOf(modelKey.slice(this.name.length + 1));
  }

  modelValue(value: unknown): string {
    return textOf(this.values.bytesOf(value));
  }

  modelPairs(pairs: Iterable<readonly unknown[]>): Pair[] {
    return Array.from(pairs, ([key, value]) => [this.modelKey(key), this.modelValue(value)]);
  }

  modelRange(range: Range<unknown> = {}): KeyRange {
    const bounds = BOUNDS.filter((name) => name in range).map((name) => [name, this.modelKey(range[name])]);
    return { prefix: `${this.name}/`, ...range, ...Object.fromEntries(bounds) };
  }

  drawBounds(random: SimRandom): Range<unknown> {
    return Object.fromEntries(BOUNDS.filter(() => random.chance(200)).map((name) => [name, this.drawKey()]));
  }

  drawRange(random: SimRandom): Range<unknown> {
    return {
      ...this.drawBounds(random),
      ...(random.chance(400)
        ? { limit: random.pick([0, 1, 3, random.below(30), Number.POSITIVE_INFINITY]) }
        : {}),
      ...(random.chance(600) ? { reverse: random.chance(700) } : {}),
    };
  }

  /** The bucket's whole contents with their expiry times, by model key. */
  contents(engine: Engine): [string, Stored][] {
    const bucket = this.bucket(engine);
    return Array.from(bucket.entries(), ([key, value]) => {
      const expiresAtMs = bucket.entry(key)?.expiresAtMs ?? NEVER;
      const stored = {
        value: this.modelValue(value),
        expiresAtMs: expiresAtMs - engine.timeMs < LONG_TTL_MS / 2 ? expiresAtMs : NEVER,
      };
      return [this.modelKey(key), stored];
    });
  }
}
