/** Builds the answers of commands on collections. */

import { answerTooLong } from '../../kv/answers.ts';
import { Refused } from '../../kv/live_keys.ts';
import { ANSWER_BYTES_MAX } from '../../kv/request.ts';
import type { Result } from '../../kv/result.ts';
import { answerBytes } from '../../kv/run.ts';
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

/** A list that refuses to grow beyond the longest answer. */
export class AnswerList {
  readonly items: Result[] = [];
  #bytes = 0;

  /** @throws Refused */
  add(item: Result | Uint8Array | null): void {
    const result = item === null || item instanceof Uint8Array ? valueResult(item) : item;
    this.#bytes += answerBytes(result);
    if (this.#bytes > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
    this.items.push(result);
  }

  result(form?: ListForm): Result {
    return listResult(this.items, form);
  }
}
