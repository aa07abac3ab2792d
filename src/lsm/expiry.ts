/**
 * Expiring records. The store's owner supplies a rule, and compactions drop the records that have expired by the time stored
 * in the tables.
 *
 * A later time would be unsafe. After a crash the owner replays its log from the time in the tables, and must find every
 * record that was live then. The store never reads a clock for this.
 */

/** The owner must treat every record that has expired by `timeIn` as absent, in all its reads. */
export interface ExpiryRule {
  /**
   * The owner's time in the state that `get` reads, in milliseconds since the epoch, or 0 if it has none. It never goes
   * back.
   * @throws any error of `get`.
   */
  timeIn(get: (key: Uint8Array) => Uint8Array | null): number;
  /**
   * When the record expires, or 0 for never. Must depend only on its arguments, never throw, and keep no view of them. It may
   * get only the head of a large value.
   */
  expiresAtMs(key: Uint8Array, value: Uint8Array): number;
}

export interface Expiry {
  readonly rule: ExpiryRule;
  /** Records that expire at or before this time are absent for all current and future readers. 0 means none is. */
  readonly timeMs: number;
}

/** An expiry that drops nothing, for records received from another replica. */
export function expiryThatDropsNothing(rule: ExpiryRule | null): Expiry | null {
  return rule === null ? null : { rule, timeMs: 0 };
}
