/**
 * Wakes the blocked clients that only read, as XREAD does. They take nothing, so they need no place in a leader's line.
 *
 * When an applied entry writes a key (`key_watches.ts`), this node tries the key's waiters
 * (`kv/transactions/readiness.ts`). Only those that would get something make a new attempt.
 */

import { sometimes } from '../../../base/rare.ts';
import type { Clock } from '../../../io/clock.ts';
import { itemsOf } from '../../../kv/requests/division.ts';
import { bytesOfFields } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { KeyLocator } from './key_locator.ts';
import { CHECKED_BYTES, CHECKED_WAITERS, readinessOf, TURN_MS } from './readiness_check.ts';
import type { KeyQueue, Waiter } from './waiter.ts';

/** A key's waiters from position `next` on are still to be tried. */
interface Check {
  readonly queue: KeyQueue;
  /** Null until the check begins. */
  waiters: readonly Waiter[] | null;
  next: number;
  /** The key was written meanwhile. Beginning again at once could starve the last waiters. */
  repeats: boolean;
}

export class KeyChecks {
  readonly #clock: Clock;
  readonly #locator: KeyLocator;
  readonly #attempt: (waiter: Waiter) => void;
  readonly #checks = new Map<KeyQueue, Check>();
  #isTurnPlanned = false;
  #turns = 0;

  constructor(clock: Clock, locator: KeyLocator, attempt: (waiter: Waiter) => void) {
    this.#clock = clock;
    this.#locator = locator;
    this.#attempt = attempt;
  }

  plan(queue: KeyQueue, where: 'nearest' | 'leader' = 'nearest'): void {
    queue.asksLeader ||= where === 'leader';
    if (queue.sleepers === 0 && !queue.isChecking) {
      queue.isStale = true;
      return;
    }
    const check = this.#checks.get(queue) ?? { queue, waiters: null, next: 0, repeats: false };
    check.repeats = check.next > 0;
    this.#schedule(check);
  }

  #schedule(check: Check): void {
    this.#checks.set(check.queue, check);
    if (this.#isTurnPlanned) return;
    this.#isTurnPlanned = true;
    this.#locator.later(this.#runChecks);
  }

  readonly #runChecks = (): void => {
    this.#isTurnPlanned = false;
    this.#turns++;
    const clock = this.#clock;
    const endMs = clock.monotonicMs() + TURN_MS;
    for (const check of [...this.#checks.values()]) {
      if (clock.monotonicMs() > endMs) {
        this.#schedule(check);
        break;
      }
      this.#checks.delete(check.queue);
      this.#check(check);
    }
  };

  /** Tries the next waiters of a key. */
  #check(check: Check): void {
    const { queue } = check;
    queue.isStale =
      (check.next > 0 && queue.isStale) || queue.isChecking || queue.sleepers < queue.waiters.size;
    if (queue.isChecking || queue.sleepers === 0) return;
    check.waiters ??= [...queue.waiters];
    const replica = this.#locator.replicaOf(queue.key);
    const hosted = queue.asksLeader && replica?.replica.isLeader !== true ? null : replica;
    queue.asksLeader = false;
    const mark = `${this.#turns} ${hosted?.group}`;
    const tried = nextWaiters(check);
    if (hosted !== null && tried.every((waiter) => waiter.checkedIn === mark)) {
      this.#goOn(check);
      return;
    }
    const request = readinessOf(queue, tried);
    const result = hosted?.stateMachine.readAt(request, 0) ?? null;
    if (result !== null) this.#onChecked(check, tried, result, mark);
    else {
      sometimes('another node checks for a blocked client');
      queue.isChecking = true;
      this.#locator.route(request, (answer) => {
        queue.isChecking = false;
        // If attempts are in flight, their ends plan the next check.
        check.repeats ||= queue.isStale && queue.sleepers === queue.waiters.size;
        this.#onChecked(check, tried, answer, '');
      });
    }
  }

  #onChecked(check: Check, tried: readonly Waiter[], result: Result, mark: string): void {
    const flags = itemsOf(result);
    for (const [at, flag] of flags.entries()) {
      const waiter = tried[at];
      if (flag.type === 'flag' && !flag.value) waiter.checkedIn = mark;
      else if (!waiter.isAttempting && check.queue.waiters.has(waiter)) this.#attempt(waiter);
    }
    if (flags.length < tried.length) check.waiters = [];
    this.#goOn(check);
  }

  #goOn(check: Check): void {
    if (check.next < (check.waiters?.length ?? 0)) {
      check.repeats ||= this.#checks.has(check.queue);
      this.#schedule(check);
    } else if (check.repeats) this.plan(check.queue);
  }
}

/** Advances the check over as many waiters as one request may try. */
function nextWaiters(check: Check): Waiter[] {
  const { queue, waiters } = check;
  const next: Waiter[] = [];
  for (let bytes = 0; check.next < (waiters?.length ?? 0);) {
    if (next.length === CHECKED_WAITERS.value || bytes > CHECKED_BYTES) break;
    const waiter = waiters?.[check.next++];
    if (waiter === undefined || !queue.waiters.has(waiter)) continue;
    next.push(waiter);
    bytes += bytesOfFields(waiter.request);
  }
  return next;
}
