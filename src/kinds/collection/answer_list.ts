/** Builds the answers of commands on collections. */

import { answerBytes } from '../../kv/operations/request_batch.ts';
import { PIECE_BYTES } from '../../kv/reads/long_answer.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { answerTooLong } from '../../kv/requests/answers.ts';
import type { Listing } from '../../kv/requests/listing.ts';
import { ANSWER_BYTES_MAX } from '../../kv/requests/request.ts';
import type { ListShape, Result } from '../../kv/requests/result.ts';
import { inForm, type ListForm } from '../../protocol/script_forms.ts';

export const NOTHING: Result = { type: 'nothing' };

export function countResult(count: number): Result {
  return { type: 'count', count };
}

export function valueResult(value: Uint8Array | null): Result {
  return { type: 'value', value };
}

export function doubleResult(value: number): Result {
  return { type: 'double', value };
}

/** @param form How RESP3 shows the list, if not as an array. */
export function listResult(items: readonly Result[], form?: ListForm): Result {
  const list: Result = { type: 'list', items };
  return form === undefined ? list : inForm([form], list);
}

/** The most that a command answers if it may return fewer items. The rest is for what encloses them, such as a key or a transaction. */
export const FITTING_BYTES_MAX = ANSWER_BYTES_MAX - 128 * 1024;

/** The space in the answer of a command that may return fewer items than were asked for. */
export class AnswerSpace {
  /** An item was turned away. */
  isFull = false;
  #left: number;
  #takesAnyItem: boolean;

  /** @param share Limits a part of an answer. A whole answer takes its first item however long it is, or a consumer would be stuck. */
  constructor(share?: number) {
    this.#left = share ?? FITTING_BYTES_MAX;
    this.#takesAnyItem = share === undefined;
  }

  /** Whether an item of that many bytes fits, as `answerBytes` counts them. If so, it takes its space. */
  take(bytes: number): boolean {
    this.isFull ||= bytes > this.#left && !this.#takesAnyItem;
    if (this.isFull) return false;
    this.#left -= bytes;
    this.#takesAnyItem = false;
    return true;
  }
}

/** A list that refuses to grow beyond the longest answer, unless it is sent in pieces. */
export class AnswerList {
  /** If the list is sent in pieces, this holds only the unsent items. */
  readonly items: Result[];
  /** The number of items that `add` has taken. */
  count = 0;
  readonly #listing: Listing | null;
  #bytes = 0;

  constructor(listing: Listing | null = null) {
    this.#listing = listing;
    this.items = listing?.items ?? [];
  }

  /**
   * The list that is the whole answer of a read with the trait `list`.
   * @param length The number of items that it will get, or null if only running the read tells.
   */
  static whole({ listing }: LiveKeys, length: number | null, form: ListShape['form'] = 'array'): AnswerList {
    if (listing !== null) {
      listing.length = length;
      listing.form = form;
    }
    return new AnswerList(listing);
  }

  get isInPieces(): boolean {
    return this.#listing !== null;
  }

  /** The read must yield now, so that the piece can be sent. */
  get isPieceFull(): boolean {
    return this.#listing !== null && this.#listing.bytes >= PIECE_BYTES.value;
  }

  /** @throws Refused */
  add(item: Result | Uint8Array | null): void {
    const result = item === null || ArrayBuffer.isView(item) ? valueResult(item) : item;
    if (this.#listing !== null) this.#listing.bytes += answerBytes(result);
    else this.#bytes += answerBytes(result);
    if (this.#bytes > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
    this.items.push(result);
    this.count++;
  }

  /**
   * Adds the item if it fits into the space, and returns whether it did.
   * @param overheadBytes What the item needs besides itself.
   */
  addIfFits(item: Result, space: AnswerSpace, overheadBytes = 0): boolean {
    if (!space.take(overheadBytes + answerBytes(item))) return false;
    this.items.push(item);
    return true;
  }

  result(form?: ListForm): Result {
    return listResult(this.items, form);
  }
}
