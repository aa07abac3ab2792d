/** Gives each attempt of a router to execute writes its origin (`kv/requests/origin.ts`), and knows which attempts have ended. */

import { Queue } from '../../../base/queue.ts';
import { isAdministration, isWrite } from '../../../kv/operations/operation.ts';
import { NUMBERS, type Origin } from '../../../kv/requests/origin.ts';
import type { Request } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Index } from '../../../log/entry.ts';

export interface OwnOrigin extends Origin {
  /** All entries that the attempt may commit come after this one. */
  readonly afterIndex: Index;
  /** The router will not ask for the attempt's results. */
  isSettled: boolean;
}

const FIRST_NUMBERS = 2 ** 52 / NUMBERS;

export class Origins {
  readonly #sender: number;
  #next: number;
  /** From the oldest that is not settled, by number. */
  readonly #open = new Queue<OwnOrigin>();

  /** @param drawn A random number below 2^52. All its bits keep the origins of other nodes and earlier starts apart. */
  constructor(drawn: number) {
    this.#sender = Math.floor(drawn / FIRST_NUMBERS) | 0;
    this.#next = (drawn % FIRST_NUMBERS) | 0;
  }

  /** @param predictions See `Origin`. */
  next(afterIndex: Index, predictions: Result[] | null): OwnOrigin {
    const open = this.#open;
    while (open.first?.isSettled === true) open.shift();
    const number = this.#next;
    this.#next = (number + 1) & (NUMBERS - 1);
    const settled = open.first?.number ?? number;
    const origin = { sender: this.#sender, number, settled, predictions, afterIndex, isSettled: false };
    open.push(origin);
    return origin;
  }
}

/** Whether a lost answer to the request must be recalled. Whoever sends the other writes can simply repeat them. */
export function needsOrigin(request: Request): boolean {
  switch (request.type) {
    case 'set':
      return true;
    case 'tick':
    case 'shard-split':
    case 'lane-write':
    case 'txn-prepare':
    case 'txn-continue':
    case 'txn-write':
    case 'txn-finish':
    case 'txn-inquire':
    case 'txn-forget':
      return false;
    case 'script':
    case 'program':
      return request.once === undefined;
    default:
      return isWrite(request) && !isAdministration(request);
  }
}
