/** A disk that crawls or hangs: syncs take longer, or do not end before it recovers. Nothing is lost by that. */
import type { FileKind } from './file_kind.ts';

/** What a sync is of. */
export type SyncKind = FileKind | 'directory';

export interface Sickness {
  /** Other syncs are as fast as ever. */
  readonly of: SyncKind | 'any';
  /** Added to each sync that begins; infinity: it hangs. */
  readonly delayUs: number;
}

export function delayUsOf(sickness: Sickness | null, kind: SyncKind): number {
  return sickness !== null && (sickness.of === 'any' || sickness.of === kind) ? sickness.delayUs : 0;
}
