/** The options of SORT: what to sort by, which part to take, and what to answer for each element. */

import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import { checkKeys, isWord, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { ELEMENT, type Pattern, parsePattern, patternField } from './pattern.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    sort: Sorting;
  }
  interface PointWrites {
    /** Stores the answer as a list, and answers its length. */
    'sort-store': Sorting & { readonly to: Uint8Array };
  }
}

export interface Sorting extends OfKey {
  /** `nothing` keeps the collection's own order. */
  readonly by: Pattern;
  readonly compare: 'numbers' | 'bytes';
  readonly order: 'ascending' | 'descending';
  readonly offset: number;
  readonly count: number | null;
  /** Each adds one item to the answer for each element. */
  readonly get: readonly Pattern[];
}

export const sortingFields = {
  ...field.ofKey,
  by: patternField,
  compare: field.oneOf('numbers', 'bytes'),
  order: field.oneOf('ascending', 'descending'),
  offset: field.number,
  count: field.numberOrNull,
  get: field.list(patternField),
};

export function readsOtherKeys({ by, get }: Sorting): boolean {
  return by.type === 'key' || get.some(({ type }) => type === 'key');
}

export function parseSort(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  const [key] = args;
  const get: Pattern[] = [];
  const sorting: { -readonly [Name in keyof Sorting]: Sorting[Name] } = {
    bucket: context.bucket,
    key,
    by: ELEMENT,
    compare: 'numbers',
    order: 'ascending',
    offset: 0,
    count: null,
    get,
  };
  let to: Uint8Array | null = null;
  for (let at = 1; at < args.length; at++) {
    const has = (word: string, count = 0): boolean => isWord(args[at], word) && at + count < args.length;
    if (has('ASC')) sorting.order = 'ascending';
    else if (has('DESC')) sorting.order = 'descending';
    else if (has('ALPHA')) sorting.compare = 'bytes';
    else if (has('STORE', 1) && verb === 'SORT') to = args[++at];
    else if (has('GET', 1)) get.push(parsePattern(args[++at]));
    else if (has('BY', 1)) {
      const by = parsePattern(args[++at]);
      // As in Redis, a BY without a wildcard turns sorting off for good.
      if (sorting.by.type !== 'nothing') sorting.by = by.type === 'key' ? by : { type: 'nothing' };
    } else if (has('LIMIT', 2)) {
      const [offset, count] = [parseIndex(args[++at]), parseIndex(args[++at])];
      if (offset === null || count === null) return NOT_AN_INTEGER;
      sorting.offset = Math.max(0, offset);
      sorting.count = count < 0 ? null : count;
    } else return SYNTAX_ERROR;
  }
  return (
    checkKeys([key, to ?? key], context) ??
    ask(to === null ? { type: 'sort', ...sorting } : { type: 'sort-store', ...sorting, to })
  );
}
