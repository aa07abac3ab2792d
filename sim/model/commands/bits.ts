/** Bits. */
import type { Family } from '../command.ts';

export const BITS: Family = { name: 'bits', type: null, slots: {}, commands: [] };
