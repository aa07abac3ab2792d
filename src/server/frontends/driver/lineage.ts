/** What a node tells drivers and proxies, so that they can find and recognize its cluster's successor. */

import { describeStored } from '../../../base/address.ts';
import { HISTORY_KEY } from '../../../wire/backup/history_transfer.ts';
import { ancestorsOf } from '../../../wire/backup/promotion.ts';
import type { Lineage } from '../../../wire/envelopedb_pb.ts';
import type { Shards } from '../../cluster/shards.ts';
import { readPromotion, readSystemKey } from '../../cluster/system_keys.ts';

export function lineageOf(shards: Shards): Partial<Omit<Lineage, `$${string}`>> {
  if (shards.standby !== null) return { isStandby: true };
  return {
    history: readSystemKey(shards, HISTORY_KEY) ?? '',
    ancestors: ancestorsOf(readPromotion(shards)).map(({ history }) => history),
    standbys: shards.mayBeCopy ? [] : shards.standbys.map(describeStored),
  };
}
