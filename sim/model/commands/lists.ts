/** Lists. */
import type { Family } from '../command.ts';

export const LISTS: Family = { name: 'list', type: null, slots: {}, commands: [] };
