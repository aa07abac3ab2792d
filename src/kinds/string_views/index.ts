/** Commands that read a string as something more: bits, a HyperLogLog, a sequence to compare. SUBSTR and MOVE came with them. */

import type { Kind } from '../../protocol/definition.ts';
import { MOVE } from '../keyspace/move.ts';
import { SUBSTR } from '../string/substrings.ts';
import { BIT_FIELDS } from './bit_fields.ts';
import { BIT_OPERATIONS } from './bit_operations.ts';
import { BIT_SELECTION } from './bit_selection.ts';
import { BIT_WINDOWS } from './bit_windows.ts';
import { BITS } from './bits.ts';
import { HYPERLOGLOG } from './hyperloglog.ts';
import { LCS } from './lcs.ts';

export const STRING_VIEWS: Kind = {
  definitions: [
    ...BITS,
    BIT_OPERATIONS,
    BIT_SELECTION,
    ...BIT_WINDOWS,
    ...BIT_FIELDS,
    ...HYPERLOGLOG,
    LCS,
    SUBSTR,
    MOVE,
  ],
};
