/** Export and import of sets: a record for each member. */

import { collectionExchange, exportScan } from '../collection/exchange.ts';

export const SET_EXCHANGE = collectionExchange({
  marker: 'set',
  sizeVerb: 'SCARD',
  parts: { member: (key, { word }) => ['SADD', key, word('member')] },
  exportMembers: (key, record) => exportScan('SSCAN', key, 1, (member) => record('member', { member })),
});
