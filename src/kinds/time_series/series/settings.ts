/** What TS.CREATE sets besides labels, and what a duplicate policy does. */

/** In the order of their stored numbers, which are those of Redis less 1. */
export const POLICIES = ['block', 'last', 'first', 'min', 'max', 'sum'] as const;
export type Policy = (typeof POLICIES)[number];

export interface Settings {
  /** How far a sample may lie before the present one (`series.ts`). 0: no limit. */
  readonly retentionMs: number;
  /** It is only reported, and passed on to Redis. */
  readonly chunkBytes: number;
  readonly isCompressed: boolean;
  readonly policy: Policy;
  /** Under the policy `last`, a sample is ignored if it is this close to the last one in both time and value. */
  readonly ignoredMs: number;
  readonly ignoredChange: number;
}

export const DEFAULT_SETTINGS: Settings = {
  retentionMs: 0,
  chunkBytes: 4096,
  isCompressed: true,
  policy: 'block',
  ignoredMs: 0,
  ignoredChange: 0,
};

/** The value of a sample that is added a second time. Null if the policy refuses it. */
export function resolveDuplicate(policy: Policy, old: number, added: number): number | null {
  if (policy === 'block') return null;
  if (Number.isNaN(old) !== Number.isNaN(added)) {
    if (policy !== 'first' && policy !== 'last') return null;
    return Number.isNaN(old) ? added : old;
  }
  if (policy === 'sum') return old + added;
  return policy === 'first' || (policy === 'min' && old < added) || (policy === 'max' && old > added)
    ? old
    : added;
}
