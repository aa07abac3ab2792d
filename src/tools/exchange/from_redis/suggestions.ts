/** Reads a dictionary of suggestions from a node or from Redis. Redis cannot list one with its weights, so there it is read from its DUMP. */

import { collectionExchange, type MakeRecord } from '../../../kinds/collection/exchange.ts';
import { toBuffer } from '../../../kinds/rdb/key_writes.ts';
import { RdbError } from '../../../kinds/rdb/rdb_input.ts';
import { readPayload } from '../../../kinds/rdb/read_rdb.ts';
import { recordOf, SUGGESTIONS_FORMAT } from '../../../kinds/suggestions/exchange.ts';
import { isWord } from '../../../protocol/arguments.ts';
import { bulkBytesOf, type Exporting, type ExportRecord } from '../../../protocol/kind_exchange.ts';
import { notWhole } from '../record.ts';

const PAGE_RECORDS = 1024;

export const SUGGESTIONS_OF_EITHER = collectionExchange({
  ...SUGGESTIONS_FORMAT,
  *exportMembers(key, record, size) {
    const [listed] = yield { send: [['FT.SUGRANGE', key, '', '1']] };
    yield* listed.type === 'error'
      ? exportDump(key, record)
      : SUGGESTIONS_FORMAT.exportMembers(key, record, size);
  },
});

function* exportDump(key: Uint8Array, record: MakeRecord<'suggestion'>): Exporting {
  const dump = bulkBytesOf((yield { ask: [['DUMP', key]] })[0]);
  if (dump === null) return;
  const records: ExportRecord[] = [];
  try {
    for (const part of readPayload(toBuffer(key), toBuffer(dump), { expiresAtMs: null, nowMs: null })) {
      if (part.type === 'omission') yield { warning: notWhole(key, part.why) };
      if (part.type === 'omission' || !isWord(part.words[0], 'FT.SUGADD')) continue;
      const [, , text, weight, , payload] = part.words;
      if (records.push(recordOf(record, [text, weight, payload])) < PAGE_RECORDS) continue;
      yield { records: records.splice(0) };
      // An exporter's records are passed on only when it waits for replies.
      yield { send: [] };
    }
  } catch (error) {
    if (!(error instanceof RdbError)) throw error;
    yield { warning: notWhole(key, error.message) };
  }
  yield { records };
}
