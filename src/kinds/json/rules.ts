/**
 * RedisJSON 8.8's rules for what a path selects, and for how values and errors are spelled. Commands reach them through an object,
 * so that `src/migrate/json` can apply the same commands by the rules of an old log entry.
 */

import { Refused } from '../../kv/records/live_keys.ts';
import { DOCUMENT, type Head, type StoredValue } from '../../kv/records/stored_value.ts';
import { printFloat } from './floats.ts';
import { type Json, sizeOf } from './json_tree.ts';
import { Selection } from './query.ts';
import { parseQuery, type Query } from './query_parser.ts';
import { followOrder, lastInRedis } from './redis_order.ts';
import { respell } from './spelling.ts';

/** What a refusal is about. */
export type Fault =
  | { readonly in: 'key' | 'operand' }
  | { readonly in: 'path'; readonly query: Query; readonly orIs?: string | undefined }
  | { readonly in: 'type'; readonly expected: string; readonly found: Json };

export const RULES = {
  parse: (path: string): Query => parseQuery(path),
  Selection,
  spell: respell,
  printFloat: (value: number): string => printFloat(value),
  /** Whether arithmetic takes the number as an integer. */
  isExact: (number: string): boolean => /^-?\d{1,400}$/.test(number),
  /** Null if the other members keep their order when one is deleted. */
  followOrder: followOrder as typeof followOrder | null,
  /** Null if a legacy path answers for the last place that it selects. */
  answeredOutcomes: lastInRedis as typeof lastInRedis | null,
  /** Whether the key goes when a delete leaves this root. */
  endsKey: (root: Json): boolean => typeof root !== 'string' && sizeOf(root) === 0,
  /** The head of a value that replaces `found`. */
  headAfter: (_found: StoredValue | null): Head => DOCUMENT,
  refusal: (message: string, _fault: Fault): Refused => new Refused(message),
};

export type Rules = Readonly<typeof RULES>;
