/** Cuckoo filters, which tell whether an item may have been added, and can delete it. */

import type { Kind } from '../../protocol/definition.ts';
import { filterKind } from '../bloom/filter_kind.ts';
import { CUCKOO_COMMANDS, CUCKOO_TYPE } from './commands.ts';
import { CUCKOO_RDB } from './rdb.ts';

export const CUCKOO: Kind = filterKind(CUCKOO_TYPE, CUCKOO_COMMANDS, CUCKOO_RDB);
