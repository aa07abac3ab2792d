/** Export and import of hashes: a record for each field. */

import { collectionExchange, exportScan } from '../collection/exchange.ts';

export const HASH_EXCHANGE = collectionExchange({
  marker: 'hash',
  sizeVerb: 'HLEN',
  parts: { field: (key, { word }) => ['HSET', key, word('field'), word('value')] },
  exportMembers: (key, record) =>
    exportScan('HSCAN', key, 2, (field, value) => record('field', { field, value })),
});
