import type { Version } from './version.ts';

/** Above this dead share of all value tables, the deadest one is rewritten in any case. */
const TOTAL_DEAD_SHARE = 0.6;

/** The dead bytes by which the value tables exceed their allowed share. Writers wait while this is too high. */
export function valueDebtBytes({ valueTables }: Version): number {
  let excess = 0;
  for (const { damage, deadShare, sizeBytes } of valueTables)
    if (damage === null) excess += (deadShare - TOTAL_DEAD_SHARE) * sizeBytes;
  return Math.max(0, Math.round(excess / (1 - TOTAL_DEAD_SHARE)));
}
