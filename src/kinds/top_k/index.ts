/** Top-k lists, which estimate the most frequent items. */

import type { Kind } from '../../protocol/definition.ts';
import { collectionKind } from '../collection/whole_value.ts';
import { LIST_COMMANDS } from './commands.ts';
import { LIST_RDB } from './rdb.ts';
import { LIST_TYPE, TopList } from './top_list.ts';
import { LIST_CHANGES, LIST_EXCHANGE, TRANSFER_COMMANDS } from './transfer.ts';

export const TOP_K: Kind = {
  value: {
    ...collectionKind(LIST_TYPE.name, ['raw', 'raw']),
    isSound: (keys, key) => TopList.open(keys, key).heap.isSound(),
  },
  definitions: [...LIST_COMMANDS, ...TRANSFER_COMMANDS],
  exchange: LIST_EXCHANGE,
  rdb: LIST_RDB,
  changes: LIST_CHANGES,
};
