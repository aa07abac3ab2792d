/**
 * A position in a sharded cluster: a log index for each of some slot ranges. FEED and MINREV use it in place of a revision.
 * A shard continues its parent's indices, so a position stays valid when its ranges are split.
 */
import { formatSlots, SLOTS, type SlotRange } from '../../codec/slots.ts';

export interface Mark extends SlotRange {
  readonly index: number;
}

/** Ascending and disjoint. */
export type Position = readonly Mark[];

/** The revision that accompanies a position, so that a group which was never split cannot satisfy the request. */
export const UNREACHED = Number.MAX_SAFE_INTEGER;

const MARK = /^(\d{1,5})-(\d{1,5})@(\d{1,16})$/;

export function formatPosition(position: Position): string {
  return position.map((mark) => `${formatSlots(mark)}@${mark.index}`).join(',');
}

/** Returns null if the text is not a position. */
export function parsePosition(text: string): Position | null {
  const position: Mark[] = [];
  for (const part of text.split(',', SLOTS + 1)) {
    const [first, last, index] = MARK.exec(part)?.slice(1).map(Number) ?? [];
    if (
      !(first >= (position.at(-1)?.end ?? 0) && first <= last && last < SLOTS && Number.isSafeInteger(index))
    )
      return null;
    position.push({ first, end: last + 1, index });
  }
  return position;
}

/** The position's index in a shard. `none`: it names none of the slots. `narrower`: it names only some, or has several. */
export function indexIn(position: Position, { first, end }: SlotRange): number | 'none' | 'narrower' {
  const mark = position.find((one) => one.first < end && one.end > first);
  if (mark === undefined) return 'none';
  return mark.first <= first && mark.end >= end ? mark.index : 'narrower';
}
