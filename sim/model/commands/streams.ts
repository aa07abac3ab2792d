/** Streams. */
import type { Family } from '../command.ts';

export const STREAMS: Family = { name: 'stream', type: null, slots: {}, commands: [] };
