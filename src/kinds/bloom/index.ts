/** Bloom filters, which tell whether an item may have been added. */

import type { Kind } from '../../protocol/definition.ts';
import { BLOOM_COMMANDS, BLOOM_TYPE } from './commands.ts';
import { filterKind } from './filter_kind.ts';
import { BLOOM_RDB } from './rdb.ts';

export const BLOOM: Kind = filterKind(BLOOM_TYPE, BLOOM_COMMANDS, BLOOM_RDB);
