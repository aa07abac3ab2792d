/** Keeps the places of this node's blocked clients in the lines of their keys' leaders (`waiting_lines.ts`). */

import type { Clock } from '../../../io/clock.ts';
import type { Random } from '../../../io/random.ts';
import type { KeyHome, KeyLocator } from './key_locator.ts';
import type { LinePost } from './line_post.ts';
import type { KeyQueue, Waiter } from './waiter.ts';

export interface TicketsOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly locator: KeyLocator;
  readonly post: LinePost;
  readonly onCall: (waiter: Waiter) => void;
}

interface Ticket {
  readonly number: number;
  /** Where it has joined, once for each group. */
  homes: readonly KeyHome[];
}

export class Tickets {
  readonly #options: TicketsOptions;
  readonly #tickets = new Map<Waiter, Ticket>();
  readonly #waiters = new Map<number, Waiter>();
  /** Starts at random, because a leader may still hold the places of this node's previous process. */
  #lastNumber: number | null = null;

  constructor(options: TicketsOptions) {
    this.#options = options;
    options.post.onCall = (number) => {
      const waiter = this.#waiters.get(number);
      if (waiter !== undefined) options.locator.later(() => options.onCall(waiter));
      return waiter !== undefined;
    };
  }

  /** Takes or renews the places of a sleeping waiter. */
  join(waiter: Waiter): void {
    const { clock, locator, post } = this.#options;
    const { request, queues, sinceMs } = waiter;
    const ticket = this.#tickets.get(waiter) ?? this.#issue(waiter);
    const homes: KeyHome[] = [];
    for (const queue of queues) {
      const home = locator.homeOf(queue.key);
      queue.home ??= home;
      if (!homes.some((other) => isSame(other, home))) homes.push(home);
    }
    const left = ticket.homes.filter((old) => !homes.some((home) => isSame(old, home)));
    this.#tell(left, 'leave', ticket);
    ticket.homes = homes;
    const ageMs = Math.round(clock.monotonicMs() - sinceMs);
    for (const { leader, group } of homes)
      if (leader !== null) post.send(leader, { type: 'join', group, ticket: ticket.number, ageMs, request });
  }

  /** Call it directly before an attempt is routed. */
  announce(waiter: Waiter): void {
    const ticket = this.#tickets.get(waiter);
    if (ticket !== undefined) this.#tell(ticket.homes, 'coming', ticket);
  }

  leave(waiter: Waiter): void {
    const ticket = this.#tickets.get(waiter);
    if (ticket === undefined) return;
    this.#tickets.delete(waiter);
    this.#waiters.delete(ticket.number);
    this.#tell(ticket.homes, 'leave', ticket);
  }

  /** Moves the places of the keys that have another leader or shard. */
  followLeaders(queues: Iterable<KeyQueue>): void {
    const moved = new Set<Waiter>();
    for (const queue of queues) {
      const home = this.#options.locator.homeOf(queue.key);
      if (queue.home === null || isSame(queue.home, home)) continue;
      queue.home = home;
      for (const waiter of queue.waiters) if (!waiter.isAttempting) moved.add(waiter);
    }
    for (const waiter of moved) this.join(waiter);
  }

  #issue(waiter: Waiter): Ticket {
    this.#lastNumber = (this.#lastNumber ?? this.#options.random.below(2 ** 32) * 2 ** 16) + 1;
    const ticket = { number: this.#lastNumber, homes: [] };
    this.#tickets.set(waiter, ticket);
    this.#waiters.set(ticket.number, waiter);
    return ticket;
  }

  #tell(homes: readonly KeyHome[], type: 'coming' | 'leave', { number }: Ticket): void {
    for (const { leader, group } of homes)
      if (leader !== null) this.#options.post.send(leader, { type, group, ticket: number });
  }
}

function isSame(one: KeyHome, other: KeyHome): boolean {
  return one.group === other.group && one.leader === other.leader;
}
