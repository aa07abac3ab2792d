/** Reports the effect of a disk fault when it strikes. An armed fault may strike much later, or never. */

export type InjuryKind =
  /** An operation failed with EIO. Durable data is unharmed. */
  | 'failed-read'
  | 'failed-write'
  /** The sync's data may be lost, now or at the next crash, even if later syncs succeed. */
  | 'failed-sync'
  /** An operation found no space; nothing is harmed. */
  | 'full'
  /** Bits of the range have changed. */
  | 'rot'
  /** The range was written and synced, but reverts to its old bytes by the next crash. */
  | 'lost-write'
  /** The range holds bytes that were meant for another place. */
  | 'overwritten'
  /** The range cannot be read. */
  | 'bad-sector'
  | 'lost-name'
  /** The whole disk is gone; `path` is empty. */
  | 'wiped';

export interface Injury {
  readonly kind: InjuryKind;
  readonly path: string;
  /** The byte range [start, end) of the file. Empty for kinds that have no range. */
  readonly start: number;
  readonly end: number;
}
