/**
 * The checkers compare times as doubles. If a file has times that doubles cannot tell apart, every time is replaced by its
 * rank, which keeps the order exactly, and messages show the times as they were written.
 */
import { compareExactly, type LongNumber, nearestDouble, textOfNumber } from './long_number.ts';

export type Time = number | LongNumber;

/** When an operation was called and when it returned, as its file says. */
export interface Span {
  readonly call: Time;
  readonly return: Time | null;
}

/** A span as the checkers take it. */
export interface Placed {
  readonly call: number;
  readonly return: number | null;
  readonly written?: { readonly call: string; readonly return: string | null };
}

/** Returns a function that places any one of these spans. */
export function placerOf(spans: readonly Span[]): (span: Span) => Placed {
  const ranks = ranksOf(
    spans.flatMap((span) => (span.return === null ? [span.call] : [span.call, span.return])),
  );
  const place = (time: Time): number => ranks?.get(time) ?? nearestDouble(time);
  return (span) => {
    const call = place(span.call);
    const returned = span.return === null ? null : place(span.return);
    return ranks === null ? { call, return: returned } : { call, return: returned, written: writtenOf(span) };
  };
}

export function writtenOf(span: Span): NonNullable<Placed['written']> {
  return { call: textOfNumber(span.call), return: span.return === null ? null : textOfNumber(span.return) };
}

/** Null if the nearest doubles will do. */
function ranksOf(times: readonly Time[]): Map<Time, number> | null {
  const isLarge = times.some((time) => Math.abs(nearestDouble(time)) > Number.MAX_SAFE_INTEGER);
  if (!isLarge && times.every((time) => typeof time === 'number')) return null;
  const sorted = times.toSorted(compareExactly);
  const ranks = new Map<Time, number>([[sorted[0], 0]]);
  let isMerged = false;
  for (let at = 1, rank = 0; at < sorted.length; at++) {
    if (compareExactly(sorted[at - 1], sorted[at]) !== 0) {
      rank++;
      isMerged ||= nearestDouble(sorted[at - 1]) === nearestDouble(sorted[at]);
    }
    ranks.set(sorted[at], rank);
  }
  return isLarge || isMerged ? ranks : null;
}
