/** Commands that read a string as something more: bits, a HyperLogLog, a sequence to compare. */

import type { Kind } from '../../protocol/entry.ts';

export const STRING_VIEWS: Kind = { entries: [] };
