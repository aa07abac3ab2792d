/** Vector sets. The key of a set holds only the id of its collection (`collection.ts`). */

import type { Catalogue } from '../../kv/records/live_keys.ts';
import type { Kind } from '../../protocol/definition.ts';
import { VECTOR_SET_CHANGES } from './changes.ts';
import { importCommand, PART } from './exchange_records.ts';
import { exportSet } from './export.ts';
import { VECTOR_SET_TAG } from './records.ts';
import { SET_COMMANDS } from './set_commands.ts';
import { vectorBytes } from './set_points.ts';
import { VectorUpkeep } from './upkeep.ts';
import { copySet, leastCopiedBytes, setBytes } from './whole_set.ts';

export const VECTOR_SET = {
  value: {
    tag: VECTOR_SET_TAG,
    name: 'vectorset',
    size: vectorBytes,
    encoding: () => 'raw',
    copy: 'a vector set cannot be copied',
    members: { size: setBytes, copy: copySet, copiedBytes: leastCopiedBytes },
    catalogue: { indexes: [] } as Partial<Catalogue>,
    follow: (host) => new VectorUpkeep(host),
  },
  definitions: SET_COMMANDS,
  exchange: { marker: PART, exportKey: exportSet, importCommand },
  changes: VECTOR_SET_CHANGES,
} satisfies Kind;
