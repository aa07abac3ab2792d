/**
 * A shard's side of a scan or a search at one instant (`server/cluster/transactions/instant_scans.ts`). It tells whether a range of
 * keys is still as it was at an index.
 */

import { compareBytes } from '../../codec/bytes.ts';
import type { Journal } from '../changes/journal.ts';
import { journaledOf } from '../changes/recorder.ts';
import { WRONG_SHARD } from '../operations/footprint.ts';
import { isCollectionScan, type Operation, operation, operationOf } from '../operations/operation.ts';
import { nested } from '../operations/request_codec.ts';
import { mayWriteAnywhere, mayWriteIn } from '../operations/scanned_keys.ts';
import { expiryKey, parseExpiryKey } from '../records/key_space.ts';
import type { KeyRange, StoreView } from '../records/key_value_store.ts';
import type { MachineState } from '../records/live_keys.ts';
import { OK } from '../requests/answers.ts';
import * as field from '../requests/field_codecs.ts';
import type { CollectionScan } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';

declare module '../requests/request.ts' {
  interface PointReads {
    /**
     * Answers whether the store keys in `[gte, lt)` have certainly not changed after `since`, and the shard's slots still reach up
     * to `end`. Its own `keys` are empty.
     */
    'scan-check': OfKeys & {
      readonly since: number;
      readonly end: number;
      readonly gte: Uint8Array;
      readonly lt: Uint8Array;
    };
  }
  interface KeyScans {
    /** Pins the state for the search, if its sources have not changed after `since`, or if the shard has the `lock`. */
    'search-pin': UnderLock & { readonly read: CollectionScan; readonly since: number };
    /** Executes the search on a pinned state. */
    'search-pinned': { readonly id: number; readonly read: CollectionScan };
  }
}

/** So many records of the expiry index take some milliseconds. */
const EXAMINED_MAX = 10_000;
const EMPTY = new Uint8Array(0);

/** The field of a scan that is `UnderLock`. */
export const UNDER_LOCK = { lock: field.optional(field.text) };

export const SCAN_CHECK: Operation = operation('scan-check', {
  is: 'point-read',
  fields: { ...field.ofKeys, since: field.number, end: field.number, gte: field.bytes, lt: field.bytes },
  run(keys, { since, end, gte, lt }): Result {
    const [{ cells, state }, live] = [keys, journaledOf(keys)];
    const value =
      state.shard?.end === end &&
      live !== null &&
      isUnchangedIn(cells, state, live.journal, [{ gte, lt }], since);
    return { type: 'flag', value };
  },
});

const searchField = nested(
  (read): read is CollectionScan => isCollectionScan(read) && operationOf(read).sources !== null,
  'a pin',
);

/** A node executes these in `server/cluster/shards/search_pins.ts`. Only the first reaches the state machine, for its read barrier. */
export const SEARCH_PIN_OPERATIONS: readonly Operation[] = [
  operation('search-pin', {
    is: 'key-scan',
    fields: { read: searchField, since: field.number, ...UNDER_LOCK, visible: field.patterns },
    start: () => ({ step: () => OK, cancel: () => {} }),
  }),
  operation('search-pinned', {
    is: 'key-scan',
    fields: { id: field.number, read: searchField, visible: field.patterns },
    answersValues: true,
    start: () => ({ step: () => WRONG_SHARD, cancel: () => {} }),
  }),
];

/** Whether the store keys of the ranges are certainly as they were at `since`, and no transaction is about to write one. */
export function isUnchangedIn(
  store: StoreView,
  state: MachineState,
  journal: Pick<Journal, 'mayHaveChangedIn'>,
  ranges: readonly Required<KeyRange>[],
  since: number,
): boolean {
  const { nextDueMs, nowMs } = state;
  // The journal shows a transaction only once it has finished here, and an expiry only after the sweep.
  if (!isUnlockedIn(state, ranges)) return false;
  return ranges.every(
    (range) =>
      !journal.mayHaveChangedIn(range, since) &&
      (nextDueMs > nowMs || !mayHaveExpiredIn(store, range, nextDueMs, nowMs)),
  );
}

/** Whether no transaction is about to write a store key of the ranges. Its client may have its answer already. */
export function isUnlockedIn({ shard }: MachineState, ranges: readonly Required<KeyRange>[]): boolean {
  return shard !== null && !mayWriteAnywhere(shard) && !ranges.some((range) => mayWriteIn(shard, range));
}

/** Whether the expiry index has an entry of the range between the two times. True also if it has too many others to tell. */
function mayHaveExpiredIn(
  cells: StoreView,
  { gte, lt }: Required<KeyRange>,
  fromMs: number,
  toMs: number,
): boolean {
  using entries = cells.iterator({ gte: expiryKey(fromMs, EMPTY), lt: expiryKey(toMs + 1, EMPTY) });
  while (entries.records < EXAMINED_MAX) {
    const next = entries.nextWithin(EXAMINED_MAX - entries.records);
    if (next !== 'key') return next !== 'end';
    const { key } = parseExpiryKey(entries.key());
    if (compareBytes(key, gte) >= 0 && compareBytes(key, lt) < 0) return true;
  }
  return true;
}
