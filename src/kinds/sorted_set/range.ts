/** A range of a sorted set by rank, score or name: how it is parsed, and which ranks it covers. */

import { compareBytes, concatBytes, fromUtf8 } from '../../codec/bytes.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { Work } from '../../kv/work.ts';
import { type Invalid, invalid, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { parseDouble, parseIndex, rankRange } from '../collection/member_arguments.ts';
import { keyAfterScore, memberAfterScore, scoreKey } from './score.ts';
import type { Order, Ranks, SortedSet } from './sorted_set.ts';

/** `from` is included and `to` is not, whatever the command said. */
export type Range =
  /** Redis' inclusive indexes, in the order of the command. */
  | { readonly type: 'rank'; readonly start: number; readonly stop: number }
  /** Keys of the tree that is ordered by score. */
  | { readonly type: 'score'; readonly from: Uint8Array; readonly to: Uint8Array }
  /** Members. Null lies above all. */
  | { readonly type: 'lex'; readonly from: Uint8Array | null; readonly to: Uint8Array | null };

export const rangeField = field.union<Range>(
  {
    rank: { start: field.number, stop: field.number },
    score: { from: field.bytes, to: field.bytes },
    lex: { from: field.bytesOrNull, to: field.bytesOrNull },
  },
  'range',
);

type Side = 'min' | 'max';

const [OPEN, CLOSED, LOWEST, HIGHEST] = ['(', '[', '-', '+'].map((sign) => sign.charCodeAt(0));
const LOOSE_NUMBER = /^[\d.e+-]*$/i;
const LOOSE_NUMBER_BYTES_MAX = 1024;

export function parseRange(type: Range['type'], min: Uint8Array, max: Uint8Array): Range | Invalid {
  switch (type) {
    case 'rank': {
      const [start, stop] = [parseIndex(min), parseIndex(max)];
      return start === null || stop === null ? NOT_AN_INTEGER : { type, start, stop };
    }
    case 'score': {
      const [from, to] = [parseScoreBound(min, 'min'), parseScoreBound(max, 'max')];
      return from === null || to === null ? invalid('min or max is not a float') : { type, from, to };
    }
    case 'lex': {
      if (!isLexBound(min) || !isLexBound(max)) return invalid('min or max not valid string range item');
      return { type, from: parseLexBound(min, 'min'), to: parseLexBound(max, 'max') };
    }
  }
}

/** Whether the range begins or ends after the bound's own score or member. */
function cutsAfter(word: Uint8Array, side: Side): boolean {
  return (word[0] === OPEN) === (side === 'min');
}

function parseScoreBound(word: Uint8Array, side: Side): Uint8Array | null {
  const number = word[0] === OPEN ? word.subarray(1) : word;
  const score = parseDouble(number) ?? parseLoosely(number);
  if (Number.isNaN(score)) return null;
  return cutsAfter(word, side) ? keyAfterScore(score) : scoreKey(score);
}

/** Unlike a score, a bound may be empty, which is 0, or beyond the range of a double. */
function parseLoosely(number: Uint8Array): number {
  const isNumber = number.length <= LOOSE_NUMBER_BYTES_MAX && LOOSE_NUMBER.test(fromUtf8(number));
  return isNumber ? Number(fromUtf8(number)) : Number.NaN;
}

function isLexBound(word: Uint8Array): boolean {
  const sign = word[0];
  return sign === OPEN || sign === CLOSED || (word.length === 1 && (sign === LOWEST || sign === HIGHEST));
}

function parseLexBound(word: Uint8Array, side: Side): Uint8Array | null {
  if (word[0] === HIGHEST) return null;
  const member = word.subarray(1);
  return word[0] !== LOWEST && cutsAfter(word, side) ? concatBytes([member, Uint8Array.of(0)]) : member;
}

/** @param order Matters only for a range of ranks. */
export function* ranksOf(set: SortedSet, range: Range, order: Order): Work<Ranks> {
  if (range.type === 'rank') {
    const [from, to] = rankRange(range.start, range.stop, set.size);
    return order === 'ascending' ? [from, to] : [set.size - to, set.size - from];
  }
  const [from, to] =
    range.type === 'score'
      ? [set.byScore.rankOf(range.from), set.byScore.rankOf(range.to)]
      : [yield* rankOfName(set, range.from), yield* rankOfName(set, range.to)];
  return [from, Math.max(from, to)];
}

/** The number of members below `name`. It bisects the ranks, and so is right for any scores that keep the names in order. */
function* rankOfName(set: SortedSet, name: Uint8Array | null): Work<number> {
  if (name === null) return set.size;
  let [low, high] = [0, name.length === 0 ? 0 : set.size];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (compareBytes(memberAfterScore(set.byScore.at(middle).key()), name) < 0) low = middle + 1;
    else high = middle;
    yield set.takeCost();
  }
  return low;
}
