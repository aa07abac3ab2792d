/** Sorted sets: distinct members in the order of their scores. */

import type { Kind } from '../../protocol/entry.ts';
import { collectionKind } from '../collection/whole_value.ts';

export const SORTED_SET: Kind = { value: collectionKind('zset', ['listpack', 'skiplist']), entries: [] };
