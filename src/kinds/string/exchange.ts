/**
 * The export of a string that is too long for one value. Its records leave out the runs of zeros.
 *
 *     {"key":"b","bitmap":"begin"}
 *     {"key":"b","bitmap":"extend","last_bit":4294967295}
 *     {"key":"b","bitmap":"bytes","offset":25000000,"value_base64":"gA=="}
 */

import { integerOf } from '../../protocol/kind_exchange.ts';
import { RECORD_BYTES, recordRuns } from '../collection/array_transfer.ts';
import { bytesOfReply, collectionExchange } from '../collection/exchange.ts';

const PAGE_BYTES = 64 * RECORD_BYTES;

export const BITMAP_EXCHANGE = collectionExchange({
  marker: 'bitmap',
  sizeVerb: 'STRLEN',
  parts: {
    // This also gives the string its trailing zeros.
    extend: (key, fields) => ['SETBIT', key, fields.word('last_bit'), '0'],
    bytes: (key, fields) => ['SETRANGE', key, fields.word('offset'), fields.word('value')],
  },
  *exportMembers(key, record, length) {
    if (length > 0) yield { records: [record('extend', { last_bit: 8 * length - 1 })] };
    for (let start = 0; start < length; start += PAGE_BYTES) {
      const bit = integerOf((yield { ask: [['BITPOS', key, '1', String(start)]] })[0]);
      if (bit < 0) return;
      start = RECORD_BYTES * Math.floor(bit / 8 / RECORD_BYTES);
      const [page] = yield { ask: [['GETRANGE', key, String(start), String(start + PAGE_BYTES - 1)]] };
      const parts = [...recordRuns(start, bytesOfReply(page))];
      yield { records: parts.map(({ offset, bytes }) => record('bytes', { offset, value: bytes })) };
    }
  },
});
