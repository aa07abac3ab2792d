/**
 * The responses of a driver's or a proxy's connection that are too long to make in one turn. They are made one after another, in
 * slices, while the connection has room. Short responses overtake them.
 */

import { answerBytes } from '../../../kv/operations/request_batch.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { ValueList } from '../../../kv/requests/value_list.ts';
import { Slices } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import { UNREAD_BYTES_MAX } from '../../connection/client_session.ts';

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

export class LongResponses {
  /** That of the results. */
  heldBytes = 0;
  #aheadBytes = 0;
  readonly #waiting: { readonly slices: Slices<void>; readonly memory: ResultMemory }[] = [];
  readonly #wake: () => void;

  /** @param wake Leads to a call of `pump` in a later turn. */
  constructor(wake: () => void) {
    this.#wake = wake;
  }

  /** @param work Makes the response, and ends its call. */
  add(work: Work<void>, memory: ResultMemory): void {
    const slices = new Slices(work);
    if (slices.next() !== 'unfinished') return;
    this.#waiting.push({ slices, memory });
    this.heldBytes += memory.knownBytes;
    this.#aheadBytes += memory.aheadBytes;
    this.#wake();
  }

  /** Does one slice of work. @param unreadBytes The responses that the client has not read. */
  pump(unreadBytes: number): void {
    if (this.#waiting.length === 0 || unreadBytes >= UNREAD_BYTES_MAX + this.#aheadBytes) return;
    const [{ slices, memory }] = this.#waiting;
    if (slices.next() !== 'unfinished') {
      this.#waiting.shift();
      this.heldBytes -= memory.knownBytes;
      this.#aheadBytes -= memory.aheadBytes;
    }
    this.#wake();
  }
}
