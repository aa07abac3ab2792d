/** The answer of a sketch's INFO command. */

import type { Result } from '../../kv/requests/result.ts';
import { countResult } from '../collection/answer_list.ts';

/** A map whose names are simple strings. A plain number is an integer. */
export function namedResult(values: Readonly<Record<string, number | Result>>): Result {
  const items: Result[] = [];
  for (const word of Object.keys(values)) {
    const value = values[word];
    items.push({ type: 'word', word }, typeof value === 'number' ? countResult(value) : value);
  }
  return { type: 'map', items };
}
