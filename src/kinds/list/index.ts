/** Lists: values in the order in which they were pushed. */

import type { Kind } from '../../protocol/definition.ts';
import { FIRST_EXISTING } from '../collection/pop_first.ts';
import { collectionKind } from '../collection/whole_value.ts';
import { LIST_CHANGES } from './changes.ts';
import { EDITS } from './edits.ts';
import { LIST_EXCHANGE } from './exchange.ts';
import { LOOKUPS } from './lookups.ts';
import { MOVES } from './moves.ts';
import { PUSH_AND_POP } from './push_and_pop.ts';

export const LIST: Kind = {
  value: collectionKind('list', ['listpack', 'quicklist']),
  definitions: [...PUSH_AND_POP, FIRST_EXISTING, MOVES, ...LOOKUPS, ...EDITS],
  exchange: LIST_EXCHANGE,
  changes: LIST_CHANGES,
};
