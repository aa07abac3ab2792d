/** Sets of distinct members. */

import type { Kind } from '../../protocol/definition.ts';
import { collectionKind } from '../collection/whole_value.ts';
import { SET_CHANGES } from './changes.ts';
import { SET_COMBINATIONS } from './combinations.ts';
import { SET_EXCHANGE } from './exchange.ts';
import { SET_READS } from './reads.ts';
import { SET_WRITES } from './writes.ts';

export const SET: Kind = {
  value: collectionKind('set', ['listpack', 'hashtable']),
  definitions: [...SET_WRITES, ...SET_READS, ...SET_COMBINATIONS],
  exchange: SET_EXCHANGE,
  changes: SET_CHANGES,
};
