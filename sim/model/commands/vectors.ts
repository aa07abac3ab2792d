/** Vector sets. */
import type { Family } from '../command.ts';

export const VECTORS: Family = { name: 'vector', type: null, slots: {}, commands: [] };
