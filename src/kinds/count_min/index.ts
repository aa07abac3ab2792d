/** Count-min sketches, which estimate how often each item was counted. */

import type { Kind } from '../../protocol/definition.ts';
import { arrayTransfer } from '../collection/array_transfer.ts';
import { collectionKind } from '../collection/whole_value.ts';
import { SKETCH_COMMANDS } from './commands.ts';
import { SKETCH_RDB } from './rdb.ts';
import { SKETCH_TYPE } from './sketch.ts';

const { definitions, exchange, changes } = arrayTransfer(SKETCH_TYPE);

export const COUNT_MIN: Kind = {
  value: collectionKind(SKETCH_TYPE.name, ['raw', 'raw']),
  definitions: [...SKETCH_COMMANDS, ...definitions],
  exchange,
  rdb: SKETCH_RDB,
  changes,
};
