/** JSON. */
import type { Family } from '../command.ts';

export const JSON_VALUES: Family = { name: 'json', type: null, slots: {}, commands: [] };
