/** Evaluates and encodes the conditions and expiries that writes carry. */

import { PeerRevision } from '../../base/peer_revision.ts';
import { equalBytes } from '../../codec/bytes.ts';
import { isFixedStamp, type Owed } from '../records/deadline_stamp.ts';
import type { StoredValue } from '../records/stored_value.ts';
import { NEVER } from '../records/stored_value.ts';
import { DEADLINE_MS_MAX, fromWallMs, type MachineTime } from '../records/wall_time.ts';
import * as field from '../requests/field_codecs.ts';
import type { Condition, Expiry, ExpiryTime } from '../requests/request.ts';
import { TIME_MS_MAX } from '../requests/request.ts';

/**
 * An exact expiry may end after `TIME_MS_MAX`. If it is a point in time, it stays that point when the clocks are corrected
 * (`records/fixed_deadlines.ts`). Without the flag it keeps its remaining time.
 */
type Exactness = { readonly isExact?: boolean };
export type Deadline = ExpiryTime & Exactness;

const TIME = { ms: field.number, isExact: field.optional(field.flag) };
const EXPIRY_TIMES: field.Table<ExpiryTime> = { after: TIME, at: TIME };
export const expiryTimeField = field.union<ExpiryTime>(EXPIRY_TIMES, 'expiry');
export const expiryField = field.union<Expiry>({ never: {}, keep: {}, ...EXPIRY_TIMES }, 'expiry');
export const conditionField = field.union<Condition>(
  {
    always: {},
    absent: {},
    present: {},
    value: { value: field.bytes },
    revision: { revision: field.number },
  },
  'condition',
);

export function holds(condition: Condition, found: StoredValue | null): boolean {
  switch (condition.type) {
    case 'always':
      return true;
    case 'absent':
      return found === null;
    case 'present':
      return found !== null;
    case 'value':
      return found !== null && equalBytes(found.value, condition.value);
    case 'revision':
      return (found?.revision ?? 0) === condition.revision;
  }
}

/** The time at which the key expires after the write. */
export function resolveExpiry(
  expiry: Expiry & Exactness,
  time: MachineTime,
  before: StoredValue | null,
): number {
  switch (expiry.type) {
    case 'never':
      return NEVER;
    case 'keep':
      return before?.expiresAtMs ?? NEVER;
    case 'after':
      return expiry.isExact ? clampFar(time.nowMs + expiry.ms) : clampTime(time.nowMs + expiry.ms);
    case 'at':
      if (expiry.isExact) return shiftExactly(expiry.ms, time.wallOffsetMs);
      return clampTime(fromWallMs(time, expiry.ms));
  }
}

export function isFixed(expiry: Expiry & Exactness): boolean {
  return expiry.type === 'at' && expiry.isExact === true;
}

/** For a request with that field. */
export function peerRevisionOfExpiry({ expiry }: { readonly expiry: (Expiry & Exactness) | null }): number {
  return expiry?.isExact ? PeerRevision.FixedDeadlines : 0;
}

/** Moves a deadline to another offset. Only one that lies after `TIME_MS_MAX` may end there. */
export function shiftTime(ms: number, byMs: number): number {
  return ms <= TIME_MS_MAX ? clampTime(ms + byMs) : shiftExactly(ms, byMs);
}

/** Where a tick moves a deadline that has not passed. It stays ahead, so that the key ends like any other, with its events. */
export function restoredTime(ms: number, owed: Owed, { nowMs }: MachineTime): number {
  return Math.max(nowMs + 1, (isFixedStamp(owed.stamp) ? shiftExactly : shiftTime)(ms, owed.byMs));
}

function shiftExactly(ms: number, byMs: number): number {
  return ms === DEADLINE_MS_MAX ? ms : clampFar(ms + byMs);
}

function clampFar(ms: number): number {
  return Math.max(1, Math.min(ms, DEADLINE_MS_MAX));
}

/** Keeps a time in the range that can be stored. 0 is excluded because it means `NEVER`. */
export function clampTime(ms: number): number {
  return Math.max(1, Math.min(ms, TIME_MS_MAX));
}
