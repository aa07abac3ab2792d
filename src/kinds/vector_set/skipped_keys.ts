/**
 * Remembers and logs the last keys whose values a vector index could not use. They are kept in this node's memory only, since
 * most values under a prefix may have no vector.
 */

import { equalBytes, fromUtf8 } from '../../codec/bytes.ts';
import type { Clock } from '../../io/clock.ts';
import type { Logger } from '../../io/logger.ts';
import type { DerivedIndexes } from '../../kv/records/reading.ts';
import type { VectorIndex } from './catalogue.ts';

/** Why a value has no vector. `why` quotes no text of the value. */
export interface Unusable {
  readonly problem: 'absent' | 'malformed';
  readonly why: string;
}

export interface SkippedKey extends Unusable {
  readonly index: VectorIndex;
  readonly key: Uint8Array;
}

/** The limits apply to each index and each kind of problem, so that values without a vector do not hide malformed vectors. */
const KEYS_PER_PROBLEM = 5;
const LOG_PAUSE_MS = 60_000;
const LOGGED_KEY_BYTES = 256;

interface Recent {
  /** Newest first. */
  keys: Uint8Array[];
  logAtMs: number;
  /** How many keys were skipped since the last line in the log. */
  unlogged: number;
}

export function skippedKeysOf(indexes: DerivedIndexes | null): SkippedKeys | null {
  return indexes !== null && 'skipped' in indexes && indexes.skipped instanceof SkippedKeys
    ? indexes.skipped
    : null;
}

export class SkippedKeys {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #byCollection = new Map<number, Record<Unusable['problem'], Recent>>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  add({ index, key, problem, why }: SkippedKey): void {
    const both = this.#byCollection.getOrInsertComputed(index.id, () => ({
      malformed: noneYet(),
      absent: noneYet(),
    }));
    for (const each of Object.values(both)) each.keys = each.keys.filter((other) => !equalBytes(other, key));
    const recent = both[problem];
    recent.keys = [new Uint8Array(key), ...recent.keys].slice(0, KEYS_PER_PROBLEM);
    recent.unlogged++;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < recent.logAtMs) return;
    this.#logger.log(problem === 'malformed' ? 'warn' : 'info', 'vector-value-skipped', {
      index: index.name,
      bucket: index.bucket,
      key: fromUtf8(key.subarray(0, LOGGED_KEY_BYTES)),
      why,
      count: recent.unlogged,
    });
    recent.logAtMs = nowMs + LOG_PAUSE_MS;
    recent.unlogged = 0;
  }

  /** Those with a malformed vector come first. Their values may have changed since. */
  keysOf(collection: number): Uint8Array[] {
    const both = this.#byCollection.get(collection);
    return both === undefined ? [] : [...both.malformed.keys, ...both.absent.keys];
  }

  forget(collection: number): void {
    this.#byCollection.delete(collection);
  }
}

function noneYet(): Recent {
  return { keys: [], logAtMs: Number.NEGATIVE_INFINITY, unlogged: 0 };
}
