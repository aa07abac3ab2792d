/** A client's side of exactly-once writes: its session, lanes and numbers. See "Exactly once" in `docs/protocol.md`. */
import type { Outcome } from '../../../base/errors.ts';

/** Called when opening a session has ended, with the error if it failed. */
export type SessionWaiter = (error: Error | null) => void;

export class Session {
  /** 0 until a node has asked for a session. */
  id = 0n;
  readonly #open: (done: (outcome: Outcome<bigint>) => void) => void;
  readonly #freeLanes: number[] = [];
  #lanes = 0;
  #lastNumber = 0n;
  /** Not empty exactly while a session is being opened. */
  #waiters: SessionWaiter[] = [];

  /** @param open Sends `OpenSession`. */
  constructor(open: (done: (outcome: Outcome<bigint>) => void) => void) {
    this.#open = open;
  }

  /** Reuses the most recently freed lane, so that the cluster stores as few lanes as possible. */
  takeLane(): number {
    return this.#freeLanes.pop() ?? this.#lanes++;
  }

  freeLane(lane: number): void {
    this.#freeLanes.push(lane);
  }

  nextNumber(): bigint {
    return ++this.#lastNumber;
  }

  /** Opens a new session, unless another call has already replaced the one that a node refused. */
  replace(refusedId: bigint, waiter: SessionWaiter): void {
    if (refusedId !== this.id) waiter(null);
    else if (this.#waiters.push(waiter) === 1) this.#open((outcome) => this.#onOpened(outcome));
  }

  #onOpened(outcome: Outcome<bigint>): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    if (outcome.ok) this.id = outcome.value;
    for (const waiter of waiters) waiter(outcome.ok ? null : outcome.error);
  }
}
