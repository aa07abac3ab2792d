/**
 * The queue of a lock's waiters, as requests to the cluster. It is a sorted set with the lock's name in a companion bucket,
 * so it lies in the lock's shard and outlives a leader. Only the lock's own key excludes holders: whatever happens to the
 * queue can change the order, but never admits two.
 *
 * A member is a waiter's ticket and the time at which it last asked, both in hexadecimal digits of fixed width. All scores
 * are 0, so members sort by ticket. A ticket begins with the latest revision of the lock or its queue when the waiter was
 * first refused, and is therefore higher than those already queued. A waiter that has lost its place returns to it.
 */
import { concatBytes, fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { crc32 } from '../../../codec/crc32.ts';
import type { Random } from '../../../io/random.ts';
import { bytesOf, countOf, itemsOf } from '../../../kv/requests/division.ts';
import {
  BUCKET_BYTES_MAX,
  type Guard,
  type OfKey,
  type Point,
  type Request,
} from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';

/** A place lapses this long after its waiter last asked. That spans the time between two asks, and an election. */
export const PLACE_MS = 5000;
const BUCKET_PREFIX = 'lock-queues:';
const REVISION_DIGITS = 14;
const TIME_DIGITS = 12;
const COUNT_DIGITS = 4;
const RANDOM_DIGITS = 8;
const TICKET_DIGITS = REVISION_DIGITS + TIME_DIGITS + COUNT_DIGITS + RANDOM_DIGITS;
const TICKET = new RegExp(`^[0-9a-f]{${TICKET_DIGITS}}$`);
/** The most places that one read checks for having lapsed. */
const CHECKED_PLACES = 16;
const LOWEST = new Uint8Array(0);
/** Sorts after every digit. */
const HIGHEST = utf8('~');

export function isTicket(bytes: Uint8Array): boolean {
  return bytes.length === TICKET_DIGITS && TICKET.test(fromUtf8(bytes));
}

/**
 * Waiters that are refused before any of them has joined see the same revision. They sort by time, and those of one
 * connection then by their count.
 * @param revisions The results of the failure branch of `acquireIfNobodyWaits`.
 */
export function newTicket(
  revisions: readonly Result[],
  nowMs: number,
  count: number,
  random: Random,
): Uint8Array {
  const latest = Math.max(0, ...revisions.map((result) => countOf(itemsOf(result)[0])));
  const order = hex(latest, REVISION_DIGITS) + hex(nowMs, TIME_DIGITS) + hex(count, COUNT_DIGITS);
  return utf8(order + hex(random.below(16 ** RANDOM_DIGITS), RANDOM_DIGITS));
}

export function placeOf(ticket: Uint8Array, nowMs: number): Uint8Array {
  return concatBytes([ticket, utf8(hex(nowMs, TIME_DIGITS))]);
}

/** A place from the future has lapsed too, or a node with a wrong clock could block the queue for as long. */
export function lapsedPlaces(listed: Result, nowMs: number): Uint8Array[] {
  const timeOf = (place: Uint8Array): number => Number.parseInt(fromUtf8(place.subarray(TICKET_DIGITS)), 16);
  return itemsOf(listed)
    .map((item) => bytesOf(item) ?? LOWEST)
    .filter((place) => !(Math.abs(nowMs - timeOf(place)) <= PLACE_MS));
}

export class WaiterQueue {
  readonly #lock: OfKey;
  readonly #set: OfKey;

  constructor({ bucket, key }: OfKey) {
    this.#lock = { bucket, key };
    this.#set = { bucket: companionOf(bucket), key };
  }

  acquireIfNobodyWaits(put: Point): Request {
    const both = [this.#lock, this.#set];
    const failure = both.map(({ bucket, key }): Point => ({ type: 'revisions', bucket, keys: [key] }));
    return { type: 'transaction', guards: both.map(isMissing), success: [put], failure };
  }

  acquireAndLeave(put: Point, ticket: Uint8Array): Request {
    const success = [put, this.leave(concatBytes([ticket, HIGHEST]))];
    return { type: 'transaction', guards: [isMissing(this.#lock)], success, failure: [] };
  }

  /** Takes or renews a place. The set expires with the last of them. */
  join(place: Uint8Array): Request {
    const add = { presence: 'any', comparison: 'any', mode: 'count-added' } as const;
    const success: Point[] = [
      this.leave(place),
      { type: 'zset-add', ...this.#set, ...add, scores: [0], members: [place] },
      { type: 'expire', ...this.#set, expiry: { type: 'after', ms: PLACE_MS }, when: 'always' },
    ];
    return { type: 'transaction', guards: [], success, failure: [] };
  }

  /** Removes the place and its ticket's earlier ones. A later one stays: the waiter has moved to another connection. */
  leave(place: Uint8Array): Point {
    const [from, to] = [place.subarray(0, TICKET_DIGITS), concatBytes([place, HIGHEST])];
    return { type: 'zset-remove-range', ...this.#set, range: { type: 'lex', from, to } };
  }

  countAhead(ticket: Uint8Array): Request {
    return { type: 'zset-count', ...this.#set, range: { type: 'lex', from: LOWEST, to: ticket } };
  }

  /** Lists the first places that are ahead of the ticket. */
  listAhead(ticket: Uint8Array): Request {
    const range = { type: 'lex', from: LOWEST, to: ticket } as const;
    const selection = { range, order: 'ascending', offset: 0, count: CHECKED_PLACES } as const;
    return { type: 'zset-range', ...this.#set, ...selection, shown: 'members' };
  }

  remove(places: readonly Uint8Array[]): Request {
    return { type: 'zset-remove', ...this.#set, members: places };
  }
}

/** A name that leaves no room for the prefix is replaced by its checksum. */
function companionOf(bucket: string): string {
  const name = BUCKET_PREFIX + bucket;
  return utf8(name).length <= BUCKET_BYTES_MAX ? name : `${BUCKET_PREFIX}#${hex(crc32(utf8(bucket)), 8)}`;
}

function isMissing(key: OfKey): Guard {
  return { type: 'revision', ...key, is: '=', revision: 0 };
}

/** The lowest digits of the number. */
function hex(number: number, digits: number): string {
  return Math.floor(Math.max(0, number)).toString(16).padStart(digits, '0').slice(-digits);
}
