/** Streams: entries in the order of their ids, and consumer groups that share them out. */

import type { Kind } from '../../protocol/definition.ts';
import { collectionKind } from '../collection/whole_value.ts';
import { ADDING } from './adding.ts';
import { STREAM_CHANGES } from './changes.ts';
import { CLAIMING } from './claiming.ts';
import { DELETING } from './deleting.ts';
import { EDITING } from './editing.ts';
import { STREAM_EXCHANGE } from './exchange.ts';
import { GROUP_COMMANDS } from './group_commands.ts';
import { IDEMPOTENCY } from './idempotency.ts';
import { INFO_COMMANDS } from './info.ts';
import { PENDING } from './pending.ts';
import { RANGES } from './ranges.ts';
import { READING } from './reading.ts';
import { RELEASING } from './releasing.ts';
import { shiftTimes } from './shift_times.ts';

export const STREAM: Kind = {
  value: { ...collectionKind('stream', ['stream', 'stream']), shiftTimes },
  definitions: [
    ...ADDING,
    ...EDITING,
    ...RANGES,
    ...READING,
    ...GROUP_COMMANDS,
    ...PENDING,
    ...CLAIMING,
    ...INFO_COMMANDS,
    DELETING,
    RELEASING,
    ...IDEMPOTENCY,
  ],
  exchange: STREAM_EXCHANGE,
  changes: STREAM_CHANGES,
};
