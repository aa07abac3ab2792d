/** Sorted sets. */
import type { Family } from '../command.ts';

export const SORTED_SETS: Family = { name: 'zset', type: null, slots: {}, commands: [] };
