/** The coordinator of a store's background jobs (`background_work.ts`), as the jobs see it. */
import type { CorruptionError } from '../base/errors.ts';
import type { Index } from '../log/entry.ts';
import type { Table } from './table.ts';

export interface BackgroundHost {
  /** Whether writers are waiting for background work. */
  readonly isUrgent: () => boolean;
  /** Sequence numbers of the held snapshots, ascending. */
  snapshots(): readonly Index[];
  /** Starts any job that is due. Called when a job has ended or should be retried. */
  work(): void;
  onOutOfSpace(error: Error): void;
  onDamage(table: Table, error: CorruptionError): void;
  /** A permanent failure: all background work stops. */
  onFailure(error: Error): void;
}
