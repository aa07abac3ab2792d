/** Hashes: maps from fields to values. */

import type { Kind } from '../../protocol/entry.ts';
import { collectionKind } from '../collection/whole_value.ts';

export const HASH: Kind = { value: collectionKind('hash', ['listpack', 'hashtable']), entries: [] };
