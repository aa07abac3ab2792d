/** Counters. */
import type { Family } from '../command.ts';

export const NUMBERS: Family = { name: 'number', type: null, slots: {}, commands: [] };
