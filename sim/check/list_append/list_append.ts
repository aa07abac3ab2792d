/** The list-append workload for a lab: it draws the transactions and judges their answers. The lab supplies `perform`. */
import type { Random } from '../../../src/io/random.ts';
import { showValue } from '../canonical.ts';
import { checkListAppend } from './check_list_append.ts';
import { DEFAULT_LEVEL, levelNamed } from './levels.ts';
import type { ConsistencyLevel, ListCall } from './types.ts';

export interface ListAppendOptions {
  /** Default: 'strict-serializable', which allows no anomaly. */
  readonly level?: ConsistencyLevel;
  /** The number of keys, which are `k1`, `k2` and so on. Default: 3. */
  readonly keys?: number;
  /** The most steps of a transaction. Default: 4. */
  readonly stepsMax?: number;
}

export type DrawnListStep =
  | readonly [type: 'append', key: string, element: number]
  | readonly [type: 'read', key: string, element?: undefined];

export interface ListAppendWorkload {
  draw(context: {
    readonly random: Random;
    readonly client: number;
    readonly count: number;
  }): DrawnListStep[];
  check(context: { readonly calls: readonly ListCall[] }): string | undefined;
}

/** The most that a lab can have. An element's last digits are its client, so elements are unique without any state. */
const CLIENTS_MAX = 1000;

/**
 * Spread the result into a lab. Its `perform` runs the steps as one transaction, and returns an array with one answer for each:
 * the whole list for a read, and anything for an append.
 *
 * @throws RangeError
 */
export function listAppend(options: ListAppendOptions = {}): ListAppendWorkload {
  const { level = DEFAULT_LEVEL, keys = 3, stepsMax = 4, ...others } = options;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined)
    throw new RangeError(`listAppend takes level, keys and stepsMax, but no ${unknown}`);
  for (const [name, value] of Object.entries({ keys, stepsMax })) {
    if (!Number.isSafeInteger(value) || value < 1)
      throw new RangeError(`${name} is ${showValue(value)}: give a whole number from 1`);
  }
  levelNamed(level);
  return {
    draw({ random, client, count }) {
      return Array.from({ length: 1 + random.below(stepsMax) }, (_none, at) => {
        const key = `k${1 + random.below(keys)}`;
        const element = (count * stepsMax + at + 1) * CLIENTS_MAX + client;
        return random.below(2) === 0 ? ['read', key] : ['append', key, element];
      });
    },
    check({ calls }) {
      // The lab reports such a run itself. A failed check would let the shrinker take it for the bug.
      if (!calls.some(({ result }) => result.type === 'ok')) return undefined;
      const verdict = checkListAppend(calls, { level, processNoun: 'client' });
      return verdict.type === 'valid' ? undefined : verdict.message;
    },
  };
}
