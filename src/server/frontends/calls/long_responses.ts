/**
 * The responses of a driver's or a proxy's connection that are too long to make in one turn. They are made one after another, in
 * slices, while the connection has room. Short responses overtake them.
 */

import { Queue } from '../../../base/queue.ts';
import { answerBytes } from '../../../kv/operations/request_batch.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { ValueList } from '../../../kv/requests/value_list.ts';
import { Slices } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import { UNREAD_BYTES_MAX } from '../../connection/client_session.ts';
import type { Call } from './call.ts';

/** The object of a result, which `answerBytes` does not count. */
const OBJECT_BYTES = 64;

/** What a result holds until its reply is sent: see `LongAnswerRest`. */
export interface ResultMemory {
  readonly knownBytes: number;
  readonly aheadBytes: number;
}

export function memoryOf(result: Result | null): ResultMemory {
  if (result === null) return { knownBytes: 0, aheadBytes: 0 };
  return { knownBytes: answerBytes(result), aheadBytes: OBJECT_BYTES * objectsIn(result) };
}

function objectsIn(result: Result): number {
  if (result instanceof ValueList) return 1;
  const items = result.type === 'transaction' ? result.results : 'items' in result ? result.items : [];
  let count = 1;
  for (const item of items) count += item.type === 'value' ? 1 : objectsIn(item);
  return count;
}

interface Making {
  readonly call: Call;
  readonly slices: Slices<void>;
  /** That of its result, and of the bytes that it has made. */
  readonly held: { bytes: number };
  readonly aheadBytes: number;
}

export class LongResponses {
  heldBytes = 0;
  #aheadBytes = 0;
  readonly #waiting = new Queue<Making>();
  #first: Making | null = null;
  readonly #wake: () => void;

  /** @param wake Leads to a call of `pump` in a later turn. */
  constructor(wake: () => void) {
    this.#wake = wake;
  }

  /** @param start Its work makes the response and ends the call. It tells `hold` of the memory that it takes. */
  add(
    call: Call,
    { knownBytes, aheadBytes }: ResultMemory,
    start: (hold: (bytes: number) => void) => Work<void>,
  ): void {
    const held = { bytes: 0 };
    const hold = (bytes: number): void => {
      held.bytes += bytes;
      this.heldBytes += bytes;
    };
    hold(knownBytes);
    this.#aheadBytes += aheadBytes;
    const making = { call, slices: new Slices(start(hold)), held, aheadBytes };
    // Most end in their first slice.
    if (this.#step(making)) return;
    this.#waiting.push(making);
    this.#wake();
  }

  /** Does one slice of work. @param unreadBytes The responses that the client has not read. */
  pump(unreadBytes: number): void {
    this.#first ??= this.#waiting.shift();
    if (this.#first === null || unreadBytes >= UNREAD_BYTES_MAX + this.#aheadBytes) return;
    if (this.#step(this.#first)) this.#first = null;
    this.#wake();
  }

  /** Returns whether the response is made. */
  #step({ call, slices, held, aheadBytes }: Making): boolean {
    try {
      if (slices.next() === 'unfinished') return false;
    } catch (error) {
      call.onDefect(error);
    }
    this.heldBytes -= held.bytes;
    this.#aheadBytes -= aheadBytes;
    return true;
  }
}
