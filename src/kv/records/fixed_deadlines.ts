/**
 * A **fixed** deadline is one that a client gave as a point in time. Like any other it is stored on the state machine's scale, so
 * ticks move it when the offset changes (`expiry/restore_deadlines.ts`). Its stamp marks it (`deadline_stamp.ts`).
 *
 * One record tells the ticks that a group has such deadlines. Between entries it holds the current offset in decimal. An entry
 * that leaves a deadline under another offset writes that one, and so asks for a walk. It is a record and not a field of the
 * state, so that it shares the fate of a draft.
 */
import { fromUtf8, utf8 } from '../../codec/bytes.ts';
import { fixedKey } from './key_space.ts';
import type { Cells } from './key_value_store.ts';

/** Null unless the group has had a fixed deadline. @throws CorruptionError, DiskError */
export function loadFixedOffset(cells: Pick<Cells, 'get'>): number | null {
  const record = cells.get(fixedKey);
  return record === null ? null : Number(fromUtf8(record));
}

export function saveFixedOffset(cells: Pick<Cells, 'get' | 'put'>, offsetMs: number): void {
  if (loadFixedOffset(cells) !== offsetMs) cells.put(fixedKey, utf8(String(offsetMs)));
}
