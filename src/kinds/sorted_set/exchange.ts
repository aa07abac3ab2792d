/** Export and import of sorted sets: a record for each member. A scan misses no member whose score changes meanwhile. */

import { fromUtf8 } from '../../codec/bytes.ts';
import { collectionExchange, exportScan } from '../collection/exchange.ts';

export const SORTED_SET_EXCHANGE = collectionExchange({
  marker: 'sorted_set',
  sizeVerb: 'ZCARD',
  parts: { member: (key, { word }) => ['ZADD', key, word('score'), word('member')] },
  exportMembers: (key, record) =>
    exportScan('ZSCAN', key, 2, (member, score) => record('member', { member, score: scoreOf(score) })),
});

/** JSON has no infinite numbers, so `inf` and `-inf` stay text. */
function scoreOf(bytes: Uint8Array): number | string {
  const text = fromUtf8(bytes);
  return Number.isFinite(Number(text)) ? Number(text) : text;
}
