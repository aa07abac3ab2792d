/** Streams: entries in the order of their ids, and consumer groups that share them out. */

import type { Kind } from '../../protocol/entry.ts';
import { collectionKind } from '../collection/whole_value.ts';

export const STREAM: Kind = { value: collectionKind('stream', ['stream', 'stream']), entries: [] };
