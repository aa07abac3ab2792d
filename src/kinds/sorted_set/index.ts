/** Sorted sets: distinct members in the order of their scores. */

import type { Kind } from '../../protocol/definition.ts';
import { collectionKind } from '../collection/whole_value.ts';
import { ADD_AND_REMOVE } from './add_and_remove.ts';
import { SORTED_SET_CHANGES } from './changes.ts';
import { COMBINE_COMMANDS } from './combine_commands.ts';
import { SORTED_SET_EXCHANGE } from './exchange.ts';
import { LOOKUPS } from './lookups.ts';
import { POPS } from './pops.ts';
import { RANGE_COMMANDS } from './range_commands.ts';

export const SORTED_SET: Kind = {
  value: collectionKind('zset', ['listpack', 'skiplist']),
  definitions: [...ADD_AND_REMOVE, ...LOOKUPS, ...RANGE_COMMANDS, ...POPS, ...COMBINE_COMMANDS],
  exchange: SORTED_SET_EXCHANGE,
  changes: SORTED_SET_CHANGES,
};
