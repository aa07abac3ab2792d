/** Sets of distinct members. */

import type { Kind } from '../../protocol/entry.ts';
import { collectionKind } from '../collection/whole_value.ts';

export const SET: Kind = { value: collectionKind('set', ['listpack', 'hashtable']), entries: [] };
