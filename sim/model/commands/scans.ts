/** Scans. */
import type { Family } from '../command.ts';

export const SCANS: Family = { name: 'scans', type: null, slots: {}, commands: [] };
