/** Lists: values in the order in which they were pushed. */

import type { Kind } from '../../protocol/entry.ts';
import { collectionKind } from '../collection/whole_value.ts';

export const LIST: Kind = { value: collectionKind('list', ['listpack', 'quicklist']), entries: [] };
