/** SORT and SORT_RO, over lists, sets and sorted sets. */

import type { Kind } from '../../protocol/entry.ts';

export const SORT: Kind = { entries: [] };
