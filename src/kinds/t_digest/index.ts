/** T-digests, which estimate the quantiles of a stream of numbers. */

import type { Kind } from '../../protocol/definition.ts';
import { collectionKind } from '../collection/whole_value.ts';
import { DIGEST_RDB } from './rdb.ts';
import { DIGEST_READS } from './reads.ts';
import { isSoundDigest, T_DIGEST_TYPE } from './stored_digest.ts';
import { DIGEST_CHANGES, DIGEST_EXCHANGE, STATE_COMMANDS } from './transfer.ts';
import { DIGEST_WRITES } from './writes.ts';

export const T_DIGEST: Kind = {
  value: { ...collectionKind(T_DIGEST_TYPE, ['raw', 'raw']), isSound: isSoundDigest },
  definitions: [...DIGEST_WRITES, ...DIGEST_READS, ...STATE_COMMANDS],
  exchange: DIGEST_EXCHANGE,
  rdb: DIGEST_RDB,
  changes: DIGEST_CHANGES,
};
