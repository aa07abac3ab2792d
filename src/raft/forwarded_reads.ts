/**
 * Follower reads: the follower requests one read index from the leader for all waiting reads, and runs them once it has
 * applied that index. One request is in flight at a time; later reads go into the next.
 *
 * A lost request is retried with a new id. Ids start at a random value after a restart. Otherwise a late reply to the
 * previous process could give a new read an outdated index.
 */
import type { Random } from '../io/random.ts';
import type { Index } from '../log/entry.ts';
import type { ReadBasis } from './message.ts';
import type { ReadState } from './output.ts';

export interface ReadRequest {
  readonly id: number;
  readonly basis: ReadBasis;
}

export class ForwardedReads {
  #nextId: number;
  /** Reads for the next request. If one of them needs a heartbeat round, the whole request does. */
  #waiting: number[] = [];
  #waitingBasis: ReadBasis = 'lease';
  /** Reads of the request in flight. */
  #asked: number[] = [];
  #request: ReadRequest | null = null;
  #askedAtMs = 0;

  constructor(random: Random) {
    this.#nextId = random.below(2 ** 20) * 2 ** 32 + random.below(2 ** 32);
  }

  add(id: number, basis: ReadBasis): void {
    this.#waiting.push(id);
    if (basis === 'round') this.#waitingBasis = 'round';
  }

  /** The next request to send, or null if none is due. */
  next(nowMs: number): ReadRequest | null {
    if (this.#request !== null || this.#waiting.length === 0) return null;
    this.#asked = this.#waiting;
    this.#request = { id: this.#nextId++, basis: this.#waitingBasis };
    this.#waiting = [];
    this.#waitingBasis = 'lease';
    this.#askedAtMs = nowMs;
    return this.#request;
  }

  /** Schedules a retry of the request in flight if it is at least `ageMs` old. */
  repeat(nowMs: number, ageMs: number): void {
    if (this.#request === null || nowMs - this.#askedAtMs < ageMs) return;
    this.#waiting = [...this.#asked, ...this.#waiting];
    if (this.#request.basis === 'round') this.#waitingBasis = 'round';
    this.#asked = [];
    this.#request = null;
  }

  onReply(id: number, index: Index, reads: ReadState[]): void {
    if (this.#request === null || this.#request.id !== id) return;
    for (const read of this.#asked) reads.push({ id: read, index });
    this.#asked = [];
    this.#request = null;
  }

  /** Fails all pending reads, because the leader has changed. */
  abandon(reads: ReadState[]): void {
    for (const id of this.#asked) reads.push({ id, index: null });
    for (const id of this.#waiting) reads.push({ id, index: null });
    this.#asked = [];
    this.#waiting = [];
    this.#waitingBasis = 'lease';
    this.#request = null;
  }
}
