/** HyperLogLog. */
import type { Family } from '../command.ts';

export const SKETCHES: Family = { name: 'sketch', type: null, slots: {}, commands: [] };
