/** SORT. */
import type { Family } from '../command.ts';

export const SORT: Family = { name: 'sort', type: null, slots: {}, commands: [] };
