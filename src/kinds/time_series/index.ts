/** Time series: numbers by their time, compressed in chunks. */

import type { Kind } from '../../protocol/definition.ts';

export const TIME_SERIES: Kind = { definitions: [] };
