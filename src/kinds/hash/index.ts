/** Hashes: maps from fields to values. */

import type { Kind } from '../../protocol/definition.ts';
import { collectionKind } from '../collection/whole_value.ts';
import { HASH_COUNTERS } from './counters.ts';
import { HASH_EXCHANGE } from './exchange.ts';
import { HASH_LISTINGS } from './listings.ts';
import { HASH_READS } from './reads.ts';
import { HASH_WRITES } from './writes.ts';

export const HASH: Kind = {
  value: collectionKind('hash', ['listpack', 'hashtable']),
  definitions: [...HASH_WRITES, ...HASH_COUNTERS, ...HASH_READS, ...HASH_LISTINGS],
  exchange: HASH_EXCHANGE,
};
