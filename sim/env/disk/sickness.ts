/** A disk whose syncs are slow, or hang until it recovers. No data is lost. */
import type { FileKind } from './file_kind.ts';

/** The target of a sync. */
export type SyncKind = FileKind | 'directory';

export interface Sickness {
  /** The syncs that are affected. Others run at normal speed. */
  readonly of: SyncKind | 'any';
  /** Added to the duration of each new sync. Infinity makes it hang. */
  readonly delayUs: number;
}

export function delayUsOf(sickness: Sickness | null, kind: SyncKind): number {
  return sickness !== null && (sickness.of === 'any' || sickness.of === kind) ? sickness.delayUs : 0;
}
