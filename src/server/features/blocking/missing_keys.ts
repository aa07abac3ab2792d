/**
 * Ends the pops whose time is up. One may answer null if all its keys were missing at one moment of its wait. A read shows that without a
 * log entry, and one read serves all who wait for those keys when it begins.
 *
 * If the read finds a key, only one waiter makes an attempt, which serves the others in the same way. Across shards each attempt is a
 * transaction, and those of all idle workers would keep the jobs waiting. The leader may call any of them meanwhile.
 */

import type { Result } from '../../../kv/requests/result.ts';
import { isEmptyAnswer } from '../../../kv/transactions/readiness.ts';
import { waitsWhileMissing } from '../../cluster/shards/key_effects.ts';
import type { KeyLocator } from './key_locator.ts';
import type { Waiter } from './waiter.ts';

export interface MissingKeysOptions {
  readonly locator: KeyLocator;
  readonly isSleeping: (waiter: Waiter) => boolean;
  /** Ends the waiter with the result, and then calls `done`. */
  readonly attempt: (waiter: Waiter, done: (result: Result) => void) => void;
  /** @param failure Null if its keys were missing. */
  readonly end: (waiter: Waiter, failure: Result | null) => void;
}

type Way = 'read' | 'attempt';

/** A repeated call may have its answer in a lane, which only its own attempt finds. */
export function mayEndByRead({ from, request }: Waiter): boolean {
  return from.wrap === undefined && waitsWhileMissing(request);
}

export class MissingKeys {
  readonly #options: MissingKeysOptions;
  /** For each waiter that a read or an attempt in flight serves, those of them whose time is up. */
  readonly #due = new Map<Waiter, Waiter[]>();

  constructor(options: MissingKeysOptions) {
    this.#options = options;
  }

  onTimeout(waiter: Waiter, way: Way = 'read'): void {
    (this.#due.get(waiter) ?? this.#begin(waiter, way)).push(waiter);
  }

  #begin(waiter: Waiter, way: Way): Waiter[] {
    const { locator, attempt } = this.#options;
    const { queues } = waiter;
    const [served, due] = [this.#servedWith(waiter), [] as Waiter[]];
    for (const other of served) this.#due.set(other, due);
    const done = (result: Result): void => {
      const areMissing =
        way === 'read' ? result.type === 'count' && result.count === 0 : isEmptyAnswer(result);
      for (const other of served) {
        this.#due.delete(other);
        other.wasEmpty ||= areMissing;
      }
      for (const other of due) this.#continue(other, way, result);
    };
    const keys = queues.map(({ key }) => key);
    if (way === 'read') locator.route({ type: 'exists', bucket: queues[0].bucket, keys }, done);
    else attempt(waiter, (result) => locator.later(() => done(result)));
    return due;
  }

  #continue(waiter: Waiter, way: Way, result: Result): void {
    const { isSleeping, end } = this.#options;
    // It has ended, or its attempt will end it.
    if (!isSleeping(waiter)) return;
    if (waiter.wasEmpty) end(waiter, null);
    else if (way === 'attempt') this.onTimeout(waiter, 'read');
    else if (result.type === 'error') end(waiter, result);
    else this.onTimeout(waiter, 'attempt');
  }

  /** The waiter, and those who wait for no other keys. */
  #servedWith({ queues }: Waiter): Waiter[] {
    const own = new Set(queues);
    const shortest = queues.reduce((one, other) => (other.waiters.size < one.waiters.size ? other : one));
    return [...shortest.waiters].filter(
      (other) =>
        !other.wasEmpty &&
        !this.#due.has(other) &&
        mayEndByRead(other) &&
        other.queues.every((queue) => own.has(queue)),
    );
  }
}
