/** Hashes. */
import type { Family } from '../command.ts';

export const HASHES: Family = { name: 'hash', type: null, slots: {}, commands: [] };
