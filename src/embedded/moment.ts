import { decodeStored, NEVER, type StoredValue } from '../kv/records/stored_value.ts';
import type { ValueOrLarge } from '../lsm/large_value.ts';
import type { ReadSnapshot } from '../lsm/store.ts';

/** A snapshot of the store, with the time at which it was taken. */
export interface Moment {
  readonly view: ReadSnapshot;
  readonly timeMs: number;
}

/** Decodes a stored value, or returns null if it has expired. */
export function live(bytes: ValueOrLarge, timeMs: number): StoredValue | null {
  const stored = decodeStored(bytes);
  return stored.expiresAtMs === NEVER || stored.expiresAtMs > timeMs ? stored : null;
}
