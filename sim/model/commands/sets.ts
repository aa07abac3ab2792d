/** Sets. */
import type { Family } from '../command.ts';

export const SETS: Family = { name: 'set', type: null, slots: {}, commands: [] };
